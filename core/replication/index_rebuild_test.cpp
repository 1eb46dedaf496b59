#include "core/replication/index_rebuild.hpp"

#include "core/base/codec.hpp"
#include "core/peer/listing.hpp"
#include "core/replication/peering_bench_test.hpp"

namespace sd::replication::index_rebuild_test {

using Kind = IndexEntry::Kind;
using RequestOp = peer::ObjectRequest::Op;

// The surviving index has a tombstone. Nodes 1 and 2 have a strip that they list without a version.
Kind rebuilt_entry(const std::function<void(peer::ObjectReply& strip, std::uint64_t index_written_at)>& describe) {
  peering_bench_test::PeeringBench bench({2, 1});
  Context& context = bench.context();
  const auto reply_to = [&](NodeId node, const peer::ObjectRequest& request) {
    peer::ObjectReply reply = bench.copy_at(1);
    std::string bytes;
    Writer writer(bytes);
    peer::Listing listing;
    if (node <= 2) listing.objects.push_back({Oid::data(context.vid, 0), static_cast<std::uint8_t>(node), {}});
    if (request.op == RequestOp::list) bytes = peer::encode_listing(listing);
    if (request.op == RequestOp::read) IndexEntry{Kind::tombstone}.encode(writer, context.vid);
    if (request.op == RequestOp::query) describe(reply, bench.generation());
    if (!bytes.empty()) reply.payload.push_back(context.pool.copy_of(bytes));
    return reply;
  };
  IndexRebuild rebuild(context, Oid::index_object(context.vid, 0), NodeId{3});
  for (ActingSet nodes = rebuild.next_step(); !nodes.empty(); nodes = rebuild.next_step())
    for (const NodeId node : nodes) EXPECT_TRUE(rebuild.on_reply(node, reply_to(node, rebuild.request_for(node, 1))));
  Reader entries(rebuild.entries());
  return IndexEntry::decode(entries, context.vid).kind;
}

void set_pending(peer::ObjectReply& strip, std::uint64_t log_index) {
  strip.version = {Version::generation_of(log_index, 0), 1};
  strip.pending = {{strip.version.generation, 2}};
}

TEST(IndexRebuild, NamesPendingStripsThatWereWrittenAfterATrim) {
  EXPECT_EQ(rebuilt_entry([](auto& strip, std::uint64_t trimmed_at) { set_pending(strip, trimmed_at + 1); }),
            Kind::own);
}

TEST(IndexRebuild, DoesNotNamePendingStripsThatHaveMissedATrim) {
  EXPECT_EQ(rebuilt_entry([](auto& strip, std::uint64_t trimmed_at) { set_pending(strip, trimmed_at - 1); }),
            Kind::tombstone);
}

TEST(IndexRebuild, NamesStripsWhoseVersionIsLost) {
  const auto ruin = [](peer::ObjectReply& strip, std::uint64_t /*trimmed_at*/) {
    strip.version = {};
    strip.incomplete = true;
  };
  EXPECT_EQ(rebuilt_entry(ruin), Kind::own);
}

}  // namespace sd::replication::index_rebuild_test
