// Who may connect: how many streams each service has, and who loses a place to whom.
//
// The problem: whoever opens connections and says nothing takes the places of others, and a node that cannot connect to
// its peers is no member any more. So:
// - Each service has places of its own: clients never take those of nodes, nor `dog` those of guests or the reverse.
// - Whoever has not introduced itself after `patience` loses its place: a node does by its Hello, an NBD client by its
//   choice of an export, another client by its first request.
// - In a service that is full, a newcomer takes the place of the one that has kept it longest without an introduction.
//   Honest ones introduce themselves at once.
// - One address has a quarter of a service's places at most. This machine's own (loopback, Unix sockets) have no such
//   limit: hypervisors and proxies on it speak for many, and whoever is on it can take its memory anyway.
#pragma once
#include <array>
#include <boost/container/flat_map.hpp>
#include <map>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/stream_handler.hpp"
#include "core/base/time.hpp"
#include "core/node/node.hpp"

namespace sd {

class Places {
 public:
  static constexpr Time patience = seconds(10);

  // `streams`: of all services together, at least 16.
  explicit Places(std::size_t streams);

  // A place for one that comes from there. False: there is none, and `why` says so. If `evicted` is not 0, that one has
  // lost its place, and is to be closed.
  bool admit(Service service, const Endpoint& from, const StreamTable& streams, StreamId& evicted, std::string& why);
  void add(Time now, StreamId stream, Service service, const Endpoint& from);
  void remove(StreamId stream);  // if it has a place
  // Where it comes from; nothing: from this machine, or it has no place.
  const Endpoint* origin(StreamId stream) const;
  std::string name_of_origin(StreamId stream) const;  // for people, without the port
  // Those that have lost their places for want of an introduction. To be asked each second or so.
  std::vector<StreamId> overdue(Time now, const StreamTable& streams);
  // Moves such streams from `strangers` to `late`, and removes those that have completed their handshake or are gone.
  static void find_overdue(Time now, const StreamTable& streams, std::map<StreamId, Time>& strangers,
                           std::vector<StreamId>& late);

  std::size_t taken(Service service) const { return services_[index(service)].taken; }
  std::size_t quota(Service service) const { return services_[index(service)].quota; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  using Source = std::array<std::uint8_t, 16>;  // all zeros: this machine
  struct Place {
    Service service{};
    Source source{};
    Endpoint from;
  };
  struct Of {
    std::size_t quota = 0, taken = 0;
    boost::container::flat_map<Source, std::size_t> by_source;
    std::map<StreamId, Time> strangers;  // and since when; ids only grow
  };
  static std::size_t index(Service service) { return static_cast<std::size_t>(service); }
  static Source source_of(const Endpoint& from);
  StreamId longest_stranger(Of& of, const StreamTable& streams) const;

  std::array<Of, 3> services_;
  std::map<StreamId, Place> places_;
};

}  // namespace sd
