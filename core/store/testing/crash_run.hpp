// Random operations on a few objects, crashes at random moments, and a model that knows every state each object went
// through.
//
// After a crash each object must be in one of the states it went through, whole (data, allocation, versions, flags),
// and not older than the newest state that a finished flush (power loss) or an acknowledgement (death of the process)
// promised. Every read in between must return the state at the time of the call. Of an object that is being copied any
// of the chunks put so far may be there, each whole.
//
// In a third of the runs a sync fails now and then. The store must stop, and what it shows after the restart must
// survive the next loss of power. StoreDurability checks every step.
//
// Some crashes interrupt the opening after an earlier one. An extent store also holds cold objects, which must stay
// intact, and all its space must be free once every object is removed.
//
// An update that is pending is known by the state that it leads to, so that what it holds is seen when it is settled.
#pragma once
#include <functional>
#include <optional>

#include "core/base/crc32c.hpp"
#include "core/store/journal.hpp"
#include "core/store/store_invariants.hpp"
#include "core/store/testing/crash_plan.hpp"
#include "core/store/testing/object_history.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd::testing::crash {

class CrashRun {
 public:
  CrashRun(std::uint64_t seed, StoreOptions options, Hazard hazard = Hazard::none)
      : hazard_(hazard),
        random_(seed),
        options_(options),
        bench_(options, seed),
        objects_(object_count),
        many_copies_(seed % 2 == 0),
        preparing_(prepares(seed)),
        settles_in_ten_(1 + seed / 4 % 5),
        failing_syncs_(seed % 3 == 0) {
    for (auto& o : objects_) o.history.resize(1);
    capacity_ = options.journal_bytes - 2 * block;
  }

  // The first thing that was wrong.
  std::optional<std::string> run(int incarnations, int steps) {
    if (on_extents()) write_cold_objects();
    for (int incarnation = 0; incarnation < incarnations && !error_; ++incarnation) {
      const std::uint64_t length = 1 + random_.below(static_cast<std::uint64_t>(steps));
      if (failing_syncs_) fail_a_sync();
      if (hazard_ == Hazard::stray_writes) misdirect_a_write();
      for (std::uint64_t i = 0; i < length && !error_ && !bench_.store->failed(); ++i) {
        if (before_step) before_step(random_, bench_);
        if (grows && i == length / 2 && incarnation % 2 == 1) enlarge_drive();
        if (random_.below(3) == 0 && waiting_.size() < 24)
          operation();
        else if (random_.below(40) == 0)
          tick();
        else
          step();
      }
      if (error_) break;
      bench_.disk.inject = nullptr;
      bench_.disk.misdirect = nullptr;
      if (sync_failed_ && !bench_.store->failed() && !model_only) fail("the store goes on after a failed sync");
      if (!sync_failed_ && random_.below(4) == 0) drain();
      crash(!sync_failed_ && random_.below(3) != 0);
    }
    if (!error_) drain();
    if (!error_) verify_all(true);
    for (std::size_t i = 0; i < object_count && !error_; ++i)
      if (!objects_[i].history.back().pending.empty())
        settle(i, objects_[i].history.back().pending.back()->version, false);
    if (!error_) drain();
    if (!error_) verify_all(true);
    if (!error_) verify_journal_empties();
    if (!error_ && on_extents()) verify_cold_objects();
    if (!error_ && on_extents()) verify_nothing_leaked();
    return error_;
  }
  MemoryDisk& disk() { return bench_.disk; }
  bool grows = false;       // the drive of an extent store, at each crash and in between
  bool model_only = false;  // without the store's own invariants, to show what the model finds
  // Called before each step. It may replace the source of choices.
  std::function<void(Random&, const StoreBench&)> before_step;
  std::function<void(Time, const std::string&)> trace;
  StoreStats totals;
  std::uint64_t crashes = 0, failed_syncs = 0, refusals = 0, stray_writes = 0, lost_objects = 0;

 private:
  static constexpr std::size_t object_count = 5;

  void fail(std::string why) {
    if (!error_) error_ = std::move(why);
  }
  bool on_extents() const { return options_.extent_bytes > 0; }

