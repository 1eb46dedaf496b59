// Lost data at the end of a VDI or object can be overwritten, although its block or stripe reaches further.
#include "core/base/planted_bug_test.hpp"
#include "core/replication/coded_io.hpp"
#include "core/volume/sparse_disk_test.hpp"

namespace sd::vdi_end_test {

using sparse_disk_test::SparseDisk;
using Request = peer::ObjectRequest;
constexpr std::uint32_t block = limits::block_size, tail = 5 * limits::sector_size;

bool is_change(const Request& request) {
  return request.oid.is_data() && (request.op == Request::Op::write || request.op == Request::Op::zero);
}

// The VDI ends inside its second block, which every replica has lost.
void lose_last_block(SparseDisk& disk) {
  disk.write(0);
  disk.relabel("a", block + tail);
  disk.before_reply = [](const Request& request, peer::ObjectReply& reply) {
    if (is_change(request) && request.length != block) reply.status = Status::damaged;
    return true;
  };
}

TEST(VdiEnd, WritesAndTrimsReplaceALostLastBlock) {
  for (const auto kind : {IoRequest::Kind::write, IoRequest::Kind::zero})
    expect_only_bug_breaks(SimBug::erase_ends_inside_stripe, [&] {
      SparseDisk disk(trim_level);
      lose_last_block(disk);
      return disk.ask(kind, block, tail) == Status::ok;
    });
}

// The VDI has one block, whose row is lost. Every strip must get new contents, also the one beyond the end.
TEST(VdiEnd, WritesAndTrimsReplaceALostLastStripe) {
  for (const auto kind : {IoRequest::Kind::write, IoRequest::Kind::zero})
    expect_only_bug_breaks(SimBug::erase_ends_inside_stripe, [&] {
      SparseDisk disk(trim_level, {}, Redundancy{2, 1}.policy());
      disk.relabel("a", block);
      std::set<std::uint8_t> replaced;
      std::uint8_t queries = 0;
      bool is_lost = false;
      disk.before_reply = [&](const Request& request, peer::ObjectReply& reply) {
        if (!is_lost || !request.oid.is_data()) return true;
        if (request.op == Request::Op::query) reply.strip = queries++ % 3 + 1;  // the replicas are asked in order
        if (request.op == Request::Op::read) reply.status = Status::damaged;
        if (is_change(request) && request.length >= block && !request.delta) replaced.insert(request.strip);
        return true;
      };
      disk.write(0);
      is_lost = true;
      return disk.ask(kind, 0, block) == Status::ok && replaced.size() == 3;
    });
}

TEST(VdiEnd, AWriteReplacesTheLostLastBlockOfAnAncestor) {
  SparseDisk disk(own_blocks_level);
  disk.relabel("a", block + tail);
  disk.snapshot("s");
  disk.follow_snapshot();
  disk.is_parent_damaged = true;
  EXPECT_EQ(disk.ask(IoRequest::Kind::write, block, tail - limits::sector_size), Status::damaged);
  EXPECT_EQ(disk.ask(IoRequest::Kind::write, block, tail), Status::ok);
}

TEST(VdiEnd, AWriteThatEndsEarlierIsNotPadded) {
  SparseDisk disk(trim_level);
  lose_last_block(disk);
  EXPECT_EQ(disk.ask(IoRequest::Kind::write, block, tail - limits::sector_size), Status::io_error);
}

TEST(VdiEnd, ThePaddingIsRemovedWhenTheVdiGrows) {
  SparseDisk disk(trim_level);
  lose_last_block(disk);
  std::vector<std::size_t> sent;
  disk.before_reply = [&](const Request& request, peer::ObjectReply& reply) {
    if (!is_change(request)) return true;
    if (sent.empty() || sent.back() != total_size(request.payload)) sent.push_back(total_size(request.payload));
    if (sent.size() == 1) reply.status = Status::damaged;
    if (sent.size() != 2) return true;
    disk.relabel("a", 2 * block);
    reply.status = Status::behind;  // the owner peers, and sends the write again
    return true;
  };
  EXPECT_EQ(disk.ask(IoRequest::Kind::write, block, tail), Status::ok);
  EXPECT_EQ(sent, (std::vector<std::size_t>{tail, block, tail}));
}

TEST(VdiEnd, AWriteOfAnObjectsShortLastStripeReadsNothing) {
  replication::Object object;
  object.redundancy = {3, 1};
  replication::Op write;
  write.kind = replication::Op::Kind::write;
  write.offset = limits::object_size - block;
  write.length = block;
  const auto io = replication::coded::plan(object, write, false);  // no strip is readable
  ASSERT_TRUE(io);
  EXPECT_TRUE(io->new_parity && io->parts.empty());
}

}  // namespace sd::vdi_end_test
