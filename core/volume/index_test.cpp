// An owner's index entries that are wrong, or whose write fails.
#include "core/base/planted_bug_test.hpp"
#include "core/peer/listing.hpp"
#include "core/volume/layer.hpp"
#include "core/volume/sparse_disk_test.hpp"

namespace sd::index_test {

using sparse_disk_test::SparseDisk;

TEST(IndexEntries, OneThatNamesAnotherVdiFailsButLosesNothing) {
  expect_only_bug_breaks(SimBug::accept_foreign_entry, [] {
    SparseDisk disk;
    disk.set_entry(0, {disk.vid() + 1});
    return disk.ask(IoRequest::Kind::map, 0, 1) == Status::io_error;
  });
}

// A deleted snapshot drops what seems to cover nothing, and by then a returned index may have ended the doubt.
TEST(IndexEntries, ADoubtedOneMayCoverTheWholeObject) {
  expect_only_bug_breaks(SimBug::drop_doubted_object, [] {
    SparseDisk disk(disasters_level);
    disk.set_entry(1, {.owner = disk.vid(), .missing = ~Pieces{0}, .doubted = true});
    EXPECT_EQ(disk.ask(IoRequest::Kind::layers, limits::object_size, 1), Status::ok);
    const std::vector<Layer> layers = Layer::decode(disk.last_payload());
    return layers.size() == 1 && layers.front().covered().all();
  });
}

// Peering may keep a drop that has failed, and then no write shows that the index needs a flush.
TEST(IndexEntries, ADeletedSnapshotFlushesThatItHasNoObject) {
  SparseDisk disk(layers_level);
  disk.set_entry(0, {});
  disk.apply(cluster::DeleteVdi{disk.snapshot("deleted")});
  EXPECT_EQ(disk.ask(IoRequest::Kind::flush, 0, 0), Status::ok);  // an owner's first flush reaches all nodes
  std::size_t flushes = 0;
  disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply&) {
    flushes += request.op == peer::ObjectRequest::Op::flush ? 1 : 0;
    return true;
  };
  EXPECT_EQ(disk.ask(IoRequest::Kind::layers, 0, 1, true), Status::ok);
  EXPECT_EQ(flushes, 3U);
}

TEST(IndexEntries, ThoseOfAnOwnerInBetweenAreRead) {
  expect_only_bug_breaks(SimBug::index_outlives_owner, [] {
    SparseDisk disk(newest_level);
    const auto hand_over = [&](NodeId to) {
      return cluster::HandOver{disk.vid(), disk.state().find("a")->known_as, disk.state().generation(disk.vid()), to};
    };
    const auto has_object = [&] {
      EXPECT_EQ(disk.ask(IoRequest::Kind::map, 0, 1), Status::ok);
      return disk.last_payload().front().data()[0] != std::byte{0};
    };
    const NodeId self = disk.state().find("a")->owner;
    EXPECT_FALSE(has_object());
    disk.apply_unseen(hand_over(self % 3 + 1));
    disk.set_entry(0, {disk.vid()});
    disk.apply(hand_over(self));
    if (disk.ask(IoRequest::Kind::map, 0, 1) == Status::stale) disk.restart();  // as its gateway does
    return has_object();
  });
}

// A write needs a piece that its object lacks, and the replicas have no space for the new entry. Returns whether the
// VDI reports pending cleanup: without that, its node would say that no stored object lacks an entry.
bool has_cleanup_after_a_failed_entry(Time wait) {
  SparseDisk disk;
  disk.set_entry(0, {.owner = disk.vid(), .missing = 1});
  bool is_full = true, is_retried = false;
  disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
    if (request.op != peer::ObjectRequest::Op::write || request.oid.is_data()) return true;
    reply.status = Status::no_space;
    is_retried = !is_full;
    return is_full;
  };
  EXPECT_EQ(disk.ask(IoRequest::Kind::write, 0, limits::block_size), Status::no_space);
  is_full = false;
  disk.run(wait);
  EXPECT_EQ(is_retried, wait > 0);
  return disk.volume().has_trimmed();
}

