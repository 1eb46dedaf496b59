#include "core/node/latency_watch.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd {

namespace latency_rules {

constexpr Time ratio = 10;
// By kind. Reads, flushes and queries may wait for the medium.
constexpr Time floors[] = {milliseconds(30), milliseconds(15), milliseconds(30), milliseconds(250)};
// By kind. A request that the owner has not retried by then is not awaited any more (core/volume/volume.cpp).
constexpr Time retried_within[] = {milliseconds(1500), milliseconds(1500), seconds(4), milliseconds(1500)};
// A remote replica is always slower than the local one, and much slower when the owner saturates its own link.
constexpr Time floor_against_local = milliseconds(250);
// Less traffic in two windows saturates no working link, so a lower floor applies to the owner's own link.
constexpr std::uint64_t light_load_bytes = 4u << 20;
constexpr Time floor_under_light_load = milliseconds(50);
constexpr std::size_t least_bytes = 1024;  // that a request counts with; a strip's write may have no payload
constexpr Time floor_factor_while_copying = 16;
constexpr std::uint8_t slow_score = 8;
constexpr std::uint32_t enough_samples = 8;
constexpr Time fresh_windows = 4, remembered_windows = 30;

Time moving_average(Time mean, Time value) { return mean == 0 ? value : (3 * mean + value) / 4; }

// It has missed writes of the history, so recovery copies data to it.
bool catches_up(const cluster::State& state, const cluster::Member& member) {
  const auto took_writes = [&](const cluster::EpochRecord& period) {
    const auto at = std::ranges::lower_bound(period.members, member.id, {}, &cluster::RingMember::id);
    return at != period.members.end() && at->id == member.id && at->up;
  };
  return state.epochs.size() > 1 && std::ranges::any_of(state.pools, [&](const auto& pool) {
           const std::vector<cluster::EpochRecord> history = cluster::history_of(state, pool.first);
           return took_writes(history.back()) && !std::ranges::all_of(history, took_writes);
         });
}

}  // namespace latency_rules

// --- Tallies

void LatencyWatch::Tally::add(Time latency, Time reference, Time floor) {
  ++samples;
  if (reference >= floor && reference >= latency_rules::ratio * latency) ++early;
  if (latency < floor || (latency < latency_rules::ratio * reference && !SD_BUG(slow_without_comparing))) return;
  ++late;
  late_latency = latency;
  late_reference = reference;
}

// One late reply in five is enough, because only one of a node's drives may be slow. A few samples with mixed results
// are carried over to the next window.
void LatencyWatch::Tally::end_window(Time now, Time memory) {
  using namespace latency_rules;
  if (now - slow_at > memory) score = 0;
  const bool all_late = late > 0 && late == samples;
  if (all_late || samples >= enough_samples) {
    if (all_late || (late >= 3 && late >= samples / 5 && early <= late / 8)) {
      if (score < slow_score) ++score;
      slow_at = now;
    } else {
      score -= std::min<std::uint8_t>(score, 2);
    }
    samples = late = early = 0;
  }
  slow = score == slow_score || (slow && score > 0);
}

// A guest with one request in flight shows a very slow replica in only one kind of request at a time.
void LatencyWatch::Record::end_window(Time now, Time memory) {
  for (Tally& tally : tallies) tally.end_window(now, memory);
  const auto late = std::ranges::find(tallies.begin() + writes, tallies.end(), now, &Tally::slow_at);
  late_windows = late == tallies.end() ? 0 : late_windows + 1;
  if (late_windows < latency_rules::slow_score) return;
  late->score = latency_rules::slow_score;
  late->slow = true;
}

// --- Samples

LatencyWatch::Kind LatencyWatch::kind_of(const peer::ObjectRequest& request) {
  using Op = peer::ObjectRequest::Op;
  if (request.asker != peer::Asker::owner) return kinds;
  switch (request.op) {
    case Op::read: return reads;
    case Op::write:
    case Op::zero: return request.fua ? flushes : writes;
    case Op::flush: return flushes;
    case Op::query: return queries;
    default: return kinds;
  }
}

