#include "core/mirror/in_flight.hpp"

#include <algorithm>
#include "core/compat/frames.hpp"

namespace sd::mirror {

Request InFlight::add(Time now, const Destination& to, std::uint64_t round, const Query& query) {
  Connection& connection = connections_[to];
  if (connection.entries.empty()) connection.silent_since = now;
  connection.entries[++last_id_] = {{query.step, query.object, query.offset}, round, now};
  // The other cluster may run an older release. Only the local one gets a request that has no positional form.
  const client::RequestHeader header{.id = last_id_, .tagged = query.step == Step::confirm};
  return {to, client::frame(client::encode_request(header, query.request, query.data))};
}

std::optional<InFlight::Entry> InFlight::take(Time now, const Destination& from, std::uint32_t id) {
  const auto at = connections_.find(from);
  if (at == connections_.end()) return std::nullopt;
  const auto found = at->second.entries.extract(id);
  if (!found) return std::nullopt;
  at->second.silent_since = now;
  if (at->second.entries.empty()) connections_.erase(at);
  return found.mapped();
}

std::vector<InFlight::Entry> InFlight::take_all(const Destination& of) {
  std::vector<Entry> entries;
  if (const auto found = connections_.extract(of))
    for (const auto& [id, entry] : found.mapped().entries) entries.push_back(entry);
  return entries;
}

// On a slow link a request queues behind others, so it gets much longer while any replies arrive. A hello gets less,
// so that a dead address is skipped soon.
Time InFlight::deadline_of(const Connection& connection) const {
  Time oldest = never, silence = timeout_ / 3;
  for (const auto& [id, entry] : connection.entries) {
    oldest = std::min(oldest, entry.sent);
    if (entry.step != Step::hello) silence = timeout_;
  }
  return std::min(connection.silent_since + silence, oldest + 20 * timeout_);
}

std::vector<Destination> InFlight::timed_out(Time now) const {
  std::vector<Destination> found;
  for (const auto& [destination, connection] : connections_)
    if (deadline_of(connection) <= now) found.push_back(destination);
  return found;
}

Time InFlight::next_deadline() const {
  Time next = never;
  for (const auto& [destination, connection] : connections_) next = std::min(next, deadline_of(connection));
  return next;
}

std::size_t InFlight::size() const {
  std::size_t sum = 0;
  for (const auto& [destination, connection] : connections_) sum += connection.entries.size();
  return sum;
}

}  // namespace sd::mirror
