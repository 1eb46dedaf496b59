#include "runtime/services/nfs/router.hpp"

namespace sd::nfs {

using services::CallError, services::CatalogId;

bool Peer::stays_with(CatalogId catalog, const services::Host::Route& route) {
  auto& earlier = destinations_[catalog];
  if (!earlier) earlier.emplace(route.local.get(), route.remote.secret);
  return earlier->first == route.local.get() && earlier->second == route.remote.secret;
}

std::optional<Reply> Router::answer(Fiber& fiber, Peer& peer, const Message& message,
                                    std::optional<CatalogId> catalog) {
  const bool mounts = message.call.program == mount_program;
  CallError error{};
  if (catalog) {
    if (!mounts && host_.is_absent(fiber, *catalog)) return Reply{refusal(message.call, Error::stale), {}};
    auto reply = deliver(fiber, peer, message, *catalog, holder_timeout);
    if (reply) return std::move(*reply);
    error = reply.error();
  } else {
    auto reply = mounts ? answer_mount(fiber, peer, message) : answer_root(fiber, peer, message);
    if (reply) return Reply{std::move(*reply), {}};
    error = reply.error();
  }
  // MOUNT has no status that means "retry".
  if (mounts || error == CallError::no_reply) return std::nullopt;
  return Reply{refusal(message.call, Error::jukebox), {}};
}

auto Router::deliver(Fiber& fiber, Peer& peer, const Message& message, CatalogId catalog, Time timeout)
    -> Result<Reply> {
  const auto lost = std::unexpected(CallError::no_reply);
  for (const Time deadline = env_.now() + timeout; env_.now() < deadline;) {
    const services::Host::Route to = host_.route(fiber, catalog, deadline, peer.connected_at());
    if (!peer.is_open() || host_.is_obsolete(peer.connected_at()) || env_.stopping()) return lost;
    if (!to.problem.empty()) {
      env_.sleep(fiber, milliseconds(200));
    } else if (to.local) {
      if (!peer.stays_with(catalog, to)) return lost;
      if (message.is(MountProcedure::mount) && message.arguments().text(max_path) == "/")
        create_default(fiber, peer.client());
      auto reply = static_cast<Service&>(*to.local).answer(fiber, message.call, message.record, peer.client());
      if (!reply) return lost;
      return std::move(*reply);
    } else if (peer.relayed()) {
      return lost;
    } else if (peer.connect(fiber, catalog, to.remote)) {
      auto reply = peer.stays_with(catalog, to) ? peer.forward(fiber, to.remote, message) : std::nullopt;
      if (!reply) return lost;
      return Reply{{}, std::move(*reply)};
    } else {
      host_.on_unreachable(fiber);
    }
  }
  return std::unexpected(CallError::not_delivered);
}

auto Router::ask(Fiber& fiber, Peer& peer, const Message& message, CatalogId catalog, Time timeout)
    -> Result<std::string> {
  const auto reply = deliver(fiber, peer, message, catalog, timeout);
  if (!reply) return std::unexpected(reply.error());
  return reply->head + std::string(reply->data.text());
}

auto Router::answer_root(Fiber& fiber, Peer& peer, const Message& message) -> Result<std::string> {
  const auto all = labels(fiber, seconds(1));
  if (!all) return std::unexpected(CallError::not_delivered);
  RootCall::Names names;
  for (const auto& [name, blocks] : *all)
    if (blocks && Export{.clients = blocks->label.clients}.open_to(peer.client())) names.insert(name);
  const RootCall root(message, std::move(names));
  const RootCall::Step step = root.begin(env_.pool());
  if (!step.reply.empty()) return step.reply;
  if (step.backing) {
    const auto reply = ask(fiber, peer, *step.backing, root.catalog());
    return reply ? root.finish(*reply) : reply;
  }
  const auto mounted = mount(fiber, peer, message, "/" + step.filesystem);
  if (!mounted) return std::unexpected(mounted.error());
  if (mounted->error != Error::ok) return refusal(message.call, mounted->error);
  std::string arguments;
  XdrWriter(arguments).opaque(mounted->handle);
  const auto attributes =
      ask(fiber, peer, message.with(env_.pool(), Procedure::getattr, arguments), catalog_behind(mounted->handle));
  return attributes ? root.lookup_reply(mounted->handle, *attributes) : attributes;
}

// Concurrent callers share one listing.
std::shared_ptr<const Labels> Router::labels(Fiber& fiber, Time max_age) {
  for (const Time asked_at = env_.now(); !listed_at_ || *listed_at_ + max_age < asked_at;) {
    if (std::exchange(listing_, true)) {
      finished_.wait(fiber);
      continue;
    }
    const Time began = env_.now();
    auto found = find_filesystems(fiber, env_.cluster());
    labels_ = found ? std::make_shared<const Labels>(std::move(*found)) : nullptr;
    listed_at_ = began;
    listing_ = false;
    finished_.notify_all();
  }
  return labels_;
}

}  // namespace sd::nfs