void LatencyWatch::on_send(Time now, Requests requests) {
  for (const auto& [to, request] : requests)
    if (to != self_) remote_bytes_[0] += request.length;
  while (!requests.empty()) {
    const auto& [to, first] = requests.front();
    std::size_t count = 1;
    while (count < requests.size() && requests[count].second.id == first.id && requests[count].second.vid == first.vid)
      ++count;
    if (const Kind kind = kind_of(first); kind != kinds) {
      sample(now, kind, requests.first(count));
    } else if (first.op == peer::ObjectRequest::Op::pull) {
      if (const auto at = records_.find(to); at != records_.end())
        at->second.copying_until = now + latency_rules::fresh_windows * window_;
    }
    requests = requests.subspan(count);
  }
}

void LatencyWatch::sample(Time now, Kind kind, Requests request) {
  const peer::ObjectRequest& first = request.front().second;
  const Time lifetime = std::max(latency_rules::fresh_windows * window_, latency_rules::retried_within[kind]);
  Sample* unused = nullptr;
  for (Sample& each : samples_[kind]) {
    if (each.waiting == 0) {
      unused = &each;
    } else if (each.id == first.id && each.vid == first.vid) {
      each.expires = now + (now - each.sent) + lifetime;  // a retry; the intervals between retries double
      return;
    }
  }
  if (!unused) return;
  unused->id = first.id;
  unused->vid = first.vid;
  unused->generation = first.generation;
  unused->sent = now;
  unused->expires = now + lifetime;
  std::uint8_t count = 0;
  for (const auto& [to, part] : request) {
    const auto taken = std::span(unused->targets).first(count);
    if (count == unused->targets.size() || std::ranges::find(taken, to, &Target::id) != taken.end()) continue;
    const std::size_t bytes = kind == reads ? part.length : total_size(part.payload);
    unused->targets[count++] = {to, static_cast<std::uint32_t>(std::max(bytes, latency_rules::least_bytes))};
  }
  unused->count = unused->waiting = count;
}

void LatencyWatch::on_reply(Time now, NodeId from, const peer::ObjectReply& reply) {
  for (const Kind kind : {reads, writes, flushes, queries})
    for (Sample& each : samples_[kind]) {
      if (each.id != reply.id || each.vid != reply.vid || each.waiting == 0) continue;
      for (Target& target : std::span(each.targets).first(each.count)) {
        if (target.id != from || target.latency != never) continue;
        target.latency = now - each.sent;
        if (--each.waiting == 0) judge(now, kind, each);
      }
    }
}

bool LatencyWatch::are_alike(NodeId a, NodeId b) const {
  const auto first = records_.find(a), second = records_.find(b);
  return first == records_.end() || second == records_.end() || first->second.node_class == second->second.node_class;
}

// What another remote replica would take for a request of this size; never if none was sampled lately.
Time LatencyWatch::recent_latency(Time now, Kind kind, const Target& like) const {
  const auto other = records_.find(recent_[kind][recent_[kind][0] == like.id ? 1 : 0]);
  if (other == records_.end() || !are_alike(other->first, like.id)) return never;
  const Tally& tally = other->second.tallies[kind];
  if (tally.mean_bytes == 0 || now - tally.sampled_at > latency_rules::fresh_windows * window_) return never;
  return tally.mean_latency * std::max<Time>(1, like.bytes / tally.mean_bytes);
}

