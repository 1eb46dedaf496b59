// The conversion of a disk with two make-believe volumes, a client, and everything that may come between: answers in
// any order, owners that restart, losses of power, and words to the log that arrive late. Whatever the client was told
// stays true.
#include "core/vdi_jobs/conversion.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <map>
#include <ranges>
#include <set>

#include "core/base/limits.hpp"
#include "core/base/planted_bug_test.hpp"
#include "core/base/random.hpp"
#include "core/cluster/some_members.hpp"

namespace sd {
namespace conversion_test {

constexpr std::uint64_t block = 4096;
constexpr std::uint64_t blocks_per_object = limits::object_size / block;

// Blocks by number, as whoever wrote them last marked them; 0: never written.
using Content = std::map<std::uint64_t, std::uint64_t>;

struct FakeVolume {
  struct Asked {
    std::uint64_t part = 0;
    IoRequest request;
  };
  Content content, durable;
  std::set<std::uint64_t> objects;                         // that exist
  std::map<std::uint64_t, std::set<std::uint64_t>> known;  // by object: whose writes it contains
  std::vector<Asked> asked;

  static std::uint64_t mark_of(const Payload& payload, std::uint64_t offset) {
    for (const Slice& slice : payload) {
      if (offset < slice.size()) {
        std::uint64_t mark = 0;
        std::memcpy(&mark, slice.data() + offset, sizeof(mark));
        return mark;
      }
      offset -= slice.size();
    }
    return 0;
  }
  static std::set<std::uint64_t> objects_of(const IoRequest& r) {
    std::set<std::uint64_t> objects;
    const bool ranged =
        r.kind == IoRequest::Kind::read || r.kind == IoRequest::Kind::write || r.kind == IoRequest::Kind::zero;
    for (std::uint64_t at = r.offset; ranged && at < r.offset + r.length; at += block)
      objects.insert(at / limits::object_size);
    return objects;
  }
  // What is asked of one object happens in that order.
  bool may_be_next(std::size_t i) const {
    const auto mine = objects_of(asked[i].request);
    for (std::size_t before = 0; before < i; ++before)
      for (const std::uint64_t object : objects_of(asked[before].request))
        if (mine.contains(object)) return false;
    return true;
  }
  IoDone carry_out(const IoRequest& r, BufferPool& pool) {
    IoDone done;
    const std::uint64_t first = r.offset / block, count = r.length / block;
    switch (r.kind) {
      case IoRequest::Kind::write:
      case IoRequest::Kind::zero:
        for (std::uint64_t i = 0; i < count; ++i) {
          const std::uint64_t object = (first + i) / blocks_per_object;
          if (r.origin.number != 0 && known[object].contains(r.origin.number)) continue;
          if (r.kind == IoRequest::Kind::write) {
            objects.insert(object);
            content[first + i] = mark_of(r.payload, i * block);
          } else {
            content.erase(first + i);
          }
        }
        for (const std::uint64_t object : objects_of(r))
          if (r.origin.number != 0) known[object].insert(r.origin.number);
        break;
      case IoRequest::Kind::read: {
        Slice data = pool.zeros(r.length);
        for (std::uint64_t i = 0; i < count; ++i)
          if (const auto at = content.find(first + i); at != content.end())
            std::memcpy(data.mutable_data() + i * block, &at->second, sizeof(at->second));
        done.payload.push_back(std::move(data));
        break;
      }
      case IoRequest::Kind::flush: durable = content; break;
      case IoRequest::Kind::map: {
        Slice bits = pool.zeros((r.length + 7) / 8);
        for (std::uint64_t i = 0; i < r.length; ++i)
          if (objects.contains(r.offset / limits::object_size + i))
            bits.mutable_data()[i / 8] |= std::byte{1} << (i % 8);
        done.payload.push_back(std::move(bits));
        break;
      }
      case IoRequest::Kind::recall:
        done.status = known[r.offset / limits::object_size].contains(r.origin.number) ? Status::ok : Status::not_found;
        break;
      case IoRequest::Kind::owners:
      case IoRequest::Kind::fill:
      case IoRequest::Kind::blocks:
      case IoRequest::Kind::layers:
      case IoRequest::Kind::adopt:
      case IoRequest::Kind::pages:
      case IoRequest::Kind::refill:
      case IoRequest::Kind::losses:
      case IoRequest::Kind::lose:
      case IoRequest::Kind::put_row:
      case IoRequest::Kind::punch:
      case IoRequest::Kind::drop:
      case IoRequest::Kind::check: break;
    }
    return done;
  }
};

class ConversionRun {
 public:
  explicit ConversionRun(std::uint64_t seed, bool cancels = false)
      : random_(seed), cancels_(cancels), state_(cluster::testing::some_members(2)) {
    apply(cluster::Format{1, 1, true});
    if (cancels) state_.level = cancel_level;
    cluster::CreateVdi create;
    create.name = "a";
    create.size = objects_ * limits::object_size;
    apply(create);
    disk_ = state_.find("a")->vid;
    apply(cluster::TakeOwnership{disk_, 1, 1, 0});
    for (std::uint64_t n = below(40); n > 0; --n) write_before();
    apply(cluster::AlterVdi{state_.find("a")->disk(), 2, 0});
    begin();
  }

