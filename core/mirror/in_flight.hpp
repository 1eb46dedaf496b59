// The agent's requests that await a reply, and their timeouts.
#pragma once
#include <map>
#include <optional>

#include "core/mirror/agent.hpp"
#include "core/mirror/query.hpp"

namespace sd::mirror {

class InFlight {
 public:
  struct Entry : Subject {
    std::uint64_t round = 0;
    Time sent = 0;
  };

  explicit InFlight(Time timeout) : timeout_(timeout) {}
  Request add(Time now, const Destination& to, std::uint64_t round, const Query& query);
  std::optional<Entry> take(Time now, const Destination& from, std::uint32_t id);
  std::vector<Entry> take_all(const Destination& of);
  std::vector<Destination> timed_out(Time now) const;
  Time next_deadline() const;
  std::size_t size() const;

 private:
  struct Connection {
    std::map<std::uint32_t, Entry> entries;  // never empty
    Time silent_since = 0;
  };
  Time deadline_of(const Connection& connection) const;

  Time timeout_;
  std::map<Destination, Connection> connections_;
  std::uint32_t last_id_ = 0;
};

}  // namespace sd::mirror
