#include "core/node/shards/summary.hpp"

#include <algorithm>

#include "core/node/shards/vdi_shard.hpp"

namespace sd {

ShardCounts& ShardCounts::operator+=(const ShardCounts& other) {
  const auto add = [](auto& to, const auto& from, auto... members) { ((to.*members += from.*members), ...); };
  using C = ShardCounts;
  add(*this, other, &C::reads, &C::writes, &C::flushes, &C::read_bytes, &C::write_bytes, &C::limited, &C::paced,
      &C::replica_requests, &C::nbd_connections, &C::requests, &C::checks, &C::buffers, &C::remote_bytes);
  using R = NodeMetrics::Requests;
  add(latencies, other.latencies, &R::read, &R::write, &R::flush, &R::trim, &R::errors);
  using B = BlockCacheStats;
  add(cache, other.cache, &B::capacity, &B::used, &B::hit, &B::missed);
  add(sweep, other.sweep, &SweepProgress::found, &SweepProgress::open, &SweepProgress::at, &SweepProgress::end,
      &SweepProgress::waiting);
  frees_space = frees_space || other.frees_space;
  all_remote_slow = std::max(all_remote_slow, other.all_remote_slow);
  // The worst verdict on a replica counts.
  const auto badness = [](const ReplicaLatency& each) { return std::tuple(each.delays_writes, each.slow, each.write); };
  for (const ReplicaLatency& each : other.replicas) {
    const auto at = std::ranges::lower_bound(replicas, each.id, {}, &ReplicaLatency::id);
    if (at == replicas.end() || at->id != each.id)
      replicas.insert(at, each);
    else if (badness(each) > badness(*at))
      *at = each;
  }
  return *this;
}

ShardCounts VdiShard::counts() const {
  ShardCounts counts;
  counters_.describe(counts);
  counts.buffers = pool_.outstanding();
  counts.nbd_connections = nbd.connections();
  if (!gateway_) return counts;
  counts.limited = throttle_->delayed();
  counts.paced = shares_->paced();
  counts.replica_requests = replica_requests_;
  counts.requests = requests();
  counts.checks = gateway_->checks_under_way();
  counts.frees_space = !gateway_->reclaimed() || gateway_->has_trimmed();
  if (cache_) counts.cache = cache_->stats();
  counts.sweep = gateway_->sweep();
  counts.replicas = latency.replicas();
  counts.all_remote_slow = latency.all_remote_slow();
  counts.remote_bytes = latency.remote_bytes();
  return counts;
}

ShardClients VdiShard::clients() const {
  ShardClients clients;
  for (const front::NbdFront::Attachment& each : nbd.attachments()) {
    const Time age = now_ - std::min(now_, each.since);
    clients.users.push_back({each.stream, each.disk, "", each.exclusive, age / seconds(1)});
    clients.principals.emplace(each.stream, nbd.principal_of(each.stream));
    if (const cluster::Vdi* vdi = state_.find(std::string_view(each.disk))) clients.used.push_back(vdi->vid);
  }
  guests.list_users(now_, clients.users);
  guests.list_used_vdis(clients.used);
  for (const auto& [name, socket] : guests.sockets().all()) clients.sockets.emplace(name, status_of(socket));
  return clients;
}

client::SocketStatus VdiShard::status_of(const front::VhostSockets::Socket& socket) const {
  return {guests.sockets().path_of(socket.attachment.socket), socket.listening, socket.guest, socket.problem};
}

}  // namespace sd