  // What broke, or nothing.
  std::string run() {
    for (std::size_t steps = 0; error_.empty() && !finished(); ++steps) {
      if (steps > 200'000) return "the disk never has its new redundancy";
      step(steps < 3000);
      if (cancels_ && steps < 3000) cancel_or_convert_again();
    }
    if (error_.empty()) settle();
    return error_;
  }

 private:
  struct Write {
    IoRequest request;
    std::uint64_t block = 0, mark = 0;
    bool repeated = false;
    std::uint64_t first_index = 0;
  };
  // What may be read there: values that were written since it was last known to be durable, or one of them once seen.
  struct Known {
    std::set<std::uint64_t> possible{0};
    std::set<std::uint64_t> since_flush;
    std::set<std::uint64_t> durable{0};
    // Writes that come again, and whose effect nobody has seen: it may be yet to come, once.
    std::set<std::uint64_t> late;
  };

  std::uint64_t below(std::uint64_t bound) { return random_.next() % bound; }
  void apply(cluster::CommandBody body) {
    state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)});
    placement_.follow(state_);
  }
  bool finished() const {
    return state_.find(disk_)->successor == 0 && writes_.empty() && reads_.empty() && late_.empty();
  }
  FakeVolume& volume(bool successor) { return successor ? next_ : old_; }

  void begin() { conversion_ = std::make_unique<Conversion>(now_, *state_.find(disk_), pool_, state_, placement_); }
  Payload marked(std::uint64_t mark) {
    Slice data = pool_.zeros(block);
    std::memcpy(data.mutable_data(), &mark, sizeof(mark));
    Payload payload;
    payload.push_back(std::move(data));
    return payload;
  }
  void write_before() {
    const std::uint64_t at = below(objects_ * 2) * (blocks_per_object / 2), mark = ++marks_;
    old_.content[at] = old_.durable[at] = mark;
    old_.objects.insert(at / blocks_per_object);
    blocks_[at] = {{mark}, {}, {mark}, {}};
  }

