// Datagrams between simulated nodes, and the sessions that make a data plane of them, as
// runtime/net/datagram_driver.cpp does it.
//
// While there is chaos they get lost, come twice, come late (so that others overtake them) and get damaged, each run at
// rates of its own. What is under way over a blocked path is lost, and so is what reaches a process that is paused.
#pragma once
#include <string>
#include <vector>

#include "core/datagram/sessions.hpp"
#include "sim/decision_log.hpp"
#include "sim/event_queue.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

class Datagrams {
 public:
  struct Datagram {
    MachineId from = 0;
    std::string bytes;
  };
  // `used`: draws the rates.
  Datagrams(EventQueue& events, Decisions& decisions, const PathConfig& path, bool used);

  void send(Time now, MachineId from, MachineId to, const std::string& bytes, bool healed);
  // That of an event, which has arrived.
  Datagram take(const Event& event);
  std::uint64_t taken() const { return taken_; }

 private:
  EventQueue& events_;
  Decisions& decisions_;
  const PathConfig path_;
  std::uint64_t lost_ = 0, doubled_ = 0, damaged_ = 0, late_ = 0;  // of a thousand
  std::vector<Datagram> under_way_;
  std::vector<std::uint32_t> free_;
  std::uint64_t taken_ = 0;
};

}  // namespace sd::sim