TEST(IndexEntries, OneThatWaitsForItsRetryIsPendingCleanup) {
  expect_only_bug_breaks(SimBug::failed_entry_is_done, [] { return has_cleanup_after_a_failed_entry(0); });
}

TEST(IndexEntries, OneWhoseRetryIsInFlightIsPendingCleanup) {
  expect_only_bug_breaks(SimBug::retried_entry_is_done, [] { return has_cleanup_after_a_failed_entry(seconds(3)); });
}

// One replica refuses the entry, and peering adopts it from the others.
TEST(IndexEntries, AFirstOneThatFailsButTakesEffectIsNotWrittenAgain) {
  SparseDisk disk;
  bool is_full = true;
  unsigned entries = 0;
  disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
    if (request.op != peer::ObjectRequest::Op::write || request.oid.is_data() || request.length == 0) return true;
    if (is_full) reply.status = Status::no_space;
    if (is_full) disk.set_entry(0, {disk.vid()});
    entries += is_full ? 0 : 1;
    return true;
  };
  EXPECT_EQ(disk.ask(IoRequest::Kind::write, 0, limits::block_size), Status::no_space);
  is_full = false;
  disk.write(0);
  EXPECT_EQ(entries, 0U);
}

void write_and_fail_to_drop(SparseDisk& disk, IoRequest::Kind kind) {
  disk.relabel("a", limits::object_size);
  disk.write(0);
  disk.before_reply = [](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
    if (request.op == peer::ObjectRequest::Op::write) reply.status = Status::no_space;
    return true;
  };
  EXPECT_EQ(disk.ask(kind, 0, 1), Status::no_space);
  disk.before_reply = nullptr;
}

TEST(IndexEntries, AFailedDropDoesNotEndTheRecoveryOfItsObject) {
  SparseDisk disk;
  disk.relabel("a", limits::object_size);
  disk.write(0);
  disk.apply(cluster::Remove{3, 1});
  disk.before_reply = [](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
    if (request.op == peer::ObjectRequest::Op::write && request.length > 0) reply.status = Status::no_space;
    return request.op != peer::ObjectRequest::Op::query || !request.oid.is_data();
  };
  EXPECT_FALSE(disk.recovers_within(milliseconds(500)));
  EXPECT_EQ(disk.ask(IoRequest::Kind::drop, 0, 1), Status::no_space);
  EXPECT_FALSE(disk.recovers_within(milliseconds(500)));
  disk.before_reply = nullptr;
  disk.run(seconds(1));
  EXPECT_TRUE(disk.recovers_within(seconds(1)));
}

TEST(IndexEntries, ADropInFlightDoesNotEndTheRecoveryOfAnObjectThatLacksSpace) {
  using Kind = peer::ObjectRequest::Op;
  for (const bool is_ordered : {false, true}) {
    BufferPool pool;
    SparseDisk disk(reserve_level);
    disk.relabel("a", 2 * limits::object_size);
    disk.write(limits::object_size);
    disk.lose_copy(2, 1);
    const peer::Listed copy{.oid = Oid::data(disk.vid(), 1),
                            .version = {Version::generation_of(disk.state().generation(disk.vid()), 0), 1}};
    disk.apply(cluster::Remove{3, 1});
    if (is_ordered) disk.begin_scan();
    unsigned pulls = 0, lists = 0;
    disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
      if (request.op == Kind::list) {
        peer::Listing listing;
        if (++lists % 2 == 1 && request.oid <= copy.oid) listing.objects = {copy};
        reply.payload.push_back(pool.copy_of(peer::encode_listing(listing)));
      }
      if (!request.oid.is_data()) return request.op != Kind::write || request.length == 0;
      if (request.op == Kind::pull) reply.status = Status::no_space, ++pulls;
      return true;
    };
    EXPECT_FALSE(disk.recovers_within(milliseconds(500)));
    ASSERT_GT(pulls, 0U);
    EXPECT_EQ(disk.ask(IoRequest::Kind::drop, limits::object_size, 1), std::nullopt);
    if (is_ordered)
      EXPECT_FALSE(disk.volume().scan_result().value().left.empty());
    else
      EXPECT_FALSE(disk.recovers_within(milliseconds(500)));
  }
}