  static Oid cold_oid(std::uint32_t i) { return Oid::data(6 + i % 2 * 2, i); }
  void write_cold_objects() {
    // Many empty objects make a sweep of the log take several checkpoints.
    const bool many = options_.memory_bytes >= 1u << 20 && hazard_ != Hazard::full && random_.below(2) == 0;
    cold_sizes_.resize(many ? 280 : 0);
    for (std::uint32_t i = 0; i < cold_sizes_.size(); ++i)
      bench_.store->write(bench_.now, ++bench_.ticket, cold_oid(i), {1, 1}, {}, 0, {}, bench_.fx);
    if (many) bench_.wait(bench_.ticket);
    // Only a run that expects a full store may leave less than the other objects can take.
    const std::uint64_t needed = hazard_ == Hazard::full || !on_extents() ? 0 : object_count * 3 * limits::chunk_size;
    const std::uint64_t left = needed + random_.below(80) * block;
    const std::uint64_t count = hazard_ == Hazard::full ? UINT64_MAX : cold_sizes_.size() + random_.below(12);
    for (auto i = static_cast<std::uint32_t>(cold_sizes_.size()); i < count && bench_.store->stats().free_bytes > left;
         ++i) {
      const auto size =
          static_cast<std::uint32_t>(1 + random_.below(std::min<std::uint64_t>(capacity_ / 4 / block, 24))) * block;
      if (bench_.write(cold_oid(i), {1, 1}, {}, 0, bench_.pattern(size, ~i)).status != Status::ok) break;
      cold_sizes_.push_back(size);
    }
    bench_.drain();
    bench_.done.clear();
  }
  void verify_cold_objects() {
    for (std::uint32_t i = 0; i < cold_sizes_.size(); ++i) {
      const StoreDone d = bench_.read(cold_oid(i), 0, cold_sizes_[i]);
      if (stray_writes > 0 && (d.status == Status::damaged || d.status == Status::behind)) continue;
      if (d.status != Status::ok || StoreBench::text(d) != bench_.pattern(cold_sizes_[i], ~i).text())
        fail("a cold object changed");
    }
  }
  void verify_journal_empties() {
    bench_.drain();
    const StoreStats s = bench_.store->stats();
    if (bench_.store->ready() && s.pending_updates == 0 && s.journal_used > 0) fail("an idle journal is not empty");
  }
  void verify_nothing_leaked() {
    for (const ObjectKey key : bench_.store->keys())
      if (bench_.remove(key).status != Status::ok) fail("a removal failed");
    bench_.drain();
    for (int i = 0; i < 2; ++i) {
      if (i == 1) bench_.restart(true);
      if (const StoreStats s = bench_.store->stats(); s.free_bytes != s.total_bytes) fail("an empty store uses space");
    }
  }

  void misdirect_a_write() {
    bench_.disk.durability.disable();
    bench_.disk.misdirect = [this, skip = random_.below(on_extents() ? 30 : 10)](DiskOp& op) mutable {
      // A file store checks only object data against lost writes. An older metadata slot is still valid.
      if ((!on_extents() && op.file.kind != FileKind::object) || skip-- != 0) return;
      ++stray_writes;
      batch_lost_ = op.file.kind == FileKind::journal && op.offset >= journal::area_offset;
      if (random_.below(3) == 0) return op.slices.clear();
      if (on_extents()) return misdirect_in_extents(op);
      op.offset = random_.below(2 * blocks_per_chunk) * block;
    };
  }
  // Into the data area, or onto the part of the log that is in use. One copy of the log stays intact.
  void misdirect_in_extents(DiskOp& op) {
    const journal::ExtentRoot root = *journal::decode_super(bench_.disk.view({FileKind::journal}))->extents;
    const bool from_log =
        std::exchange(op.file.kind, FileKind::extents) == FileKind::extents && op.offset < 2 * root.log_blocks * block;
    op.offset = (2 * root.log_blocks + random_.below(256)) * block;
    if (from_log || random_.below(3) != 0) return;
    op.offset = (random_.below(2) * root.log_blocks + root.log_tail % root.log_blocks) * block;
  }
  void note_lost_objects() {
    if (stray_writes == 0 || bench_.store->failed()) return;
    for (const std::string& notice : std::exchange(bench_.notices, {}))
      for (std::size_t i = 0; i < object_count; ++i)
        if (notice.contains("must be recovered") && notice.contains(to_string(oid(i)))) objects_[i].lost = true;
  }
  // The model can undo only an object's last update, so nothing follows one that may yet be refused.
  bool must_wait(std::size_t i) const {
    return hazard_ != Hazard::none && bench_.store->stats().queued_ops > 0 &&
           std::ranges::any_of(waiting_, [&](const auto& each) {
             return each.second.kind == Expected::Kind::update && each.second.object == i;
           });
  }
  bool may_refuse(const Expected& e, Status status) const {
    if (e.status != Status::ok) return false;
    if (status == Status::busy) return hazard_ == Hazard::full && e.records > 0;  // pending updates hold the space
    return status == Status::damaged ? stray_writes > 0
                                     : status == Status::no_space && hazard_ == Hazard::full && e.may_need_space;
  }

