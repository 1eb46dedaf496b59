#include "core/node/drive_salvage.hpp"

#include <algorithm>

#include "core/base/loss_note.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/cluster/undeclared.hpp"
#include "core/control/identity.hpp"
#include "core/node/drive_label.hpp"

namespace sd {

std::string DriveSalvage::objection(const cluster::State& state) {
  if (!is_all_assessed(state)) return "recovery is still finding out what is lost; retry when it has finished";
  // A salvage takes only what is recorded as lost, so it would skip the objects that still wait.
  if (!state.losses.empty() && awaits_declaration(state))
    return "data may still wait for nodes or drives; first bring them back, or declare them lost with `dog cluster "
           "recover force`";
  if (std::ranges::any_of(state.losses, [](const auto& each) { return each.second.ranges.has_declared(); })) return {};
  return "no data is recorded as lost. If requests wait for the drive's data, first declare the drive or its node lost "
         "with `dog cluster recover force`";
}

void DriveSalvage::refuse(std::string why) {
  status_.state = DiskStatus::State::refused;
  status_.why = std::move(why);
}

void DriveSalvage::on_attached(const std::string& trouble, ExtentDrive extents, StoreEffects& out) {
  if (!trouble.empty()) return refuse(trouble);
  step_ = Step::identifying;
  extents_ = extents;
  out.disk.push_back({.kind = DiskOp::Kind::read,
                      .file = {FileKind::identity, 0, 0, status_.number},
                      .tag = disk_tag,
                      .offset = 0,
                      .length = 2 * limits::block_size,
                      .slices = {}});
}

void DriveSalvage::on_disk(Time now, DiskDone&& done, StoreEffects& out) {
  if (done.disk != status_.number) return;  // of an earlier salvage
  if (done.tag == disk_tag) return on_label(now, done, out);
  if (!has_ended()) log_->on_disk(now, std::move(done), out.disk);
}

void DriveSalvage::on_label(Time now, const DiskDone& done, StoreEffects& out) {
  const auto bytes = done.data.bytes();
  former_node_ = control::node_of_identity(bytes);
  if (former_node_ != 0 && state_.replaced_log.index != 0)
    log_.emplace(pool_, former_node_, status_.number, disk_tag, out.disk);
  for (std::size_t at = 0; at < bytes.size() && former_node_ == 0; at += limits::block_size)
    if (const auto label = DriveLabel::decode(bytes.subspan(at))) former_node_ = label->node;
  if (former_node_ == 0) return refuse("it is neither a data drive nor a data directory, or its label cannot be read");
  step_ = Step::opening;
  drives_.open_visitor(now, status_.number, status_.path, extents_, out);
}

// Another cluster's VDIs can have the same ids.
bool DriveSalvage::is_of_this_cluster() {
  if (reader_.newest()) return reader_.newest()->header.cluster == state_.uuid;
  return state_.member(former_node_) || std::ranges::count(state_.former_members, former_node_) > 0;
}

void DriveSalvage::compare_logs() {
  const std::optional<control::LogCopy> copy = log_ ? log_->take() : std::move(reader_.newest());
  predates_recovery_ = state_.replaced_log.index != 0 && (!copy || copy->header.group == state_.replaced_group);
  if (!predates_recovery_ || !copy) return;
  if (const std::optional<cluster::State> theirs = copy->replay({}))
    for (const auto& [vid, entry] : theirs->vdis)
      if (!entry.deleting && entry.created_index > state_.replaced_log.index) lost_entries_.insert(vid);
}

DriveSalvage::Effects DriveSalvage::advance(Time now, StoreEffects& out) {
  Store* store = drives_.visitor();
  if (has_ended() || step_ < Step::opening || in_flight_ || is_deferred_ || now < retry_at_) return {};
  if (store->failed() && step_ != Step::announcing) {
    if (step_ != Step::walking) return refuse("its store cannot be opened; see the node's log"), Effects{};
    ++failed_;
    begin_announcing();
  }
  if (step_ == Step::opening && store->stats().halted) store->accept_loss(now, out);
  if (step_ == Step::opening && store->ready() && (!log_ || log_->has_ended())) step_ = Step::reading;
  if (step_ == Step::reading && reader_.advance(now, *store, out)) {
    if (!is_of_this_cluster()) return refuse("nothing on it shows that it belonged to this cluster"), Effects{};
    compare_logs();
    step_ = Step::walking;
  }
  if (step_ == Step::walking) return {next_request(now, out), {}, {}};
  if (step_ != Step::announcing) return {};
  retry_at_ = now + milliseconds(500);
  std::erase_if(to_announce_, [&](const auto& each) { return !cluster::loss_of(state_, each.first); });
  if (!barrier_.is_applied && (barrier_.number != 0 || !to_announce_.empty())) return {{}, {}, propose_barrier()};
  return {{}, announce(), {}};
}

bool DriveSalvage::may_fill(Oid oid) const {
  const cluster::LossRecord* loss = cluster::loss_of(state_, oid.vid());
  return loss && oid.is_data() && loss->ranges.has_declared(oid.index());
}

// Only the end of the log that a forced recovery has lost knew the entry, or that this part of it was in use.
bool DriveSalvage::is_unknown(Oid oid) const {
  if (!predates_recovery_ || !oid.is_data()) return false;
  if (lost_entries_.contains(oid.vid())) return true;
  const cluster::Vdi* vdi = state_.find(oid.vid());
  return vdi && !vdi->deleting && vdi->created_index <= state_.replaced_log.index &&
         !vdi->kept_footprint.covers(oid.index());
}

// The drive's log may be damaged, and its copy outdated. Only the version tells such an object from a leftover.
bool DriveSalvage::may_be_of_lost_entry(Oid oid) const {
  const cluster::Vdi* vdi = state_.find(oid.vid());
  return predates_recovery_ && oid.is_data() && (!vdi || vdi->created_index > state_.replaced_log.index);
}

void DriveSalvage::on_store(const StoreDone& done) {
  if (step_ <= Step::reading) return reader_.on_store(done);
  in_flight_ = false;
  const Version newest = done.pending.empty() ? done.info.version : done.pending.back().version;
  if (done.status != Status::ok)
    ++failed_;
  else if (cluster::is_of_lost_changes(state_, newest))
    ++unknown_;
}

std::optional<peer::ObjectRequest> DriveSalvage::next_request(Time now, StoreEffects& out) {
  constexpr std::size_t looks_at_once = 4096;
  const std::vector<Oid> objects = drives_.visitor()->objects_from(next_, looks_at_once);
  if (objects.empty()) begin_announcing();
  const cluster::Member* self = state_.member(self_);
  for (const Oid oid : objects) {
    next_ = {oid.value + 1};
    if (!oid.is_remains() && is_unknown(oid) && (lost_entries_.contains(oid.vid()) || !may_fill(oid))) {
      ++unknown_;
      continue;
    }
    if (oid.is_remains() && lost_entries_.contains(oid.vid())) continue;
    if (!oid.is_remains() && may_be_of_lost_entry(oid)) {
      in_flight_ = true;
      drives_.visitor()->query(now, ticket, {oid, drives_.visitor()->strips(oid).front()}, out);
      return {};
    }
    if (!may_fill(oid.original()) || (oid.is_remains() && drives_.visitor()->holds(oid.original()))) continue;
    if (!self || !is_in_pool(state_.pools.at(state_.find(oid.vid())->pool), *self)) {
      ++of_other_pools_;
      continue;
    }
    LossNote note;
    note.fillable.set();
    note.since = state_.declared_at;
    peer::ObjectRequest request;
    request.asker = peer::Asker::salvage;
    request.op = peer::ObjectRequest::Op::set_aside;
    request.vid = oid.vid();
    request.generation = state_.generation(oid.vid());
    request.oid = oid.original();
    next_ = oid;
    request.note = note.encode();
    in_flight_ = true;
    return request;
  }
  return {};
}

void DriveSalvage::on_reply(const peer::ObjectReply& reply) {
  in_flight_ = false;
  if (reply.status == Status::stale || reply.status == Status::busy) {
    is_deferred_ = true;
    return;
  }
  ++(reply.status == Status::ok ? status_.objects : reply.status == Status::no_space ? without_space_ : failed_);
  to_announce_[next_.vid()] = state_.applied;
  next_ = {next_.value + 1};
}

// At least one note is committed, because a log that cannot be written may not show yet that this drive is missing.
void DriveSalvage::begin_announcing() {
  step_ = Step::announcing;
  for (const auto& [vid, record] : state_.losses)
    if (to_announce_.empty() && cluster::loss_of(state_, vid) && !SD_BUG(salvage_trusts_stuck_log))
      to_announce_[vid] = state_.applied;
}

std::optional<cluster::CommandBody> DriveSalvage::propose_barrier() {
  if (barrier_.number != 0) return {};
  barrier_.vid = to_announce_.begin()->first;
  return cluster::NoteLoss{state_.find(barrier_.vid)->disk(), cluster::loss_of(state_, barrier_.vid)->ranges};
}

void DriveSalvage::on_outcome(std::uint64_t number, Status status) {
  if (number != barrier_.number) return;
  barrier_.number = 0;
  if (status != Status::ok) return;
  barrier_.is_applied = true;
  retry_at_ = 0;
  for (auto& [vid, index] : to_announce_)
    if (vid != barrier_.vid) index = state_.applied;
}

// A new note in the log makes the owner audit the entry again.
std::vector<cluster::CommandBody> DriveSalvage::announce() {
  constexpr std::size_t most = 64;
  std::erase_if(to_announce_, [&](const auto& each) {
    const cluster::LossRecord* loss = cluster::loss_of(state_, each.first);
    if (loss->noted_at <= each.second) return false;
    if (loss->is_counted()) return true;
    // The audit cannot write without more nodes, and other drives may be waiting for their salvage.
    const cluster::Vdi& entry = *state_.find(each.first);
    const bool lacks_nodes = usable_zones(state_, state_.pools.at(entry.pool)) < min_replicas(state_, entry);
    waits_for_nodes_ = waits_for_nodes_ || lacks_nodes;
    return lacks_nodes;
  });
  std::vector<cluster::CommandBody> notes;
  for (const auto& [vid, kept_at] : to_announce_)
    if (const cluster::LossRecord* loss = cluster::loss_of(state_, vid);
        loss->noted_at <= kept_at && notes.size() < most)
      notes.emplace_back(cluster::NoteLoss{state_.find(vid)->disk(), loss->ranges});
  if (!to_announce_.empty()) return notes;
  const std::string kept = std::to_string(status_.objects) + " of its objects were offered to fill lost data" +
                           (waits_for_nodes_ ? ", which happens once enough nodes are up for writes" : "");
  status_.state = DiskStatus::State::gone;
  status_.why = kept;
  // The records have ended first, so this node may still lag behind a later loss.
  if (!barrier_.is_applied && !SD_BUG(salvage_trusts_stuck_log))
    refuse(kept +
           "; the recorded loss has changed meanwhile: if `dog cluster check` still reports one, salvage the drive "
           "again");
  if (state_.declared_at != declared_at_ || awaits_declaration(state_))
    refuse(kept +
           "; nodes or drives went missing meanwhile: bring them back or declare them lost, and salvage the "
           "drive again");
  if (unknown_ > 0)
    refuse(kept + "; " + std::to_string(unknown_) +
           " more cannot be used, because only the lost cluster log knew them: keep the drive, and rebuild a separate "
           "cluster from it to copy them");
  if (of_other_pools_ > 0)
    refuse(kept + "; salvage the other " + std::to_string(of_other_pools_) + " at a node of their pool");
  if (failed_ > 0) refuse(kept + "; others could not be read");
  if (without_space_ > 0)
    refuse(kept + "; this node has no space for " + std::to_string(without_space_) +
           " more: free some, or salvage the drive at another node");
  return {};
}

}  // namespace sd