// One replica refuses the entry, and peering adopts it from the others.
TEST(IndexEntries, ADropThatFailsButTakesEffectRemovesItsObject) {
  for (const IoRequest::Kind kind : {IoRequest::Kind::drop, IoRequest::Kind::lose})
    expect_only_bug_breaks(SimBug::failed_drop_leaves_object, [&] {
      SparseDisk disk(lost_entries_level);
      write_and_fail_to_drop(disk, kind);
      disk.set_entry(0, kind == IoRequest::Kind::lose ? ObjectMap::lost_of(disk.vid()) : ObjectMap::Object{});
      disk.run(seconds(3));
      return !disk.stores(0) && !disk.volume().has_trimmed();
    });
}

TEST(IndexEntries, ADropThatFailsWithoutEffectLeavesItsObject) {
  SparseDisk disk(lost_entries_level);
  write_and_fail_to_drop(disk, IoRequest::Kind::drop);
  disk.run(seconds(3));
  EXPECT_TRUE(disk.stores(0));
  EXPECT_FALSE(disk.volume().has_trimmed());
}

// A copy stores its first part, and waits for the parent until its object has left the owner's table. Then it fails.
TEST(IndexEntries, ACopyThatBeginsAgainRepeatsNoVersion) {
  expect_only_bug_breaks(SimBug::repeated_copy_reuses_version, [] {
    SparseDisk disk(layers_level, {.objects = 1});
    disk.snapshot("base");
    disk.follow_snapshot();
    std::vector<Version> versions;
    disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply&) {
      if (request.op == peer::ObjectRequest::Op::write && request.oid == Oid::data(disk.vid(), 0))
        versions.push_back(request.version);
      return true;
    };
    EXPECT_EQ(disk.ask(IoRequest::Kind::adopt, 0, 1), std::nullopt);
    disk.answer_first_parent_read('p');
    for (std::uint64_t index = 1; index < 8; ++index) disk.write(index * limits::object_size);
    EXPECT_EQ(disk.answer_parent_reads(Status::io_error), Status::io_error);
    EXPECT_EQ(disk.ask(IoRequest::Kind::adopt, 0, 1), std::nullopt);
    disk.answer_first_parent_read('p');
    return versions.size() == 6 && versions.front() < versions.back();
  });
}

enum class Change { first_write, first_trim, trim_after_write, trim_before_unseen_seal };

// A change of a shared piece fails for lack of space, and the entry becomes a snapshot. Returns whether the entry is
// written once there is space.
bool retries_entry_of_snapshot(bool is_deleted, Change change = Change::first_write) {
  SparseDisk disk(layers_level);
  disk.snapshot("base");
  disk.follow_snapshot();
  if (change == Change::trim_after_write) {
    EXPECT_EQ(disk.ask(IoRequest::Kind::write, limits::piece_size, limits::piece_size), Status::ok);
  }
  const IoRequest::Kind kind = change == Change::first_write ? IoRequest::Kind::write : IoRequest::Kind::zero;
  bool is_full = true, is_retried = false;
  disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
    if (request.op != peer::ObjectRequest::Op::write || request.oid.is_data()) return true;
    if (is_full) reply.status = Status::no_space;
    is_retried = is_retried || (!is_full && request.length == limits::index_entry_size);
    return true;
  };
  EXPECT_EQ(disk.ask(kind, 0, limits::piece_size), Status::no_space);
  const cluster::DiskId snapshot = disk.state().find("a")->disk();
  disk.apply(cluster::SnapshotVdi{snapshot, "later"});
  if (change != Change::trim_before_unseen_seal) disk.apply(cluster::SealVdi{snapshot});
  if (is_deleted) disk.apply(cluster::DeleteVdi{snapshot});
  is_full = false;
  disk.run(seconds(5));
  EXPECT_FALSE(disk.volume().has_trimmed());
  return is_retried;
}

