// Takes a request or an admin call to the holder of its catalog.
#include <fmt/format.h>

#include "core/base/sim_bug.hpp"
#include "core/services/http/digest.hpp"
#include "runtime/services/host/host.hpp"

namespace sd::services {

namespace {
constexpr Time route_retry = milliseconds(20), call_timeout = seconds(120);
constexpr Time longest_pause = seconds(30);  // in case the caller dies before it resumes the catalog
constexpr Time longest_hold = seconds(600);  // or before it releases the hold
}  // namespace

bool Host::is_obsolete(Time connected_at) const {
  return env_.tenure().is_obsolete(connected_at) && !SD_BUG(service_runs_old_requests);
}

Host::Route Host::route(Fiber& fiber, CatalogId catalog, Time deadline, Time connected_at) {
  if (catalog >= max_catalogs) return {.problem = fmt::format("there is no catalog {}", catalog)};
  Candidate& candidate = candidates_[catalog];
  do {
    if (offline_) return {.problem = "the service is offline for `dog catalog restore` or `dog catalog salvage`"};
    auto service = candidate.admit(fiber);
    const bool has_lease = env_.tenure().has_lease(env_.now());
    if (is_obsolete(connected_at))
      return {.problem = "the node was out of the cluster, so this request may be outdated and was not run; retry"};
    if (service && has_lease) return {.local = std::move(service)};
    if (!candidate.problem().empty()) return {.problem = candidate.problem()};
    if (env_.now() >= deadline) break;
    if (!candidate.secret().empty() || !has_lease) continue;
    if (!holders_[catalog].address.empty()) return {.remote = holders_[catalog]};
    look_again();
  } while (env_.sleep(fiber, route_retry));
  return {.problem = fmt::format("no node serves the catalog {} at the moment; retry, or run `dog cluster check`",
                                 catalog_vdi(kind_.prefix, catalog))};
}

void Host::on_unreachable(Fiber& fiber) {
  look_again();
  if (!env_.sleep(fiber, 2 * route_retry)) std::ranges::fill(holders_, Holder());
}

std::optional<CatalogId> Host::catalog_of(std::string_view secret) const {
  for (CatalogId catalog = 0; catalog < max_catalogs && !secret.empty(); ++catalog)
    if (const std::string& own = candidates_[catalog].secret(); !own.empty() && http::equal_secrets(secret, own))
      return catalog;
  return std::nullopt;
}

bool Host::is_current(std::string_view secret) const {
  return std::ranges::any_of(holders_, [&](const Holder& holder) {
    return !holder.secret.empty() && http::equal_secrets(secret, holder.secret);
  });
}

Json Host::call(Fiber& fiber, CatalogId catalog, Json request) {
  request["catalog"] = catalog;
  return on_call(fiber, request);
}

Json Host::on_call(Fiber& fiber, const Json& request) {
  if (!request.is_object()) return failure(400, "the request must be a JSON object");
  try {
    return dispatch(fiber, request);
  } catch (const Json::exception& error) {
    return failure(400, fmt::format("the request is malformed: {}", error.what()));
  }
}

Json Host::dispatch(Fiber& fiber, const Json& request) {
  const std::string operation = request.value("do", "");
  if (operation == "report") return on_report(request);
  const auto catalog = static_cast<CatalogId>(std::min<std::uint64_t>(request.value("catalog", 0ull), max_catalogs));
  // A paused catalog admits nothing.
  if (const bool resume = operation == "catalog-resume";
      (resume || operation == "catalog-release") && catalog < max_catalogs)
    if (const auto held = candidates_[catalog].catalog()) {
      const auto pause = request.at("pause").get<std::uint64_t>();
      return (resume ? held->resume(pause) : held->release(pause)) &&
                     fiber.wait_for<Status>([&](auto done) { held->confirm(std::move(done)); }) == Status::ok
                 ? Json::object()
                 : failure(409, "the pause has expired, or the holder has changed");
    }
  // Such a call may run late anyway, after the retry that follows a lost reply.
  const bool idempotent = request.value("idempotent", false);
  for (const Time began = env_.now();; on_unreachable(fiber)) {
    const Route to = route(fiber, catalog, began + takeover_timeout, idempotent ? never : began);
    if (to.local) return call_here(fiber, catalog, *to.local, request);
    if (!to.problem.empty()) return failure(503, to.problem);
    auto reply = env_.call(fiber, to.remote, request, call_timeout);
    if (reply) return std::move(*reply);
    if (reply.error() == CallError::no_reply && !idempotent)
      return failure(503, fmt::format("no reply from {}; the request may have been carried out", to.remote.address));
  }
}

Json Host::call_here(Fiber& fiber, CatalogId catalog, Service& service, const Json& request) {
  const std::string operation = request.value("do", "");
  const auto held = candidates_[catalog].catalog();
  if (operation == "catalog-status") return {{"holder", address_}, {"operations", held->operations()}};
  // Otherwise the page cache would hide damage that the next holder meets.
  if (operation == "check" && !request.contains("cursor"))
    fiber.wait_for<Status>(
        [&](auto done) { held->submit([](catalog::Database& db) { db.repair_from_cache(); }, std::move(done)); });
  if (operation != "catalog-pause") return service.call(fiber, request);
  const std::uint64_t pause = env_.random() | 1;
  const auto paused = fiber.wait_for<Status>([&](auto done) { held->pause(pause, std::move(done)); });
  if (paused == Status::no_space) return failure(507, "the cluster is too full for a save");
  if (paused != Status::ok) return failure(503, "the catalog is paused already, or its holder is changing");
  env_.after(longest_pause, [held, pause] { held->resume(pause); });
  env_.after(longest_hold, [weak = std::weak_ptr(held), pause] {
    if (const auto open = weak.lock()) open->release(pause);
  });
  return {{"pause", pause}};
}

}  // namespace sd::services
