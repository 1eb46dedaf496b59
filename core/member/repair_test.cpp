// What a member makes of a source with damaged blocks.
#include <gtest/gtest.h>

#include "core/base/crc32c.hpp"
#include "core/base/planted_bug_test.hpp"
#include "core/member/members_test.hpp"

namespace sd {
namespace repair_test {

using namespace members_test;

TEST(PageCache, LargeWritesPassItAtMembersThatAreNotRead) {
  constexpr std::uint32_t large = 256u << 10;
  Members m(3, 0, 4u << 20);
  const ActingSet members = m.place();
  ASSERT_EQ(members.size(), 3u);
  Version version;
  // What each member takes past its cache in a round with writes of these sizes.
  const auto uncached = [&](std::initializer_list<std::uint32_t> sizes) {
    std::vector<std::uint64_t> bytes;
    for (const std::uint32_t size : sizes) {
      ObjectRequest request;
      request.op = ObjectRequest::Op::write;
      request.previous = version;
      request.version = version = {v1.generation, version.sequence + 1};
      request.length = size;
      for (const NodeId id : members) {
        request.payload.assign(1, m.at(id).pattern(size, version.sequence));
        EXPECT_EQ(m.ask(id, request).status, Status::ok);
      }
    }
    for (const NodeId id : members) {
      m.at(id).checkpoint();
      bytes.push_back(std::exchange(m.at(id).uncached_bytes, 0));
    }
    return bytes;
  };
  using Bytes = std::vector<std::uint64_t>;
  EXPECT_EQ(uncached({large - block}), (Bytes{0, 0, 0}));
  EXPECT_EQ(uncached({large, large}), (Bytes{0, large, large})) << "an owner that is no member reads from the first";
  EXPECT_EQ(uncached({block, large}), (Bytes{0, 0, 0}));
  EXPECT_EQ(uncached({large, block}), (Bytes{0, 0, 0}));
  EXPECT_EQ(uncached({large + 512}), (Bytes{0, 0, 0}));
  m.asking = members[2];
  EXPECT_EQ(uncached({large}), (Bytes{large, large, 0})) << "a member reads its own copy";
}

TEST(BlockMaps, TellWhichBlocksOfACopyHoldData) {
  Members m(1);
  ObjectRequest request;
  request.op = ObjectRequest::Op::read;
  request.length = limits::object_size / block / 8;
  request.blocks = true;
  EXPECT_EQ(m.ask(1, request).status, Status::not_found);
  m.at(1).write(oid, v1, {}, 0, m.at(1).pattern(2 * block, 1));
  m.at(1).write(oid, v2, v1, 9 * block, m.at(1).pattern(block, 1));
  const ObjectReply reply = m.ask(1, request);
  EXPECT_EQ(reply.status, Status::ok);
  EXPECT_EQ(reply.version, v2);
  ASSERT_EQ(total_size(reply.payload), request.length);
  std::string expected(request.length, '\0');
  expected[0] = 0b11;
  expected[1] = 0b10;
  EXPECT_EQ(reply.payload.front().text(), expected);
}

// What a member says of an object that it lacks, after it has lost a disk.
ObjectReply asked_after_a_loss() {
  Members m(1);
  m.disks(1).miss(1);
  ObjectRequest request;
  request.op = ObjectRequest::Op::query;
  return m.ask(1, request);
}

TEST(LostDisk, WhatWasPerhapsThereIsNoCopyInsteadOfNothing) {
  const ObjectReply reply = asked_after_a_loss();
  EXPECT_TRUE(reply.exists && reply.incomplete);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::deny_lost_disk;
  EXPECT_FALSE(asked_after_a_loss().exists) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

// The node was alone on the ring when the object was last clean, and has restarted since.
TEST(LostDisk, ARedundantOneWasLostBeforeTheNodeWasAlone) {
  const auto may_have_lost = [](std::uint8_t copies) {
    Members m(1);
    m.place(1ull << 32);
    m.set_copies(copies);
    m.disks(1).miss(0);
    ObjectRequest request;
    request.op = ObjectRequest::Op::query;
    return m.ask(1, request).incomplete;
  };
  EXPECT_TRUE(may_have_lost(1));
  expect_only_bug_breaks(SimBug::restart_renews_drive_loss, [&] { return !may_have_lost(2); });
}

ObjectRequest pull_from(NodeId source, std::vector<NodeId> helpers) {
  ObjectRequest request;
  request.op = ObjectRequest::Op::pull;
  request.version = v2;
  request.source = source;
  request.helpers = std::move(helpers);
  return request;
}

// All members hold four blocks; the first ones also a later write of the second block.
void prepare(Members& m, std::size_t count, std::size_t newest) {
  for (NodeId id = 1; id <= count; ++id) {
    m.at(id).write(oid, v1, {}, 0, m.at(id).pattern(4 * block, 1));
    if (id <= newest) m.at(id).write(oid, v2, v1, block, m.at(id).pattern(block, 2));
    m.at(id).checkpoint();
  }
}

std::string expected(Members& m, std::uint32_t at) {
  StoreBench& b = m.at(1);
  return std::string(at == 1 ? b.pattern(block, 2).text()
                             : b.pattern(4 * block, 1).part(std::size_t{at} * block, block).text());
}

TEST(Repairing, APullTakesABlockThatIsDamagedAtItsSourceFromThePullersOwnOlderCopy) {
  Members m(2);
  prepare(m, 2, 1);
  m.rot(1, 3);
  EXPECT_EQ(m.ask(2, pull_from(1, {})).status, Status::ok);
  for (std::uint32_t i = 0; i < 4; ++i)
    EXPECT_EQ(StoreBench::text(m.at(2).read(oid, i * block, block)), expected(m, i));
  EXPECT_EQ(m.at(2).query(oid).info.version, v2);
}

TEST(Repairing, APullTakesABlockThatIsDamagedAtItsSourceFromAnotherMember) {
  Members m(3);
  prepare(m, 3, 2);
  m.rot(1, 1);
  m.rot(3, 0);  // not even in the chunk's good part is the puller's own copy needed
  EXPECT_EQ(m.ask(3, pull_from(1, {2})).status, Status::ok);
  for (std::uint32_t i = 0; i < 4; ++i)
    EXPECT_EQ(StoreBench::text(m.at(3).read(oid, i * block, block)), expected(m, i));
}

TEST(LostDisk, APullOfChangesDoesNotCompleteACopyThatHasVanished) {
  Members m(2);
  prepare(m, 2, 1);
  m.on_request = [&](NodeId, const ObjectRequest& request) {
    if (request.op != ObjectRequest::Op::fetch_info) return;
    StoreBench& puller = m.at(2);
    puller.store->remove(puller.now, ++puller.ticket, oid, puller.fx);
    puller.wait(puller.ticket);
  };
  EXPECT_EQ(m.ask(2, pull_from(1, {})).status, Status::busy);
  EXPECT_TRUE(m.at(2).query(oid).info.incomplete);
}

TEST(Reserve, APullThatMayUseItTakesOverOneThatMayNot) {
  Members m(2);
  prepare(m, 1, 1);
  m.at(2).store->set_space(1u << 30, 1u << 30);
  m.keep_free(2, 1u << 30);
  ObjectRequest sparing = pull_from(1, {});
  sparing.keep_reserve = true;
  EXPECT_EQ(m.ask(2, sparing).status, Status::no_space);
  m.send(2, sparing);  // a duplicate
  EXPECT_EQ(m.ask(2, pull_from(1, {})).status, Status::ok);
}

ObjectRequest exclusion_at(Version version) {
  ObjectRequest request;
  request.op = ObjectRequest::Op::exclude;
  request.version = version;
  return request;
}

// The source may be a former replica, which stays at its version while the object is written.
bool stays_excluded_after_a_late_pull() {
  Members m(2);
  m.set_level(reserve_level);
  prepare(m, 2, 1);
  EXPECT_EQ(m.ask(2, exclusion_at(v2)).status, Status::ok);
  m.ask(2, pull_from(1, {}));
  return m.at(2).query(oid).info.incomplete;
}

TEST(Exclusion, IsNotUndoneByAnEarlierPull) {
  EXPECT_TRUE(stays_excluded_after_a_late_pull());
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::late_pull_completes;
  EXPECT_FALSE(stays_excluded_after_a_late_pull());
  planted_bug = SimBug::count;
#endif
}

TEST(Exclusion, SparesACopyThatWasCompletedMeanwhile) {
  Members m(2);
  m.set_level(reserve_level);
  prepare(m, 2, 1);
  EXPECT_EQ(m.ask(2, pull_from(1, {})).status, Status::ok);
  EXPECT_EQ(m.ask(2, exclusion_at(v2)).status, Status::behind);
  EXPECT_EQ(m.ask(2, exclusion_at(v1)).status, Status::behind);
  EXPECT_FALSE(m.at(2).query(oid).info.incomplete);
}

// Of a 2:1 object whose data strips are at members 1 and 2.
ObjectRequest parity_pull(Version version) {
  ObjectRequest pull;
  pull.op = ObjectRequest::Op::pull;
  pull.version = version;
  pull.strip = 3;
  pull.redundancy = {2, 1};
  pull.strips = {{1, 1}, {2, 2}};
  return pull;
}

// A strip is rebuilt at `v1`, and one of its sources takes a later write in between.
Status rebuild_while_a_source_changes() {
  Members m(3, Redundancy{2, 1}.policy());
  for (const NodeId id : {1, 2}) {
    const ObjectKey strip{oid, static_cast<std::uint8_t>(id)};
    m.at(id).prepare(strip, v1, {}, Prepare::put, 0, m.at(id).pattern(4 * block, static_cast<unsigned>(id)));
    m.at(id).settle(strip, v1);
  }
  bool written = false;
  m.on_request = [&](NodeId to, const ObjectRequest& request) {
    if (to != 1 || request.op != ObjectRequest::Op::fetch || std::exchange(written, true)) return;
    m.at(1).prepare({oid, 1}, v2, v1, Prepare::put, 0, m.at(1).pattern(block, 9));
    m.at(1).settle({oid, 1}, v2);
  };
  const ObjectRequest pull = parity_pull(v1);
  const Status status = m.ask(3, pull).status;
  EXPECT_TRUE(written);
  return status;
}

TEST(Rebuilding, StripsOfTwoVersionsMakeNeither) {
  EXPECT_NE(rebuild_while_a_source_changes(), Status::ok);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::decode_mixed;
  EXPECT_EQ(rebuild_while_a_source_changes(), Status::ok) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

StoreDone read_block(StoreBench& b, std::uint8_t strip, std::uint32_t i) {
  b.store->read(b.now, ++b.ticket, {oid, strip}, i * block, block, b.fx);
  return b.wait(b.ticket);
}

TEST(Rebuilding, AStripThatMovesTakesFromItsOldHolderWhatOthersCannotMake) {
  Members m(4, Redundancy{2, 1}.policy());
  for (const NodeId id : {1, 2, 3}) {
    const ObjectKey strip{oid, static_cast<std::uint8_t>(id)};
    m.at(id).prepare(strip, v1, {}, Prepare::put, 0, m.at(id).pattern(block, static_cast<unsigned>(id)));
    m.at(id).settle(strip, v1);
    m.at(id).checkpoint();
  }
  (*m.at(3).disk.contents({FileKind::object, 3, oid.value}))[5] ^= std::byte{1};
  ObjectRequest pull;
  pull.op = ObjectRequest::Op::pull;
  pull.version = v1;
  pull.strip = 1;
  pull.strips = {{1, 1}, {2, 2}, {3, 3}};
  EXPECT_EQ(m.ask(4, pull).status, Status::ok);
  EXPECT_EQ(StoreBench::text(read_block(m.at(4), 1, 0)), m.at(4).pattern(block, 1).text());
}

// Its first write may have been flushed, so a reply that it has nothing would let peering drop that.
TEST(Rebuilding, AnInterruptedOneDoesNotDenyTheWritesThatWerePending) {
  Members m(3, Redundancy{2, 1}.policy());
  m.set_level(reserve_level);
  m.admit_owner();
  m.place();
  for (const NodeId id : {1, 2, 3}) {
    const ObjectKey strip{oid, static_cast<std::uint8_t>(id)};
    m.at(id).prepare(strip, id == 3 ? v1 : v2, {}, Prepare::put, 0, m.at(id).pattern(block, 1));
    if (id != 3) m.at(id).settle(strip, v2);
  }
  m.on_request = [&](NodeId to, const ObjectRequest& request) {
    if (to != 1 || request.op != ObjectRequest::Op::fetch) return;
    const Version v3{v2.generation, 3};
    m.at(1).prepare({oid, 1}, v3, v2, Prepare::put, 0, m.at(1).pattern(block, 9));
    m.at(1).settle({oid, 1}, v3);
  };
  EXPECT_NE(m.ask(3, parity_pull(v2)).status, Status::ok);
  ObjectRequest query;
  query.op = ObjectRequest::Op::query;
  EXPECT_TRUE(m.ask(3, query).incomplete);
}

// The marker of an exclusion would outrank the new strip, which is of the same generation.
TEST(Rebuilding, TheStripThatItReplacesStaysRemovedAfterACrash) {
  Members m(3, Redundancy{2, 1}.policy());
  for (const NodeId id : {1, 2}) m.at(id).store_empty({oid, static_cast<std::uint8_t>(id)}, v1);
  m.at(3).store_empty({oid, 1}, v1);
  const ObjectRequest pull = parity_pull(v1);
  m.stops_with_reply = 3;
  EXPECT_EQ(m.ask(3, pull).status, Status::ok);
  m.at(3).restart(false);
  EXPECT_EQ(m.at(3).store->strips(oid), std::vector<std::uint8_t>{3});
}

TEST(Rebuilding, AMemberThatWasAwayKeepsWhatOthersCannotMakeIfItIsUnchanged) {
  Members m(3, Redundancy{2, 1}.policy());
  ObjectRequest pull = parity_pull({});
  const auto write_data = [&](Version version, std::uint32_t length, unsigned pattern) {
    for (const auto& [id, strip] : pull.strips) {
      m.at(id).prepare({oid, strip}, version, pull.version, Prepare::put, 0, m.at(id).pattern(length, pattern + strip));
      m.at(id).settle({oid, strip}, version);
      m.at(id).checkpoint();
    }
    pull.version = version;
  };
  const auto parity = [&](std::uint32_t i) { return read_block(m.at(3), 3, i); };
  write_data(v1, 2 * block, 0);
  ASSERT_EQ(m.ask(3, pull).status, Status::ok);
  const std::string unchanged = StoreBench::text(parity(1));
  write_data(v2, block, 5);
  for (const std::uint32_t at : {0u, block})
    (*m.at(1).disk.contents({FileKind::object, 1, oid.value}))[at] ^= std::byte{1};
  EXPECT_EQ(m.ask(3, pull, 200).status, Status::ok);
  EXPECT_EQ(parity(0).status, Status::damaged);
  EXPECT_EQ(StoreBench::text(parity(1)), unchanged);
}

// Another node has stood in, and could not rebuild the block.
TEST(Rebuilding, AMemberThatWasAwayKeepsABlockThatItsSubstituteHasLost) {
  Members m(4, Redundancy{2, 1}.policy());
  ObjectRequest pull = parity_pull({});
  for (const Version version : {v1, v2}) {
    for (const auto& [id, strip] : pull.strips) {
      const Slice data = m.at(id).pattern(version == v1 ? 2 * block : block, strip + version.sequence);
      m.at(id).prepare({oid, strip}, version, pull.version, Prepare::put, 0, data);
      m.at(id).settle({oid, strip}, version);
      m.at(id).checkpoint();
    }
    pull.version = version;
    if (version == v1) {
      ASSERT_EQ(m.ask(3, pull).status, Status::ok);
    }
  }
  const std::string unchanged = StoreBench::text(read_block(m.at(3), 3, 1));
  (*m.at(1).disk.contents({FileKind::object, 1, oid.value}))[block] ^= std::byte{1};
  EXPECT_EQ(m.ask(4, pull, 200).status, Status::ok);
  EXPECT_EQ(read_block(m.at(4), 3, 1).status, Status::damaged);
  pull.strips.push_back({4, 3});
  EXPECT_EQ(m.ask(3, pull, 200).status, Status::ok);
  EXPECT_EQ(StoreBench::text(read_block(m.at(3), 3, 1)), unchanged);
}

// No strip has the block intact, so nothing can be decoded. The substitute's checksum proves the older block.
TEST(Rebuilding, AMemberThatWasAwayKeepsABlockThatIsDamagedAtItsSubstitute) {
  Members m(4, Redundancy{2, 1}.policy());
  const auto put = [&](NodeId id, std::uint8_t strip, Version version) {
    m.at(id).prepare({oid, strip}, version, {}, Prepare::put, 0, m.at(id).pattern(block, strip));
    m.at(id).settle({oid, strip}, version);
    m.at(id).checkpoint();
  };
  put(3, 3, v1);
  ObjectRequest pull = parity_pull(v2);
  pull.strips.push_back({4, 3});
  for (const auto& [id, strip] : pull.strips) {
    put(id, strip, v2);
    (*m.at(id).disk.contents({FileKind::object, strip, oid.value}))[5] ^= std::byte{1};
  }
  EXPECT_EQ(m.ask(3, pull, 200).status, Status::ok);
  EXPECT_EQ(StoreBench::text(read_block(m.at(3), 3, 0)), m.at(3).pattern(block, 3).text());
}

// The only other strip is not enough to repair the block. Peering must still be able to end.
TEST(Rebuilding, ADamagedBlockWithoutASpareStripDoesNotFailThePull) {
  expect_only_bug_breaks(SimBug::repair_needs_spare_strip, [] {
    Members m(2, Redundancy{2, 1}.policy());
    for (const NodeId id : {1, 2}) {
      const ObjectKey strip{oid, static_cast<std::uint8_t>(id)};
      m.at(id).prepare(strip, v1, {}, Prepare::put, 0, m.at(id).pattern(block, id));
      m.at(id).settle(strip, v1);
      m.at(id).checkpoint();
    }
    (*m.at(1).disk.contents({FileKind::object, 1, oid.value}))[5] ^= std::byte{1};
    ObjectRequest pull;
    pull.op = ObjectRequest::Op::pull;
    pull.version = v1;
    pull.strip = 1;
    pull.strips = {{2, 2}};
    pull.damaged = true;
    return m.ask(1, pull, 200).status == Status::damaged;
  });
}

// The first strip has the checksum of its older block, as after a lost write of metadata.
TEST(Repairing, AStripThatNoOtherFitsIsReportedToTheOwner) {
  Members m(3, Redundancy{2, 1}.policy());
  for (const NodeId id : {1, 2, 3}) {
    const ObjectKey strip{oid, static_cast<std::uint8_t>(id)};
    const Version version = id == 1 ? v1 : v2;
    m.at(id).prepare(strip, version, {}, Prepare::put, 0, m.at(id).pattern(block, id));
    m.at(id).settle(strip, version);
    m.at(id).checkpoint();
  }
  (*m.at(1).disk.contents({FileKind::object, 1, oid.value}))[5] ^= std::byte{1};
  bool is_told = false;
  m.on_request = [&](NodeId to, const ObjectRequest& request) {
    is_told = is_told || (to == owner && request.op == ObjectRequest::Op::lost);
  };
  ObjectRequest repair;
  repair.op = ObjectRequest::Op::repair;
  repair.strip = 1;
  repair.length = block;
  repair.redundancy = {2, 1};
  repair.helpers = {2, 3};
  EXPECT_EQ(m.ask(1, repair).status, Status::unavailable);
  EXPECT_TRUE(is_told);
}

// Only the first of two data strips changes, so the other's member says that no chunk has: as an answer about the
// first chunk, that would mean holes. Returns the parity strip's first block.
std::string parity_after_a_change_of_one_strip(bool echo) {
  Members m(3, Redundancy{2, 1}.policy());
  ObjectRequest pull = parity_pull({});
  for (const Version version : {v1, v2}) {
    for (const auto& [id, strip] : pull.strips) {
      const bool changes = version == v1 || strip == 1;
      const Slice data = changes ? m.at(id).pattern(block, strip + static_cast<unsigned>(version == v2) * 7) : Slice{};
      m.at(id).prepare({oid, strip}, version, pull.version, Prepare::put, 0, data);
      m.at(id).settle({oid, strip}, version);
    }
    pull.version = version;
    if (echo && version == v2) m.echoing = 2;
    EXPECT_EQ(m.ask(3, pull).status, Status::ok);
  }
  return StoreBench::text(read_block(m.at(3), 3, 0));
}

TEST(Rebuilding, AnswersThatComeAgainChangeNothing) {
  const std::string right = parity_after_a_change_of_one_strip(false);
  EXPECT_TRUE(parity_after_a_change_of_one_strip(true) == right);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::differences_as_chunk;
  EXPECT_FALSE(parity_after_a_change_of_one_strip(true) == right) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

// Of 2:2, one source is busy once, and a block of the next is damaged.
Status block_of_a_rebuild_with_a_busy_source() {
  Members m(4, Redundancy{2, 2}.policy());
  ObjectRequest pull;
  pull.op = ObjectRequest::Op::pull;
  pull.version = v1;
  pull.strip = 4;
  pull.strips = {{1, 1}, {2, 2}, {3, 3}};
  for (const auto& [id, strip] : pull.strips) {
    m.at(id).prepare({oid, strip}, v1, {}, Prepare::put, 0, m.at(id).pattern(block, strip));
    m.at(id).settle({oid, strip}, v1);
    m.at(id).checkpoint();
  }
  (*m.at(2).disk.contents({FileKind::object, 2, oid.value}))[5] ^= std::byte{1};
  bool was_busy = false;
  m.on_answer = [&](NodeId from, ObjectReply& reply) {
    if (from == 1 && !std::exchange(was_busy, true)) reply.status = Status::busy;
  };
  EXPECT_EQ(m.ask(4, pull, 200).status, Status::ok);
  return read_block(m.at(4), 4, 0).status;
}

TEST(Rebuilding, ASourceThatFailedOnceIsAskedAgainBeforeABlockIsGivenUp) {
  EXPECT_EQ(block_of_a_rebuild_with_a_busy_source(), Status::ok);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::source_gone_for_good;
  EXPECT_EQ(block_of_a_rebuild_with_a_busy_source(), Status::damaged) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

TEST(Repairing, AnswersThatComeAgainDisturbNoPullAndNoSearch) {
  Members m(3);
  m.echoing = 1;
  const std::uint32_t blocks = 2 * limits::blocks_per_chunk;
  for (const NodeId id : {1, 2}) {
    m.at(id).write(oid, v1, {}, 0, m.at(id).pattern(blocks * block, 1));
    m.at(id).checkpoint();
  }
  m.rot(1, 2);
  m.rot(1, blocks - 1);
  ObjectRequest pull;
  pull.op = ObjectRequest::Op::pull;
  pull.version = v1;
  pull.source = 1;
  pull.helpers = {2};
  ASSERT_EQ(m.ask(3, pull).status, Status::ok);
  EXPECT_TRUE(StoreBench::text(m.at(3).read(oid, 0, blocks * block)) == m.at(3).pattern(blocks * block, 1).text());
}

TEST(Repairing, WhatNobodyHasIsLostAndNothingElse) {
  Members m(3);
  prepare(m, 3, 1);
  m.rot(1, 1);
  EXPECT_EQ(m.ask(3, pull_from(1, {2})).status, Status::ok);
  EXPECT_EQ(m.at(3).read(oid, block, block).status, Status::damaged)
      << "an older version of the block is not what was written";
  for (const std::uint32_t i : {0u, 2u, 3u})
    EXPECT_EQ(StoreBench::text(m.at(3).read(oid, i * block, block)), expected(m, i));
  EXPECT_EQ(m.at(3).write(oid, {v2.generation, 3}, v2, block, m.at(3).pattern(block, 4)).status, Status::ok);
  EXPECT_EQ(StoreBench::text(m.at(3).read(oid, block, block)), m.at(3).pattern(block, 4).text());
}

TEST(Repairing, APullDoesNotTakeAnAnswerToAnEarlierProcess) {
  Members m(2);
  prepare(m, 2, 1);
  m.on_request = [&](NodeId, const ObjectRequest& request) {
    ObjectReply nothing_changed;
    nothing_changed.id = request.id;
    nothing_changed.status = Status::ok;
    nothing_changed.generation = request.generation - 1;
    m.deliver(1, 2, nothing_changed);
  };
  EXPECT_EQ(m.ask(2, pull_from(1, {})).status, Status::ok);
  for (std::uint32_t i = 0; i < 4; ++i)
    EXPECT_EQ(StoreBench::text(m.at(2).read(oid, i * block, block)), expected(m, i));
}

TEST(Member, AnAnswerThatOutlastsItsGenerationCountsInNone) {
  Members m(1);
  prepare(m, 1, 1);
  m.at(1).disk.inject = [&](const DiskOp&) {
    m.begin_generation();
    return Status::ok;
  };
  ObjectRequest read;
  read.op = ObjectRequest::Op::read;
  read.length = block;
  EXPECT_EQ(m.ask(1, read).generation, 0u);
}

// The source may be about to be removed: what its disk fails to read once is not lost.
TEST(Repairing, APullAsksItsSourceAgainForABlockThatItsDiskCouldNotRead) {
  Members m(2);
  prepare(m, 2, 1);
  int failures = 2;  // of several blocks, then of the one that nobody else has
  m.at(1).disk.inject = [&](const DiskOp& op) {
    const bool concerned = op.kind == DiskOp::Kind::read && op.file.kind == FileKind::object && op.offset <= block &&
                           op.offset + op.length > block;
    return concerned && failures-- > 0 ? Status::io_error : Status::ok;
  };
  EXPECT_EQ(m.ask(2, pull_from(1, {})).status, Status::ok);
  EXPECT_LT(failures, 0);
  m.at(1).disk.inject = nullptr;
  for (std::uint32_t i = 0; i < 4; ++i)
    EXPECT_EQ(StoreBench::text(m.at(2).read(oid, i * block, block)), expected(m, i));
}

TEST(Repairing, CopiesThatAreDamagedInDifferentPlacesRepairEachOther) {
  Members m(2);
  prepare(m, 2, 2);
  m.rot(1, 0);
  m.rot(2, 2);
  for (const NodeId id : {1, 2}) {
    ObjectRequest repair;
    repair.op = ObjectRequest::Op::repair;
    repair.length = limits::object_size;
    repair.helpers = {3 - id};
    EXPECT_EQ(m.ask(id, repair).status, Status::ok);
  }
  for (const NodeId id : {1, 2})
    for (std::uint32_t i = 0; i < 4; ++i)
      EXPECT_EQ(StoreBench::text(m.at(id).read(oid, i * block, block)), expected(m, i));
}

TEST(Repairing, ARepairSaysWhenBlocksStayDamaged) {
  Members m(2);
  prepare(m, 2, 2);
  m.rot(1, 2);
  m.rot(2, 2);
  ObjectRequest repair;
  repair.op = ObjectRequest::Op::repair;
  repair.length = block;
  repair.helpers = {2};
  EXPECT_EQ(m.ask(1, repair).status, Status::damaged);
  EXPECT_EQ(m.unreadable(1), 1u);
  EXPECT_EQ(m.at(1).read(oid, 2 * block, block).status, Status::damaged);
  EXPECT_EQ(m.at(1).read(oid, 0, 2 * block).status, Status::ok);
}

// The helper has missed the write of the damaged block.
TEST(Repairing, TakesNoBlockThatHasAnotherChecksum) {
  expect_only_bug_breaks(SimBug::repair_unchecked, [] {
    Members m(2);
    prepare(m, 2, 1);
    m.rot(1, 1);
    ObjectRequest repair;
    repair.op = ObjectRequest::Op::repair;
    repair.length = 4 * block;
    repair.helpers = {2};
    return m.ask(1, repair).status == Status::damaged;
  });
}

ObjectRequest check_with(std::vector<NodeId> helpers) {
  ObjectRequest request;
  request.op = ObjectRequest::Op::repair;
  request.length = limits::object_size;
  request.background = true;
  request.helpers = std::move(helpers);
  return request;
}

TEST(Repairing, OfAWholeObjectCountsWhatItReadAndNamesTheVersion) {
  Members m(2);
  prepare(m, 2, 2);
  m.rot(1, 0);
  m.rot(1, 2);
  m.rot(2, 2);
  const ObjectReply first = m.ask(1, check_with({2}));
  EXPECT_TRUE(first.exists);
  EXPECT_EQ(first.version, v2);
  EXPECT_EQ(first.read, (peer::BlocksRead{4, 2, 1, 1}));
  EXPECT_EQ(m.unreadable(1), 1u);
  m.at(1).write(oid, {v2.generation, 3}, v2, 2 * block, m.at(1).pattern(block, 3));
  EXPECT_EQ(m.ask(1, check_with({2})).read, (peer::BlocksRead{4, 0, 0, 0}));
  EXPECT_EQ(m.unreadable(1), 0u) << "what was lost was written again";
}

TEST(Repairing, OfAnObjectThatIsNotThereSaysSo) {
  Members m(2);
  prepare(m, 1, 1);
  const ObjectReply reply = m.ask(2, check_with({1}));
  EXPECT_EQ(reply.status, Status::ok);
  EXPECT_FALSE(reply.exists);
  EXPECT_EQ(reply.read, peer::BlocksRead{});
}

TEST(Repairing, ThatNobodyWaitsForKeepsToTheRateOfRecovery) {
  Members m(1);
  constexpr std::uint32_t piece = limits::chunk_size, pieces = 16;
  for (std::uint32_t i = 0; i < pieces; ++i)
    m.at(1).write(oid, {v1.generation, i + 1}, i == 0 ? Version{} : Version{v1.generation, i}, i * piece,
                  m.at(1).pattern(piece, 1));
  m.at(1).checkpoint();
  m.set_rate(4 * piece);
  const Time before = m.now();
  EXPECT_EQ(m.ask(1, check_with({}), 200).read.blocks, pieces * piece / block);
  EXPECT_GE(m.now() - before, seconds(3));
}

// Taken, it would make every honest write that follows look like one that is there already.
TEST(Member, LosesNothingBehindTheEndOfTheDisk) {
  const auto lost_blocks = [](std::uint8_t policy, std::uint8_t strip, std::uint32_t blocks_of_disk) {
    Members m(1, policy);
    m.set_size(std::uint64_t{oid.index()} * limits::object_size + blocks_of_disk * block);
    ObjectRequest lose;
    lose.op = ObjectRequest::Op::write;
    lose.version = v1;
    lose.strip = strip;
    lose.damaged = true;
    EXPECT_EQ(m.ask(1, lose).status, Status::ok);
    std::uint32_t lost = 0;
    for (std::uint32_t i = 0; i < 16; ++i) lost += read_block(m.at(1), strip, i).status == Status::damaged;
    return lost;
  };
  const std::uint8_t code = Redundancy{3, 1}.policy();
  EXPECT_EQ(lost_blocks(0, 0, 7), 7u);
  EXPECT_EQ(lost_blocks(code, 1, 7), 3u);
  EXPECT_EQ(lost_blocks(code, 3, 7), 2u);
  EXPECT_EQ(lost_blocks(code, 4, 7), 3u);
  EXPECT_EQ(lost_blocks(code, 3, 2), 0u);
}

// The query comes before the store has said what a first write would meet.
bool query_sees_the_first_write_before_it() {
  Members m(1);
  ObjectRequest write, query;
  write.op = ObjectRequest::Op::write;
  write.version = v1;
  write.length = block;
  write.payload.push_back(m.at(1).pattern(block, 1));
  m.send(1, std::move(write));
  query.op = ObjectRequest::Op::query;
  query.version.generation = Version::generation_of(5, 1);
  return m.ask(1, query).version == v1;
}

TEST(Member, DeniesNoWriteThatItHasTaken) {
  EXPECT_TRUE(query_sees_the_first_write_before_it());
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::query_passes_first;
  EXPECT_FALSE(query_sees_the_first_write_before_it()) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

TEST(Member, AWriteThatNoOwnerCanHaveNumberedIsRefused) {
  Members members(1);
  ObjectRequest request;
  request.op = ObjectRequest::Op::write;
  request.length = block;
  const auto write = [&](Version version, Version previous) {
    request.version = version;
    request.previous = previous;
    request.payload = {members.at(1).pattern(block, 1)};
    return members.ask(1, request).status;
  };
  const std::uint64_t now = Version::generation_of(5, 0);
  EXPECT_EQ(write({now, ~0ull}, {}), Status::invalid);
  EXPECT_EQ(write({Version::generation_of(6, 0), 1}, {}), Status::invalid);  // of a generation to come
  EXPECT_EQ(write({now, 1}, {}), Status::ok);
  EXPECT_EQ(write({now, 3}, {now, 1}), Status::invalid);
  EXPECT_EQ(write({now, 2}, {now, 1}), Status::ok);
}

}  // namespace repair_test
}  // namespace sd