  void submit_write() {
    const std::uint64_t at = below(objects_ * 2) * (blocks_per_object / 2);
    if (busy_.contains(at)) return;
    busy_.insert(at);
    const std::uint64_t number = ++marks_;
    const bool zero = blocks_[at].late.empty() && below(3) == 0;
    Write write;
    write.block = at;
    write.first_index = state_.applied;
    write.mark = zero ? 0 : number;
    write.request.kind = zero ? IoRequest::Kind::zero : IoRequest::Kind::write;
    write.request.offset = at * block;
    write.request.length = block;
    write.request.origin = {7, number};
    if (!zero) write.request.payload = marked(write.mark);
    blocks_[at].possible.insert(write.mark);
    hand_over(++tickets_, std::move(write));
  }
  void hand_over(std::uint64_t ticket, Write&& write) {
    IoRequest copy = write.request;
    const bool repeated = write.repeated;
    writes_[ticket] = std::move(write);
    conversion_->submit(now_, ticket, std::move(copy), repeated, fx_);
  }
  void submit_read() {
    const std::uint64_t at = below(objects_ * 2) * (blocks_per_object / 2);
    if (busy_.contains(at)) return;
    busy_.insert(at);
    IoRequest read;
    read.kind = IoRequest::Kind::read;
    read.offset = at * block;
    read.length = block;
    reads_[++tickets_] = at;
    conversion_->submit(now_, tickets_, std::move(read), false, fx_);
  }
  void submit_flush() {
    if (flush_ != 0 || !writes_.empty() || !late_.empty()) return;
    IoRequest flush;
    flush.kind = IoRequest::Kind::flush;
    flush_ = ++tickets_;
    flushing_.clear();
    for (const auto& [at, known] : blocks_) flushing_[at] = known.possible;
    conversion_->submit(now_, flush_, std::move(flush), false, fx_);
  }

  void take_effects() {
    for (auto& s : std::exchange(fx_.submissions, {}))
      volume(s.request.vid != disk_).asked.push_back({s.part, s.request});
    for (auto& proposal : std::exchange(fx_.proposals, {})) proposals_.push_back(std::move(proposal));
    fx_.notices.clear();
    for (IoDone& done : std::exchange(fx_.done, {})) on_done(done);
  }
  void on_done(const IoDone& done) {
    if (const auto write = writes_.find(done.ticket);
        done.status == Status::stale && write != writes_.end() && write->second.repeated) {
      // A gateway would send it to the remaining entry.
      old_.carry_out(write->second.request, pool_);
    } else if (done.status != Status::ok) {
      error_ = "a request fails: " + std::string(to_string(done.status));
      return;
    }
    if (done.ticket == flush_) {
      flush_ = 0;
      // Of what was written before it began.
      for (const auto& [at, possible] : flushing_) {
        blocks_[at].durable = possible;
        std::erase_if(blocks_[at].since_flush, [&](std::uint64_t mark) { return possible.contains(mark); });
      }
      return;
    }
    if (const auto at = reads_.find(done.ticket); at != reads_.end()) {
      saw(at->second, FakeVolume::mark_of(done.payload, 0));
      busy_.erase(at->second);
      reads_.erase(at);
      return;
    }
    const auto at = writes_.find(done.ticket);
    ASSERT_NE(at, writes_.end());
    Known& known = blocks_[at->second.block];
    if (!at->second.repeated) {
      known.possible = known.late;
      known.possible.insert(at->second.mark);
    } else if (known.late.erase(at->second.mark) != 0) {
      known.possible.insert(at->second.mark);
    }
    known.since_flush.insert(at->second.mark);
    busy_.erase(at->second.block);
    writes_.erase(at);
  }
  void saw(std::uint64_t at, std::uint64_t mark) {
    Known& known = blocks_[at];
    if (!known.possible.contains(mark)) {
      error_ = "block " + std::to_string(at) + " shows write " + std::to_string(mark) + ", and not one of:";
      for (const std::uint64_t other : known.possible) error_ += " " + std::to_string(other);
      return;
    }
    known.possible = known.late;
    known.possible.insert(mark);
    if (mark != 0) known.late.erase(mark);  // zeros may be those of before
  }

