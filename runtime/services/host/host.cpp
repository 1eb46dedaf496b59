// Who holds which catalog. Requests are in routing.cpp.
#include "runtime/services/host/host.hpp"

#include <fmt/format.h>

namespace sd::services {

namespace {
constexpr Time shortest_look_interval = milliseconds(20);
}

Host::Host(Environment& env, ServiceKind kind, std::string address)
    : env_(env), kind_(std::move(kind)), address_(std::move(address)), holders_(max_catalogs) {
  for (CatalogId catalog = 0; catalog < max_catalogs; ++catalog) candidates_.emplace_back(*this, catalog);
  env_.spawn([this](Fiber& fiber) { watch(fiber); });
}

void Host::watch(Fiber& fiber) {
  do {
    // A node that cannot reach the cluster does not report, and so is assigned no catalog.
    if (look(fiber) && level_ >= services_level) report(fiber);
    wake_ = std::make_shared<Signal>();
    env_.after(Spread::report_interval, [wake = wake_] { wake->notify_all(); });
    wake_->wait(fiber);
  } while (env_.sleep(fiber, shortest_look_interval));
  for (Candidate& candidate : candidates_) candidate.set_goal(Election::Goal::stop);
}

// Every node competes for the first catalog, and reads its holder from the VDI.
bool Host::look(Fiber& fiber) {
  Cluster& cluster = env_.cluster();
  const std::string vdi = catalog_vdi(kind_.prefix, first_catalog);
  const auto failed = [&](const Cluster::Failure& why) {
    if (std::exchange(trouble_, why.text) != why.text && !env_.stopping())
      env_.info(fmt::format("{}: waiting for VDI {}: {}", kind_.name, vdi, why.text));
    return false;
  };
  const auto offline = cluster.has_vdi(fiber, offline_vdi(kind_.prefix));
  if (!offline) return failed(offline.error());
  if ((offline_ = *offline)) {
    for (Candidate& candidate : candidates_) candidate.set_goal(Election::Goal::stop);
    std::ranges::fill(holders_, Holder());
    return false;
  }
  has_services_level(fiber);
  const auto record = cluster.read(fiber, vdi, holder_offset, holder_size);
  if (!record && record.error().status == Status::not_found)
    if (const auto made = cluster.create_vdi(fiber, vdi, catalog_vdi_size, {}); !made) return failed(made.error());
  candidates_[first_catalog].set_goal(Election::Goal::hold);
  if (record) set_holder(first_catalog, decode_holder(std::as_bytes(std::span(*record))));
  if (!record && record.error().status == Status::unavailable) return failed(record.error());
  // An election rewrites a damaged record.
  if (!record && record.error().status == Status::io_error)
    if (const auto& held = candidates_[first_catalog].catalog()) held->close();
  trouble_.clear();
  return true;
}

bool Host::has_services_level(Fiber& fiber) {
  if (level_ < services_level)
    if (const auto level = env_.cluster().level(fiber)) level_ = std::max(level_, *level);
  return level_ >= services_level;
}

// A restore or salvage replaces VDIs, but only while the service is offline. It may end between two lookups.
bool Host::is_absent(Fiber& fiber, CatalogId catalog) {
  if (catalog < catalogs_) return false;
  const std::string vdi = catalog_vdi(kind_.prefix, catalog);
  const auto lacks = [&](const std::string& name) { return !env_.cluster().has_vdi(fiber, name).value_or(true); };
  return lacks(vdi) && lacks(offline_vdi(kind_.prefix)) && lacks(vdi);
}

void Host::set_holder(CatalogId catalog, Holder holder) {
  if (holder.address == address_) holder = {};  // this process, or an earlier one
  if (!holder.address.empty() && holder != holders_[catalog])
    env_.info(fmt::format("{}: {} is served by {}", kind_.name, catalog_vdi(kind_.prefix, catalog), holder.address));
  holders_[catalog] = std::move(holder);
}

bool Host::coordinates() const {
  return !counted_under_.empty() && counted_under_ == candidates_[first_catalog].secret();
}

// Returns coordinates().
bool Host::count_catalogs(Fiber& fiber) {
  const std::string secret = candidates_[first_catalog].secret();
  if (secret.empty() || coordinates()) return coordinates();
  const auto vdis = env_.cluster().list_vdis(fiber, std::string(kind_.prefix));
  if (!vdis || coordinates()) return coordinates();
  for (CatalogId catalog = 0; catalog < max_catalogs; ++catalog)
    if (std::ranges::count(*vdis, catalog_vdi(kind_.prefix, catalog)) > 0) catalogs_ = catalog + 1;
  counted_under_ = secret;
  return coordinates();
}

void Host::report(Fiber& fiber) {
  const bool here = count_catalogs(fiber);
  // A request to create the next catalog may have taken effect although it failed.
  if (const CatalogId next = catalogs_; here && next < max_catalogs)
    if (env_.cluster().has_vdi(fiber, catalog_vdi(kind_.prefix, next)).value_or(false))
      catalogs_ = std::max(catalogs_, next + 1);
  const Holder coordinator = holders_[first_catalog];
  if (!here && coordinator.address.empty()) return;
  Spread::Held held;
  for (CatalogId catalog = 0; catalog < max_catalogs; ++catalog)
    if (const std::string& secret = candidates_[catalog].secret(); !secret.empty()) held.emplace(catalog, secret);
  const Json request{{"do", "report"}, {"node", address_}, {"held", held}};
  const Json reply =
      here ? on_report(request) : env_.call(fiber, coordinator, request, Spread::report_timeout).value_or(Json());
  std::vector<std::array<std::string, 3>> plan;
  try {
    if (reply.is_array()) reply.get_to(plan);
  } catch (const Json::exception&) {
    return;
  }
  if (plan.empty() || plan.size() > max_catalogs) return;
  if (!coordinates()) catalogs_ = static_cast<CatalogId>(plan.size());
  plan.resize(max_catalogs);
  for (CatalogId catalog = first_catalog + 1; catalog < max_catalogs; ++catalog) {
    const auto& [assigned, holder, secret] = plan[catalog];
    if (!holder.empty()) set_holder(catalog, {holder, secret});
    candidates_[catalog].set_goal(assigned == address_ ? Election::Goal::hold : Election::Goal::hand_over);
  }
}

Json Host::on_report(const Json& request) {
  spread_.on_report(env_.now(), request.at("node").get<std::string>(), request.at("held").get<Spread::Held>());
  if (!coordinates()) return failure(503, "this node does not hold the first catalog");
  Json plan = Json::array();
  for (const Assignment& one : spread_.plan(env_.now(), catalogs_))
    plan.push_back(Json::array({one.node, one.holder.address, one.holder.secret}));
  return plan;
}

CatalogId Host::place(Fiber& fiber, std::vector<std::uint64_t> counts) {
  if (level_ < services_level || !count_catalogs(fiber)) return first_catalog;
  counts.resize(catalogs_);
  const CatalogId catalog = spread_.place(counts);
  if (catalog == first_catalog) return catalog;
  if (catalog == catalogs_) {
    const std::string like = catalog_vdi(kind_.prefix, first_catalog);
    if (!env_.cluster().create_vdi(fiber, catalog_vdi(kind_.prefix, catalog), catalog_vdi_size, like))
      return first_catalog;
    catalogs_ = std::max(catalogs_, catalog + 1);
  }
  // Nothing is placed in a catalog that does not open, for damage or for lack of space.
  return status_of(call(fiber, catalog, {{"do", "catalog-status"}, {"idempotent", true}})) == 200 ? catalog
                                                                                                  : first_catalog;
}

}  // namespace sd::services
