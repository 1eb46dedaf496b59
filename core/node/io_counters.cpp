#include "core/node/io_counters.hpp"

#include "core/base/erase_some.hpp"

namespace sd {

void IoCounters::on_request(const front::Ticket& ticket, const IoRequest& io) {
  if (ticket.front) disks_[ticket.disk].vid = io.vid;
  if (io.kind == IoRequest::Kind::read) {
    ++reads_;
    read_bytes_ += io.length;
  } else if (io.kind == IoRequest::Kind::write) {
    ++writes_;
    write_bytes_ += io.length;
  } else if (io.kind == IoRequest::Kind::flush) {
    ++flushes_;
  }
}

void IoCounters::on_answer(Time now, const front::Ticket& ticket, Status status) {
  const auto at = disks_.find(ticket.disk);
  if (at == disks_.end()) return;
  if (changed_ && !std::exchange(at->second.changed, true)) changed_->push_back(ticket.disk);
  client::Traffic& t = at->second.traffic;
  const auto taken = static_cast<std::uint64_t>((now - ticket.began) / microseconds(1));
  t.errors += status != Status::ok;
  latencies_.errors += status != Status::ok;
  switch (ticket.kind) {
    case IoRequest::Kind::read:
      latencies_.read.add(taken);
      ++t.reads;
      t.read_bytes += ticket.length;
      t.read_us += taken;
      return;
    case IoRequest::Kind::write:
      latencies_.write.add(taken);
      ++t.writes;
      t.write_bytes += ticket.length;
      t.write_us += taken;
      return;
    case IoRequest::Kind::flush:
      latencies_.flush.add(taken);
      ++t.flushes;
      t.flush_us += taken;
      return;
    case IoRequest::Kind::zero:
      latencies_.trim.add(taken);
      ++t.trims;
      return;
    default: return;
  }
}

client::TrafficReport IoCounters::by_disk(Time now, const cluster::State& state) const {
  client::TrafficReport report;
  report.now_us = static_cast<std::uint64_t>(now / microseconds(1));
  for (const auto& [known_as, counted] : disks_) {
    if (report.disks.size() == wire::max_elements) break;
    if (const cluster::Vdi* vdi = state.disk(counted.vid, known_as))
      report.disks.push_back({vdi->name, counted.traffic});
  }
  return report;
}

std::vector<VdiTraffic> IoCounters::take_changes() {
  if (!changed_) {
    changed_.emplace();
    for (const auto& [known_as, counted] : disks_) changed_->push_back(known_as);
  }
  std::vector<VdiTraffic> changes;
  for (const std::uint64_t known_as : *changed_) {
    const auto at = disks_.find(known_as);
    if (at == disks_.end()) continue;
    at->second.changed = false;
    changes.push_back({at->second.vid, known_as, at->second.traffic});
  }
  changed_->clear();
  return changes;
}

void IoCounters::apply(const std::vector<VdiTraffic>& changes) {
  for (const VdiTraffic& each : changes) disks_[each.known_as] = {each.vid, each.traffic};
}

void IoCounters::describe(ShardCounts& s) const {
  s.latencies = latencies_;
  s.reads = reads_;
  s.writes = writes_;
  s.flushes = flushes_;
  s.read_bytes = read_bytes_;
  s.write_bytes = write_bytes_;
}

void IoCounters::forget_deleted(const cluster::State& state) {
  erase_some_if(disks_, next_checked_, [&](const auto& entry) { return !state.disk(entry.second.vid, entry.first); });
}

}  // namespace sd