  // One request of a volume is carried out, and answered unless the owner is gone.
  void carry_out_one() {
    const bool successor = below(2) == 0;
    FakeVolume& v = volume(successor);
    if (v.asked.empty()) return;
    const std::size_t i = below(std::min<std::size_t>(v.asked.size(), 8));
    if (!v.may_be_next(i)) return;
    FakeVolume::Asked asked = std::move(v.asked[i]);
    v.asked.erase(v.asked.begin() + static_cast<std::ptrdiff_t>(i));
    conversion_->on_done(now_, asked.part, v.carry_out(asked.request, pool_), fx_);
  }
  void hear_from_log() {
    if (proposals_.empty()) return;
    const std::size_t i = below(proposals_.size());
    const auto proposal = proposals_[i];
    if (below(4) != 0) proposals_.erase(proposals_.begin() + static_cast<std::ptrdiff_t>(i));  // or it comes twice
    apply(proposal);
    conversion_->on_state(now_, fx_);
  }
  // The successor's member lost its power, and the owner did not. What clients wrote there is another matter.
  void lose_unflushed_copies() {
    const cluster::Vdi* disk = state_.find(disk_);
    if (!disk || disk->successor == 0) return;
    FakeVolume& v = volume(!disk->returning);
    const std::uint64_t first = disk->moved * blocks_per_object;
    if (disk->returning) {
      v.content.erase(v.content.begin(), v.content.lower_bound(first));
      return v.content.insert(v.durable.begin(), v.durable.lower_bound(first));
    }
    v.content.erase(v.content.lower_bound(first), v.content.end());
    v.content.insert(v.durable.lower_bound(first), v.durable.end());
  }
  // Another member begins a new incarnation; or the owner does, and what it was asked for comes again.
  void restart(NodeId id) {
    if (state_.find(disk_)->successor == 0) return;
    cluster::Member member = *state_.member(id);
    const Incarnation before = member.incarnation++;
    member.newest = state_.level;
    apply(cluster::Join{member, before});
    if (id != 1) {
      lose_unflushed_copies();
      return conversion_->on_state(now_, fx_);
    }
    for (const bool successor : {false, true}) {
      FakeVolume& v = volume(successor);
      for (std::size_t i = 0; i < v.asked.size();) {
        if (below(2) == 0 && v.may_be_next(i)) v.carry_out(v.asked[i].request, pool_);
        if (below(2) == 0)
          ++i;
        else
          v.asked.erase(v.asked.begin() + static_cast<std::ptrdiff_t>(i));
      }
      v.asked.clear();
    }
    fx_ = {};
    begin();
    // A read and a flush nobody waits for; a write comes again.
    for (const auto& [ticket, at] : reads_) busy_.erase(at);
    reads_.clear();
    flush_ = 0;
    for (auto& [ticket, write] : std::exchange(writes_, {})) {
      busy_.erase(write.block);
      if (!std::exchange(write.repeated, true)) blocks_[write.block].late.insert(write.mark);
      late_.push_back(std::move(write));
    }
  }
  void cut_power() {
    if (!late_.empty() || !writes_.empty() || state_.find(disk_)->successor == 0) return;
    restart(1);
    for (const bool successor : {false, true}) volume(successor).content = volume(successor).durable;
    for (auto& [at, known] : blocks_) {
      if (busy_.contains(at)) known.since_flush.insert(known.possible.begin(), known.possible.end());
      known.possible.insert(known.durable.begin(), known.durable.end());
      known.possible.insert(known.since_flush.begin(), known.since_flush.end());
    }
  }

  // Of docs/design/retries.md.
  bool horizon_has_passed() const {
    const auto is_old = [since = conversion_->lingers_since().value_or(0)](const Write& w) {
      return w.first_index < since;
    };
    return std::ranges::none_of(late_, is_old) && std::ranges::none_of(writes_ | std::views::values, is_old);
  }
  // Proposals of the cancelled conversion may still be on their way when the next one begins.
  void cancel_or_convert_again() {
    const cluster::Vdi& disk = *state_.find(disk_);
    if (disk.successor != 0 && below(disk.moved > 0 ? 100 : 1000) == 0) {
      apply(cluster::AlterVdi{.disk = disk.disk(), .cancel = true});
      conversion_->on_state(now_, fx_);
      take_effects();
    } else if (!disk.deleting && conversion_->over()) {
      next_ = {};
      apply(cluster::AlterVdi{disk.disk(), 2, 0});
      begin();
    }
  }

