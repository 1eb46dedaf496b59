#include "sim/machines/datagrams.hpp"

#include <utility>

namespace sd::sim {

Datagrams::Datagrams(EventQueue& events, Decisions& decisions, const PathConfig& path, bool used)
    : events_(events), decisions_(decisions), path_(path) {
  if (!used) return;
  const auto rate = [&](std::uint64_t most) {
    return decisions.chance(Site::net_fault, 1, 2) ? decisions.choose(Site::net_fault, most) : 0;
  };
  lost_ = rate(100);
  doubled_ = rate(100);
  damaged_ = rate(20);
  late_ = rate(50);
}

void Datagrams::send(Time now, MachineId from, MachineId to, const std::string& bytes, bool healed) {
  const auto happens = [&](std::uint64_t rate) { return !healed && decisions_.chance(Site::net_fault, rate, 1000); };
  if (happens(lost_)) return;
  for (int copies = happens(doubled_) ? 2 : 1; copies > 0; --copies) {
    std::uint32_t slot = static_cast<std::uint32_t>(under_way_.size());
    if (free_.empty()) {
      under_way_.emplace_back();
    } else {
      slot = free_.back();
      free_.pop_back();
    }
    Datagram& datagram = under_way_[slot];
    datagram = {from, bytes};
    if (happens(damaged_)) {
      char& byte = datagram.bytes[decisions_.choose(Site::net_fault, bytes.size())];
      byte = static_cast<char>(byte ^ 1 << decisions_.choose(Site::net_fault, 8));
    }
    Time at = now + decisions_.between(Site::net_latency, path_.latency_min, path_.latency_max) +
              bytes.size() * path_.ns_per_kilobyte / 1024;
    if (happens(late_)) at += decisions_.choose(Site::net_fault, seconds(4) >> decisions_.choose(Site::net_fault, 6));
    events_.push({at, to, slot, 0, EventKind::datagram, 0});
  }
}

Datagrams::Datagram Datagrams::take(const Event& event) {
  free_.push_back(event.b);
  ++taken_;
  return std::exchange(under_way_[event.b], {});
}

}  // namespace sd::sim
