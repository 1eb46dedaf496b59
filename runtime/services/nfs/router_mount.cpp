// The MOUNT program, over all catalogs.
#include <fmt/format.h>

#include "runtime/services/nfs/router.hpp"

namespace sd::nfs {

using services::CallError, services::CatalogId;

namespace {
constexpr Time mount_retry = milliseconds(100);
constexpr Time new_filesystem_timeout = seconds(10);  // until its holder has noticed it
constexpr Time mount_list_timeout = seconds(1);       // the list of mounts is advisory
}  // namespace

auto Router::answer_mount(Fiber& fiber, Peer& peer, const Message& message) -> Result<std::string> {
  if (message.is(MountProcedure::exports)) return list_exports(fiber, peer, message.call);
  if (message.is(MountProcedure::dump) || message.is(MountProcedure::unmount_all)) return ask_all(fiber, peer, message);
  std::string path(message.arguments().text(max_path));
  const bool root = first_component(path).empty();
  const bool in_default = locate(fiber, path) == std::unexpected(Error::noent);
  if (in_default) path = fmt::format("/{}{}", default_filesystem, root ? "" : "/" + path);
  if (message.is(MountProcedure::unmount)) {
    if (const auto catalog = locate(fiber, path))
      std::ignore =
          ask(fiber, peer, message.with(env_.pool(), MountProcedure::unmount, path), *catalog, mount_list_timeout);
    return reply_head(message.call);
  }
  const auto mounted = root ? mount_root(fiber, peer, message) : mount(fiber, peer, message, path);
  if (!mounted) return std::unexpected(mounted.error());
  if (mounted->error != Error::ok)
    return refusal(message.call, in_default && mounted->error == Error::acces ? Error::noent : mounted->error);
  return mount_reply(message.call, mounted->handle);
}

auto Router::list_exports(Fiber& fiber, const Peer& peer, const Call& call) -> Result<std::string> {
  const auto all = labels(fiber, 0);
  if (!all) return std::unexpected(CallError::not_delivered);
  std::vector<Export> exports;
  for (const auto& [name, blocks] : *all)
    if (blocks) exports.push_back({.name = name, .clients = blocks->label.clients});
  // After `/`, libnfs mounts every export on the same connection, and gives up if one is refused.
  if (peer.mounted_root)
    std::erase_if(exports, [&](const Export& one) { return is_snapshot(one.name) || !one.open_to(peer.client()); });
  return exports_reply(call, exports);
}

// Joins the lists that the holders reply with.
std::string Router::ask_all(Fiber& fiber, Peer& peer, const Message& message) {
  std::string joined = reply_head(message.call);
  for (CatalogId catalog = 0; catalog < host_.catalogs(); ++catalog) {
    const std::string reply = ask(fiber, peer, message, catalog, mount_list_timeout).value_or("");
    if (reply.size() > reply_head_size + 4) joined.append(reply, reply_head_size, reply.size() - reply_head_size - 4);
  }
  if (message.is(MountProcedure::dump)) XdrWriter(joined).boolean(false);
  return joined;
}

// Reads only the one label, so that a mount depends on no other file system. `io`: the label is damaged or not
// written yet. `jukebox`: the cluster does not reply.
std::expected<CatalogId, Error> Router::locate(Fiber& fiber, std::string_view path) {
  const std::string name = origin_of(first_component(path));
  if (!filesystem_name_problem(name).empty()) return std::unexpected(Error::noent);
  const auto block = env_.cluster().read(fiber, disk_of(name), 0, label_size);
  if (!block && block.error().status != Status::not_found)
    return std::unexpected(block.error().status == Status::io_error ? Error::io : Error::jukebox);
  const auto label = block ? decode_label(std::as_bytes(std::span(*block))) : std::nullopt;
  if (!label) return std::unexpected(block ? Error::io : Error::noent);
  return label->catalog;
}

auto Router::mount(Fiber& fiber, Peer& peer, const Message& message, const std::string& path) -> Result<Mounted> {
  if (path.size() > max_path) return Mounted{Error::nametoolong};
  const bool must_exist = !is_snapshot(path) && path.size() == 1 + first_component(path).size();
  const Time began = env_.now();
  do {
    const auto catalog = locate(fiber, path);
    if (!catalog && catalog.error() == Error::jukebox) continue;
    if (!catalog && catalog.error() == Error::noent) return Mounted{Error::noent};
    const Message call = message.with(env_.pool(), MountProcedure::mount, path);
    auto reply = ask(fiber, peer, call, catalog.value_or(services::first_catalog));
    // Without a label, only the file system's own catalog knows it.
    for (CatalogId next = 1; !catalog && next < host_.catalogs() && reply && status_in(*reply) == Error::noent; ++next)
      reply = ask(fiber, peer, call, next);
    if (!reply) return std::unexpected(reply.error());
    const Error error = status_in(*reply);
    if (error == Error::noent && catalog && must_exist && env_.now() < began + new_filesystem_timeout) continue;
    XdrReader in(*reply);
    in.fixed(reply_head_size + 4);
    return Mounted{error, std::string(in.text(max_handle))};
  } while (env_.now() < began + holder_timeout && peer.is_open() && env_.sleep(fiber, mount_retry));
  return std::unexpected(CallError::not_delivered);
}

auto Router::mount_root(Fiber& fiber, Peer& peer, const Message& message) -> Result<Mounted> {
  const std::string path = fmt::format("/{}", default_filesystem);
  auto backing = mount(fiber, peer, message, path);
  if (backing && backing->error == Error::noent) {
    // Delivering this call runs create_default().
    const auto asked = ask(fiber, peer, message.with(env_.pool(), MountProcedure::mount, "/"), services::first_catalog);
    if (!asked) return std::unexpected(asked.error());
    backing = mount(fiber, peer, message, path);
  }
  if (!backing || backing->error == Error::io || backing->error == Error::serverfault) return backing;
  peer.mounted_root = true;
  labels(fiber, 0);  // a new mount shows every file system that was created before it
  return Mounted{Error::ok, root_handle(backing->handle)};
}

// Runs only on the holder of the first catalog, one call at a time: a second label would replace the file system.
void Router::create_default(Fiber& fiber, const Endpoint& client) {
  if (is_secure_()) return;
  while (std::exchange(creating_, true)) finished_.wait(fiber);
  services::Cluster& cluster = env_.cluster();
  const std::string name(default_filesystem);
  const auto all = labels(fiber, 0);
  const bool missing = all && !(all->contains(name) && all->at(name));
  auto label = missing ? default_label(client, all->size() > all->count(name)) : std::nullopt;
  // VDIs without a label may belong to a file system that `dog` is creating or deleting.
  if (label && (all->contains(name) || cluster.has_vdi(fiber, data_disk_of(name)).value_or(true))) {
    env_.warning(
        "NFS: cannot create the file system for mounts of /: an earlier attempt may have left incomplete VDIs");
  } else if (label) {
    label->id = env_.random();
    auto made = cluster.create_vdi(fiber, data_disk_of(name), data_disk_size, {});
    if (made) made = cluster.create_vdi(fiber, disk_of(name), label_disk_size, {});
    if (made) made = cluster.write(fiber, disk_of(name), 0, encode(*label));
    if (made)
      env_.info(fmt::format("NFS: created the file system '{}', because {} mounts /", name, address_text(client)));
    else
      env_.warning(fmt::format("NFS: cannot create the file system for mounts of /: {}", made.error().text));
  }
  creating_ = false;
  finished_.notify_all();
}

}  // namespace sd::nfs
