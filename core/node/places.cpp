#include "core/node/places.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/stream_handler.hpp"

namespace sd {

namespace {
std::string_view name_of(Service service) {
  return service == Service::peer ? "nodes" : service == Service::nbd ? "NBD" : "clients";
}
}  // namespace

Places::Places(std::size_t streams) {
  SD_ASSERT(streams >= 16, "each service has some places");
  services_[index(Service::peer)].quota = streams * 3 / 8;
  services_[index(Service::nbd)].quota = streams * 3 / 8;
  services_[index(Service::client)].quota = streams / 4;
}

// IPv6: whoever has one address of a network of 64 bits has them all.
Places::Source Places::source_of(const Endpoint& from) {
  if (from.is_v4()) return from.address[12] == 127 ? Source{} : from.address;
  Source loopback{};
  loopback[15] = 1;
  if (from.address == loopback) return {};
  Source network{};
  std::copy_n(from.address.begin(), 8, network.begin());
  return network;
}

StreamId Places::longest_stranger(Of& of, const StreamTable& streams) const {
  for (auto at = of.strangers.begin(); at != of.strangers.end();) {
    const StreamHandler* handler = streams.find(at->first);
    const Introduction introduction = handler ? handler->introduction(at->first) : Introduction::done;
    if (introduction == Introduction::awaited) return at->first;
    at = introduction == Introduction::done ? of.strangers.erase(at) : std::next(at);
  }
  return 0;
}

bool Places::admit(Service service, const Endpoint& from, const StreamTable& streams, StreamId& evicted,
                   std::string& why) {
  Of& of = services_[index(service)];
  evicted = 0;
  const Source source = source_of(from);
  if (source != Source{}) {
    const auto found = of.by_source.find(source);
    if (found != of.by_source.end() && found->second >= std::max<std::size_t>(of.quota / 4, 4)) {
      why = "too many connections for " + std::string(name_of(service)) + " from one address (" + address_text(from) +
            "); one was refused";
      return false;
    }
  }
  if (of.taken < of.quota) return true;
  evicted = longest_stranger(of, streams);
  why = "too many connections for " + std::string(name_of(service)) +
        (evicted == 0 ? "; one was refused" : "; one without a handshake was closed to admit a new one");
  if (evicted == 0) return false;
  remove(evicted);
  return true;
}

void Places::add(Time now, StreamId stream, Service service, const Endpoint& from) {
  Of& of = services_[index(service)];
  const Source source = source_of(from);
  ++of.taken;
  ++of.by_source[source];
  of.strangers.emplace(stream, now);
  places_.emplace(stream, Place{service, source, from});
}

void Places::remove(StreamId stream) {
  const auto at = places_.find(stream);
  if (at == places_.end()) return;
  Of& of = services_[index(at->second.service)];
  --of.taken;
  of.strangers.erase(stream);
  if (const auto found = of.by_source.find(at->second.source); --found->second == 0) of.by_source.erase(found);
  places_.erase(at);
}

const Endpoint* Places::origin(StreamId stream) const {
  const auto at = places_.find(stream);
  return at == places_.end() || at->second.source == Source{} ? nullptr : &at->second.from;
}

std::string Places::name_of_origin(StreamId stream) const {
  const auto at = places_.find(stream);
  return at == places_.end() || at->second.from == Endpoint{} ? "this machine" : address_text(at->second.from);
}

void Places::find_overdue(Time now, const StreamTable& streams, std::map<StreamId, Time>& strangers,
                          std::vector<StreamId>& late) {
  for (auto at = strangers.begin(); at != strangers.end();) {
    const StreamHandler* handler = streams.find(at->first);
    const Introduction introduction = handler ? handler->introduction(at->first) : Introduction::done;
    if (introduction == Introduction::under_way) at->second = now;  // it is not the one that is waited for
    const bool is_late = introduction == Introduction::awaited && now >= at->second + patience;
    if (is_late) late.push_back(at->first);
    at = is_late || introduction == Introduction::done ? strangers.erase(at) : std::next(at);
  }
}

std::vector<StreamId> Places::overdue(Time now, const StreamTable& streams) {
  std::vector<StreamId> late;
  for (Of& of : services_) find_overdue(now, streams, of.strangers, late);
  for (const StreamId stream : late) remove(stream);
  return late;
}

std::string_view Places::check_state() const {
  std::size_t taken = 0;
  for (const Of& of : services_) {
    if (of.taken > of.quota) return "no service has more streams than places";
    std::size_t counted = 0;
    for (const auto& [source, count] : of.by_source) counted += count;
    if (counted != of.taken) return "places are counted by source";
    for (const auto& [stream, since] : of.strangers)
      if (!places_.contains(stream)) return "a stranger has a place";
    taken += of.taken;
  }
  return taken == places_.size() ? "" : "places are counted by service";
}

}  // namespace sd
