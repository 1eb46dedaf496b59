#include "runtime/services/driver/node_cluster.hpp"

#include "core/api/internal_vdis.hpp"
#include "core/base/redundancy.hpp"
#include "core/cluster/pools.hpp"

namespace sd::services {

using runtime::ClusterClient;

namespace {
constexpr std::size_t max_lines = 8;
constexpr Time seal_poll_interval = milliseconds(10), seal_timeout = seconds(30);
}  // namespace

void NodeCluster::on_free_line(Fiber& fiber, const std::function<void(ClusterClient&)>& job) {
  auto line = lines_.end();
  while ((line = std::ranges::find(lines_, false, &Line::busy)) == lines_.end()) {
    if (lines_.size() == max_lines)
      line_freed_.wait(fiber);
    else
      lines_.push_back(
          {ClusterClient(
               {.nodes = {{address_text(port_), port_.port}}, .reply_timeout_ms = 10'000, .check_release = false}),
           env_.make_worker()});
  }
  line->busy = true;
  line->busy = line->worker->run(fiber, [&] {
    job(line->client);
    return false;
  });
  line_freed_.notify_all();
}

Cluster::Failure NodeCluster::failure_of(const runtime::ClusterError& error) {
  switch (error.code.value_or(client::SdError::unknown)) {
    case client::SdError::no_vdi:
    case client::SdError::no_tag: return {Status::not_found, error.message};
    case client::SdError::vdi_exist: return {Status::exists, error.message};
    case client::SdError::no_space: return {Status::no_space, error.message};
    case client::SdError::halt: return {Status::not_enough_nodes, error.message};
    case client::SdError::eio: return {Status::io_error, error.message};
    default: return {Status::unavailable, error.message};
  }
}

Cluster::Result<void> NodeCluster::command(Fiber& fiber, const client::SdRequest& request, std::string_view data) {
  const auto reply =
      ask<client::ResponseResult>(fiber, [&](ClusterClient& node) { return node.call(request, data, reconnect); });
  if (!reply) return std::unexpected(reply.error());
  return {};
}

Cluster::Result<client::VdiEntry> NodeCluster::find_vdi(Fiber& fiber, const std::string& name) {
  const auto page = ask<client::VdiPage>(
      fiber, [&](ClusterClient& node) { return node.report<client::VdiPage>(client::VdiList{0, name}, reconnect); });
  if (!page) return std::unexpected(page.error());
  const auto found = std::ranges::find(page->vdis, false, &client::VdiEntry::deleting);
  if (found == page->vdis.end()) return std::unexpected(Failure{Status::not_found, "no such VDI: " + name});
  return *found;
}

Cluster::Result<client::VdiDetailsEntry> NodeCluster::details_of(Fiber& fiber, const std::string& name) {
  const auto page = ask<client::VdiDetailsPage>(fiber, [&](ClusterClient& node) {
    return node.report<client::VdiDetailsPage>(client::VdiDetails{name}, reconnect);
  });
  if (!page) return std::unexpected(page.error());
  if (page->entries.empty()) return std::unexpected(Failure{Status::not_found, "no such VDI: " + name});
  return page->entries.front();
}

Cluster::Result<Level> NodeCluster::level(Fiber& fiber) {
  const auto report = ask<client::UpgradeReport>(fiber, [](ClusterClient& node) {
    return node.report<client::UpgradeReport>(client::UpgradeStatus{}, reconnect);
  });
  if (!report) return std::unexpected(report.error());
  return report->level;
}

Cluster::Result<bool> NodeCluster::has_vdi(Fiber& fiber, const std::string& name) {
  const auto found = find_vdi(fiber, name);
  if (!found && found.error().status != Status::not_found) return std::unexpected(found.error());
  return found.has_value();
}

Cluster::Result<std::vector<std::string>> NodeCluster::list_vdis(Fiber& fiber, const std::string& prefix) {
  const auto pages = ask<std::vector<client::VdiPage>>(
      fiber, [](ClusterClient& node) { return node.pages<client::VdiPage>(client::VdiList{}, reconnect); });
  if (!pages) return std::unexpected(pages.error());
  std::vector<std::string> names;
  for (const client::VdiPage& page : *pages)
    for (const client::VdiEntry& vdi : page.vdis)
      if (!vdi.deleting && vdi.name.starts_with(prefix)) names.push_back(vdi.name);
  return names;
}

Cluster::Result<void> NodeCluster::create_vdi(Fiber& fiber, const std::string& name, std::uint64_t size,
                                              const std::string& like) {
  if (find_vdi(fiber, name)) return {};
  if (like.empty()) return create_vdi_in(fiber, name, size, {std::string(cluster::default_pool_name)});
  const auto model = find_vdi(fiber, like);
  if (!model) return std::unexpected(model.error());
  const auto details = details_of(fiber, like);
  if (!details) return std::unexpected(details.error());
  const auto pools = ask<client::PoolReport>(
      fiber, [](ClusterClient& node) { return node.report<client::PoolReport>(client::PoolList{}, reconnect); });
  if (!pools) return std::unexpected(pools.error());
  // The model may date from a time when the pool had less redundancy.
  const auto pool = std::ranges::find(pools->pools, details->pool, &client::PoolEntry::name);
  if (client::follows_pool(name) && pool != pools->pools.end() &&
      redundancy_of(pool->copies, pool->policy).parity > redundancy_of(model->copies, model->policy).parity)
    return create_vdi_in(fiber, name, size, {details->pool});
  return create_vdi_in(fiber, name, size, {details->pool, model->copies, model->policy});
}

Cluster::Result<void> NodeCluster::create_vdi_in(Fiber& fiber, const std::string& name, std::uint64_t size,
                                                 const Storage& storage) {
  if (find_vdi(fiber, name)) return {};
  const auto made = command(fiber, client::VdiCreate{name, size, storage.copies, storage.policy, storage.pool});
  return made || made.error().status == Status::exists ? Result<void>() : made;
}

Cluster::Result<void> NodeCluster::delete_vdi(Fiber& fiber, const std::string& name) {
  return command(fiber, client::VdiDelete{name});
}

Cluster::Result<void> NodeCluster::snapshot_vdi(Fiber& fiber, const std::string& name, const std::string& tag) {
  const std::string snapshot = name + "@" + tag;
  (void)command(fiber, client::VdiDelete{snapshot});  // if one stays, the next command fails
  if (auto taken = command(fiber, client::VdiSnapshot{name, tag}); !taken) return taken;
  const Time deadline = env_.now() + seal_timeout;
  do {
    const auto found = find_vdi(fiber, snapshot);
    if (!found) return std::unexpected(found.error());
    if (found->ready) return {};
  } while (env_.now() < deadline && env_.sleep(fiber, seal_poll_interval));
  return std::unexpected(
      Failure{.text = "timed out waiting for its data VDI to become durable; run `dog cluster check`"});
}

Cluster::Result<std::string> NodeCluster::read(Fiber& fiber, const std::string& name, std::uint64_t offset,
                                               std::uint32_t size) {
  auto reply = ask<client::ResponseResult>(
      fiber, [&](ClusterClient& node) { return node.call(client::VdiRead{name, offset, size}, {}, reconnect); });
  if (!reply) return std::unexpected(reply.error());
  auto* data = std::get_if<client::Data>(&*reply);
  if (!data || data->bytes.size() != size) return std::unexpected(Failure{.text = "the node sent a malformed reply"});
  return std::move(data->bytes);
}

Cluster::Result<void> NodeCluster::write(Fiber& fiber, const std::string& name, std::uint64_t offset,
                                         const std::string& bytes) {
  return command(fiber, client::VdiWrite{name, offset, true, {}}, bytes);
}

}  // namespace sd::services