void LatencyWatch::judge(Time now, Kind kind, Sample& sample) {
  using namespace latency_rules;
  const auto targets = std::span(sample.targets).first(sample.count);
  const auto latency_of = [&](const Target& target) { return std::min(target.latency, now - sample.sent); };
  Time local = never, fastest_remote = never;
  std::size_t like_this_node = 0;
  for (const Target& target : targets) {
    if (!are_alike(target.id, self_)) continue;
    ++like_this_node;
    Time& fastest = target.id == self_ ? local : fastest_remote;
    fastest = std::min(fastest, latency_of(target));
  }
  const bool light_load = remote_bytes() + bytes_of_other_shards_ < light_load_bytes;
  if (kind == writes && local != never && like_this_node > 2)
    all_remote_.add(fastest_remote, local, light_load ? floor_under_light_load : floor_against_local);

  for (Target& target : targets) {
    const auto record = records_.find(target.id);
    if (record == records_.end()) continue;
    // Strips of one write differ in size, and a smaller one is no reference.
    std::array<Time, peer::max_helpers> others;
    std::size_t count = 0;
    for (const Target& other : targets)
      if (other.id != target.id && other.id != self_ && other.bytes >= target.bytes / 2 &&
          are_alike(other.id, target.id))
        others[count++] = latency_of(other);
    Time floor = floors[kind] * (now < record->second.copying_until ? floor_factor_while_copying : 1);
    Time reference = never;
    if (count > 0) {
      const auto median = others.begin() + (count - 1) / 2;
      std::nth_element(others.begin(), median, others.begin() + count);
      reference = *median;
    } else {
      reference = recent_latency(now, kind, target);
    }
    if (reference == never && targets.size() == 2 && like_this_node == 2 && target.id != self_ && kind != reads) {
      reference = local;
      floor = std::max(floor, floor_against_local);
    }
    Tally& tally = record->second.tallies[kind];
    const bool was_counted = std::exchange(target.is_counted, target.latency != never) && !SD_BUG(count_reply_again);
    if (reference != never && !was_counted) tally.add(latency_of(target), reference, floor);
    tally.mean_latency = moving_average(tally.mean_latency, latency_of(target));
    tally.mean_bytes = moving_average(tally.mean_bytes, target.bytes);
    tally.sampled_at = now;
    if (target.id != self_ && target.id != recent_[kind][0]) recent_[kind] = {target.id, recent_[kind][0]};
  }
}

// --- Windows

void LatencyWatch::follow(Time now, const cluster::State& state, bool serving) {
  const auto watched = [&](const cluster::Member* member) {
    return serving && member && member->takes_writes() && member->has_share();
  };
  for (auto at = records_.begin(); at != records_.end();)
    at = watched(state.member(at->first)) ? at + 1 : records_.erase(at);
  std::map<std::string_view, std::size_t> classes;
  for (const auto& [id, member] : state.members) {
    if (!watched(&member)) continue;
    records_[id].node_class = classes.try_emplace(member.labels.node_class, classes.size()).first->second;
    Time& until = records_[id].copying_until;
    if (latency_rules::catches_up(state, member)) until = std::max(until, now + 2 * window_);
  }
}

bool LatencyWatch::tick(Time now, NodeId self, const cluster::State& state, bool serving) {
  if (now < window_end_) return false;
  window_end_ = (now - window_end_ < window_ / 2 ? window_end_ : now) + window_;
  self_ = self;
  follow(now, state, serving);
  for (const Kind kind : {reads, writes, flushes, queries})
    for (Sample& each : samples_[kind]) {
      if (!serving || now > each.expires || each.generation != state.generation(each.vid)) each.waiting = 0;
      if (each.waiting > 0 && now - each.sent >= window_ / 2 && !SD_BUG(ignore_unanswered)) judge(now, kind, each);
    }
  const Time memory = latency_rules::remembered_windows * window_;
  for (auto& [id, record] : records_) record.end_window(now, memory);
  all_remote_.end_window(now, memory);
  remote_bytes_ = {0, remote_bytes_[0]};
  return true;
}

std::vector<ReplicaLatency> LatencyWatch::replicas() const {
  std::vector<ReplicaLatency> all;
  for (const auto& [id, record] : records_) {
    const auto& tallies = record.tallies;
    if (std::ranges::all_of(tallies, [](const Tally& tally) { return tally.mean_bytes == 0; })) continue;
    ReplicaLatency& replica = all.emplace_back();
    replica.id = id;
    replica.read = tallies[reads].mean_latency;
    replica.write = tallies[writes].mean_latency;
    replica.flush = tallies[flushes].mean_latency;
    for (const Kind kind : {reads, queries, flushes, writes}) {
      if (!tallies[kind].slow) continue;
      replica.slow = true;
      replica.delays_writes = kind != reads;
      replica.late = tallies[kind].late_latency;
      replica.reference = tallies[kind].late_reference;
    }
    // A slow link would delay the writes too.
    const bool only_flushes = tallies[flushes].slow && replica.write != 0 && tallies[writes].score == 0 &&
                              latency_rules::ratio * replica.write <= replica.flush;
    replica.drive = replica.slow && (id == self_ || only_flushes);
  }
  return all;
}

}  // namespace sd
