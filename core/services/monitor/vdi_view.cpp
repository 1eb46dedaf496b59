#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/api/internal_vdis.hpp"
#include "core/base/ids.hpp"
#include "core/base/node_labels.hpp"
#include "core/services/monitor/family_tree.hpp"
#include "core/services/monitor/protection_status.hpp"
#include "core/services/monitor/view_json.hpp"
#include "core/services/monitor/views.hpp"

namespace sd::monitor {

namespace {

using client::VdiEntry;

// Six hexadecimal digits.
std::string vid_text(std::uint32_t vid) { return id_text(vid).substr(10); }

json node_reference(const Look::Node& node) { return {{"id", id_text(node.entry.id)}, {"name", node.name()}}; }

json pool_name(const client::VdiDetailsEntry* details) { return details ? json(details->pool) : json(); }

json created_ms(const Look& look, const VdiEntry& vdi) {
  const auto* details = look.details_of(vdi);
  return details && details->created_s != 0 ? json(details->created_s * 1000) : json();
}

json used_bytes(const Look& look, const VdiEntry& vdi) {
  const client::VdiSpace space = look.space_of(vdi);
  return if_known(space.complete, space.used);
}

json conversion(const Look& look, const VdiEntry& vdi) {
  if (vdi.next_copies == 0) return {};
  const auto* details = look.details_of(vdi);
  return {{"pool", details ? details->next_pool : ""},
          {"redundancy", to_string(redundancy_of(vdi.next_copies, vdi.next_policy))},
          {"percent", vdi.objects == 0 ? 100 : vdi.moved * 100 / vdi.objects}};
}

json limits_of(const client::VdiDetailsEntry* details) {
  if (!details) return {};
  const auto& limits = details->limits;
  return {{"iops", limits.iops},
          {"bandwidth", limits.bandwidth},
          {"burst_iops", limits.burst_iops},
          {"burst_bandwidth", limits.burst_bandwidth},
          {"burst_seconds", limits.burst_s}};
}

// The rows of one reply. Clients and snapshots are counted once for all of them.
class VdiRows {
 public:
  explicit VdiRows(const ClusterStory& story) : story_(story), look_(story.last()), clients_(look_.client_counts()) {
    for (const VdiEntry& vdi : look_.disks)
      if (vdi.snapshot && !client::is_hidden_name(vdi.name)) ++snapshots_[base_name(vdi.name)];
  }

  std::size_t snapshots() const {
    std::size_t sum = 0;
    for (const auto& [name, count] : snapshots_) sum += count;
    return sum;
  }

  // `position`: in the order of names.
  std::int64_t sort_key(std::size_t position, std::string_view column) const {
    const VdiEntry& vdi = look_.disks[position];
    if (column == "health") {
      const auto at = look_.degraded.find(vdi.vid);
      return at == look_.degraded.end() ? INT32_MAX : 2 * at->second.spare + (counts_as_vdi(vdi) ? 0 : 1);
    }
    std::uint64_t key = position;
    if (column == "size") key = vdi.size;
    if (column == "used") key = look_.space_of(vdi).used;
    if (column == "clients") key = count_of(clients_, vdi);
    if (column == "iops" || column == "bandwidth") {
      const auto rates = story_.rates_of(vdi).value_or(ClusterStory::Rates{});
      key = column == "iops" ? rates.requests : rates.read + rates.write;
    }
    return static_cast<std::int64_t>(std::min<std::uint64_t>(key, INT64_MAX));
  }

  json row(const VdiEntry& vdi) const {
    const auto degraded = look_.degraded.find(vdi.vid);
    const Look::Node* owner = look_.find_node(vdi.owner);
    return {
        {"name", vdi.name},
        {"snapshot", vdi.snapshot},
        {"size", vdi.size},
        {"used", used_bytes(look_, vdi)},
        {"pool", pool_name(look_.details_of(vdi))},
        {"redundancy", to_string(look_.redundancy_now(vdi))},
        {"requested", to_string(redundancy_of(vdi.copies, vdi.policy))},
        {"degraded", degraded != look_.degraded.end() ? json(degraded->second.text) : if_known(look_.health_known, "")},
        {"unreadable", degraded != look_.degraded.end() && degraded->second.spare < 0},
        {"changing", conversion(look_, vdi)},
        {"owner", owner ? node_reference(*owner) : json()},
        {"clients", count_of(clients_, vdi)},
        {"snapshots", count_of(snapshots_, vdi)},
        {"io", io_json(story_.rates_of(vdi))},
        {"limits", limits_of(look_.details_of(vdi))}};
  }

 private:
  static std::size_t count_of(const auto& counts, const VdiEntry& vdi) {
    const auto at = counts.find(vdi.name);
    return at == counts.end() ? 0 : at->second;
  }

