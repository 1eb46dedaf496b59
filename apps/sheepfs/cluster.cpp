#include "apps/sheepfs/cluster.hpp"

#include <algorithm>
#include <cerrno>

#include "core/admin/cluster_view.hpp"
#include "core/api/bound_name.hpp"
#include "core/space/pool_space.hpp"

namespace sd::sheepfs {

namespace {

using client::SdError;
constexpr int connect_timeout_ms = 2000, answer_timeout_ms = 15'000;

int to_errno(SdError error) {
  switch (error) {
    case SdError::vdi_exist:
    case SdError::oid_exist: return EEXIST;
    case SdError::no_vdi:
    case SdError::no_obj:
    case SdError::no_tag:
    case SdError::no_base_vdi:
    case SdError::not_found: return ENOENT;
    case SdError::no_space:
    case SdError::full_vdi: return ENOSPC;
    case SdError::invalid_parms: return EINVAL;
    case SdError::vdi_locked: return EBUSY;
    case SdError::read_only: return EROFS;
    case SdError::no_support: return EOPNOTSUPP;
    case SdError::again: return EAGAIN;
    default: return EIO;
  }
}

}  // namespace

Cluster::Cluster(std::vector<runtime::HostPort> nodes)
    : client_({.nodes = std::move(nodes),
               .connect_timeout_ms = connect_timeout_ms,
               .reply_timeout_ms = answer_timeout_ms}) {}

int Cluster::failed(const runtime::ClusterError& error) {
  using Kind = runtime::ClusterError::Kind;
  problem_ = error.message;
  if (error.code) return to_errno(*error.code);
  return error.kind == Kind::invalid_reply ? EPROTO : error.kind == Kind::incompatible ? EIO : EHOSTUNREACH;
}

std::expected<client::ResponseResult, int> Cluster::call(const client::SdRequest& request, std::string_view data) {
  auto reply = client_.call(request, data, retry_);
  if (!reply && reply.error().reply_lost && reply.error().code == SdError::vdi_exist && request.is<client::VdiCreate>())
    return client::Success{};  // an earlier attempt has created it
  return with_errno(std::move(reply));
}

std::expected<std::vector<client::VdiEntry>, int> Cluster::disks() {
  auto pages = with_errno(client_.pages<client::VdiPage>(client::VdiList{}, retry_));
  if (!pages) return std::unexpected(pages.error());
  return runtime::join_pages(std::move(*pages));
}

std::expected<client::VdiEntry, int> Cluster::disk(const std::string& name) {
  auto page = report<client::VdiPage>(client::VdiList{0, name});
  if (!page) return std::unexpected(page.error());
  for (auto& vdi : page->vdis)
    if (!vdi.deleting && vdi.name == name) return std::move(vdi);
  return std::unexpected(ENOENT);
}

std::expected<client::VdiEntry, int> Cluster::locate(const VdiRef& vdi) {
  auto named = disk(vdi.name);
  if (named ? vdi.is(*named) : named.error() != ENOENT) return named;
  auto all = disks();
  if (!all) return std::unexpected(all.error());
  for (client::VdiEntry& entry : *all)
    if (vdi.is(entry)) return std::move(entry);
  return std::unexpected(ESTALE);
}

int Cluster::call_on(const VdiRef& vdi, const std::function<client::SdRequest(std::string)>& make,
                     std::string_view data) {
  const auto send = [&](std::string name) {
    const auto reply = call(make(std::move(name)), data);
    return reply ? 0 : reply.error();
  };
  std::string name = vdi.name;
  for (int attempt = 0; attempt < max_renames; ++attempt) {
    if (const int error = send(client::bound_name(name, vdi.identity)); error != ENOENT) return error;
    auto entry = locate(vdi);
    if (!entry) return entry.error();
    // The name was right before and after the request, so the node is of a release without bound names.
    if (attempt > 0 && entry->name == name) return send(name);
    name = std::move(entry->name);
  }
  return ESTALE;
}

int Cluster::rename(const std::string& name, const std::string& new_name, bool replaces) {
  auto renamed = call(client::VdiRename{name, new_name});
  if (renamed || renamed.error() != EEXIST || !replaces) return renamed ? 0 : renamed.error();
  const auto all = disks();
  if (!all) return all.error();
  const auto exists = [&](const std::string& one) {
    return std::ranges::count(*all, one, &client::VdiEntry::name) > 0;
  };
  if (!exists(name)) return ENOENT;
  // Snapshots are renamed too. If a tag is taken, the rename would fail after the deletion.
  for (const client::VdiEntry& entry : *all)
    if (entry.name.starts_with(name + "@") && exists(new_name + entry.name.substr(name.size()))) return EEXIST;
  if (const auto deleted = call(client::VdiDelete{new_name}); !deleted) return deleted.error();
  renamed = call(client::VdiRename{name, new_name});
  return renamed ? 0 : renamed.error();
}

std::expected<std::vector<client::NodeEntry>, int> Cluster::nodes() {
  auto cluster = report<client::ClusterReport>(client::ClusterStatus{});
  if (!cluster) return std::unexpected(cluster.error());
  client::sort_by_address(cluster->nodes);
  return std::move(cluster->nodes);
}

std::expected<client::PoolEntry, int> Cluster::pool(const std::string& name) {
  auto all = report<client::PoolReport>(client::PoolList{});
  if (!all && all.error() == EOPNOTSUPP)
    if (const auto status = report<client::ClusterReport>(client::ClusterStatus{}))
      all = client::PoolReport{{client::default_pool_of(*status)}};
  if (!all) return std::unexpected(all.error());
  for (client::PoolEntry& entry : all->pools)
    if (entry.name == name) return std::move(entry);
  problem_ = "no pool is named '" + name + "'; see `dog pool list`";
  return std::unexpected(ENOENT);
}

bool Cluster::refresh_space() {
  if (!survey_pace_.is_due()) return true;
  survey_pace_.begin();
  const auto members = nodes();
  auto tree = client_.pages<client::VdiTreePage>(client::VdiTree{}, retry_);
  if (!members || !tree) return false;
  space_ = {client::Lineage(runtime::join_pages(std::move(*tree))),
            runtime::survey_nodes(*members, {}, {connect_timeout_ms})};
  survey_pace_.end();
  return true;
}

std::optional<std::uint64_t> Cluster::allocated(const VdiRef& vdi) {
  const auto entry = locate(vdi);
  if (!entry) return std::nullopt;
  if (!space_.lineage.contains(entry->vid)) survey_pace_ = {};  // it is newer than the last survey
  return refresh_space() ? space_.with_ancestors(*entry) : std::nullopt;
}

Capacity Cluster::capacity(const std::string& pool_name) {
  if (!capacity_pace_.is_due()) return capacity_;
  const auto entry = pool(pool_name);
  if (!entry || entry->copies == 0 || !refresh_space()) return capacity_;
  capacity_pace_.begin();
  const auto vdis = disks();
  if (!vdis) return capacity_;
  client::NodeSpaces spaces;
  for (const client::UsageSurvey::Node& node : space_.survey.nodes) {
    if (node.state >= client::UsageSurvey::Node::State::silent ||
        std::ranges::count(entry->nodes, node.entry.id, &client::PoolNode::id) == 0)
      continue;
    if (const auto detail = report_of<client::NodeReport>(node.entry.address, client::NodeDetail{}))
      spaces[node.entry.id] = client::node_space(*detail);
  }
  capacity_ = {.writable = client::pool_space(*entry, spaces, redundancy_of(entry->copies, entry->policy)).writable};
  for (const client::VdiEntry& vdi : *vdis) capacity_.used += space_.of(vdi).used;
  if (!space_.survey.whole_objects) capacity_.used = std::min(capacity_.used, space_.survey.pools[entry->id].used);
  if (entry->quota != 0)
    capacity_.writable = std::min(capacity_.writable, entry->quota - std::min(entry->quota, entry->provisioned));
  capacity_pace_.end();
  return capacity_;
}

}  // namespace sd::sheepfs