  void step(bool trouble) {
    // Otherwise hardly any window would reach the log before a fault or a timeout.
    const bool spared = spares_copies_ && !conversion_->rests() && proposals_.empty() && below(16) != 0;
    now_ += !spared && below(20) == 0 ? below(milliseconds(2000)) : below(milliseconds(2));
    switch (below(trouble && !spared ? 24 : 20)) {
      case 0:
      case 1:
        if (trouble) submit_write();
        break;
      case 2:
        if (trouble) submit_read();
        break;
      case 3:
        if (trouble && below(4) == 0) submit_flush();
        break;
      case 4:
        if (cancels_ && !horizon_has_passed()) conversion_->linger_until(now_ + milliseconds(250));
        conversion_->tick(now_, fx_);
        break;
      case 5:
        if (below(4) != 0 || proposals_.empty()) break;
        hear_from_log();
        take_effects();
        if (trouble && below(4) == 0) cut_power();
        break;
      case 6:
        if (!late_.empty() && below(3) == 0 && !busy_.contains(late_.back().block)) {
          busy_.insert(late_.back().block);
          Write write = std::move(late_.back());
          late_.pop_back();
          hand_over(++tickets_, std::move(write));
        }
        break;
      case 20:
        if (below(proposals_.empty() ? 20 : 5) == 0) restart(1);
        break;
      case 21:
        if (below(40) == 0) restart(2);
        break;
      case 22:
        if (below(10) == 0) cut_power();
        break;
      default: carry_out_one();
    }
    take_effects();
    if (error_.empty()) error_ = conversion_->check_state();
  }
  // All of it is at the entry that remains.
  void settle() {
    const Content& content = volume(state_.find(disk_)->deleting).content;
    for (const auto& [at, known] : blocks_) {
      const auto found = content.find(at);
      if (error_.empty()) saw(at, found == content.end() ? 0 : found->second);
    }
  }

  static constexpr std::uint64_t objects_ = 12;
  Random random_;
  const bool cancels_;
  const bool spares_copies_ = below(2) == 0;
  Time now_ = seconds(100);
  BufferPool pool_;
  cluster::State state_;
  cluster::Placement placement_;
  Vid disk_ = 0;
  FakeVolume old_, next_;
  std::unique_ptr<Conversion> conversion_;
  ConversionEffects fx_;
  std::vector<cluster::CommandBody> proposals_;
  std::map<std::uint64_t, Known> blocks_;
  std::set<std::uint64_t> busy_;  // blocks that a request is about
  std::map<std::uint64_t, Write> writes_;
  std::map<std::uint64_t, std::uint64_t> reads_;
  std::vector<Write> late_;  // will be handed over once more
  std::map<std::uint64_t, std::set<std::uint64_t>> flushing_;
  std::uint64_t flush_ = 0, tickets_ = 0, marks_ = 0;
  std::string error_;
};

// A volume may hold a read back, for example while it loads the index, and carry out a later trim first.
TEST(Conversion, TrimsWhatHasMovedOnlyAfterTheLastReadOfIt) {
  BufferPool pool;
  cluster::State state = cluster::testing::some_members(2);
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 0, 0, std::move(body)}); };
  apply(cluster::Format{1, 1, true});
  apply(cluster::CreateVdi{"a", limits::object_size});
  apply(cluster::TakeOwnership{state.find("a")->vid, 1, 1, 0});
  apply(cluster::AlterVdi{state.find("a")->disk(), 2, 0});
  cluster::Placement placement;
  placement.follow(state);
  Conversion conversion(0, *state.find("a"), pool, state, placement);
  ConversionEffects out;
  IoRequest read;
  read.length = block;
  conversion.submit(0, 1, std::move(read), false, out);
  const std::uint64_t held = std::exchange(out.submissions, {}).front().part;
  FakeVolume source, successor;
  source.objects.insert(0);
  const Time now = seconds(2);
  conversion.tick(now, out);
  while (!out.submissions.empty())
    for (const auto& [part, request, is_copy] : std::exchange(out.submissions, {}))
      conversion.on_done(now, part, (request.vid == conversion.disk() ? source : successor).carry_out(request, pool),
                         out);
  ASSERT_EQ(out.proposals.size(), 1u);
  apply(out.proposals.front());
  conversion.on_state(now, out);
  EXPECT_TRUE(out.submissions.empty());
  conversion.on_done(now, held, {}, out);
  ASSERT_EQ(out.submissions.size(), 1u);
  EXPECT_EQ(out.submissions.front().request.kind, IoRequest::Kind::zero);
}

