// Routes each S3 or Swift request to the holder of its bucket's catalog, and serves it if that is this node.
#pragma once
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

services::ServiceKind s3_kind(const S3Options& options);

class Gateway {
 public:
  Gateway(services::Host& host, S3Options options) : host_(host), options_(std::move(options)) {}

  // Replies, or has another node reply. Throws Disconnected.
  void handle(Exchange& exchange);

 private:
  using Target = std::pair<std::string, std::string>;  // Swift's account, or nothing; and the bucket, or nothing
  struct Hint {
    CatalogId catalog = first_catalog;
    Time expires = 0;
  };
  void route(Exchange& exchange, bool swift);
  CatalogId guess(Exchange& exchange, const Target& target);

  services::Host& host_;
  const S3Options options_;
  std::map<Target, Hint> hints_;
};

}  // namespace sd::http