TEST(IndexEntries, ADeletedSnapshotGivesUpOneThatFailed) {
  EXPECT_TRUE(retries_entry_of_snapshot(false));
  expect_only_bug_breaks(SimBug::late_entry_undoes_trim, [] { return !retries_entry_of_snapshot(true); });
}

TEST(IndexEntries, ATrimThatFailedDoesNotChangeASnapshotLater) {
  for (const Change change : {Change::first_trim, Change::trim_after_write, Change::trim_before_unseen_seal})
    expect_only_bug_breaks(SimBug::late_entry_undoes_trim, [&] { return !retries_entry_of_snapshot(false, change); });
}

TEST(IndexEntries, ACopyThatCanReadNothingWritesNone) {
  SparseDisk disk(lost_entries_level);
  disk.snapshot("base");
  disk.follow_snapshot();
  disk.is_parent_damaged = true;
  std::size_t entries = 0;
  disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply&) {
    entries += request.op == peer::ObjectRequest::Op::write && !request.oid.is_data() ? 1 : 0;
    return true;
  };
  EXPECT_EQ(disk.ask(IoRequest::Kind::adopt, 0, 1), Status::damaged);
  EXPECT_EQ(entries, 0u);
  EXPECT_EQ(disk.ask(IoRequest::Kind::zero, 0, limits::block_size), Status::ok);
  EXPECT_GT(entries, 0u);
}

cluster::ObjectRanges first_object() {
  cluster::ObjectRanges objects;
  objects.add(0);
  return objects;
}

// The unreadable blocks may become zeros that are possibly older, before this node has that record.
TEST(SharedObjects, ThatAreLostAreNotCopiedForAGuest) {
  SparseDisk disk(lost_entries_level);
  disk.relabel("a", limits::object_size);  // it needs no footprint
  const cluster::DiskId base = disk.snapshot("base");
  disk.follow_snapshot();
  disk.note_declared_loss(base, {.lost = first_object()});
  EXPECT_EQ(disk.ask(IoRequest::Kind::zero, 0, limits::block_size), Status::ok);
  EXPECT_EQ(disk.last_read_ancestor, 0u);
}

TEST(SharedObjects, ThatBecomeOlderDuringACopyStayShared) {
  for (const auto& [kind, length, status] : {std::tuple(IoRequest::Kind::zero, limits::block_size, Status::ok),
                                             std::tuple(IoRequest::Kind::adopt, 1u, Status::damaged)}) {
    SparseDisk disk(lost_entries_level);
    disk.relabel("a", limits::object_size);  // it needs no footprint
    const cluster::DiskId base = disk.snapshot("base");
    disk.follow_snapshot();
    ASSERT_EQ(disk.ask(kind, 0, length), std::nullopt);
    disk.note_declared_loss(base, {.older = first_object()});
    bool completes_piece = false;
    disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply&) {
      if (request.op == peer::ObjectRequest::Op::write && !request.oid.is_data())
        completes_piece = completes_piece || (ObjectMap::entries_of(request.payload, disk.vid())[0].missing & 1) == 0;
      return true;
    };
    std::optional<Status> result;
    for (std::size_t round = 0; round < 64 && !result; ++round) result = disk.answer_parent_reads();
    EXPECT_EQ(result, status);
    EXPECT_FALSE(completes_piece);
  }
}

// A late copy may have given the snapshot in between its own object, so that the deleted one could free its data.
TEST(SharedObjects, OfADeletedSnapshotAreReadThroughTheNextSnapshot) {
  for (Level level = first_level; level <= layers_level; ++level) {
    SparseDisk disk(level);
    const cluster::DiskId oldest = disk.snapshot("oldest");
    disk.follow_snapshot();
    const cluster::DiskId between = disk.snapshot("between");
    disk.follow_snapshot();
    disk.holder = oldest.vid;
    disk.is_parent_damaged = true;
    disk.ask(IoRequest::Kind::read, 0, limits::block_size);
    EXPECT_EQ(disk.last_read_ancestor, oldest.vid);
    disk.apply(cluster::DeleteVdi{oldest});
    disk.ask(IoRequest::Kind::read, 0, limits::block_size);
    EXPECT_EQ(disk.last_read_ancestor, between.vid) << "level " << int{level};
  }
}

