#include "core/health/service_findings.hpp"

#include <utility>

#include "core/api/internal_vdis.hpp"
#include "core/base/name_list.hpp"
#include "core/cluster/name_prefix.hpp"
#include "core/cluster/redundancy.hpp"

namespace sd::client {

namespace {

struct ServiceName {
  std::string_view prefix;
  std::string title, word;  // for people; for `dog catalog`
  FindingSubject subject() const { return {"service", word}; }
};

std::vector<ServiceName> service_names() {
  return {{services::s3_prefix, "S3", "s3"}, {services::nfs_prefix, "NFS", "nfs"}};
}

std::string raise_command(Redundancy wanted) {
  if (!wanted.coded()) return "`dog vdi alter-copy NAME -c " + std::to_string(wanted.size()) + "`";
  return "`dog vdi alter-copy NAME --copy-policy " + std::to_string(wanted.data) + ":" + std::to_string(wanted.parity) +
         "`";
}

// The redundancy of a bucket's or file system's data may have been chosen, so that is only a note.
void add_weak_services(const cluster::State& state, std::vector<Finding>& findings) {
  std::map<std::pair<cluster::PoolId, Severity>, NameList> weak;
  for (const auto& [name, vid] : cluster::names_with_prefix(state.live_disks(), ".")) {
    const bool follows = follows_pool(name);
    if (!follows && filesystem_of_vdi(name).empty()) continue;
    const cluster::Vdi& vdi = final_entry(state, *state.find(vid));
    if (requested_redundancy(vdi).parity < default_redundancy(state, state.pools.at(vdi.pool)).parity)
      weak[{vdi.pool, follows ? Severity::warning : Severity::note}].add(name);
  }
  for (const auto& [key, names] : weak) {
    const cluster::Pool& pool = state.pools.at(key.first);
    const Redundancy wanted = default_redundancy(state, pool);
    findings.push_back({key.second,
                        "WEAK_SERVICE",
                        names.counted("internal VDI of S3 or NFS survives", "internal VDIs of S3 or NFS survive") +
                            " fewer failures than the " + to_string(wanted) + " of pool " +
                            cluster::in_quotes(pool.name) + ": " + names.text() + "; run " + raise_command(wanted),
                        {},
                        {"pool", pool.name}});
  }
}

}  // namespace

void add_service_findings(const cluster::State& state, std::vector<Finding>& findings) {
  for (const ServiceName& service : service_names())
    if (state.find(services::offline_vdi(service.prefix)))
      findings.push_back({Severity::error,
                          "SERVICE_OFFLINE",
                          service.title + " is offline for a `dog catalog` save, restore or salvage; if none is "
                                          "running, repeat the one that was interrupted",
                          {},
                          service.subject()});
  add_weak_services(state, findings);
}

std::vector<Finding> CatalogWatch::observe(Time now, const cluster::State& state) {
  std::vector<Finding> findings;
  const auto before = std::exchange(catalogs_, {});
  for (const ServiceName& service : service_names()) {
    if (state.shut_down || state.find(services::offline_vdi(service.prefix))) continue;
    NameList unheld;
    for (services::CatalogId catalog = 0; catalog < services::max_catalogs; ++catalog) {
      const cluster::Vdi* vdi = state.find(services::catalog_vdi(service.prefix, catalog));
      if (!vdi) continue;
      const auto known = before.find(vdi->name);
      Seen& seen = catalogs_[vdi->name] = known != before.end() ? known->second : Seen{0, now, now};
      const bool held = vdi->lock.held() && state.is_up(vdi->lock.node, vdi->lock.incarnation);
      if (const std::uint64_t lock = held ? vdi->lock.since() : 0; std::exchange(seen.lock, lock) != lock)
        seen.lock_since = now;
      if (held && now - seen.lock_since >= steady_after) seen.steady_at = now;
      if (now - seen.steady_at >= report_after) unheld.add(vdi->name);
    }
    if (unheld.count() > 0)
      findings.push_back({Severity::warning,
                          "CATALOG_UNHELD",
                          "no node serves " + unheld.counted("catalog", "catalogs") + " of " + service.title + ": " +
                              unheld.text() + "; start a node with that service, or see the logs of those that have it",
                          {},
                          service.subject()});
  }
  return findings;
}

}  // namespace sd::client
