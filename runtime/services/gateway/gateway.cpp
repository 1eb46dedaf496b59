#include "runtime/services/gateway/gateway.hpp"

#include "core/services/s3/xml.hpp"
#include "runtime/services/objects/procedures.hpp"
#include "runtime/services/swift/swift.hpp"

namespace sd::http {

namespace {
constexpr Time hint_lifetime = seconds(5);
constexpr std::size_t max_hints = 10000;
}  // namespace

services::ServiceKind s3_kind(const S3Options& options) {
  return {.name = "S3 gateway",
          .prefix = services::s3_prefix,
          .schema = store::schema,
          .make = [options](services::Host& host, CatalogId id, std::shared_ptr<catalog::Catalog> catalog) {
            return std::make_shared<ObjectStore>(host, id, std::move(catalog), options.expiry);
          }};
}

// A wrong guess costs a hop: the holder that gets the request checks it.
CatalogId Gateway::guess(Exchange& exchange, const Target& target) {
  const auto& [account, name] = target;
  if (const auto catalog = host_.catalog_of(exchange.request.relay_secret)) return *catalog;
  if (name.empty() || host_.catalogs() == 1) return first_catalog;
  const Time now = host_.env().now();
  // A restore may have removed the hint's catalog.
  if (const auto at = hints_.find(target);
      at != hints_.end() && now < at->second.expires && at->second.catalog < host_.catalogs())
    return at->second.catalog;
  auto home = account.empty() ? std::nullopt : call::locate(host_, exchange, first_catalog, account + "/" + name);
  if (!home) home = call::locate(host_, exchange, first_catalog, name);
  if (hints_.size() >= max_hints) hints_.clear();
  if (home && account.size() + name.size() <= s3::max_key) hints_[target] = {*home, now + hint_lifetime};
  return home.value_or(first_catalog);
}

void Gateway::route(Exchange& exchange, bool swift) {
  const Target target =
      swift ? Swift::target_of(exchange.request) : Target("", S3::bucket_of(exchange.request, options_));
  const auto& [account, name] = target;
  const Time deadline = host_.env().now() + services::takeover_timeout;
  const bool reads = exchange.request.method == "GET" || exchange.request.method == "HEAD";
  for (CatalogId catalog = guess(exchange, target);;) {
    const services::Host::Route to =
        host_.route(exchange, catalog, deadline, reads ? never : exchange.request.connected_at);
    if (!to.problem.empty()) throw Unavailable(Status::unavailable, to.problem);
    if (!reads && exchange.is_abandoned()) throw Disconnected();
    if (!to.local) {
      if (exchange.forward(to.remote)) return;
      host_.on_unreachable(exchange);
      continue;
    }
    const auto store = std::static_pointer_cast<ObjectStore>(to.local);
    const auto bucket = name.empty() ? nullptr
                        : swift      ? store->container(exchange, account, name)
                                     : store->bucket(exchange, name);
    const CatalogId home = bucket ? bucket->catalog : name.empty() ? first_catalog : catalog;
    if (home == catalog)
      return swift ? Swift(exchange, store, bucket).serve() : S3(exchange, store, bucket, options_).serve();
    hints_.erase(target);
    catalog = home;
  }
}

void Gateway::handle(Exchange& exchange) {
  const bool swift = Swift::speaks(exchange.request);
  s3::Error error;
  try {
    return route(exchange, swift);
  } catch (const Unavailable& failure) {
    error = failure.error();
  }
  exchange.respond(
      s3::status_of(error.code), {{"content-type", swift ? "text/plain" : "application/xml"}, {"retry-after", "1"}},
      swift ? error.message + "\n"
            : s3::XmlWriter("Error", false).text("Code", error.code).text("Message", error.message).finish());
}

}  // namespace sd::http
