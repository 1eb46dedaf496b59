#include "core/node/drive_trial.hpp"

#include <algorithm>

namespace sd {

namespace {

constexpr std::size_t max_trial_requesters = 16;

DiskOp trial_op(DiskOp::Kind kind, std::uint8_t drive) {
  DiskOp op;
  op.kind = kind;
  op.file = {FileKind::trial, 0, 0, drive};
  op.tag = DriveTrial::disk_tag;
  return op;
}

bool takes_part_in_trial(const DiskStatus& drive) {
  using State = DiskStatus::State;
  const bool draining = drive.state == State::emptying || drive.state == State::leaving;
  return drive.state == State::used || (draining && drive.objects > 0);
}

}  // namespace

void DriveTrial::on_request(Time now, NodeId from, peer::TrialRequest&& request, std::span<const DiskStatus> drives,
                            std::vector<DiskOp>& out) {
  const std::size_t bytes = total_size(request.payload);
  if (bytes == 0 || bytes % limits::block_size != 0 || bytes > peer::max_trial_bytes) return;
  if (requesters_.size() >= max_trial_requesters) return;
  if (!running()) {
    failed_ = false;
    // Without a data drive, new objects go to the data directory.
    const bool has_drives = std::ranges::any_of(drives, takes_part_in_trial);
    for (const DiskStatus& drive : drives) {
      if (has_drives ? !takes_part_in_trial(drive) : drive.number != 0) continue;
      busy_.push_back(drive);
      DiskOp& write = out.emplace_back(trial_op(DiskOp::Kind::write, drive.number));
      write.slices.assign(request.payload.begin(), request.payload.end());
    }
  }
  if (running()) requesters_.push_back({from, now, std::move(request)});
}

void DriveTrial::on_disk(Time now, const DiskDone& done, std::vector<DiskOp>& out) {
  const auto drive = std::ranges::find(busy_, done.disk, &DiskStatus::number);
  if (drive == busy_.end()) return;
  if (!failed_) worst_ = drive->path;
  failed_ = failed_ || done.status != Status::ok;
  if (done.kind == DiskOp::Kind::remove) {
    busy_.erase(drive);
    if (!running()) finish(now);
    return;
  }
  const bool written = done.kind == DiskOp::Kind::write && done.status == Status::ok;
  out.push_back(trial_op(written ? DiskOp::Kind::sync : DiskOp::Kind::remove, done.disk));
}

void DriveTrial::tick(Time now, std::span<const DiskStatus> drives) {
  // Operations on a drive that was dropped never complete.
  std::erase_if(busy_, [&](const DiskStatus& drive) {
    const auto at = std::ranges::find(drives, drive.number, &DiskStatus::number);
    return at == drives.end() || at->state == DiskStatus::State::gone;
  });
  if (!running()) return finish(now);
  while (!requesters_.empty() && now - requesters_.front().since >= timeout) {
    if (!failed_) worst_ = busy_.front().path;
    reply(now, requesters_.front(), false);
    requesters_.erase(requesters_.begin());
  }
}

void DriveTrial::finish(Time now) {
  for (Requester& requester : requesters_) reply(now, requester, !failed_);
  requesters_.clear();
}

void DriveTrial::reply(Time now, Requester& requester, bool ok) {
  outbox_.messages.emplace_back(
      requester.id, peer::TrialReply{requester.request.id, ok, now - requester.since,
                                     worst_.substr(0, peer::max_trial_path), std::move(requester.request.payload)});
}

}  // namespace sd