TEST(IndexEntries, AreReportedOnlyWithALease) {
  for (const IoRequest::Kind kind : {IoRequest::Kind::map, IoRequest::Kind::owners, IoRequest::Kind::layers}) {
    SparseDisk disk(layers_level);
    disk.write(0);
    disk.set_serving(false);
    EXPECT_EQ(disk.ask(kind, limits::object_size, 1), std::nullopt);
    EXPECT_EQ(disk.set_serving(true), Status::ok);
  }
}

// Begins a generation with the same replicas.
void add_small_node(SparseDisk& disk) {
  cluster::Member small = *disk.state().member(3);
  small.id = small.address.port = 4;
  small.vnodes = 1;
  small.newest = newest_level;
  disk.apply(cluster::Join{small});
  EXPECT_EQ(disk.state().generation(disk.vid()), disk.state().applied);
}

TEST(IndexEntries, OneThatFailedBeforeAFlatteningIsWrittenBeforeTheNextWrite) {
  expect_only_bug_breaks(SimBug::known_object_is_named, [] {
    SparseDisk disk(ranges_level);
    disk.snapshot("base");
    disk.follow_snapshot();
    disk.before_reply = [](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
      if (request.op == peer::ObjectRequest::Op::write && !request.oid.is_data()) reply.status = Status::no_space;
      return true;
    };
    EXPECT_EQ(disk.ask(IoRequest::Kind::write, 0, limits::block_size), Status::no_space);
    disk.before_reply = {};
    disk.apply(cluster::UnshareVdi{disk.state().find("a")->disk(), limits::max_vdi_size, 0});
    EXPECT_EQ(disk.state().find("a")->parent, 0u);
    add_small_node(disk);
    disk.write(0);
    disk.restart();
    EXPECT_EQ(disk.ask(IoRequest::Kind::map, 0, 1), Status::ok);
    return disk.last_payload().front().data()[0] != std::byte{0};
  });
}

// A retry will name the object, so it needs its replicas although the index is still empty.
TEST(IndexEntries, RecoveryPeersACopyWhoseEntryHasFailedInThisGeneration) {
  SparseDisk disk;
  disk.snapshot("base");
  disk.follow_snapshot();
  bool replies = false;
  disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
    if (request.op != peer::ObjectRequest::Op::write || request.length != limits::index_entry_size) return true;
    reply.status = Status::no_space;
    return replies;
  };
  EXPECT_EQ(disk.ask(IoRequest::Kind::zero, 0, limits::piece_size), std::nullopt);
  replies = true;
  add_small_node(disk);
  disk.run(milliseconds(250));
  EXPECT_FALSE(disk.recovers_within(milliseconds(500)));
  EXPECT_TRUE(disk.queried.contains(Oid::data(disk.vid(), 0)));
}

// Collectors remove its copies in the next generation, so that too few may be left for a peering.
TEST(IndexEntries, AnInterruptedFirstCopyBeginsAgainWithoutPeering) {
  expect_only_bug_breaks(SimBug::first_write_meets_return, [] {
    SparseDisk disk(layers_level);
    disk.snapshot("base");
    disk.follow_snapshot();
    disk.set_entry(0, ObjectMap::tombstone_of(disk.vid()));
    disk.before_reply = [](const peer::ObjectRequest& request, peer::ObjectReply&) {
      return request.op != peer::ObjectRequest::Op::zero;
    };
    EXPECT_EQ(disk.ask(IoRequest::Kind::write, 0, limits::block_size), std::nullopt);
    disk.before_reply = [](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
      reply.incomplete = request.op == peer::ObjectRequest::Op::query && request.oid.is_data();
      return true;
    };
    disk.apply(cluster::Remove{3, 1});
    disk.run(seconds(5));
    return disk.stores(0);
  });
}

}  // namespace sd::index_test