  void fail_a_sync() {
    auto kind = static_cast<FileKind>(static_cast<std::uint64_t>(FileKind::journal) + random_.below(3));
    if (on_extents() && kind != FileKind::journal) kind = FileKind::extents;
    bench_.disk.inject = [this, kind](const DiskOp& op) {
      if (op.kind != DiskOp::Kind::sync || op.file.kind != kind || random_.below(4) != 0) return Status::ok;
      sync_failed_ = true;
      ++failed_syncs;
      return random_.below(2) == 0 ? Status::io_error : Status::no_space;
    };
  }
  void check_durability() {
    bench_.disk.durability.check(0, observe(*bench_.store));
    if (const auto broken = bench_.disk.durability.violation(); !broken.empty()) fail(std::string(broken));
  }
  Oid oid(std::size_t i) const { return Oid::data(7, static_cast<std::uint32_t>(i)); }

  std::uint32_t random_offset(std::uint32_t& length) {
    const std::uint32_t most =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(capacity_ / 4 / block * block, 12 * block)) - block;
    length = static_cast<std::uint32_t>(random_.below(most));
    const bool high = random_.below(4) == 0;
    const std::uint32_t base = high ? limits::object_size - limits::chunk_size : 0;
    const std::uint32_t area = high ? limits::chunk_size : 2 * limits::chunk_size;
    std::uint32_t offset = static_cast<std::uint32_t>(random_.below(area));
    const auto style = random_.below(3);
    if (style == 0) {
      offset -= offset % block;
      length -= length % block;
      length += block;
    } else if (style == 1) {
      offset -= offset % 512;
      length -= length % 512;
    }
    length = std::min(length, area - offset);
    return base + offset;
  }

  ObjectState& next_state(std::size_t i) {
    auto& h = objects_[i].history;
    h.push_back(h.back());
    return h.back();
  }

  Version new_version(ObjectState& s) {
    const Version prev = s.exists ? s.version : Version{};
    if (random_.below(10) == 0) ++generation_;
    Version v{std::max(generation_, prev.generation), ++sequence_};
    if (v.generation != prev.generation) s.base = prev;
    s.version = v;
    s.exists = true;
    return v;
  }

  // So much more can be pending, whatever of what was asked for is done already.
  bool has_room(std::size_t records, std::size_t blocks) const {
    const StoreStats s = bench_.store->stats();
    records += 3 * s.pending_updates;
    blocks += s.pending_bytes / block;
    for (const auto& [ticket, e] : waiting_) {
      records += e.records;
      blocks += e.blocks;
    }
    const std::uint64_t most = std::min<std::uint64_t>(options_.max_batch_bytes, capacity_ / 4) / block + 1;
    const std::uint64_t largest = most * block + journal::header_bytes_for(4, most);
    const std::uint64_t carry = journal::header_bytes_for(records, blocks) + blocks * block;
    return (records + blocks) * block <= std::min(options_.max_pending_bytes, options_.max_dirty_bytes / 2) &&
           4 * carry + 2 * largest + 2 * block <= capacity_;
  }

  void prepare(std::size_t i) {
    auto& store = *bench_.store;
    const ObjectState current = objects_[i].history.back();
    std::uint32_t length = 0;
    std::uint32_t offset = random_offset(length);
    const auto mode = static_cast<Prepare>(random_.below(3));
    if (mode != Prepare::zero)
      length = std::min<std::uint32_t>(length, static_cast<std::uint32_t>(random_.below(3 * block)));
    if (random_.below(8) == 0) length = 0;
    Expected e{Expected::Kind::update, i, objects_[i].history.size(), {}, {}, Status::ok, 0, {}};
    e.records = mode == Prepare::zero ? 3 : 1;
    e.blocks = mode == Prepare::zero ? 2 : length == 0 ? 0 : (offset + length - 1) / block - offset / block + 1;
    const Version prev = current.newest().version;
    const auto ask = [&](Version v, Prepare how, Slice data, const Expected& expected) {
      const std::uint64_t ticket = ++bench_.ticket;
      store.prepare(bench_.now, ticket, oid(i), v, prev, how, offset, length, std::move(data), bench_.fx);
      waiting_[ticket] = expected;
    };
    if (current.incomplete || current.pending.size() >= options_.max_pending) {
      e.status = current.incomplete ? Status::behind : Status::busy;
      e.index = e.records = e.blocks = 0;
      length = 0;
      ask({generation_, sequence_ + 1000000}, Prepare::put, bench_.pattern(length, 1), e);
      return after();
    }
    if (!has_room(e.records, e.blocks)) return;
    ObjectState s = current.newest();
    const Version v = new_version(s);
    Slice data = mode == Prepare::zero ? Slice{} : bench_.pattern(length, v.sequence);
    if (mode == Prepare::zero) {
      zero_range(s, offset, length, v);
    } else if (length > 0) {
      std::string text(data.text());
      if (mode == Prepare::add) {
        const std::string old = image(s, offset, length);
        for (std::size_t k = 0; k < text.size(); ++k) text[k] = static_cast<char>(text[k] ^ old[k]);
      }
      put(s, offset, text);
      touch(s, offset / block, (offset + length - 1) / block + 1, v);
    }
    next_state(i).pending.push_back(std::make_shared<const ObjectState>(std::move(s)));
    e.may_need_space = true;
    ask(v, mode, data, e);
    e.records = e.blocks = 0;
    // the same again: no effect, the same answer
    if (random_.below(6) == 0 && hazard_ == Hazard::none) ask(v, mode, data, e);
    after();
  }

  void settle(std::size_t i) {
    const ObjectState& current = objects_[i].history.back();
    const bool drop = random_.below(3) == 0;
    if (random_.below(12) == 0) return settle(i, {generation_, sequence_ + 1000000}, drop);
    const auto k = random_.below(current.pending.size() + 1);
    const Version to = k > 0 ? current.pending[k - 1]->version : current.version;
    if (random_.below(4) == 0)
      drop_above(i, to);
    else
      settle(i, to, drop);
  }
  // What is newer never happened, unless it is of this generation or a later one; nothing is settled.
  void drop_above(std::size_t i, Version to) {
    const ObjectState current = objects_[i].history.back();
    Expected e{Expected::Kind::update, i, objects_[i].history.size() - 1, {}, {}, Status::ok, 0, {}};
    const std::uint64_t below = current.newest().version.generation + random_.below(2);
    if (current.incomplete) {
      e.status = Status::behind;
      e.index = 0;
    } else if (current.newest().version > to && current.newest().version.generation < below) {
      ObjectState s = current;
      while (!s.pending.empty() && s.pending.back()->version > to) s.pending.pop_back();
      next_state(i) = std::move(s);
      ++e.index;
    }
    bench_.store->drop_pending(bench_.now, ++bench_.ticket, oid(i), to, below, bench_.fx);
    waiting_[bench_.ticket] = e;
    after();
  }
  void settle(std::size_t i, Version to, bool drop) {
    const ObjectState current = objects_[i].history.back();
    Expected e{Expected::Kind::update, i, objects_[i].history.size() - 1, {}, {}, Status::ok, 0, {}};
    const auto at = std::ranges::find(current.pending, to, [](const auto& each) { return each->version; });
    const auto newer = at == current.pending.end() ? current.pending.begin() : at + 1;
    if (current.incomplete || (to > current.version && at == current.pending.end())) {
      e.status = Status::behind;
      e.index = 0;
    } else if (at != current.pending.end() || (drop && !current.pending.empty())) {
      ObjectState s = at == current.pending.end() ? current : **at;
      s.pending.assign(newer, current.pending.end());
      if (drop) s.pending.clear();
      next_state(i) = std::move(s);
      ++e.index;
    }
    bench_.store->settle(bench_.now, ++bench_.ticket, oid(i), to, drop, bench_.fx);
    waiting_[bench_.ticket] = e;
    after();
  }

  void operation() {
    if (preparing_ && random_.below(2) == 0) {
      const std::size_t object = random_.below(many_copies_ ? 2 : object_count);
      if (must_wait(object)) return;
      return random_.below(10) < settles_in_ten_ ? settle(object) : prepare(object);
    }
    const std::size_t i = random_.below(many_copies_ ? 2 : object_count);
    if (must_wait(i)) return;
    auto& model = objects_[i];
    const ObjectState current = model.history.back();
    const Version prev = current.exists ? current.version : Version{};
    auto& store = *bench_.store;
    const std::uint64_t ticket = ++bench_.ticket;
    Expected e{Expected::Kind::update, i, model.history.size(), {}, {}, Status::ok, 0, {}};
    std::uint32_t length = 0;
    const std::uint32_t offset = random_offset(length);
    // Half of the runs are more about copies than about writes.
    constexpr std::uint64_t remove_it = 46, flush_it = 55, copy_it = 90;
    constexpr std::uint64_t often[] = {remove_it, flush_it, copy_it, copy_it, copy_it, copy_it};
    const auto what =
        many_copies_ && random_.below(4) != 0 ? often[random_.below(std::size(often))] : random_.below(100);
    e.may_need_space = what < 35 || what >= 86 || (what < 45 && !current.exists);
    if (what < 35) {
      if (current.incomplete || !current.pending.empty()) {
        store.write(bench_.now, ticket, oid(i), {generation_, sequence_ + 1000000}, prev, offset,
                    bench_.pattern(length, 1), bench_.fx);
        e.status = Status::behind;
        e.index = 0;
      } else {
        ObjectState& s = next_state(i);
        const Version v = new_version(s);
        Slice data = bench_.pattern(length, v.sequence);
        put(s, offset, data.text());
        if (length > 0) touch(s, offset / block, (offset + length - 1) / block + 1, v);
        store.write(bench_.now, ticket, oid(i), v, prev, offset, std::move(data), bench_.fx);
        if (random_.below(8) == 0 && hazard_ == Hazard::none) {  // the same again: no effect, the same answer
          waiting_[ticket] = e;
          const std::uint64_t again = ++bench_.ticket;
          store.write(bench_.now, again, oid(i), v, prev, offset, bench_.pattern(length, 99), bench_.fx);
          waiting_[again] = e;
          return after();
        }
      }
    } else if (what < 45) {
      if (current.incomplete || !current.pending.empty()) return;
      ObjectState& s = next_state(i);
      const Version v = new_version(s);
      zero_range(s, offset, length, v);
      store.zero(bench_.now, ticket, oid(i), v, prev, offset, length, bench_.fx);
    } else if (what < 47) {
      next_state(i) = ObjectState{};
      model.being_copied = false;
      store.remove(bench_.now, ticket, oid(i), bench_.fx);
    } else if (what < 52) {  // an update that does not follow
      store.write(bench_.now, ticket, oid(i), {generation_ + 1, sequence_ + 1000000}, {generation_, sequence_ + 999999},
                  offset, bench_.pattern(length, 2), bench_.fx);
      e.status = Status::behind;
      e.index = 0;
    } else if (what < 62) {
      e.kind = Expected::Kind::flush;
      for (const auto& o : objects_) e.targets.push_back(o.acknowledged);
      store.flush(bench_.now, ticket, bench_.fx);
    } else if (what < 75) {
      e.kind = Expected::Kind::read;
      const bool here = current.exists || !current.pending.empty();
      e.status = !here ? Status::not_found : current.incomplete ? Status::behind : Status::ok;
      if (e.status == Status::ok) e.text = image(current.newest(), offset, length);
      store.read(bench_.now, ticket, oid(i), offset, length, bench_.fx);
    } else if (what < 80) {
      e.kind = Expected::Kind::query;
      e.state = current;
      e.index = objects_[i].history.size() - 1;
      store.query(bench_.now, ticket, oid(i), bench_.fx);
    } else if (what < 83) {
      e.kind = Expected::Kind::map;
      e.state = current;
      store.map(bench_.now, ticket, oid(i), bench_.fx);
    } else if (what < 86) {
      e.kind = Expected::Kind::since;
      e.state = current;
      const Version since{generation_, random_.below(sequence_ + 1)};
      for (std::size_t c = 0; c < 3; ++c)
        if (current.chunks[c] > since) e.mask |= 1ull << chunk_numbers[c];
      store.chunks_since(bench_.now, ticket, oid(i), since, bench_.fx);
    } else if (what < 98) {
      if (!current.incomplete || !model.being_copied) {
        if (!many_copies_ && random_.below(4) != 0) return;
        ObjectState& s = next_state(i);
        s.exists = s.incomplete = true;
        s.pending.clear();
        model.being_copied = true;
        store.begin_sync(bench_.now, ticket, oid(i), bench_.fx);
      } else if (random_.below(4) == 0) {
        ObjectState& s = next_state(i);
        s.incomplete = model.being_copied = false;
        s.version = {generation_, ++sequence_};
        s.base = {generation_ - 1, sequence_ / 2};
        store.end_sync(bench_.now, ticket, oid(i), s.version, s.base, bench_.fx);
      } else {
        ObjectState& s = next_state(i);
        e.promised = false;
        const std::size_t c = random_.below(3);
        std::uint16_t mask = static_cast<std::uint16_t>(random_.next());
        if (on_extents() && mask % 2 == 0) mask = 0xffff;  // only whole chunks are written directly
        while (static_cast<std::uint64_t>(std::popcount(mask)) * block > capacity_ / 4)
          mask &= static_cast<std::uint16_t>(mask - 1);
        Slice data = bench_.pattern(static_cast<std::size_t>(std::popcount(mask)) * block, random_.next());
        std::size_t at = 0;
        for (std::uint32_t b = 0; b < blocks_per_chunk; ++b) {
          auto& old = s.blocks[c * blocks_per_chunk + b];
          old = nullptr;
          if (mask >> b & 1) {
            old = std::make_shared<const std::string>(data.text().substr(at, block));
            at += block;
          }
        }
        s.chunks[c] = {generation_, ++sequence_};
        store.put_chunk(bench_.now, ticket, oid(i), chunk_numbers[c], s.chunks[c], mask, std::move(data), bench_.fx);
      }
    } else {
      store.checkpoint(bench_.now, bench_.fx);
      return after(false);
    }
    waiting_[ticket] = std::move(e);
    after();
  }

  void after(bool batch = true) {
    if (batch && random_.below(3) == 0) bench_.store->flush_batch(bench_.now, bench_.fx);
    bench_.collect();
    check_durability();
    answers();
    if (model_only) return;
    if (const std::string_view broken = check_state(*bench_.store); !broken.empty()) fail(std::string(broken));
    if (++checks_ % 8 != 0) return;
    if (const std::string_view broken = check_space(*bench_.store); !broken.empty()) fail(std::string(broken));
  }
  void step() {
    if (bench_.disk.in_flight() > 0) bench_.store->on_disk(bench_.now, bench_.disk.complete_any(), bench_.fx);
    after();
  }
  void tick() {
    bench_.now += milliseconds(random_.below(2000));
    bench_.store->tick(bench_.now, bench_.fx);
    after();
  }
  void drain() {
    bench_.store->flush_batch(bench_.now, bench_.fx);
    bench_.collect();
    while (!error_ && !waiting_.empty()) {
      answers();
      if (!waiting_.empty() && !bench_.step()) fail("operations wait for ever");
    }
  }

  void answers() {
    note_lost_objects();
    for (auto& [ticket, d] : bench_.done) {
      const auto at = waiting_.find(ticket);
      if (at == waiting_.end()) return fail("an answer to nothing, or a second one");
      if (!sync_failed_ || d.status != Status::io_error) answer(at->second, d);
      waiting_.erase(at);
    }
    bench_.done.clear();
    if (bench_.store->failed() && !sync_failed_) fail("the store failed without a cause: " + bench_.notices.back());
  }
  void answer(const Expected& e, const StoreDone& d) {
    auto& model = objects_[e.object];
    if (trace) trace(bench_.now, describe(e) + ": " + std::string(to_string(d.status)));
    if (model.lost) return;
    if (may_refuse(e, d.status)) {
      ++refusals;
      if (e.kind != Expected::Kind::update) return;
      if (e.index + 1 != model.history.size()) return fail("an update was refused after it was accepted");
      model.history.pop_back();
      model.being_copied = false;
      return;
    }
    if (d.status != e.status)
      return fail("status " + std::string(to_string(d.status)) + " instead of " + std::string(to_string(e.status)));
    switch (e.kind) {
      case Expected::Kind::update:
        if (e.status != Status::ok || !e.promised) return;
        // Acknowledgements of one object come in order, except for duplicates.
        model.acknowledged = std::max(model.acknowledged, e.index);
        return;
      case Expected::Kind::read:
        if (StoreBench::text(d) != e.text) fail("a read returned something else than was written");
        return;
      case Expected::Kind::query:
        if (!same_pending(e.state, d)) fail("a query told other pending updates");
        if (d.info.exists != e.state.exists || d.info.incomplete != e.state.incomplete ||
            d.info.version != e.state.version || d.info.base != e.state.base ||
            (!e.state.incomplete && d.info.allocated_blocks != e.state.allocated()))
          fail("a query told something else");
        if (!e.state.incomplete) model.acknowledged = std::max(model.acknowledged, e.index);  // what was told stays
        return;
      case Expected::Kind::map: {
        for (std::uint32_t s = 0; s < tracked && !e.state.incomplete; ++s)
          if ((d.bitmap[block_of(s) / 64] >> (block_of(s) % 64) & 1) != (e.state.blocks[s] != nullptr))
            return fail("the allocation map is wrong");
        return;
      }
      case Expected::Kind::since:
        if (d.chunks != e.mask && !e.state.incomplete) fail("chunks_since told something else");
        return;
      case Expected::Kind::flush:
        for (std::size_t i = 0; i < object_count; ++i)
          objects_[i].durable = std::max(objects_[i].durable, e.targets[i]);
        return;
    }
  }

  // A little at first, which leaves the log in its place.
  void enlarge_drive() {
    StoreOptions& options = bench_.options();
    const bool small = options.extent_bytes < 16u << 20;
    options.extent_bytes += !small ? 2u << 20 : random_.below(2) == 0 ? 20u << 20 : random_.below(64) * block;
    options.may_move_log = true;
    bench_.disk.enlarge({FileKind::extents}, options.extent_bytes);
    if (bench_.store) bench_.store->grow(options.extent_bytes, true);
  }

  void crash(bool power) {
    if (trace) trace(bench_.now, power ? "power loss" : "kill");
    ++crashes;
    totals += bench_.store->stats();
    waiting_.clear();
    // Replay ends at a direct write whose data went astray, unless a flush covered it.
    bool may_lose = std::exchange(sync_failed_, false) || power || stray_writes > 0;
    if (bench_.store->failed()) bench_.notices.clear();
    bench_.opening_latency = bench_.ticket % 3 * milliseconds(100);
    bench_.crash(power);
    if (grows) enlarge_drive();
    while (random_.below(4) == 0) {
      bench_.start(random_.below(40));
      power = random_.below(2) == 0;
      may_lose = may_lose || power;
      bench_.crash(power);
    }
    bench_.start();
    bench_.done.clear();
    check_durability();
    if (!bench_.store->ready())
      return fail("the store did not open: " + (bench_.notices.empty() ? "" : bench_.notices.back()));
    note_lost_objects();
    if (!bench_.notices.empty()) return fail("a notice: " + bench_.notices.back());
    for (auto& o : objects_) {
      if (!may_lose) o.durable = std::max(o.durable, o.acknowledged);
      if (batch_lost_) o.durable = 0;
      o.being_copied = false;
    }
    verify_all(false);
    batch_lost_ = false;
  }

  // Finds the state each object is in; with `newest`, it must be the last one.
  void verify_all(bool newest) {
    const auto listed = bench_.store->objects();
    for (std::size_t i = 0; i < object_count && !error_; ++i) {
      auto& model = objects_[i];
      const StoreDone told = bench_.query(oid(i));
      const ObjectInfo& info = told.info;
      note_lost_objects();
      if (model.lost) {
        ++lost_objects;
        bench_.remove(oid(i));
        bench_.flush();
        model = {};
        model.history.resize(1);
        continue;
      }
      ObjectState found;
      std::map<std::size_t, std::uint32_t> damaged;  // the checksums that these blocks should have
      found.exists = info.exists;
      if ((info.exists || !told.pending.empty()) != (std::find(listed.begin(), listed.end(), oid(i)) != listed.end()))
        return fail("the list of objects is wrong");
      for (std::size_t c = 0; info.exists && c < 3; ++c) {
        StoreDone d = bench_.read_chunk(oid(i), chunk_numbers[c]);
        for (std::size_t b = 0, k = 0; b < blocks_per_chunk; ++b)
          if (d.damaged_blocks >> b & 1) damaged[c * blocks_per_chunk + b] = d.damaged_crcs[k++];
        d.chunks &= ~std::uint64_t{d.damaged_blocks};
        if (d.status != Status::ok && (d.status != Status::damaged || stray_writes == 0))
          return fail("a chunk cannot be read after a crash: " + std::string(to_string(d.status)));
        const std::string text = StoreBench::text(d);
        if (text.size() != static_cast<std::size_t>(std::popcount(d.chunks)) * block)
          return fail("a chunk's data do not match its mask");
        std::size_t at = 0;
        for (std::uint32_t b = 0; b < blocks_per_chunk; ++b)
          if (d.chunks >> b & 1)
            found.blocks[c * blocks_per_chunk + b] =
                std::make_shared<const std::string>(text.substr(std::exchange(at, at + block), block));
        found.chunks[c] = d.chunk_version;
      }
      for (const auto& [slot, crc] : damaged)
        for (const ObjectState& s : model.history)
          if (s.blocks[slot] && crc32c(std::as_bytes(std::span(*s.blocks[slot]))) == crc)
            found.blocks[slot] = s.blocks[slot];
      found.incomplete = info.incomplete;
      found.version = info.version;
      found.base = info.base;
      if (found.exists && found.allocated() != info.allocated_blocks)
        return fail("the number of allocated blocks is wrong");
      const auto same_chunk = [&](const ObjectState& s, std::size_t c) {
        for (std::size_t b = c * blocks_per_chunk; b < (c + 1) * blocks_per_chunk; ++b) {
          if ((s.blocks[b] == nullptr) != (found.blocks[b] == nullptr)) return false;
          if (s.blocks[b] && *s.blocks[b] != *found.blocks[b]) return false;
        }
        return s.chunks[c] == found.chunks[c];
      };
      // The lost batch may be the one in which a checkpoint carried the pending updates forward.
      const bool pending_lost = batch_lost_ && told.pending.empty();
      const auto same = [&](const ObjectState& s) {
        if (s.exists != info.exists || (!same_pending(s, told) && !pending_lost)) return false;
        if (!s.exists) return true;
        if (s.incomplete != info.incomplete || s.version != info.version || s.base != info.base) return false;
        for (std::size_t c = 0; c < 3; ++c) {
          const auto* last = &s;
          while (!same_chunk(*last, c)) {
            if (!s.incomplete || last == model.history.data()) return false;
            --last;
            if (!last->incomplete) return false;
          }
        }
        return true;
      };
      std::size_t match = model.history.size();
      for (std::size_t k = newest ? match - 1 : model.durable;
           k < model.history.size() && match == model.history.size(); ++k)
        if (same(model.history[k])) match = k;
      if (match == model.history.size()) {
        std::string why = "object " + std::to_string(i) + " is in no state it may be in; version " +
                          std::to_string(info.version.sequence);
        for (std::size_t k = 0; k < model.durable; ++k)
          if (same(model.history[k])) why += " (an older one: promised work is lost)";
        return fail(why);
      }
      if (!newest) {
        if (!pending_lost) found.pending = model.history[match].pending;
        model.history = {found};
        model.acknowledged = model.durable = 0;
      }
    }
    bench_.done.clear();
  }

  Hazard hazard_;
  Random random_;
  StoreOptions options_;
  StoreBench bench_;
  std::vector<ObjectModel> objects_;
  bool many_copies_;
  bool preparing_;
  std::uint64_t settles_in_ten_;
  bool failing_syncs_;
  bool sync_failed_ = false;  // in this incarnation
  bool batch_lost_ = false;   // in this incarnation: even flushed updates may be gone
  std::vector<std::uint32_t> cold_sizes_;
  std::uint64_t checks_ = 0;
  std::map<std::uint64_t, Expected> waiting_;
  std::uint64_t capacity_ = 0;
  std::uint64_t generation_ = 1;
  std::uint64_t sequence_ = 0;
  std::optional<std::string> error_;
};

}  // namespace sd::testing::crash
