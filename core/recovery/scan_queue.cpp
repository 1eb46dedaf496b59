#include "core/recovery/scan_queue.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"

namespace sd::recovery {

namespace {
constexpr std::size_t scans_per_node = 2;
constexpr std::size_t looks_per_queue = 16;
constexpr Time ask_scan_every = seconds(1);
constexpr Time between_scan_retries = milliseconds(100);  // of all ranges together
constexpr Time first_scan_pause = milliseconds(250);
constexpr unsigned scan_pause_doublings = 4;
}  // namespace

void ScanQueue::add(const Part& part) {
  follow_members();
  const auto history = placement_.history(state_, part.range);
  Task task{.period = history.front().record.log_index, .part = part, .most_spare = peer::not_degraded};
  const cluster::Vdi* vdi = state_.find(part.vid);
  if (vdi) task.part.copies = part.copies / vdi->copies + 1;
  SD_SOMETIMES(history.size() > limits_.periods, range_overdue);
  if (vdi && (history.size() <= limits_.periods || SD_BUG(old_ranges_starve)))
    task.turn = task.most_spare = task.least_spare = least_spare(*vdi, part.range);
  count(task, true);
  enqueue(task);
}

peer::Spare ScanQueue::least_spare(const cluster::Vdi& vdi, ObjectRange range) {
  const auto history = placement_.history(state_, range);
  const Redundancy redundancy = vdi.redundancy(Oid::data(vdi.vid, 0));
  const auto [at, is_new] = fewest_.try_emplace(
      {history.front().record.log_index, static_cast<std::uint16_t>(redundancy.data << 8 | redundancy.parity)});
  if (is_new) at->second = cluster::fewest_intact(state_, history, redundancy);
  if (at->second == redundancy.size() || SD_BUG(recover_in_any_order)) return peer::not_degraded;
  return static_cast<peer::Spare>(at->second - std::min<std::size_t>(at->second, redundancy.data));
}

// A node that is being drained fails without a new period, although it holds copies of the ranges that wait.
void ScanQueue::follow_members() {
  if (std::exchange(epoch_, state_.epoch()) == state_.epoch() || SD_BUG(keep_scan_order)) return;
  fewest_.clear();
  for (auto& [node, queue] : queues_)
    for (Task task : std::exchange(queue, {})) {
      const cluster::Vdi* vdi = task.failures == 0 && task.least_spare > 0 ? vdi_of(task) : nullptr;
      if (const peer::Spare spare = vdi ? least_spare(*vdi, task.part.range) : task.least_spare;
          spare < task.least_spare) {
        count(task, false);
        task.turn = task.most_spare = task.least_spare = spare;
        count(task, true);
      }
      queue.insert(task);
    }
}

void ScanQueue::count(const Task& task, bool add) {
  if (task.failures > 0) return;
  work_.left = add ? work_.left + task.part.copies : work_.left - task.part.copies;
  if (add)
    ++turns_[task.turn];
  else if (--turns_.at(task.turn) == 0)
    turns_.erase(task.turn);
}

// Null if it has been deleted.
const cluster::Vdi* ScanQueue::vdi_of(const Task& task) const {
  const cluster::Vdi* vdi = state_.find(task.part.vid);
  return vdi && cluster::predates(*vdi, placement_.current().record.log_index) ? vdi : nullptr;
}

void ScanQueue::enqueue(const Task& task) {
  const cluster::Vdi* vdi = vdi_of(task);
  queues_[vdi ? node_for(*vdi) : 0].insert(task);
}

NodeId ScanQueue::node_for(const cluster::Vdi& vdi) const {
  if (state_.is_up(vdi.owner)) return vdi.owner;
  return cluster::adopter_of(state_, vdi.predecessor != 0 ? vdi.predecessor : vdi.vid);
}

// An owner scans one range of a VDI at a time.
void ScanQueue::start_some(std::vector<ObjectRange>& clean) {
  std::map<NodeId, std::size_t> running;
  std::set<Vid> scanned;
  for (const auto& [id, scan] : scans_) {
    ++running[scan.node];
    scanned.insert(scan.task.part.vid);
  }
  for (auto& [node, queue] : queues_) {
    std::size_t looks = 0;
    for (auto at = queue.begin(); at != queue.end() && looks < looks_per_queue && running[node] < scans_per_node;
         ++looks) {
      const cluster::Vdi* vdi = vdi_of(*at);
      if (vdi && node_for(*vdi) == node &&
          (node == 0 || scanned.contains(vdi->vid) || (at->failures == 0 && at->turn > turns_.begin()->first))) {
        ++at;
        continue;
      }
      const Task task = queue.extract(at++).value();
      if (!vdi) {
        count(task, false);
        clean.push_back(task.part.range);
      } else if (node_for(*vdi) != node) {
        enqueue(task);
      } else {
        scans_[++last_id_] = {task, node};
        ++running[node];
        scanned.insert(vdi->vid);
      }
    }
  }
}

void ScanQueue::advance(Time now, std::vector<ObjectRange>& clean, Effects& out) {
  follow_members();
  if (!aside_.empty() && now >= std::max(aside_.begin()->first, next_retry_)) {
    next_retry_ = now + between_scan_retries;
    enqueue(aside_.extract(aside_.begin()).mapped());
  }
  // The VDI has moved, or is gone.
  std::erase_if(scans_, [&](const auto& each) {
    const cluster::Vdi* vdi = vdi_of(each.second.task);
    const bool stays = vdi && node_for(*vdi) == each.second.node;
    if (!stays) enqueue(each.second.task);
    return !stays;
  });
  start_some(clean);
  for (auto& [id, scan] : scans_) {
    if (now < scan.ask_at) continue;
    scan.ask_at = now + ask_scan_every;
    const Part& part = scan.task.part;
    out.messages.emplace_back(
        scan.node,
        peer::ScanRequest{id, state_.epoch(), part.range.within(ObjectRange::of(part.vid)), scan.task.most_spare});
  }
}

void ScanQueue::on_reply(Time now, NodeId from, const peer::ScanReply& reply, std::vector<ObjectRange>& clean) {
  const auto at = scans_.find(reply.id);
  if (at == scans_.end() || at->second.node != from) return;
  at->second.found = reply.found;
  if (!reply.ended) return;
  Task task = scans_.extract(at).mapped().task;
  count(task, false);
  const ObjectRange all = task.part.range, left = reply.left.within(all);
  if (left.empty() || SD_BUG(clean_what_is_left)) {
    if (task.failures == 0)
      work_.done += task.part.copies;
    else
      next_retry_ = now;  // the others may be as lucky
    return clean.push_back(all);
  }
  clean.push_back({all.begin, left.begin});
  clean.push_back({left.end, all.end});
  task.part.range = left;
  SD_SOMETIMES(reply.deferred, scan_defers);
  if (reply.deferred && reply.spare > task.most_spare) {
    const std::uint64_t passed = task.failures == 0 ? std::min(reply.found, task.part.copies - 1) : 0;
    work_.done += passed;
    task.part.copies -= passed;
    task.turn = task.most_spare = reply.spare;
    count(task, true);
    return enqueue(task);
  }
  SD_SOMETIMES(true, range_stands_aside);
  task.most_spare = peer::not_degraded;
  aside_.emplace(now + (first_scan_pause << std::min(task.failures++, scan_pause_doublings)), task);
}

ScanQueue::Work ScanQueue::work() const {
  Work work = work_;
  for (const auto& [id, scan] : scans_) {
    const std::uint64_t passed = scan.task.failures == 0 ? std::min(scan.found, scan.task.part.copies - 1) : 0;
    work.done += passed;
    work.left -= passed;
  }
  return work;
}

}  // namespace sd::recovery
