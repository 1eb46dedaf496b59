// What S3 and NFS provide to the Host that runs them.
#pragma once
#include <nlohmann/json.hpp>

#include "core/base/service_names.hpp"
#include "runtime/services/catalog/catalog.hpp"
#include "runtime/services/env/environment.hpp"

namespace sd::services {

// A request on the admin channel is an object whose "do" names the operation and whose "catalog" (default 0) says where
// it runs. A failure is an object with an HTTP "status" and a sentence under "error".
using Json = nlohmann::json;
inline Json failure(int status, const std::string& text) { return {{"error", text}, {"status", status}}; }
inline int status_of(const Json& reply) {
  const auto at = reply.find("status");
  return at != reply.end() && at->is_number_integer() ? at->get<int>() : 200;
}

// Serves one catalog, from this node's election until it releases the catalog. Requests may keep it alive for longer.
class Service {
 public:
  virtual ~Service() = default;
  // Before any request. The error is a sentence.
  virtual std::expected<void, std::string> start(Fiber& fiber) = 0;
  // Background work, called with pauses of a second.
  virtual void maintain(Fiber& fiber) = 0;
  // A request on the admin channel. It may throw Json::exception if the request is malformed.
  virtual Json call(Fiber& fiber, const Json& request) = 0;
  // True once a data VDI is no longer attached. The catalog is then released too.
  virtual bool lost() const = 0;
  // Detaches every VDI at once, also after a failed start. Requests in flight fail.
  virtual void stop() = 0;
};

class Host;

struct ServiceKind {
  std::string name;         // begins its log lines
  std::string_view prefix;  // of its VDIs
  std::function<void(catalog::Database&)> schema;
  std::function<std::shared_ptr<Service>(Host&, CatalogId, std::shared_ptr<catalog::Catalog>)> make;
  catalog::CatalogOptions catalog{};
};

}  // namespace sd::services