  const ClusterStory& story_;
  const Look& look_;
  std::map<std::string, std::size_t> clients_;
  std::map<std::string_view, std::size_t> snapshots_;
};

bool passes_filters(const Look& look, const VdiEntry& vdi, const VdiQuery& query) {
  if (!query.all && !counts_as_vdi(vdi)) return false;
  if (query.degraded && !look.degraded.contains(vdi.vid)) return false;
  if (!query.node.empty() && id_text(vdi.owner) != query.node) return false;
  if (query.pool.empty()) return true;
  const auto* details = look.details_of(vdi);
  return details && details->pool == query.pool;
}

// In the words of `dog vdi lock show`.
std::string lock_holder(const Look& look, const VdiEntry& vdi, const client::HolderEntry& holders) {
  if (vdi.lock == 0) return "nobody";
  if (!holders.holder.empty()) return "holder '" + holders.holder + "'";
  if (vdi.lock_client == 0) return "an operator";
  std::string where = vdi.lock_address;
  for (const Look::Node& node : look.nodes)
    if (node.entry.address == vdi.lock_address) where = node.name();
  if (holders.reserved) return "a client of " + where + ", until it reconnects";
  return "client " + std::to_string(vdi.lock_client) + " of " + where;
}

json connection_rows(const Look& look, const VdiEntry& vdi) {
  json rows = json::array();
  for (const Look::Node& node : look.nodes)
    for (const client::DiskUser& user : node.clients)
      if (user.disk == vdi.name && rows.size() < VdiQuery::max_count)
        rows.push_back({{"address", user.address},
                        {"node", node_reference(node)},
                        {"exclusive", user.exclusive},
                        {"seconds", user.seconds}});
  return rows;
}

json family_rows(const Look& look, std::string_view name) {
  const FamilyTree family = family_tree(look.tree, name);
  std::map<std::string_view, const VdiEntry*> listed;
  for (const FamilyTree::Row& row : family.rows) listed[row.node->name] = nullptr;
  for (const VdiEntry& vdi : look.disks)
    if (const auto at = listed.find(vdi.name); at != listed.end()) at->second = &vdi;
  json rows = json::array();
  for (const auto& [node, depth, fork] : family.rows) {
    const VdiEntry* vdi = listed[node->name];
    rows.push_back({{"name", node->name.empty() ? "(deleted " + vid_text(node->vid) + ")" : node->name},
                    {"listed", vdi != nullptr},
                    {"snapshot", node->snapshot},
                    {"depth", depth},
                    {"fork", fork},
                    {"used", vdi ? used_bytes(look, *vdi) : json()},
                    {"pool", vdi ? pool_name(look.details_of(*vdi)) : json()},
                    {"created", vdi ? created_ms(look, *vdi) : json()}});
  }
  return {{"total", family.total}, {"rows", std::move(rows)}};
}

json mirrors_of(const Look& look, const VdiEntry& vdi) {
  std::vector<client::MirrorEntry> mirrors;
  for (const client::MirrorEntry& mirror : look.mirrors)
    if (std::ranges::count(mirror.vdis, vdi.name) > 0) mirrors.push_back(mirror);
  return status_rows(mirrors);
}

json schedules_of(const Look& look, const VdiEntry& vdi) {
  std::vector<client::ScheduleEntry> schedules;
  for (const client::ScheduleEntry& schedule : look.schedules)
    if (schedule.settings.vdi == vdi.name) schedules.push_back(schedule);
  return status_rows(schedules);
}

}  // namespace

json vdis_view(const ClusterStory& story, const VdiQuery& query) {
  const Look& look = story.last();
  const VdiRows source(story);
  const std::string search = lower_case_label(query.search);
  const bool descending = query.sort.starts_with('-');
  std::vector<std::pair<std::int64_t, std::size_t>> found;  // sort key and position
  for (std::size_t i = 0; i < look.disks.size(); ++i) {
    if (!passes_filters(look, look.disks[i], query)) continue;
    if (!search.empty() && !lower_case_label(look.disks[i].name).contains(search)) continue;
    found.emplace_back(descending ? -source.sort_key(i, query.sort.substr(1)) : source.sort_key(i, query.sort), i);
  }
  const std::size_t first = query.first < found.size() ? query.first : 0;
  const std::size_t end = std::min(found.size(), first + std::min(query.count, VdiQuery::max_count));
  std::partial_sort(found.begin(), found.begin() + static_cast<std::ptrdiff_t>(end), found.end());
  json rows = json::array();
  for (std::size_t i = first; i < end; ++i) rows.push_back(source.row(look.disks[found[i].second]));
  return {{"time", look.listed_ms},
          {"space_time", look.surveyed_ms},
          {"vdis", std::ranges::count_if(look.disks, counts_as_vdi)},
          {"snapshots", source.snapshots()},
          {"health_known", look.health_known},
          {"first", first},
          {"total", found.size()},
          {"rows", std::move(rows)}};
}

json vdi_view(const ClusterStory& story, std::string_view name) {
  const Look& look = story.last();
  const auto at = std::ranges::find(look.disks, name, &VdiEntry::name);
  if (at == look.disks.end()) return {};
  const VdiEntry& vdi = *at;
  const client::VdiSpace space = look.space_of(vdi);
  const auto* details = look.details_of(vdi);
  const auto degraded = look.degraded.find(vdi.vid);
  const client::HolderEntry holders =
      look.holders.contains(vdi.name) ? look.holders.at(vdi.name) : client::HolderEntry{};
  json out = VdiRows(story).row(vdi);
  out.update({{"time", look.listed_ms},
              {"space_time", look.surveyed_ms},
              {"number", vid_text(vdi.vid)},
              {"stored", if_known(space.complete, space.stored)},
              {"used_at_least", space.used},
              {"used_by_deleted", space.inherited},
              {"used_estimated", space.estimated},
              {"cause", degraded == look.degraded.end() ? "" : look.causes.at(degraded->second.cause)},
              {"locked", vdi.lock != 0},
              {"holder", lock_holder(look, vdi, holders)},
              {"fenced", holders.fenced},
              {"created", created_ms(look, vdi)},
              {"shared_pool", details ? details->shared_pool : ""},
              {"protected", details && details->is_protected},
              {"read_only", details && details->read_only},
              {"internal", client::is_internal_name(vdi.name) || vdi.name.contains("@.")},
              {"connections", connection_rows(look, vdi)},
              {"silent_nodes", std::ranges::count_if(look.nodes, &Look::Node::is_silent)},
              {"tree", family_rows(look, name)},
              {"mirrors", mirrors_of(look, vdi)},
              {"schedules", schedules_of(look, vdi)}});
  return out;
}

}  // namespace sd::monitor
