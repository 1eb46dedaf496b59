#include "sim/replicas/host.hpp"

namespace sd::sim::replicas {

Host::Host(Context& context, NodeId id) : context_(context), id_(id), files_(context.pool, context.random.next()) {
  files_.durability.disable();  // see sim/store
  options_.journal_bytes = context.plan.wide ? 1U << 20 : 256U << 10;
  options_.max_batch_bytes = options_.journal_bytes / 8;
  options_.preallocate_journal = false;
  options_.replay_window_bytes = options_.probe_bytes = 64U << 10;
  options_.apply_delay = milliseconds(1 + context.below(200));
  if (context.plan.rot) options_.apply_bytes = limits::block_size << context.below(3);  // damage hits only files
  options_.checkpoint_delay = milliseconds(1 + context.below(3000));
  options_.meta_cache = context.below(4);
  options_.reserve_bytes = limits::block_size;
  if (context.plan.little_room) options_.max_all_pending = 2 + context.below(3);
  for (std::uint32_t left = context.plan.drives ? 2 + context.below(2) : 1; left > 0; --left)
    drives_.push_back(static_cast<std::uint8_t>(drives_.size()));
}

void Host::start() {
  disks_ = std::make_unique<Disks>(options_, 1, context_.pool, context_.random.next(), 0, context_.plan.shards ? 2 : 1);
  if (context_.plan.shards) shard_ = std::make_unique<Shard>(context_, id_, fx);
  for (const std::uint8_t number : drives_) disks_->add(context_.now, number, number + 1U, fx.store);
  for (submit(); !disks_->ready(); submit()) {
    SD_ASSERT(is_busy(), "a store opens on a drive that keeps its contract");
    work();
  }
  set_free_space(plenty);
  replica_ = std::make_unique<Replica>(id_, context_.pool, *disks_, context_.state, context_.placement);
  replica_->keep_free(kept_free);
}

void Host::stop(bool power) {
  replica_.reset();
  shard_.reset();
  disks_.reset();
  fx = {};
  if (power)
    files_.power_loss();
  else
    files_.kill();
}

void Host::receive(NodeId from, Request&& request) {
  if (shard_ && from == owner_id && request.op != Op::flush && disks_->drive_map()->home_of(request.oid).shard != 0)
    return shard_->on_request(from, std::move(request));
  replica_->on_request(context_.now, from, std::move(request), true, fx);
  note_copying();
}

void Host::receive(NodeId from, Reply&& reply) { replica_->on_reply(context_.now, from, std::move(reply), fx); }

void Host::on_state() { replica_->on_state(context_.now, true, fx); }

void Host::tick() {
  if (shard_) shard_->tick();
  disks_->tick(context_.now, fx.store);
  replica_->tick(context_.now, fx);
  replica_->rebalance(context_.now, fx);
}

bool Host::is_busy() const {
  return files_.in_flight() > 0 || (shard_ && (shard_->has_orders() || shard_->has_news()));
}

void Host::work() {
  const std::uint32_t first = shard_ ? context_.below(3) : 0;
  for (std::uint32_t kind = first; kind < first + 3; ++kind) {
    if (kind % 3 == 0 && files_.in_flight() > 0) return complete_operation();
    if (kind % 3 == 1 && shard_ && shard_->has_orders()) return shard_->follow_orders();
    if (kind % 3 == 2 && shard_ && shard_->has_news()) return take_news();
  }
}

void Host::complete_operation() {
  DiskDone done = files_.complete_any();
  if (shard_ && shard_->runs(done.disk))
    shard_->on_disk(std::move(done));
  else
    disks_->on_disk(context_.now, std::move(done), fx.store);
}

void Host::take_news() {
  Shard::Upward news = shard_->take_news();
  for (auto& [from, request] : news.passed) replica_->on_request(context_.now, from, std::move(request), true, fx);
  for (LoopReport& report : news.reports) disks_->on_report(std::move(report), fx.store);
  if (news.findings.requests > 0) replica_->on_direct_report(context_.now, news.findings, fx);
}

void Host::submit() {
  if (shard_) shard_->collect(*disks_, replica_.get());
  fx.fences.clear();
  for (DiskOp& op : fx.store.disk)
    if (std::ranges::count(drives_, op.file.disk) > 0) files_.submit(std::move(op));
  fx.store.disk.clear();
  for (const std::string& notice : fx.store.notices) context_.trace(name(), [&] { return notice; });
  fx.store.notices.clear();
}

void Host::settle() {
  do {
    replica_->on_store(context_.now, fx);
    disks_->flush_batch(context_.now, fx.store);
  } while (!fx.store.done.empty());
  submit();
  note_copying();
  context_.fail(replica_->check_state());
  context_.fail(disks_->check_state());
  if (disks_->failed() || disks_->has_lost_some()) context_.fail("a store has failed without a cause");
}

void Host::set_free_space(std::uint64_t bytes) {
  for (const std::uint8_t number : drives_) disks_->set_space(number, bytes, plenty);
}

void Host::empty_drive(std::uint8_t number) {
  context_.trace(name(), [&] { return "empties drive " + std::to_string(number); });
  for (const std::uint8_t drive : drives_) disks_->empty(drive, drive == number);
}

void Host::lose_drive(std::uint8_t number) {
  std::erase(drives_, number);
  disks_->take_out(context_.now, number, "it is gone", fx.store);
  disks_->take_failed();
  disks_->miss(context_.state.applied);
  disks_->loss_is_noted();
  files_.lose(number);
  // To note the loss takes longer than to tell the other shard.
  for (submit(); shard_ && shard_->has_orders();) shard_->follow_orders();
}

}  // namespace sd::sim::replicas
