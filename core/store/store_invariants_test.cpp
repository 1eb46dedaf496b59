// Each invariant of the store is shown to bite: its parts are broken by hand.
#include "core/store/store_invariants.hpp"

#include <gtest/gtest.h>

#include "core/store/changes.hpp"
#include "core/store/file/file_layout.hpp"
#include "core/store/journal_writer.hpp"
#include "core/store/object_cache.hpp"
#include "core/store/write_back.hpp"

namespace sd {
namespace store_invariants_test {

using namespace store_detail;

// The header that shows the damage may lie behind the largest batch, and a gap of that size before the journal wraps.
TEST(JournalProbe, ReachesPastTheLargestBatchAndAWrap) {
  const StoreOptions options;
  EXPECT_GE(options.probe_bytes, 2 * (options.max_batch_bytes + journal::max_header_bytes));
}

TEST(StoreInvariants, AStepMayNotTakeBackWhatWasPromised) {
  const StoreObservation before{false, 1, 7, 5, 9, 4};
  EXPECT_EQ(check_change(before, before), "");
  const auto after = [&](auto&& change) {
    StoreObservation seen = before;
    change(seen);
    return check_change(before, seen);
  };
  EXPECT_EQ(after([](auto& s) { s.completed = 8; }), "");
  EXPECT_NE(after([](auto& s) { s.completed = 6; }), "");
  EXPECT_NE(after([](auto& s) { s.durable = 4; }), "");
  EXPECT_NE(after([](auto& s) { s.next = 8; }), "");
  EXPECT_NE(after([](auto& s) { s.tail = 3; }), "");
  EXPECT_EQ(after([](auto& s) { s.tail = 6; }), "");
  EXPECT_NE(after([](auto& s) { s.tail = 7; }), "");
  EXPECT_NE(after([](auto& s) { s.opened = 0; }), "");
  // A memory that was filled anew counts from what the disk says.
  EXPECT_EQ(after([](auto& s) { s = {false, 2, 3, 3, 4, 1}; }), "");
  StoreObservation failed = before;
  failed.failed = true;
  EXPECT_NE(check_change(failed, before), "");
}

class StoreParts : public ::testing::Test {
 protected:
  StoreParts() {
    context.fx = &fx;
    context.layout = &layout;
    journal::Super super;
    super.capacity = 1u << 20;
    super.tail_sequence = 1;
    journal.adopt(super);
  }
  Object& dirty_object() {
    Object& o = cache.activate(oid, cache.entry(oid));
    journal::Record record;
    record.key = oid;
    record.creates = true;
    const Slice data = pool.zeros(limits::block_size);
    record.count = 1;
    const auto crcs = journal.append(record, {&data, 1});
    changes.absorb(o, record, journal.next_sequence(), crcs, {&data, 1});
    return o;
  }