// Returns whether a batch is recorded while so many of the two replicas of the target's index are down.
bool moves_without_index_replicas(std::size_t down) {
  BufferPool pool;
  cluster::State state = cluster::testing::some_members(5);
  cluster::Placement placement;
  const auto apply = [&](cluster::CommandBody body) {
    state.apply(state.applied + 1, {0, 0, 0, std::move(body)});
    placement.follow(state);
  };
  apply(cluster::Format{1, 3, true});
  apply(cluster::CreateVdi{"a", limits::object_size});
  apply(cluster::TakeOwnership{state.find("a")->vid, 1, 1, 0});
  apply(cluster::AlterVdi{state.find("a")->disk(), 1, 0});
  const cluster::Vdi& target = *state.find(state.find("a")->successor);
  const ActingSet replicas = placement.acting(target, Oid::index_object(target.vid, 0));
  for (std::size_t i = 0; i < down; ++i) apply(cluster::Remove{replicas.at(i), 1, true});
  Conversion conversion(0, *state.find("a"), pool, state, placement);
  ConversionEffects out;
  FakeVolume volume;
  conversion.tick(seconds(2), out);
  while (!out.submissions.empty())
    for (const auto& [part, request, is_copy] : std::exchange(out.submissions, {}))
      conversion.on_done(seconds(2), part, volume.carry_out(request, pool), out);
  return !out.proposals.empty();
}

TEST(Conversion, MovesNothingToATargetWhoseIndexMayBeLost) {
  EXPECT_TRUE(moves_without_index_replicas(1));
  EXPECT_FALSE(moves_without_index_replicas(2));
}

#ifdef NDEBUG
constexpr std::uint64_t runs = 100;
#else
constexpr std::uint64_t runs = 10;  // slow with sanitizers
#endif

TEST(Conversion, KeepsWhatTheClientWasTold) {
  const char* one = std::getenv("SD_CONVERSION_SEED");
  const std::uint64_t first = one ? std::strtoull(one, nullptr, 10) : 1;
  for (std::uint64_t seed = first; seed < (one ? first + 1 : first + runs); ++seed)
    ASSERT_EQ(ConversionRun(seed).run(), "") << "seed " << seed;
}

TEST(Conversion, KeepsWhatTheClientWasToldWhenItIsCancelled) {
  for (std::uint64_t seed = 1; seed <= runs; ++seed) ASSERT_EQ(ConversionRun(seed, true).run(), "") << "seed " << seed;
}

// A write can be interrupted after it was applied, if its flush waits for an absent node.
TEST(Conversion, LooksUpAWriteThatThisOwnerHasInterrupted) {
  IoRequest write;
  write.kind = IoRequest::Kind::write;
  write.first_index = 20;
  write.attempt = replication::Attempt::first;
  EXPECT_FALSE(may_be_applied(write, 18));
  write.attempt = replication::Attempt::any;
  expect_only_bug_breaks(SimBug::move_forgets_own_writes, [&] { return may_be_applied(write, 18); });
}

// Whether a bug is found does not depend on sanitizers, and looking for it takes them minutes.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(Conversion, PlantedBugsAreFound) {
  const RecordedBug bugs[] = {{SimBug::write_while_moving, 4},
                              {SimBug::move_before_flush, 90},
                              {SimBug::move_over_garbage, 1},
                              {SimBug::move_in_any_generation, 2},
                              {SimBug::forget_before_move, 11}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 1000, [](std::uint64_t seed) { return !ConversionRun(seed).run().empty(); });
}
#endif

}  // namespace conversion_test
}  // namespace sd
