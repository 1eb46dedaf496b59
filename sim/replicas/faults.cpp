#include "sim/replicas/faults.hpp"

namespace sd::sim::replicas {

Faults::Faults(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {
  const Plan& plan = context.plan;
  const auto add = [&](bool planned, std::size_t weight, Fault fault) {
    faults_.insert(faults_.end(), planned ? weight : 0, fault);
  };
  add(true, 12, &Faults::stall);
  add(true, 2, &Faults::change_state);
  add(plan.removals, 1, &Faults::replace_vdi);
  add(plan.drives, 8, &Faults::empty_drive);
  add(plan.tight, 2, &Faults::limit_space);
  add(plan.rot, 12, &Faults::damage_block);
  add(plan.rot, 1, &Faults::fail_reads);
  add(plan.crashes, 2, &Faults::crash);
  add(plan.lost_metadata, 2, &Faults::damage_metadata);
  add(plan.lost_metadata, 2, &Faults::decay_metadata);
  add(plan.lost_writes, 2, &Faults::lose_writes);
  add(plan.lost_drives, 1, &Faults::lose_drive);
  for (Host& at : cluster.hosts) at.files().inject = [this, &at](const DiskOp& op) { return on_read(at, op); };
  cluster.before_pull = [this](const Request& pull) { damage_source(pull); };
  for (Host& at : cluster.hosts)
    if (plan.tight) limit_space(at);
}

void Faults::strike() {
  ++context_.report.faults;
  Host& at = cluster_.host(context_.some_node());
  (this->*faults_[context_.below(faults_.size())])(at);
  cluster_.settle(at);
}

void Faults::end() {
  failing_reads_ = {};
  for (Host& at : cluster_.hosts) {
    cluster_.set_free_space(at, Host::plenty);
    for (std::uint32_t i = 0; i < context_.plan.objects && context_.plan.rot; ++i) damage_block(at);
  }
}

void Faults::stall(Host& at) { at.stalls_until = context_.hash.steps() + context_.below(60); }

void Faults::change_state(Host& /*at*/) {
  if (context_.one_in(3))
    cluster_.mark_clean();
  else
    cluster_.begin_generation(context_.some_vdi());
}

void Faults::replace_vdi(Host& /*at*/) { cluster_.create_vdi(context_.some_vdi()); }

// --- Drives

void Faults::empty_drive(Host& at) {
  at.empty_drive(at.drives()[context_.below(at.drives().size())]);
  at.tick();
}

void Faults::limit_space(Host& at) {
  const std::uint64_t beyond_reserve =
      std::uint64_t{1 + context_.below(2)} * limits::chunk_size + (context_.one_in(3) ? limits::object_size : 0);
  const std::uint64_t bytes = context_.one_in(6) ? 0 : Host::kept_free + beyond_reserve;
  context_.trace(at.name(), [&] { return "has " + std::to_string(bytes) + " free bytes"; });
  cluster_.set_free_space(at, bytes);
}

FileId Faults::file_of(FileKind kind, Vid vid, const Host& at, std::uint8_t drive) const {
  return {kind, context_.strip_at(at.id()), object_of(vid).value, drive};
}

void Faults::note_damage(Host& at, FileId file, std::uint32_t block) {
  const std::span<const std::byte> bytes = at.files().view(file);
  const std::size_t offset = std::size_t{block} * limits::block_size;
  const Vid vid = Oid{file.id}.vid();
  context_.trace(at.name(),
                 [&] { return "damage in vdi " + std::to_string(vid) + ", block " + std::to_string(block); });
  cluster_.blocks.on_damage(vid, at.id(), block, offset < bytes.size() ? tag_of(bytes.subspan(offset)) : 0);
}

void Faults::damage_source(const Request& pull) {
  if (!context_.plan.rot || context_.one_in(2)) return;
  const NodeId source = pull.strips.empty() ? pull.source : pull.strips[context_.below(pull.strips.size())].member;
  for (std::uint32_t left = 1 + context_.below(4); left > 0; --left) damage(cluster_.host(source), pull.vid);
}

void Faults::damage_block(Host& at) { damage(at, context_.some_vdi()); }

void Faults::damage(Host& at, Vid vid) {
  const std::uint32_t block = (context_.one_in(4) ? limits::blocks_per_chunk - 1 : 0) + context_.below(4);
  const std::size_t offset = (std::size_t{block} * limits::block_size) + 8 + context_.below(limits::block_size - 8);
  for (const std::uint8_t drive : at.drives()) {
    const FileId file = file_of(FileKind::object, vid, at, drive);
    if (!at.files().exists(file) || offset >= at.files().view(file).size()) continue;
    note_damage(at, file, block);
    at.files().flip_bit(file, offset);
  }
}

void Faults::fail_reads(Host& at) { failing_reads_[at.id() - 1] = 1 + context_.below(6); }

void Faults::destroy_metadata(Host& at, FileId file) {
  const Oid oid{file.id};
  if (!at.files().exists(file) || oid.is_remains()) return;
  context_.trace(at.name(), [&] { return "damage in the metadata of vdi " + std::to_string(oid.vid()); });
  cluster_.model.copy(oid.vid(), at.id()).lost_metadata = true;
  for (std::size_t offset = 0; offset < at.files().view(file).size(); offset += limits::block_size)
    at.files().flip_bit(file, offset + 16 + context_.below(64));
}

// While the node runs, and between two reads, so that one job sees both states.
void Faults::decay_metadata(Host& at) { decaying_[at.id() - 1] = FileId{}; }

void Faults::on_metadata_read(Host& at, FileId file) {
  std::optional<FileId>& last = decaying_[at.id() - 1];
  if (!last || std::exchange(*last, file) != file || (context_.plan.drives && !at.disks().mover().moving())) return;
  last.reset();
  destroy_metadata(at, file);
}

Status Faults::on_read(Host& at, const DiskOp& op) {
  if (op.kind == DiskOp::Kind::read && op.file.kind == FileKind::object_meta) on_metadata_read(at, op.file);
  std::uint32_t& left = failing_reads_[at.id() - 1];
  if (left == 0 || op.kind != DiskOp::Kind::read || op.file.kind != FileKind::object || !at.files().exists(op.file) ||
      Oid{op.file.id}.is_remains())
    return Status::ok;
  --left;
  for (std::uint64_t offset = op.offset; offset < op.offset + op.length; offset += limits::block_size)
    note_damage(at, op.file, static_cast<std::uint32_t>(offset / limits::block_size));
  return Status::io_error;
}

void Faults::lose_drive(Host& at) {
  if (at.drives().size() < 2) return;
  const std::uint8_t drive = at.drives()[1 + context_.below(at.drives().size() - 1)];
  context_.trace(at.name(), [&] { return "loses drive " + std::to_string(drive); });
  cluster_.model.on_lost_drive(at.id());
  at.lose_drive(drive);
  records_[at.id() - 1].missing_since = context_.state.applied;
  cluster_.begin_epoch();
  if (!context_.one_in(3)) return;
  // The other nodes are away for a while.
  cluster_.begin_epoch(at.id());
  cluster_.mark_clean(at.id());
  cluster_.begin_epoch();
  if (context_.one_in(2)) crash(at);
}

// --- Restarts

void Faults::restart(Host& at, bool power, const std::function<void()>& meanwhile) {
  context_.trace(at.name(), [&] { return power ? "loses power" : "is killed"; });
  ++context_.report.restarts;
  at.stop(power);
  if (power) cluster_.model.on_power_loss(at.id());
  meanwhile();
  failing_reads_[at.id() - 1] = 0;
  at.start();
  cluster_.set_free_space(at, Host::plenty);
  const Records& records = records_[at.id() - 1];
  at.disks().set_lost_writes(records.lost_writes);
  if (records.missing_since) at.disks().miss(*records.missing_since);
  Losses& losses = cluster_.model.losses(at.id());
  losses.drive = records.missing_since.has_value();
  losses.started_at = context_.state.applied + 1;
  context_.state.members.at(at.id()).incarnation += 1ULL << 32;
  cluster_.begin_epoch();
}

void Faults::crash(Host& at) {
  restart(at, context_.one_in(2), [] {});
}

void Faults::damage_metadata(Host& at) {
  if (context_.plan.drives) {  // perhaps in the middle of a move
    empty_drive(at);
    cluster_.settle(at);
    for (std::uint32_t left = context_.below(16); left > 0 && at.is_busy(); --left) {
      at.work();
      cluster_.settle(at);
    }
  }
  restart(at, context_.one_in(2), [&] {
    const Vid vid = context_.some_vdi();
    for (const std::uint8_t drive : at.drives()) destroy_metadata(at, file_of(FileKind::object_meta, vid, at, drive));
  });
}

void Faults::lose_writes(Host& at) {
  restart(at, true, [&] {
    records_[at.id() - 1].lost_writes = context_.state.members.at(at.id()).incarnation;
    cluster_.model.losses(at.id()).writes_through = context_.state.epochs.back().log_index;
  });
}

}  // namespace sd::sim::replicas
