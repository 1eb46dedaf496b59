#include "core/services/nfs/mount.hpp"

#include <algorithm>

#include "core/services/nfs/tree.hpp"

namespace sd::nfs {

namespace {

constexpr std::size_t max_mounts = 1024;
constexpr unsigned max_followed = 16;  // symbolic links in one path

// Whom the path names. Symbolic links are followed, save those that begin at a root: they mean the client's.
std::expected<Inode, Error> resolve(std::string_view path, Store& store, const Exports& exports, const Endpoint& client,
                                    const Caller& caller) {
  const auto next = [&path] {
    path.remove_prefix(std::min(path.find_first_not_of('/'), path.size()));
    const std::string_view name = path.substr(0, path.find('/'));
    path.remove_prefix(name.size());
    return name;
  };
  const Export* exported = exports.find(next());
  if (!exported) return std::unexpected(Error::noent);
  if (!exported->open_to(client)) return std::unexpected(Error::acces);
  auto at = store.load(exported->root);
  if (!at) return std::unexpected(Error::serverfault);
  const Caller squashed = exported->squashed(caller);
  std::string rest;  // of the path, once a link was followed
  unsigned followed = 0;
  for (std::string_view name = next(); !name.empty(); name = next()) {
    auto found = Tree(store, squashed, {}).lookup(*at, name);
    if (!found) return found;
    if (found->type == Type::link) {
      if (found->target.starts_with('/') || ++followed > max_followed) return std::unexpected(Error::noent);
      path = rest = found->target + std::string(path);
    } else {
      at = std::move(*found);
    }
  }
  if (at->type != Type::directory) return std::unexpected(Error::notdir);
  return *at;
}

}  // namespace

std::string mount_reply(const Call& call, std::string_view handle) {
  std::string reply = reply_head(call);
  XdrWriter out(reply);
  out.u32(0);
  out.opaque(handle);
  out.u32(1);
  out.u32(auth_sys);
  return reply;
}

std::string exports_reply(const Call& call, const std::vector<Export>& exports) {
  std::string reply = reply_head(call);
  XdrWriter out(reply);
  for (const Export& exported : exports) {
    out.boolean(true);
    out.opaque("/" + exported.name);
    for (const Network& network : exported.clients) {
      out.boolean(true);
      out.opaque(to_string(network));
    }
    out.boolean(false);
  }
  out.boolean(false);
  return reply;
}

std::string Mounts::answer(const Call& call, std::span<const std::byte> record, Store& store, const Exports& exports,
                           const Endpoint& client) {
  std::string reply;
  put_reply(reply, call.xid, Accepted::success);
  XdrReader in(record.subspan(call.arguments_at));
  XdrWriter out(reply);
  const std::string from = address_text(client);
  bool known = true;
  switch (static_cast<MountProcedure>(call.procedure)) {
    case MountProcedure::null: break;
    case MountProcedure::mount: {
      const Mount mount{from, std::string(in.text(max_path))};
      if (in.failed()) break;
      const auto root = resolve(mount.path, store, exports, client, call.caller);
      if (!root) return refusal(call, root.error());
      reply = mount_reply(call, encode_handle({root->filesystem, root->id}, exports.key));
      std::erase(mounts_, mount);
      mounts_.push_back(mount);
      if (mounts_.size() > max_mounts) mounts_.pop_front();
      break;
    }
    case MountProcedure::dump:
      for (const Mount& mount : mounts_) {
        out.boolean(true);
        out.opaque(mount.client);
        out.opaque(mount.path);
      }
      out.boolean(false);
      break;
    case MountProcedure::unmount: std::erase(mounts_, Mount{from, std::string(in.text(max_path))}); break;
    case MountProcedure::unmount_all:
      std::erase_if(mounts_, [&](const Mount& mount) { return mount.client == from; });
      break;
    case MountProcedure::exports: return exports_reply(call, exports.all);
    default: known = false;
  }
  if (in.failed() || !known) {
    reply.clear();
    put_reply(reply, call.xid, known ? Accepted::garbage : Accepted::no_procedure);
  }
  return reply;
}

}  // namespace sd::nfs
