// The part of Peers that makes and checks the connections of other shards (shards/shard_links.hpp).
#include <algorithm>

#include "core/node/peers.hpp"

namespace sd {

// Null unless I/O to that node goes straight over TCP.
const OutLink* Peers::direct_link(NodeId to) {
  const auto address = control_.address_of(to);
  if (!address || has_data_plane() || !control_.state().is_up(to) || !links_.up(*address) || detours_.use(to) != 0)
    return nullptr;
  return std::as_const(links_).find(*address);
}

void Peers::dial_for(ShardIndex shard, NodeId to, StreamEffects& fx) {
  const OutLink* own = control_.state().level >= shards_level ? direct_link(to) : nullptr;
  const auto is_same = [&](const auto& each) { return each.second.to == to && each.second.shard == shard; };
  if (!own || std::ranges::any_of(for_shards_, is_same)) return;
  fx_ = &fx;
  for_shards_.emplace(dial(*control_.address_of(to)), ShardLink{to, shard, own->stream});
}

void Peers::on_dialed_for_shard(StreamId stream, DialResult result, StreamEffects& fx) {
  streams_.erase(stream);
  if (result != DialResult::connected) {
    forget_shard_link(stream);
    return;
  }
  const ShardLink& link = for_shards_.at(stream);
  const OutLink* own = direct_link(link.to);
  if (!own || own->stream != link.beside) return close_anywhere(stream, fx);
  std::string handshake;
  hello(stream, own->incarnation_asked_for, handshake);
  peer::encode(peer::FromShard{link.shard}, handshake, level());
  moved_[stream] = link.shard;
  router_.outbox.move(link.shard, {stream, MovingStream::ToNode{link.to, std::move(handshake)}});
}

// Each shard of each member has one connection, which bounds their number.
bool Peers::on_from_shard(StreamId stream, InLink& in, ShardIndex shard, StreamEffects& fx) {
  const NodeId node = in.hello->node;
  if (!control_.opened() || !control_.state().member(node) || from_shards_.contains(stream)) {
    drop(stream, fx);
    return false;
  }
  const auto earlier = std::ranges::find_if(
      from_shards_, [&](const auto& each) { return each.second == shard && in_.at(each.first).hello->node == node; });
  if (earlier != from_shards_.end()) drop(earlier->first, fx);
  from_shards_[stream] = shard;
  sink_.free_place(stream);
  const ShardIndex here = has_data_plane() ? 0 : shard % router_.map.count();
  if (here == 0) return true;
  streams_.erase(stream);
  moved_[stream] = here;
  router_.outbox.move(here, {stream, MovingStream::FromNode{node, std::move(in.receiver)}});
  return false;
}

void Peers::check_shard_links(StreamEffects& fx) {
  std::vector<StreamId> ending;
  for (const auto& [stream, link] : for_shards_)
    if (const OutLink* own = direct_link(link.to); !own || own->stream != link.beside) ending.push_back(stream);
  for (const auto& [stream, shard] : from_shards_) {
    const InLink& in = in_.at(stream);
    if (in.ignored_until != 0 || (!takes_plain() && !other_end(stream)) || !control_.state().member(in.hello->node))
      ending.push_back(stream);
  }
  for (const StreamId stream : ending) drop(stream, fx);
}

void Peers::close_anywhere(StreamId stream, StreamEffects& fx) {
  if (const auto at = moved_.find(stream); at != moved_.end())
    router_.outbox.send(at->second, shard_message::Close{stream});
  else
    fx.close.push_back(stream);
  forget_shard_link(stream);
}

bool Peers::forget_shard_link(StreamId stream) {
  if (for_shards_.erase(stream) + from_shards_.erase(stream) == 0) return false;
  moved_.erase(stream);
  in_.erase(stream);
  out_.erase(stream);
  return true;
}

}  // namespace sd
