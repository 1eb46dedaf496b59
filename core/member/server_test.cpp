// Which writes a replica refuses, and what it reports about a copy that may have lost writes.
#include "core/base/planted_bug_test.hpp"
#include "core/member/members_test.hpp"
#include "core/peer/retired.hpp"

namespace sd::server_test {

using namespace members_test;

constexpr std::uint64_t epoch_index = 5;  // the log index of the members' epoch, and the VDI's generation

ObjectRequest request_for(ObjectRequest::Op op, Version version = {}) {
  ObjectRequest request;
  request.op = op;
  request.version = version;
  return request;
}

ObjectReply query(Members& m) { return m.ask(1, request_for(ObjectRequest::Op::query)); }

// A refused write gets no reply.
bool takes_first_write(Members& m) {
  ObjectRequest write = request_for(ObjectRequest::Op::write, v1);
  write.length = block;
  write.payload.push_back(m.at(1).pattern(block, 1));
  m.send(1, std::move(write));
  return query(m).exists;
}

TEST(ReplicaFences, ADelayedFirstWriteDoesNotUndoARemoval) {
  expect_only_bug_breaks(SimBug::first_write_after_removal, [] {
    Members m(1);
    EXPECT_TRUE(takes_first_write(m));
    ObjectRequest removal = request_for(ObjectRequest::Op::collect, v1);
    removal.previous.generation = Version::generation_of(epoch_index, 1);
    EXPECT_EQ(m.ask(1, removal).status, Status::ok);
    return !takes_first_write(m);
  });
}

TEST(ReplicaFences, ARepeatedFirstWriteDoesNotHideTheLossOfItsCopy) {
  Members m(1);
  EXPECT_TRUE(takes_first_write(m));
  auto& bench = m.at(1);
  bench.store->remove(bench.now, ++bench.ticket, oid, bench.fx);
  ASSERT_EQ(bench.wait(bench.ticket).status, Status::ok);
  EXPECT_FALSE(takes_first_write(m));
}

// The removal of an earlier object arrives again, or that of a copy which a check has found to differ.
TEST(ReplicaFences, ADelayedRemovalLeavesTheMarkerOfAnExclusion) {
  for (const Version round : {Version{v1.generation, 0}, Version{}})
    expect_only_bug_breaks(SimBug::late_removal_takes_marker, [&] {
      Members m(1);
      m.set_level(newest_level);
      m.admit_owner();
      m.place();
      EXPECT_TRUE(takes_first_write(m));
      ObjectRequest exclusion = request_for(ObjectRequest::Op::exclude, v2);
      exclusion.previous = v1;
      EXPECT_EQ(m.ask(1, exclusion).status, Status::ok);
      ObjectRequest removal = request_for(ObjectRequest::Op::collect, v1);
      removal.previous = round;
      m.ask(1, ObjectRequest(removal));
      const bool is_kept = query(m).incomplete;
      removal.previous = {Version::generation_of(epoch_index, 1), 0};
      EXPECT_EQ(m.ask(1, removal).status, Status::ok);
      EXPECT_FALSE(query(m).exists);
      return is_kept;
    });
}

TEST(ReplicaFences, ARemovalOfAnEarlierRoundIsRefused) {
  expect_only_bug_breaks(SimBug::late_removal_takes_marker, [] {
    Members m(1);
    EXPECT_TRUE(takes_first_write(m));
    m.ask(1, request_for(ObjectRequest::Op::query, {Version::generation_of(epoch_index, 1), 0}));
    ObjectRequest removal = request_for(ObjectRequest::Op::collect, v1);
    removal.previous = {v1.generation, 0};
    m.ask(1, removal);
    return query(m).exists;
  });
}

// The removal has not reached every replica, so the owner has kept the object at its old version.
TEST(ReplicaFences, ARemovalThatIsRefusedLeavesAnExclusionInForce) {
  expect_only_bug_breaks(SimBug::refused_removal_ends_exclusion, [] {
    Members m(2);
    m.set_level(newest_level);
    m.admit_owner();
    m.place();
    m.at(2).write(oid, v1, {}, 0, m.at(2).pattern(block, 1));
    m.ask(1, request_for(ObjectRequest::Op::query, {Version::generation_of(epoch_index, 2), 0}));
    EXPECT_EQ(m.ask(1, request_for(ObjectRequest::Op::exclude, v1)).status, Status::ok);
    ObjectRequest removal = request_for(ObjectRequest::Op::collect, v1);
    removal.previous = {Version::generation_of(epoch_index, 1), 0};
    EXPECT_EQ(m.ask(1, std::move(removal)).status, Status::behind);
    ObjectRequest pull = request_for(ObjectRequest::Op::pull, v1);
    pull.source = 2;
    m.ask(1, std::move(pull));
    return query(m).incomplete;
  });
}

TEST(ReplicaFences, AWriteOfASupersededOwnerIsRefused) {
  expect_only_bug_breaks(SimBug::ignore_generation, [] {
    Members m(1);
    m.begin_generation();
    takes_first_write(m);
    return !m.at(1).query(oid).info.exists;
  });
}

TEST(ReplicaFences, AQueryCannotFenceAFutureGeneration) {
  expect_only_bug_breaks(SimBug::fence_future_generation, [] {
    Members m(1);
    m.ask(1, request_for(ObjectRequest::Op::query, {Version::generation_of(epoch_index + 1, 1), 0}));
    return takes_first_write(m);
  });
}

// The removal comes after the source has looked at its version, and before it lists the chunks.
TEST(ReplicaPulls, ASourceWhoseCopyHasGoneDoesNotSayThatNothingHasChanged) {
  expect_only_bug_breaks(SimBug::gone_source_is_unchanged, [] {
    Members m(2);
    EXPECT_TRUE(takes_first_write(m));
    std::optional<Status> status;
    m.on_answer = [&](NodeId, const ObjectReply& reply) { status = reply.status; };
    m.asking = 2;
    m.send(1, request_for(ObjectRequest::Op::fetch_info, v1));
    m.asking = members_test::owner;
    EXPECT_EQ(m.ask(1, request_for(ObjectRequest::Op::collect, v1)).status, Status::ok);
    query(m);
    return status == Status::behind;
  });
}

// Each takes a write that the other lacks, and is then its source.
TEST(ReplicaPulls, ASourceThatHasJustPulledSurvivesAPowerLoss) {
  for (const bool is_current : {true, false})
    expect_only_bug_breaks(SimBug::source_not_durable, [&] {
      Members m(2);
      if (is_current) m.place();
      const auto write = [&](NodeId at, Version version, Version previous) {
        ObjectRequest request = request_for(ObjectRequest::Op::write, version);
        request.previous = previous;
        request.length = block;
        request.payload.push_back(m.at(at).pattern(block, static_cast<std::uint8_t>(version.sequence)));
        EXPECT_EQ(m.ask(at, std::move(request)).status, Status::ok);
      };
      const auto pull = [&](NodeId at, Version version, Version previous) {
        ObjectRequest request = request_for(ObjectRequest::Op::pull, version);
        request.previous = previous;
        request.source = 3 - at;
        EXPECT_EQ(m.ask(at, std::move(request)).status, Status::ok);
      };
      const Version v3{v2.generation, 3};
      for (const NodeId each : {1, 2}) write(each, v1, {});
      write(1, v2, v1);
      pull(2, v2, v1);
      write(2, v3, v2);
      pull(1, v3, v2);
      m.at(2).restart(true);
      return m.at(2).query(oid).info.version == v3;
    });
}

// Node 1 has an unflushed v2, and node 2 a durable v1. Returns the pull that makes them equal.
ObjectRequest leave_second_behind(Members& m) {
  const Slice data = m.at(1).pattern(block, 1);
  m.at(1).write(oid, v1, {}, 0, data);
  m.at(1).write(oid, v2, v1, block, data);
  m.at(2).write(oid, v1, {}, 0, m.at(2).pattern(block, 1));
  m.at(2).checkpoint();
  ObjectRequest pull = request_for(ObjectRequest::Op::pull, v2);
  pull.previous = v1;
  pull.source = 1;
  return pull;
}

// The puller has been away, but its copy may be the only flushed one.
TEST(ReplicaPulls, AnOutdatedCopyIsOverwrittenOnlyFromADurableOne) {
  expect_only_bug_breaks(SimBug::source_not_durable, [] {
    Members m(2);
    ObjectRequest pull = leave_second_behind(m);
    EXPECT_EQ(m.ask(2, std::move(pull)).status, Status::ok);
    m.at(1).restart(true);
    return m.at(1).query(oid).info.version == v2;
  });
}

TEST(ReplicaPulls, ASourceWhoseMarkerWasJustReplacedSurvivesAPowerLoss) {
  expect_only_bug_breaks(SimBug::source_not_durable, [] {
    Members m(2);
    m.place();
    EXPECT_EQ(m.ask(2, request_for(ObjectRequest::Op::exclude, v1)).status, Status::ok);
    const Version first{Version::generation_of(epoch_index, 1), 1};
    EXPECT_EQ(m.ask(2, request_for(ObjectRequest::Op::write, first)).status, Status::ok);
    ObjectRequest pull = request_for(ObjectRequest::Op::pull, first);
    pull.source = 2;
    EXPECT_EQ(m.ask(1, std::move(pull)).status, Status::ok);
    m.at(2).restart(true);
    return !m.at(2).query(oid).info.incomplete;
  });
}

TEST(ReplicaPulls, ACurrentCopyThatHasCaughtUpSurvivesAPowerLoss) {
  expect_only_bug_breaks(SimBug::source_not_durable, [] {
    Members m(2);
    m.place();
    ObjectRequest pull = leave_second_behind(m);
    m.stops_with_reply = 2;
    EXPECT_EQ(m.ask(2, std::move(pull)).status, Status::ok);
    m.at(2).restart(true);
    const ObjectInfo info = m.at(2).query(oid).info;
    return info.version == v2 && !info.incomplete;
  });
}

TEST(ReplicaQueries, AFormerReplicaOfACleanRangeDoesNotDenyWhatItHeld) {
  Members m(2);
  const ActingSet order = m.place();
  m.set_copies(1);
  const ObjectRequest of_peering = request_for(ObjectRequest::Op::query, {v1.generation, 0});
  EXPECT_FALSE(m.ask(order[0], of_peering).incomplete);
  EXPECT_TRUE(peer::is_retired(m.ask(order[1], of_peering)));
  EXPECT_FALSE(m.ask(order[1], request_for(ObjectRequest::Op::query)).incomplete);
}

StoreBench& begin_first_copy(Members& m) {
  StoreBench& b = m.at(1);
  b.store->begin_sync(b.now, ++b.ticket, oid, b.fx);
  EXPECT_EQ(b.wait(b.ticket).status, Status::ok);
  return b;
}

// Until a first copy ends it has no version, like the leftover of a deleted VDI.
TEST(ReplicaLeftovers, AQueryDoesNotRemoveACopyThatEndsMeanwhile) {
  expect_only_bug_breaks(SimBug::forget_finished_copy, [] {
    Members m(1);
    StoreBench& b = begin_first_copy(m);
    m.send(1, request_for(ObjectRequest::Op::query));
    b.store->end_sync(b.now, ++b.ticket, oid, v1, {}, b.fx);
    EXPECT_EQ(b.wait(b.ticket).status, Status::ok);
    query(m);
    return query(m).version == v1;
  });
}

// Otherwise two slow copies end each other for ever: each failure makes the owner query both again.
TEST(ReplicaLeftovers, AQueryDoesNotEndAFirstCopy) {
  expect_only_bug_breaks(SimBug::query_removes_new_copy, [] {
    Members m(2);
    m.place();
    EXPECT_TRUE(takes_first_write(m));
    m.on_request = [&](NodeId, const ObjectRequest& request) {
      if (request.op == ObjectRequest::Op::fetch) m.send(2, request_for(ObjectRequest::Op::query));
    };
    ObjectRequest pull = request_for(ObjectRequest::Op::pull, v1);
    pull.source = 1;
    return m.ask(2, std::move(pull)).status == Status::ok;
  });
}

TEST(ReplicaLeftovers, TheCollectorIsToldIfACopyInFlightKeepsItsQueryFromRemovingOne) {
  Members m(2);
  m.place();
  EXPECT_TRUE(takes_first_write(m));
  constexpr std::uint64_t look_id = 1000;
  std::optional<Status> status;
  m.on_request = [&](NodeId, const ObjectRequest& request) {
    if (request.op != ObjectRequest::Op::fetch) return;
    ObjectRequest look = request_for(ObjectRequest::Op::query);
    look.id = look_id;
    look.asker = peer::Asker::collector;
    m.asking = 2;
    m.send(2, std::move(look));
    m.asking = members_test::owner;
  };
  m.on_answer = [&](NodeId from, const ObjectReply& reply) {
    if (from == 2 && reply.id == look_id) status = reply.status;
  };
  ObjectRequest pull = request_for(ObjectRequest::Op::pull, v1);
  pull.source = 1;
  EXPECT_EQ(m.ask(2, std::move(pull)).status, Status::ok);
  EXPECT_EQ(status, Status::busy);
}

TEST(ReplicaLeftovers, AQueryLeavesTheMarkerThatReplacesAFailedFirstCopy) {
  expect_only_bug_breaks(SimBug::query_removes_new_copy, [] {
    Members m(1);
    StoreBench& b = begin_first_copy(m);
    b.store->give_up_sync(oid);
    m.send(1, request_for(ObjectRequest::Op::exclude, v1));
    query(m);
    query(m);
    return query(m).incomplete;
  });
}

TEST(ReplicaLeftovers, ArePendingOnlyUntilAWriteNeedsTheirRoom) {
  const auto retry_after_pending = [](Version version) {
    Members m(1, Redundancy{2, 1}.policy(), 1u << 20, 1);
    StoreBench& b = m.at(1);
    EXPECT_EQ(b.prepare({Oid::data(1, 4), 1}, version, {}, Prepare::put, 0, b.pattern(block, 1)).status, Status::ok);
    ObjectRequest write = request_for(ObjectRequest::Op::write, v1);
    write.strip = 1;
    write.length = block;
    write.payload.push_back(b.pattern(block, 2));
    EXPECT_EQ(m.ask(1, write).status, Status::busy);
    query(m);
    return m.ask(1, write).status;
  };
  EXPECT_EQ(retry_after_pending({Version::generation_of(0, 1), 1}), Status::ok);
  EXPECT_EQ(retry_after_pending({Version::generation_of(1, 0), 1}), Status::busy) << "it is of this VDI";
}

TEST(ReplicaLeftovers, ARemovalSparesTheCurrentStrip) {
  Members m(1, Redundancy{2, 1}.policy());
  StoreBench& b = m.at(1);
  for (const std::uint8_t strip : {1, 2}) b.store_empty({oid, strip}, v1);
  const auto remove_all_but = [&](std::uint8_t strip) {
    ObjectRequest removal = request_for(ObjectRequest::Op::collect, v1);
    removal.strip = strip;
    return m.ask(1, removal).status;
  };
  EXPECT_EQ(remove_all_but(3), Status::busy);
  EXPECT_EQ(m.disks(1).strips(oid).size(), 2U);
  EXPECT_EQ(remove_all_but(2), Status::ok);
  EXPECT_EQ(m.disks(1).strips(oid).size(), 1U);
  EXPECT_EQ(query(m).strip, 2);
}

// Otherwise each pass of the collector would learn the older one's version, and fail on the newer one.
TEST(ReplicaLeftovers, ARemovalGoesOnAfterAStripThatIsTooNew) {
  Members m(1, Redundancy{2, 1}.policy());
  m.at(1).store_empty({oid, 1}, v1);
  m.at(1).store_empty({oid, 2}, v2);
  EXPECT_EQ(m.ask(1, request_for(ObjectRequest::Op::collect, v1)).status, Status::behind);
  EXPECT_EQ(m.disks(1).strips(oid), std::vector<std::uint8_t>{2});
}

// The replica has a copy, and has lost flushed writes of the present epoch.
ObjectReply query_after_lost_writes(Level level, bool is_incomplete = false) {
  Members m(1);
  m.set_level(level);
  m.place();
  EXPECT_TRUE(takes_first_write(m));
  if (is_incomplete) {
    ObjectRequest exclusion = request_for(ObjectRequest::Op::exclude, v2);
    exclusion.previous = v1;
    EXPECT_EQ(m.ask(1, exclusion).status, Status::ok);
  }
  m.disks(1).set_lost_writes(1);
  return query(m);
}

TEST(ReplicaWithLostWrites, LooksIncompleteToAnOwnerOfAnOldRelease) {
  expect_only_bug_breaks(SimBug::blind_copy_looks_whole,
                         [] { return query_after_lost_writes(lost_disk_level - 1).incomplete; });
  EXPECT_FALSE(query_after_lost_writes(lost_disk_level).incomplete);
}

// The journal may have had the object's first write, and no declaration would record that loss.
TEST(ReplicaWithLostWrites, IsNotExcusedByAnEarlierDeclarationOfItsDrive) {
  Members m(1);
  m.set_level(disasters_level);
  m.admit_owner();
  constexpr Incarnation first_start = Incarnation{1} << 32;
  m.place(first_start);
  m.disks(1).miss(epoch_index);
  m.disks(1).set_declared_lost(true);
  EXPECT_EQ(query(m).cause, ObjectReply::Cause::drives_declared_lost);
  m.disks(1).set_lost_writes(first_start);
  EXPECT_EQ(query(m).cause, ObjectReply::Cause::damage);
}

TEST(ReplicaWithLostWrites, NamesTheEpochsInAFieldThatOldLevelsHave) {
  expect_only_bug_breaks(SimBug::old_level_hides_loss,
                         [] { return query_after_lost_writes(lost_disk_level - 1).chunks == epoch_index; });
}

TEST(ReplicaWithLostWrites, StillCoversLaterEpochsBelowTheLevelOfCauses) {
  expect_only_bug_breaks(SimBug::damage_blinds_always, [] {
    const ObjectReply reply = query_after_lost_writes(causes_level - 1, true);
    return reply.blind_through == (epoch_index | ObjectReply::blind_by_damage);
  });
}

}  // namespace sd::server_test
