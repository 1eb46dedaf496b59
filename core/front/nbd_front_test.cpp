// What stands between NBD sessions and disks: which disk an export means, who waits, what is abandoned.
#include "core/front/nbd_front.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "core/base/codec.hpp"
#include "core/front/test_support.hpp"
#include "core/nbd/test_support.hpp"
#include "core/volume/object_map.hpp"

namespace sd::front {
namespace nbd_front_test {

// Objects differ if their data come from different places.
TEST_F(NbdFrontTest, AClientMayAskWhatHasChangedSinceASnapshot) {
  using namespace nbd::test;
  host_.apply(cluster::SnapshotVdi{host_.state().find("a")->disk(), "monday"});
  front_.open(1, fx_);
  say(std::string(client_flags_bytes) + option(nbd::Option::structured_reply));
  say(option(nbd::Option::set_meta_context, context_data("a", {"sheepdog:changed-since:monday"})));
  say(option(nbd::Option::go, go_data("a")));
  heard();
  constexpr auto object = static_cast<std::uint32_t>(limits::object_size);
  say(command(nbd::Command::block_status, 7, object / 2, 3 * object));
  ASSERT_EQ(host_.requests.size(), 1u);
  EXPECT_EQ(host_.requests[0].second.vid, host_.state().find("a")->vid);
  EXPECT_EQ(host_.requests[0].second.length, 4u);
  answer(0, sources({5, 5, 0, 6}));
  ASSERT_EQ(host_.requests.size(), 2u);
  EXPECT_EQ(host_.requests[1].second.vid, host_.state().find("a@monday")->vid);
  answer(1, sources({5, 5, 5, 5}));
  std::string changes;
  BigEndianWriter out(changes);
  for (const std::uint32_t word : {nbd::changes_context_id, object / 2 + object, 0u, object + object / 2, 1u})
    out.u32(word);
  EXPECT_EQ(heard(), chunk(nbd::Chunk::block_status, true, 7, changes));

  say(command(nbd::Command::block_status, 8, 0, object));
  answer(2, {}, Status::io_error);
  EXPECT_EQ(heard().substr(0, 8), chunk(nbd::Chunk::error, true, 8, "").substr(0, 8));
}

TEST_F(NbdFrontTest, AnObjectHasChangedIfTheSnapshotEndsInsideIt) {
  using namespace nbd::test;
  host_.apply(cluster::SnapshotVdi{host_.state().find("a")->disk(), "large"});
  host_.apply(cluster::ShrinkVdi{host_.state().find("a")->disk(), 5u << 20});
  host_.apply(cluster::SnapshotVdi{host_.state().find("a")->disk(), "small"});
  host_.apply(cluster::RollbackVdi{host_.state().find("a")->disk(), host_.state().find("a@large")->disk()});
  const Vid owner = host_.state().find("a@large")->vid;
  front_.open(1, fx_);
  say(std::string(client_flags_bytes) + option(nbd::Option::structured_reply));
  say(option(nbd::Option::set_meta_context, context_data("a", {"sheepdog:changed-since:small"})));
  say(option(nbd::Option::go, go_data("a")));
  heard();
  say(command(nbd::Command::block_status, 7, 0, 8u << 20));
  host_.apply(cluster::SnapshotVdi{host_.state().find("a")->disk(), "meanwhile"});
  answer(0, sources({owner, owner}));
  ASSERT_EQ(host_.requests.size(), 2u);
  EXPECT_EQ(host_.requests[1].second.vid, host_.state().find("a")->vid) << "the new entry is asked";
  answer(1, sources({owner, owner}));
  ASSERT_EQ(host_.requests.size(), 3u);
  answer(2, sources({owner, owner}));
  std::string changes;
  BigEndianWriter out(changes);
  for (const std::uint32_t word : {nbd::changes_context_id, 4u << 20, 0u, 4u << 20, 1u}) out.u32(word);
  EXPECT_EQ(heard(), chunk(nbd::Chunk::block_status, true, 7, changes));
}

TEST_F(NbdFrontTest, DepthsCountAncestors) {
  using namespace nbd::test;
  for (const char* tag : {"1", "2"}) host_.apply(cluster::SnapshotVdi{host_.state().find("a")->disk(), tag});
  front_.open(1, fx_);
  say(std::string(client_flags_bytes) + option(nbd::Option::structured_reply));
  say(option(nbd::Option::set_meta_context, context_data("a", {"qemu:allocation-depth"})));
  say(option(nbd::Option::go, go_data("a")));
  heard();
  say(command(nbd::Command::block_status, 7, 0, 16u << 20));
  ASSERT_EQ(host_.requests.size(), 1u);
  // Three of four, as from a disk that has shrunk.
  answer(0, sources({host_.state().find("a@1")->vid, host_.state().find("a")->vid, host_.state().find("a@2")->vid}));
  EXPECT_EQ(heard(), chunk(nbd::Chunk::block_status, true, 7,
                           hex("00000003 00400000 00000003 00400000 00000001 00400000 00000002 00400000 00000000")));
}

TEST_F(NbdFrontTest, ALongTrimGoesPieceByPiece) {
  using namespace nbd::test;
  host_.apply(cluster::ResizeVdi{host_.state().find("a")->disk(), 1ull << 40});
  front_.open(1, fx_);
  say(std::string(client_flags_bytes) + option(nbd::Option::extended_headers) + option(nbd::Option::go, go_data("a")));
  heard();
  say(hex("21e41c71 0000 0004 0000000000000007 0000000000000200 0000000100000000"));
  std::uint64_t at = 0x200;
  for (std::size_t i = 0; i < 5; ++i) {
    EXPECT_EQ(heard(), "");
    ASSERT_EQ(host_.requests.size(), i + 1);
    EXPECT_EQ(host_.requests[i].second.offset, at);
    at += host_.requests[i].second.length;
    answer(i);
  }
  EXPECT_EQ(at, 0x100000200u);
  EXPECT_EQ(heard(), hex("6e8a278c 0001 0000 0000000000000007 0000000000000200 0000000000000000"));
}

TEST_F(NbdFrontTest, ADiskIsAnExport) {
  Peer peer(front_, pool_, 1, "a");
  ASSERT_TRUE(peer.client.ready());
  EXPECT_EQ(peer.client.served().size, 64u << 20);
  peer.client.read(4096, 8192);
  peer.carry(0);
  ASSERT_EQ(host_.requests.size(), 1u);
  EXPECT_EQ(host_.requests[0].second.kind, IoRequest::Kind::read);
  EXPECT_EQ(host_.requests[0].second.offset, 4096u);
  answer(0);
  peer.carry(0);
  ASSERT_EQ(peer.done.completions.size(), 1u);
  EXPECT_EQ(peer.done.completions[0].status, Status::ok);
  Peer nobody(front_, pool_, 2, "b");
  EXPECT_TRUE(nobody.done.failed);
}

// One that somebody else holds is waited for, and then refused.
TEST_F(NbdFrontTest, AnExclusiveDiskHasOneClient) {
  const auto& lock = host_.state().find(std::string_view("a"))->lock;
  Peer before(front_, pool_, 1, "a");
  ASSERT_TRUE(before.client.ready());
  Peer holder(front_, pool_, 2, "a?exclusive");
  EXPECT_FALSE(holder.client.ready()) << "it has asked for the lock";
  front_.tick(milliseconds(1), fx_);
  holder.carry(milliseconds(1));
  ASSERT_TRUE(holder.client.ready());
  EXPECT_TRUE(lock.held());
  holder.client.read(0, 512);
  before.client.read(0, 512);
  holder.carry(0);
  before.carry(0);
  ASSERT_EQ(host_.requests.size(), 2u);
  EXPECT_EQ(host_.requests[0].second.lock, lock.index);
  EXPECT_EQ(host_.requests[1].second.lock, 0u);

  Peer late(front_, pool_, 3, "a"), next(front_, pool_, 4, "a?exclusive");
  const auto pass = [&](Time now) {
    front_.tick(now, fx_);
    late.carry(now);
    next.carry(now);
  };
  pass(seconds(5));
  EXPECT_FALSE(late.done.failed || next.done.failed);
  pass(seconds(9));
  EXPECT_FALSE(late.done.failed || next.done.failed);
  pass(seconds(11));
  EXPECT_TRUE(late.done.failed && next.done.failed);
  EXPECT_TRUE(lock.held());
}

TEST_F(NbdFrontTest, ALockEndsWithItsConnection) {
  const auto& lock = host_.state().find(std::string_view("a"))->lock;
  Peer holder(front_, pool_, 1, "a?exclusive"), next(front_, pool_, 2, "a?exclusive");
  front_.tick(milliseconds(1), fx_);
  holder.carry(0);
  next.carry(0);
  ASSERT_TRUE(holder.client.ready());
  EXPECT_EQ(lock.attachment, 1u);
  front_.on_closed(seconds(1), 1, fx_);
  front_.tick(seconds(1), fx_);
  locks_.tick(seconds(1));
  front_.tick(seconds(2), fx_);
  locks_.tick(seconds(2));
  front_.tick(seconds(2) + 1, fx_);
  locks_.tick(seconds(2) + 1);
  next.carry(0);
  EXPECT_TRUE(next.client.ready());
  EXPECT_EQ(lock.attachment, 2u);
  // The one that asked for it and gave up, or whose lock an operator ended: a lock that comes too late is given back.
  host_.apply(cluster::UnlockDisk{host_.state().find(std::string_view("a"))->vid,
                                  host_.state().find(std::string_view("a"))->known_as, lock.index});
  host_.apply(cluster::LockDisk{host_.state().find(std::string_view("a"))->vid,
                                host_.state().find(std::string_view("a"))->known_as,
                                {9, 1, 2, 0}});
  front_.tick(seconds(3), fx_);
  locks_.tick(seconds(3));
  EXPECT_FALSE(lock.held());
}

// The payload of the first write is cut in two, and ends like a request to disconnect.
TEST_F(NbdFrontTest, WritesBeforeAHangUpStartOnlyIfTheClientDisconnectsInOrder) {
  using namespace nbd::test;
  const std::string disconnect = command(nbd::Command::disconnect, 9, 0, 0);
  const std::string write =
      command(nbd::Command::write, 1, 0, 512) + std::string(512 - disconnect.size(), 'x') + disconnect;
  for (const bool orderly : {false, true}) {
    front_.open(1, fx_);
    say(std::string(client_flags_bytes) + option(nbd::Option::go, go_data("a")));
    say(write.substr(0, 100));
    const std::string rest = write.substr(100) + write + (orderly ? disconnect : "");
    const auto bytes = std::as_bytes(std::span(rest));
    fx_ = {};
    front_.on_hung_up(0, 1, {bytes.begin(), bytes.end()}, fx_);
    EXPECT_EQ(host_.requests.size(), orderly ? 2u : 0u);
    EXPECT_EQ(fx_.close.empty(), orderly);
    front_.on_closed(0, 1, fx_);
  }
}

// An error would reach the guest. A closed connection makes QEMU resend.
TEST_F(NbdFrontTest, ARemovedNodeClosesConnectionsAndFailsNoRequest) {
  using namespace nbd::test;
  front_.open(1, fx_);
  say(std::string(client_flags_bytes) + option(nbd::Option::go, go_data("a")));
  say(command(nbd::Command::trim, 1, 0, 4096));
  heard();
  front_.on_removed(0, fx_);
  EXPECT_EQ(fx_.close, std::vector<StreamId>{1});
  EXPECT_EQ(host_.abandoned, std::vector<StreamId>{1});
  answer(0, {}, Status::unavailable);
  EXPECT_EQ(heard(), "");
}

TEST_F(NbdFrontTest, TheEmptyNameIsTheOnlyDiskIfThereIsOne) {
  EXPECT_TRUE(Peer(front_, pool_, 1, "").client.ready());
  host_.create("b");
  EXPECT_TRUE(Peer(front_, pool_, 2, "").done.failed);
}

TEST_F(NbdFrontTest, AClientWaitsWhileTheNodeCannotTell) {
  host_.knows = false;
  Peer waits(front_, pool_, 1, "a"), gives_up(front_, pool_, 2, "a");
  front_.tick(seconds(14), fx_);
  waits.carry(seconds(14));
  EXPECT_FALSE(waits.client.ready());
  EXPECT_FALSE(waits.done.failed);
  front_.on_closed(0, 1, fx_);
  for (const Time now : {seconds(15), seconds(30)}) {  // it asks twice: for the contexts, and for the disk
    front_.tick(now, fx_);
    gives_up.carry(now);
  }
  EXPECT_TRUE(gives_up.done.failed);
  host_.knows = true;
  Peer later(front_, pool_, 3, "a");
  EXPECT_TRUE(later.client.ready());
}

// A guest that is still connected to a deleted disk must not write into the next disk of that number.
TEST_F(NbdFrontTest, AnExportIsOneDiskNotANumber) {
  Peer peer(front_, pool_, 1, "a");
  const cluster::DiskId disk = host_.state().find("a")->disk();
  host_.apply(cluster::DeleteVdi{disk});
  host_.apply(cluster::PurgeVdi{disk});
  host_.create("a");
  ASSERT_EQ(host_.state().find("a")->vid, disk.vid);
  peer.client.write(0, pool_.zeros(4096));
  peer.carry(0);
  EXPECT_EQ(host_.requests.size(), 0u);
  ASSERT_EQ(peer.done.completions.size(), 1u);
  EXPECT_NE(peer.done.completions[0].status, Status::ok);
}

TEST_F(NbdFrontTest, BlockStatusTellsBlocks) {
  Peer peer(front_, pool_, 1, "a");
  peer.client.submit(nbd::Command::block_status, limits::object_size / 2, 3 * limits::object_size);
  peer.carry(0);
  ASSERT_EQ(host_.requests.size(), 1u);
  EXPECT_EQ(host_.requests[0].second.offset, 0u);
  EXPECT_EQ(host_.requests[0].second.length, 4u) << "objects";
  const std::byte bits{0b0101};
  Payload payload;
  payload.push_back(pool_.copy_of(std::span(&bits, 1)));
  answer(0, std::move(payload));
  ASSERT_EQ(host_.requests.size(), 3u) << "it asks which blocks of the two objects hold data";
  EXPECT_EQ(host_.requests[1].second.offset, 0u);
  EXPECT_EQ(host_.requests[2].second.offset, 2 * limits::object_size);
  std::string first_block(block_map_bytes, '\0');
  first_block[0] = 1;
  answer(2, {pool_.copy_of(first_block)});
  EXPECT_TRUE(peer.done.completions.empty());
  answer(1, {}, Status::io_error);  // then all of it counts as data
  peer.carry(0);
  ASSERT_EQ(peer.done.completions.size(), 1u);
  const auto& extents = peer.done.completions[0].extents;
  ASSERT_EQ(extents.size(), 4u);
  EXPECT_EQ(extents[0].length, limits::object_size / 2);
  EXPECT_EQ(extents[2].length, limits::block_size);
  EXPECT_EQ(extents[3].length, limits::object_size - limits::block_size + limits::object_size / 2);
  for (std::size_t i = 0; i < 4; ++i) EXPECT_EQ(extents[i].flags, i % 2 == 0 ? 0u : 3u) << i;
}

// As much work as a write of that length, which nobody may ask for at once.
TEST_F(NbdFrontTest, ZerosThatKeepSpaceAreWrittenAFewAtATime) {
  Peer peer(front_, pool_, 1, "a");
  peer.client.submit(nbd::Command::write_zeroes, 4096, 40u << 20, nbd::command_flag::no_hole);
  peer.carry(0);
  std::uint64_t at = 4096;
  for (std::size_t i = 0; i < host_.requests.size(); ++i) {
    EXPECT_LE(host_.requests.size() - i, 4u);
    const IoRequest io = host_.requests[i].second;
    EXPECT_TRUE(io.keep_allocated);
    EXPECT_EQ(io.offset, at);
    EXPECT_LE(io.offset % limits::object_size + io.length, limits::object_size);
    at += io.length;
    EXPECT_TRUE(peer.done.completions.empty());
    answer(i);
    peer.carry(0);
  }
  EXPECT_EQ(at, 4096u + (40u << 20));
  ASSERT_EQ(peer.done.completions.size(), 1u);
  EXPECT_EQ(peer.done.completions[0].status, Status::ok);
}

TEST_F(NbdFrontTest, ZerosThatKeepSpaceEndWithTheFirstFailure) {
  Peer peer(front_, pool_, 1, "a");
  peer.client.submit(nbd::Command::write_zeroes, 0, 40u << 20, nbd::command_flag::no_hole);
  peer.carry(0);
  ASSERT_EQ(host_.requests.size(), 4u);
  answer(1, {}, Status::no_space);
  for (const std::size_t i : {0u, 2u, 3u}) answer(i);
  peer.carry(0);
  EXPECT_EQ(host_.requests.size(), 4u);
  ASSERT_EQ(peer.done.completions.size(), 1u);
  EXPECT_EQ(peer.done.completions[0].status, Status::no_space);
}

// 31 of 32 MB each, and nothing more.
TEST_F(NbdFrontTest, WritersThatStopInTheMiddleHoldNoMoreThanTheBudgetAndGo) {
  constexpr std::size_t mb = 1u << 20;
  NbdFront front(host_, locks_, pool_, {}, 80 * mb);
  std::vector<std::unique_ptr<Peer>> writers;
  for (StreamId stream = 1; stream <= 10; ++stream) {
    writers.push_back(std::make_unique<Peer>(front, pool_, stream, "a"));
    ASSERT_TRUE(writers.back()->client.ready());
  }
  const Slice data = pool_.zeros(32 * mb);
  const std::size_t before = pool_.outstanding_bytes();
  std::vector<StreamId> reading;
  for (StreamId stream = 1; stream <= 10; ++stream) {
    std::string head;
    BigEndianWriter out(head);
    out.u32(nbd::request_magic);
    out.u16(0), out.u16(1), out.u64(stream), out.u64(0), out.u32(32 * mb);
    const auto to = front.receive_buffer(stream);
    std::memcpy(to.data(), head.data(), head.size());
    front.on_received(0, stream, head.size(), fx_);
    if (!front.receive_buffer(stream).empty()) reading.push_back(stream);
    front.check_invariants();
  }
  EXPECT_EQ(reading.size(), 1u) << "three quarters of the budget have room for one";
  EXPECT_LE(pool_.outstanding_bytes() - before, 80 * mb);
  // A small request is served at once, one of a megabyte as well.
  Peer honest(front, pool_, 20, "a");
  honest.client.read(0, 4096);
  honest.client.read(0, mb);
  honest.carry(0);
  EXPECT_EQ(host_.requests.size(), 2u);
  for (Time now = seconds(1); now <= seconds(12); now += seconds(1)) front.tick(now, fx_);
  EXPECT_EQ(fx_.close, reading) << "it kept the others waiting";
  front.on_closed(seconds(12), reading.front(), fx_);
  EXPECT_EQ(std::ranges::count(fx_.resume, 2), 1) << "the next one's turn";
  front.check_invariants();
  for (StreamId stream = 1; stream <= 20; ++stream)
    if (stream != reading.front() && (stream <= 10 || stream == 20)) front.on_closed(seconds(12), stream, fx_);
}

// For guests whose own patience is shorter than the cluster's.
TEST_F(NbdFrontTest, RequestsThatNobodyServesFailIfThereIsALimit) {
  NbdFront front(host_, locks_, pool_, {}, 80u << 20, seconds(30));
  Peer peer(front, pool_, 1, "a");
  peer.client.write(0, pool_.zeros(4096));
  peer.carry(seconds(1));
  peer.client.submit(nbd::Command::write_zeroes, 0, 40u << 20, nbd::command_flag::no_hole);
  peer.carry(seconds(2));
  ASSERT_EQ(host_.requests.size(), 5u);
  front.tick(seconds(30), fx_);
  peer.carry(seconds(30));
  EXPECT_TRUE(peer.done.completions.empty());
  front.tick(seconds(31), fx_);
  peer.carry(seconds(31));
  ASSERT_EQ(peer.done.completions.size(), 2u);
  for (const auto& completion : peer.done.completions) EXPECT_NE(completion.status, Status::ok);
  EXPECT_EQ(host_.abandoned, std::vector<StreamId>{1});
  // What ends later concerns nobody.
  for (std::size_t i = 0; i < 5; ++i) {
    IoDone done;
    done.ticket = i + 1;
    front.on_io(seconds(32), host_.requests[i].first, std::move(done), fx_);
  }
  peer.carry(seconds(32));
  EXPECT_EQ(peer.done.completions.size(), 2u);
  peer.client.read(0, 4096);
  peer.carry(seconds(33));
  EXPECT_EQ(host_.requests.size(), 6u) << "the connection goes on";
  front.check_invariants();
  front.on_closed(seconds(33), 1, fx_);
}

TEST_F(NbdFrontTest, AListOfManyExportsIsSentAsTheClientTakesIt) {
  for (int i = 0; i < 5000; ++i) host_.create("disk" + std::to_string(i));
  front_.open(1, fx_);
  std::string said;
  std::size_t most = 0;
  const auto take = [&] {
    OutQueue& out = *front_.output(1);
    most = std::max(most, out.size());
    while (!out.empty()) {
      std::size_t n = 0;
      out.peek(
          1, [&](std::span<const std::byte> b) { said.append(reinterpret_cast<const char*>(b.data()), n = b.size()); });
      out.consume(n);
    }
    front_.on_drained(0, 1, fx_);
    return !out.empty();
  };
  take();
  std::string in("\0\0\0\3", 4);
  BigEndianWriter w(in);
  w.u64(nbd::option_magic), w.u32(3), w.u32(0);
  const auto to = front_.receive_buffer(1);
  std::memcpy(to.data(), in.data(), in.size());
  front_.on_received(0, 1, in.size(), fx_);
  EXPECT_EQ(front_.introduction(1), Introduction::done) << "it may take its time to look at them";
  while (take()) {
  }
  EXPECT_LE(most, 128u << 10);
  for (const int i : {0, 1, 2500, 4999}) EXPECT_NE(said.find("disk" + std::to_string(i)), said.npos);
  EXPECT_EQ(
      said.size(), nbd::greeting_size + [] {
        std::size_t bytes = nbd::option_reply_header_size;
        for (int i = 0; i < 5000; ++i) bytes += nbd::option_reply_header_size + 4 + 4 + std::to_string(i).size();
        return bytes + nbd::option_reply_header_size + 4 + 1;  // "a"
      }());
}

TEST_F(NbdFrontTest, WhatNobodyWaitsForIsAbandoned) {
  Peer busy(front_, pool_, 1, "a"), idle(front_, pool_, 2, "a");
  busy.client.write(0, pool_.zeros(4096));
  busy.carry(0);
  front_.on_closed(0, 1, fx_);
  front_.on_closed(0, 2, fx_);
  EXPECT_EQ(host_.abandoned, std::vector<StreamId>{1});
  answer(0);  // too late, and harmless
  EXPECT_EQ(front_.connections(), 0u);
}

// --- Access

class NbdAccessTest : public NbdFrontTest {
 protected:
  static access::Principal principal(access::Role role, const std::string& name) {
    access::Principal who;
    who.role = role;
    who.name = name;
    return who;
  }
  void grant(const std::string& client, access::Use use) {
    host_.apply(cluster::SetGrant{host_.state().find("a")->disk(), {client, use}});
  }
  // Why it may not attach the disk; empty if it may.
  std::string refusal(NbdFront& front, const access::Principal& who, const std::string& name) {
    Peer peer(front, pool_, ++last_, name, who);
    return peer.done.failed.value_or(peer.client.ready() ? "" : "it waits");
  }
  StreamId last_ = 100;
};

TEST_F(NbdAccessTest, WithoutKeysAListIsWhatKeepsStrangersOut) {
  const access::Principal stranger, vm1 = principal(access::Role::client, "vm1");
  EXPECT_EQ(refusal(front_, stranger, "a"), "");
  grant("vm1", access::Use::write);
  EXPECT_NE(refusal(front_, stranger, "a"), "");
  EXPECT_EQ(refusal(front_, vm1, "a"), "");
  EXPECT_EQ(refusal(front_, principal(access::Role::admin, "alice"), "a"), "");
}

TEST_F(NbdAccessTest, WhoMayReadHasAReadOnlyExport) {
  grant("backup", access::Use::read);
  Peer peer(front_, pool_, 1, "a", principal(access::Role::client, "backup"));
  ASSERT_TRUE(peer.client.ready());
  EXPECT_TRUE(peer.client.served().flags & nbd::transmission_flag::read_only);
  peer.client.write(0, pool_.zeros(4096));
  peer.carry(0);
  EXPECT_TRUE(host_.requests.empty());
  ASSERT_EQ(peer.done.completions.size(), 1u);
  EXPECT_EQ(peer.done.completions[0].status, Status::read_only);
}

TEST_F(NbdAccessTest, WhoIsTakenOffTheListLosesTheConnection) {
  grant("vm1", access::Use::write);
  grant("vm2", access::Use::write);
  Peer one(front_, pool_, 1, "a", principal(access::Role::client, "vm1"));
  Peer two(front_, pool_, 2, "a", principal(access::Role::client, "vm2"));
  front_.tick(0, fx_);
  fx_.close.clear();
  grant("vm1", access::Use::none);
  front_.tick(0, fx_);
  EXPECT_EQ(fx_.close, std::vector<StreamId>{1});
}

TEST_F(NbdAccessTest, ASecureClusterDemandsTls) {
  nbd::SessionOptions options;
  options.offers_tls = true;
  NbdFront front(host_, locks_, pool_, options);
  EXPECT_EQ(refusal(front, {}, "a"), "");
  // A member that could not speak with a key would be cut off.
  host_.apply(cluster::Secure{true});
  EXPECT_FALSE(host_.state().secure);
  host_.give_keys();
  host_.apply(cluster::Secure{true});
  ASSERT_TRUE(host_.state().secure);
  EXPECT_NE(refusal(front, {}, "a"), "");
  EXPECT_NE(refusal(front, principal(access::Role::client, "vm1"), "a"), "") << "no list names it";
  EXPECT_EQ(refusal(front, principal(access::Role::admin, "alice"), "a"), "");
}

}  // namespace nbd_front_test
}  // namespace sd::front
