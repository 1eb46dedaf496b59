#include "sim/store/short_life.hpp"

#include "core/base/runs.hpp"

namespace sd::sim::store {

using limits::block_size;

static Oid oid_of(std::uint32_t index) { return Oid::data(1, index); }

static StoreOptions draw_options(Random& random) {
  StoreOptions options;
  options.journal_bytes = 512U << 10;
  options.preallocate_journal = false;
  options.replay_window_bytes = 128U << 10;
  options.probe_bytes = 256U << 10;  // as in a node: more than a batch and the gap before a wrap
  options.checkpoint_delay = milliseconds(1 + random.below(5000));
  options.meta_cache = static_cast<std::uint32_t>(random.below(3));
  options.version_table_objects = random.below(3);
  options.min_placed_bytes = block_size << random.below(3);
  return options;
}

ShortLife::ShortLife(const Plan& plan, std::uint64_t seed)
    : plan_(plan), random_(seed), bench_(draw_options(random_), seed) {
  const bool fills = plan.extents && plan.full;
  objects_.resize(fills ? 24 : 2 + below(5));
  for (Object& object : objects_) object.blocks = fills ? 16 + below(12) : 1 + below(2);
  if (plan.full && !plan.extents) most_files_ = 2 + below(2 * objects_.size() - 2);
  bench_.disk.inject = [this](const DiskOp& op) { return on_operation(op); };
}

std::optional<std::string> ShortLife::run() {
  create();
  for (std::uint32_t index = 0; index < objects_.size() && !error_; ++index) {
    change(index, false);
    if (index == 0) flush();  // the others may then go straight to their files
  }
  if (!error_ && below(2) == 0) restart();
  for (std::uint32_t left = 10 + below(30); left > 0 && !error_; --left) {
    if (before_step) before_step(random_, bench_);
    operate();
  }
  if (!error_) damage_at_rest();
  return error_;
}

void ShortLife::note(const std::string& text) const {
  if (trace) trace(bench_.now, text);
}

Slice ShortLife::data_of(std::uint32_t index, Version version) {
  Slice data = bench_.pool.allocate(std::size_t{objects_[index].blocks} * block_size);
  std::memset(data.mutable_data(), static_cast<std::uint8_t>(version.sequence), data.size());
  return data;
}

// --- The drive

std::size_t ShortLife::count_files() const {
  std::size_t files = 0;
  for (std::uint32_t index = 0; index < objects_.size(); ++index)
    for (const FileKind kind : {FileKind::object, FileKind::object_meta})
      files += bench_.disk.exists({kind, 0, oid_of(index).value}) ? 1 : 0;
  return files;
}

std::optional<journal::Super> ShortLife::superblock() const {
  if (!bench_.disk.exists({FileKind::journal})) return {};
  const std::span<const std::byte> bytes = bench_.disk.view({FileKind::journal});
  return journal::decode_super(bytes.first(std::min<std::size_t>(bytes.size(), journal::area_offset)));
}

void ShortLife::check_write(const DiskOp& op) {
  if (op.file.kind == FileKind::extents && writes_ == 0 && !is_zero(op.slices.front().bytes()) && !superblock())
    fail("durability: the extent file gets data before any superblock");
  if (op.file.kind != FileKind::journal || op.offset >= journal::area_offset) return;
  std::vector<std::byte> bytes(op.offset);
  std::ranges::copy(op.slices.front().bytes(), std::back_inserter(bytes));
  if (const auto super = journal::decode_super(bytes); super && super->placed_sequence < confirmed_)
    fail("durability: a superblock takes back the confirmation of direct writes");
}

Status ShortLife::on_operation(const DiskOp& op) {
  if (op.kind == DiskOp::Kind::sync && good_syncs_ && (*good_syncs_)-- == 0) return Status::io_error;
  if (op.kind != DiskOp::Kind::write) return Status::ok;
  check_write(op);
  if (op.file.kind == FileKind::journal && op.offset >= journal::area_offset) batches_.push_back(op.offset);
  const bool is_of_object = op.file.kind == FileKind::object || op.file.kind == FileKind::object_meta;
  return is_of_object && !bench_.disk.exists(op.file) && count_files() >= most_files_ ? Status::no_space : Status::ok;
}

void ShortLife::grow(bool is_large) {
  StoreOptions& options = bench_.options();
  if (options.extent_bytes > 2 * min_extent_bytes) return;
  // Only a large step moves the log.
  options.extent_bytes += is_large ? 22U << 20 : (64 + below(256)) * block_size;
  options.may_move_log = true;
  note("the drive grows to " + std::to_string(options.extent_bytes));
  bench_.disk.enlarge({FileKind::extents}, options.extent_bytes);
  bench_.store->grow(options.extent_bytes, true);
  bench_.store->tick(bench_.now, bench_.fx);
  bench_.collect();
}

// --- Steps

bool ShortLife::step() {
  const bool has_moved = bench_.step();
  bench_.disk.durability.check(0, observe(*bench_.store));
  if (const std::string_view broken = bench_.disk.durability.violation(); !broken.empty()) fail(std::string(broken));
  return has_moved;
}

void ShortLife::take_steps(std::uint32_t steps) {
  while (steps > 0 && !bench_.store->failed() && step()) --steps;
}

// The reply to the last call.
std::optional<StoreDone> ShortLife::await() {
  constexpr unsigned most_steps = 5000;
  bench_.store->flush_batch(bench_.now, bench_.fx);
  bench_.collect();
  for (unsigned steps = 0; steps < most_steps && !bench_.done.contains(bench_.ticket) && step();) ++steps;
  if (auto reply = bench_.done.extract(bench_.ticket)) return std::move(reply.mapped());
  fail("a call gets no reply");
  return {};
}

// --- Crashes

void ShortLife::crash(bool power) {
  note(power ? "power loss" : "kill");
  ++crashes;
  bench_.crash(power);
  bench_.notices.clear();
  good_syncs_.reset();
  // With a low limit, replay writes back after each batch. That needs space for new files.
  bench_.options().max_dirty_bytes =
      most_files_ == SIZE_MAX && below(3) == 0 ? block_size : StoreOptions{}.max_dirty_bytes;
}

// Some attempts are interrupted.
void ShortLife::open() {
  while (below(2) == 0) {
    if (below(2) == 0) good_syncs_ = below(4);
    bench_.start(below(6));
    if (plan_.grows && !bench_.store->failed() && below(2) == 0) grow(below(8) == 0);
    take_steps(below(12));
    crash(below(3) == 0);
  }
  bench_.start();
  if (!bench_.store->ready()) fail("the store did not open: " + (bench_.notices.empty() ? "" : bench_.notices.back()));
  if (const auto super = superblock()) confirmed_ = super->placed_sequence;
}

void ShortLife::restart() {
  if (below(2) == 0) {
    good_syncs_ = below(2);
    bench_.store->flush(bench_.now, ++bench_.ticket, bench_.fx);
    await();
  }
  crash(!bench_.store->failed() && below(2) == 0);
  open();
  if (!error_) list();
  verify();
}

void ShortLife::create() {
  bench_.crash(false);
  bench_.disk.lose(0);
  bench_.disk.durability = {};
  if (StoreOptions& options = bench_.options(); plan_.extents) {
    options.extent_bytes = min_extent_bytes;
    bench_.disk.create({options.journal_bytes, options.extent_bytes});
  }
  if (plan_.grows && !plan_.full) {
    bench_.start(1 + below(4));
    grow(true);
    take_steps(below(10));
    crash(false);
  } else if (plan_.extents) {
    good_syncs_ = below(3);
    bench_.start();
    crash(false);
  }
  open();
}

void ShortLife::verify() {
  for (std::uint32_t index = 0; index < objects_.size() && !error_; ++index) {
    Object& object = objects_[index];
    const StoreDone found = bench_.read(oid_of(index), 0, object.blocks * block_size);
    const Version version = found.status == Status::not_found ? Version{} : found.info.version;
    if (std::ranges::count(object.history, version) == 0)
      fail("durability: object " + std::to_string(index) + " is at a version that it may not be at");
    else if (version != Version{} && testing::StoreBench::text(found) != data_of(index, version).text())
      fail("object " + std::to_string(index) + " has other data: " + std::string(to_string(found.status)));
    object.history = {version};
  }
}

void ShortLife::damage_at_rest() {
  if (!flush()) return;
  const std::vector<std::uint64_t> flushed = batches_;
  const Time rested = bench_.now + milliseconds(500);  // a flush is confirmed by then
  while ((bench_.disk.in_flight() > 0 || bench_.store->next_deadline() < rested) && step()) {
  }
  // The store only counts files, so a new object may make up for a deleted one until the next checkpoint.
  const bool deletes = !plan_.extents && !plan_.full && below(2) == 0;
  if (deletes) bench_.drain();
  const StoreStats stats = bench_.store->stats();
  if (2 * stats.journal_used > stats.journal_capacity) return;  // there is no confirmation then
  crash(true);
  const std::uint32_t choice = below(objects_.size());
  if (!deletes && flushed.empty()) return;
  if (!deletes) {
    note("a batch is damaged");
    const std::uint64_t offset = flushed[flushed.size() - 1 - (choice % flushed.size() / 2)] + 40;
    if (offset < bench_.disk.view({FileKind::journal}).size()) bench_.disk.flip_bit({FileKind::journal}, offset);
  } else {
    note("the files of object " + std::to_string(choice) + " are deleted");
    for (const FileKind kind : {FileKind::object, FileKind::object_meta})
      bench_.disk.erase({kind, 0, oid_of(choice).value});
  }
  bench_.disk.durability.disable();
  most_files_ = SIZE_MAX;
  confirmed_ = 0;
  bench_.start();
  if (bench_.notices.empty()) verify();
}

// --- Calls

void ShortLife::operate() {
  const std::uint32_t choice = below(16);
  if (choice < 7) {
    const std::uint32_t chosen = below(objects_.size());  // compilers evaluate arguments in different orders
    change(chosen, below(4) == 0);
  } else if (choice < 9) {
    flush();
  } else if (choice < 11) {
    bench_.store->checkpoint(bench_.now, bench_.fx);
    bench_.collect();
    take_steps(below(80));
  } else if (choice < 13) {
    take_steps(below(20));
  } else if (choice == 13) {
    list();
  } else if (plan_.grows && choice == 14) {
    grow(below(16) == 0);
    for (std::uint32_t left = below(6); left > 0; --left) change(below(objects_.size()), false);
  } else {
    restart();
  }
}

void ShortLife::change(std::uint32_t index, bool removes) {
  std::vector<Version>& history = objects_[index].history;
  const Version version = removes ? Version{} : Version{1, ++writes_};
  if (removes)
    bench_.store->remove(bench_.now, ++bench_.ticket, oid_of(index), bench_.fx);
  else
    bench_.store->write(bench_.now, ++bench_.ticket, oid_of(index), version, history.back(), 0, data_of(index, version),
                        bench_.fx);
  const auto reply = await();
  if (!reply) return;
  note("object " + std::to_string(index) + " becomes " + std::to_string(version.sequence) + ": " +
       std::string(to_string(reply->status)));
  if (reply->status == Status::ok)
    history.push_back(version);
  else if (reply->status != Status::no_space || !plan_.full)
    fail("an update fails: " + std::string(to_string(reply->status)));
  else if (plan_.grows && below(2) == 0)
    grow(false);
}

bool ShortLife::flush() {
  bench_.store->flush(bench_.now, ++bench_.ticket, bench_.fx);
  const auto reply = await();
  if (!reply || reply->status != Status::ok) {
    fail("a flush fails");
    return false;
  }
  note("flushed");
  for (Object& object : objects_) object.history = {object.history.back()};
  return true;
}

// A query is the judge, so this also works before the model knows what a crash has left.
void ShortLife::list() {
  StoreCall call{.kind = StoreCall::Kind::list, .ticket = ++bench_.ticket, .key = oid_of(0)};
  call.length = static_cast<std::uint32_t>(objects_.size());
  call.keep_versions = true;
  bench_.store->call(bench_.now, std::move(call), bench_.fx);
  const auto reply = await();
  for (std::uint32_t index = 0; reply && index < objects_.size(); ++index) {
    const ObjectInfo info = bench_.query(oid_of(index)).info;
    const auto listed = std::ranges::find(reply->listed, ObjectKey(oid_of(index)), &ListedVersion::key);
    if (listed == reply->listed.end() ? info.exists : listed->version != Version{} && listed->version != info.version)
      fail("a list is wrong about object " + std::to_string(index));
  }
}

}  // namespace sd::sim::store