  const Oid oid = Oid::data(1, 0);
  BufferPool pool;
  StoreEffects fx;
  Context context{StoreOptions{}, pool, 1};
  ObjectCache cache{context};
  JournalWriter journal{context};
  PendingUpdates pending{context};
  Changes changes{context, pending};
  WriteBack write_back{context, cache, journal, pending, changes};
  FileLayout layout{context, cache, journal, write_back.directories()};
};

TEST_F(StoreParts, TheJournalKnowsItsOrderAndItsRoom) {
  dirty_object();
  journal.submit();
  EXPECT_EQ(journal.check_state(), "");
  context.options.max_batches_in_flight = 0;
  EXPECT_EQ(journal.check_state(), "only so many batches are in flight");
  context.options.max_batches_in_flight = 2;
  journal.replayed(5, 0, 4096);  // between a batch that is in flight and the pending one
  EXPECT_EQ(journal.check_state(), "batches in flight are a run that follows what is in the journal");
}

TEST_F(StoreParts, TheTailStaysBeforeTheEnd) {
  journal.move_tail({0, 4096, 0}, true);
  EXPECT_EQ(journal.check_state(), "the journal holds no more than it has room for");
}

TEST_F(StoreParts, ABatchIsBounded) {
  context.options.max_batch_records = 1;
  dirty_object();
  EXPECT_EQ(journal.check_state(), "");
  dirty_object();
  EXPECT_EQ(journal.check_state(), "a batch holds only so many records");
}

TEST_F(StoreParts, ChangesAreCountedAndKnown) {
  Object& o = dirty_object();
  EXPECT_EQ(changes.check_state(limits::block_size), "");
  EXPECT_EQ(changes.check_state(limits::block_size - 1), "only so much that is not in files is in memory");
  o.dirty = false;
  EXPECT_EQ(changes.check_state(limits::block_size), "an object knows that it has changed");
}

TEST_F(StoreParts, IdleObjectsAreInLineAndBounded) {
  Object& o = cache.activate(oid, cache.entry(oid));
  o.exists = true;
  cache.settle(o);
  EXPECT_EQ(cache.check_state(), "");
  o.dirty = true;
  EXPECT_EQ(cache.check_state(), "only idle objects may be forgotten");
  o.dirty = false;
  context.options.meta_cache = 0;
  EXPECT_EQ(cache.check_state(), "only so many idle objects stay in memory");
  context.options.meta_cache = 1;
  ++context.counts.loaded_objects;
  EXPECT_EQ(cache.check_state(), "an object is in use or spare");
}

TEST_F(StoreParts, PendingUpdatesAreAChainAndCounted) {
  Object& o = dirty_object();
  const auto keep = [&](Version version, Version prev) {
    journal::Record record;
    record.key = oid;
    record.pending = true;
    record.version = version;
    record.prev = prev;
    journal.append(record, {});
    changes.keep(o, record, journal.end(), {}, {});
  };
  o.meta.version = {1, 1};
  keep({1, 2}, {1, 1});
  keep({1, 3}, {1, 2});
  EXPECT_EQ(pending.check_state(), "");
  EXPECT_EQ(pending.updates(), 2u);
  o.meta.version = {1, 2};
  EXPECT_EQ(pending.check_state(), "pending updates follow what is settled, and one another");
  o.meta.version = {1, 1};
  o.pending[1].prev = {1, 1};
  EXPECT_EQ(pending.check_state(), "pending updates follow what is settled, and one another");
  o.pending[1].prev = {1, 2};
  o.meta.incomplete = true;
  EXPECT_EQ(pending.check_state(), "nothing is pending of an object that is incomplete");
  o.meta.incomplete = false;
  context.options.max_pending = 1;
  EXPECT_EQ(pending.check_state(), "only so many updates of an object are pending");
  context.options.max_pending = 2;
  context.options.max_pending_bytes = limits::block_size;
  EXPECT_EQ(pending.check_state(), "only so much is pending");
  context.options.max_pending_bytes = 2 * limits::block_size;
  EXPECT_EQ(pending.check_state(), "");
  o.pending.pop_back();
  EXPECT_EQ(pending.check_state(), "pending updates are counted");
}

TEST_F(StoreParts, ACarryANoteAndAConfirmationGoBeyondThoseInFlight) {
  dirty_object();
  journal.submit();
  context.options.max_batches_in_flight = 1;
  journal::Record record;
  record.key = oid;
  record.pending = true;
  for (int i = 0; i < 3; ++i) {
    journal.append_carried(record, {}, {});
    journal.send_carry();
    EXPECT_EQ(journal.check_state(), "");
  }
  journal.append_carried(record, {}, {});
  journal.send_carry();
  EXPECT_EQ(journal.check_state(), "only so many batches are in flight");
}

TEST_F(StoreParts, ARoundBeginsBetweenBatchesAndAppliesWhatIsDurable) {
  dirty_object();
  journal.submit();
  EXPECT_EQ(journal.on_batch(1, Status::ok), Status::ok);
  write_back.want_round();
  write_back.begin(false);
  write_back.advance();
  EXPECT_EQ(write_back.check_state(), "");
  journal.on_sync(Status::ok);
  write_back.advance();
  EXPECT_EQ(write_back.check_state(), "");
  journal::Super super;
  super.capacity = 1u << 20;
  journal.adopt(super);  // as if the journal were another one
  EXPECT_EQ(write_back.check_state(), "a round begins between batches");
}

}  // namespace store_invariants_test
}  // namespace sd
