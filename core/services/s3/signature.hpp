// Who made a request, and whether it is what they made: signatures of version 4, in a header, in a query, and of the
// chunks of a body; those of version 2, which old clients still make, in a header or a query.
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html
//
//   auto claim = parse_claim(request, now);                       // what the request says
//   auto failure = verify(*claim, request, secret_of(claim->access_key), now);
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/date.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/http/headers.hpp"
#include "core/services/http/text.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

// As it came: the path and the query are not decoded.
struct SignedRequest {
  std::string_view method, path, query;
  const http::Headers& headers;
  // The bucket's name if it stands in the host's and not in the path; version 2 signs it.
  std::string_view host_bucket = {};
};

struct Claim {
  enum class Kind : std::uint8_t { anonymous, v4_header, v4_query, v2_header, v2_query };
  Kind kind = Kind::anonymous;
  std::string access_key{}, signature{};
  // Version 4.
  std::string date{}, scope{};  // "20130524T000000Z", "20130524/us-east-1/s3/aws4_request"
  std::vector<std::string> signed_headers{};
  std::string payload_hash{};  // x-amz-content-sha256, or what stands for it
  std::optional<http::Moment> expires{};
};

std::expected<Claim, Error> parse_claim(const SignedRequest& request, http::Moment now);
// Nothing: the signature is right, and covers every x-amz- header.
std::optional<Error> verify(const Claim& claim, const SignedRequest& request, std::string_view secret,
                            http::Moment now);

std::string signing_key(std::string_view secret, std::string_view scope);
// What version 4 signs of a request. For tests and clients.
std::string canonical_request(const Claim& claim, const SignedRequest& request);
std::string signature_v4(std::string_view key, const Claim& claim, std::string_view canonical_request);

// The signatures of a body in chunks, each of which covers the one before.
class ChunkSignatures {
 public:
  ChunkSignatures(const Claim& claim, std::string_view secret)
      : key_(signing_key(secret, claim.scope)), date_(claim.date), scope_(claim.scope), last_(claim.signature) {}

  void update(std::string_view bytes) { digest_.update(bytes); }
  // The chunk that ends here has this signature.
  bool accept(std::string_view signature);
  bool accept_trailers(const http::Headers& trailers, std::string_view signature);

 private:
  std::string sign(std::string_view kind, std::string_view rest) const;
  std::string key_, date_, scope_, last_;
  http::Digest digest_{http::Algorithm::sha256};
};

}  // namespace sd::s3
