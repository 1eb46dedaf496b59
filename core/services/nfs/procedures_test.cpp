// Calls as clients send them, byte for byte: records, credentials, handles, listings, and what comes back.
#include "core/services/nfs/procedures.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "core/base/random.hpp"
#include "core/services/nfs/mount.hpp"
#include "core/services/nfs/record.hpp"
#include "core/services/nfs/test_support.hpp"
#include "core/services/nfs/tree.hpp"

namespace sd::nfs {
namespace procedures_test {

std::span<const std::byte> bytes(const std::string& text) { return std::as_bytes(std::span(text)); }

TEST(Handle, IsTakenOnlyAsItWasGiven) {
  const SipKey key{1, 2};
  const std::string handle = encode_handle({7, 99}, key);
  EXPECT_EQ(decode_handle(bytes(handle), key), (Handle{7, 99}));
  EXPECT_FALSE(decode_handle(bytes(handle), {1, 3}));
  for (std::size_t i = 0; i < handle.size(); ++i) {
    std::string forged = handle;
    forged[i] ^= 1;
    EXPECT_FALSE(decode_handle(bytes(forged), key)) << i;
  }
  EXPECT_FALSE(decode_handle(bytes(handle + "x"), key));
  EXPECT_FALSE(decode_handle({}, key));
}

TEST(Record, ArrivesWholeHoweverItIsCut) {
  std::string stream;
  XdrWriter out(stream);
  std::vector<std::string> sent;
  for (const std::size_t size : {1u, 4u, 1000u, 100'000u, 3u}) {
    sent.push_back(std::string(size, static_cast<char>('a' + sent.size())));
    for (std::size_t at = 0; at < size;) {  // in fragments that grow
      const std::size_t n = std::min(size - at, 1 + 3 * at);
      out.u32(static_cast<std::uint32_t>(n) | (at + n == size ? last_fragment : 0));
      out.raw(std::string_view(sent.back()).substr(at, n));
      at += n;
    }
  }
  for (const std::size_t piece : {std::size_t{1}, std::size_t{7}, std::size_t{5000}, stream.size()}) {
    BufferPool pool;
    std::vector<Slice> records;
    RecordReader reader(pool, 100'000);
    for (std::string_view rest = stream; !rest.empty();) {
      const auto buffer = reader.receive_buffer();
      const std::size_t n = std::min({buffer.size(), rest.size(), piece});
      ASSERT_GT(n, 0u);
      std::memcpy(buffer.data(), rest.data(), n);
      ASSERT_TRUE(reader.on_received(n, records));
      rest.remove_prefix(n);
    }
    ASSERT_EQ(records.size(), sent.size()) << piece;
    for (std::size_t i = 0; i < sent.size(); ++i) EXPECT_EQ(records[i].text(), sent[i]) << piece;
  }
}

TEST(Record, ThatIsTooLongEndsTheStreamBeforeItTakesMemory) {
  BufferPool pool;
  std::vector<Slice> records;
  RecordReader reader(pool, 1000);
  std::string header;
  XdrWriter(header).u32(last_fragment | 1001);
  std::memcpy(reader.receive_buffer().data(), header.data(), 4);
  EXPECT_FALSE(reader.on_received(4, records));
  EXPECT_TRUE(reader.receive_buffer().empty());
}

// A client that speaks with the procedures.
struct Client {
  Client() {
    root = store.make_root(1);
    exports.key = {5, 6};
    exports.all.push_back({.filesystem = 1, .name = "home", .root = root, .squash_root = false});
  }
  std::string head(std::uint32_t program, std::uint32_t procedure, std::uint32_t groups = 1) {
    std::string call, credentials;
    XdrWriter auth(credentials);
    auth.u32(0);
    auth.opaque("host");
    auth.u32(uid);
    auth.u32(uid);
    auth.u32(groups);
    for (std::uint32_t i = 0; i < groups; ++i) auth.u32(100 + i);
    XdrWriter out(call);
    for (const std::uint32_t word : {xid, 0u, 2u, program, 3u, procedure, 1u}) out.u32(word);
    out.opaque(credentials);
    out.u32(0);
    out.u32(0);
    return call;
  }
  std::string send(const std::string& record) {
    auto parsed = parse_call(bytes(record));
    if (!parsed.call) return parsed.rejection;
    if (parsed.call->program == mount_program) return mounts.answer(*parsed.call, bytes(record), store, exports, from);
    return Procedures(store, exports, from, {now, 0}).answer(*parsed.call, bytes(record));
  }
  // The results of a procedure whose arguments `put` writes. Fails the test if there are none.
  template <typename F>
  std::string call(Procedure procedure, F&& put) {
    ++xid;
    std::string record = head(nfs_program, static_cast<std::uint32_t>(procedure));
    XdrWriter out(record);
    put(out);
    last = record;
    const std::string reply = send(record);
    EXPECT_GE(reply.size(), 24u);
    EXPECT_EQ(XdrReader(std::string_view(reply).substr(20)).u32(), 0u) << "not accepted";
    return reply.substr(24);
  }
  static Error status(const std::string& results) { return static_cast<Error>(XdrReader(results).u32()); }
  std::string handle() const { return encode_handle({1, root}, exports.key); }
  Error create(const std::string& name) {
    return status(call(Procedure::create, [&](XdrWriter& out) {
      out.opaque(handle());
      out.opaque(name);
      for (int i = 0; i < 7; ++i) out.u32(0);  // unchecked, and nothing wanted
    }));
  }

  test::MemoryStore store;
  Exports exports;
  Mounts mounts;
  Endpoint from = Endpoint::v4(10, 0, 0, 1, 900);
  std::uint64_t root = 0;
  std::uint32_t xid = 0, uid = 0, now = 1000;
  std::string last;
};

TEST(Call, WithSeventeenGroupsOrAStrangeFlavourIsRejected) {
  Client client;
  EXPECT_EQ(client.send(client.head(nfs_program, 0, 16)).size(), 24u);
  const std::string rejected = client.send(client.head(nfs_program, 0, 17));
  XdrReader in(rejected);
  in.u32();
  EXPECT_EQ(in.u32(), 1u);  // a reply,
  EXPECT_EQ(in.u32(), 1u);  // denied,
  EXPECT_EQ(in.u32(), 1u);  // for its credentials,
  EXPECT_EQ(in.u32(), 1u);  // which are bad
  EXPECT_TRUE(in.complete());
  EXPECT_TRUE(client.send("\x01\x02").empty()) << "no call at all: the stream is closed";
}

TEST(Mount, GivesTheRootToThoseWhoMayHaveIt) {
  Client client;
  const auto mount = [&](const std::string& path) {
    std::string record = client.head(mount_program, 1);
    XdrWriter(record).opaque(path);
    return client.send(record).substr(24);
  };
  const std::string found = mount("/home");
  XdrReader in(found);
  EXPECT_EQ(in.u32(), 0u);
  EXPECT_EQ(in.text(64), client.handle());
  EXPECT_EQ(Client::status(mount("/other")), Error::noent);
  client.exports.all[0].clients = {*parse_network("10.1.0.0/16")};
  EXPECT_EQ(Client::status(mount("/home")), Error::acces);
  client.exports.all[0].clients = {*parse_network("10.1.0.0/16"), *parse_network("10.0.0.0/30")};
  EXPECT_EQ(Client::status(mount("/home")), Error::ok);
}

TEST(Mount, FollowsLinksThatLeadOnFromWhereTheyAre) {
  Client client;
  const Caller user{.uid = 7, .gid = 7, .groups = {}};
  Tree tree(client.store, user, {});
  const auto make = [&](std::uint64_t directory, std::string_view name, Type type, const std::string& target = {}) {
    Inode like;
    like.type = type;
    like.target = target;
    return tree.create(*client.store.load(directory), name, like, {})->id;
  };
  make(make(client.root, "a", Type::directory), "b", Type::directory);
  make(client.root, "there", Type::link, "a");
  make(client.root, "inside", Type::link, "there/../there/b");
  make(client.root, "round", Type::link, "round");
  make(client.root, "elsewhere", Type::link, "/a");
  const auto mount = [&](const std::string& path) {
    std::string record = client.head(mount_program, 1);
    XdrWriter(record).opaque(path);
    return client.send(record).substr(24);
  };
  EXPECT_EQ(mount("/home/there/b"), mount("/home/a/b"));
  EXPECT_EQ(mount("/home/inside"), mount("/home/a/b"));
  EXPECT_EQ(Client::status(mount("/home/there/b")), Error::ok);
  EXPECT_EQ(Client::status(mount("/home/round")), Error::noent);
  EXPECT_EQ(Client::status(mount("/home/elsewhere")), Error::noent);
}

TEST(Network, IsReadAsPeopleWriteIt) {
  for (const auto& [text, shown] : std::map<std::string, std::string>{
           {"10.0.0.0/8", "10.0.0.0/8"}, {"10.1.2.3", "10.1.2.3"}, {"fd00::/8", "fd00::/8"}, {"fe80::1", "fe80::1"}}) {
    const auto network = parse_network(text);
    ASSERT_TRUE(network) << text;
    EXPECT_EQ(to_string(*network), shown);
  }
  for (const char* text : {"", "10.0.0", "10.0.0.0.0", "10.0.0.256", "10.0.0.0/33", "x", "1:2", ":::", "/8"})
    EXPECT_FALSE(parse_network(text)) << text;
}

TEST(Procedures, WhatMustNotBeDoneTwiceIsDoneOnce) {
  Client client;
  ASSERT_EQ(client.create("f"), Error::ok);
  const auto remove = [&](std::string_view name) {
    return client.call(Procedure::remove, [&](XdrWriter& out) {
      out.opaque(client.handle());
      out.opaque(name);
    });
  };
  const std::string removed = remove("f");
  EXPECT_EQ(Client::status(removed), Error::ok);
  EXPECT_EQ(client.send(client.last).substr(24), removed) << "the same call again has the same reply";
  EXPECT_EQ(Client::status(remove("f")), Error::noent) << "another call has its own";
  client.now += 1000;
  ASSERT_EQ(client.create("f"), Error::ok);
  client.xid = 1;
  EXPECT_EQ(Client::status(remove("f")), Error::ok) << "long after, the number of a call means another call";
}

TEST(Procedures, HandlesThatAreForgedOrGoneAreTold) {
  Client client;
  const auto getattr = [&](const std::string& handle) {
    return Client::status(client.call(Procedure::getattr, [&](XdrWriter& out) { out.opaque(handle); }));
  };
  EXPECT_EQ(getattr(client.handle()), Error::ok);
  EXPECT_EQ(getattr(encode_handle({1, client.root}, {0, 0})), Error::badhandle);
  EXPECT_EQ(getattr(encode_handle({1, 12345}, client.exports.key)), Error::stale);
  EXPECT_EQ(getattr(encode_handle({2, client.root}, client.exports.key)), Error::stale);
  EXPECT_EQ(getattr(""), Error::badhandle);
  client.exports.all[0].read_only = true;
  EXPECT_EQ(client.create("f"), Error::rofs);
  client.exports.all[0] = {.filesystem = 1, .name = "home", .root = client.root, .squash_root = true};
  EXPECT_EQ(client.create("f"), Error::ok);
  EXPECT_EQ(client.store.inodes.rbegin()->second.uid, nobody);
}

// Lists in pages of any size, with or without attributes; names that are there all the time come exactly once, whatever
// happens to others between the pages.
TEST(Procedures, ListingsAreWholeWhileTheDirectoryChanges) {
  Random random(1);
  for (const bool plus : {false, true}) {
    Client client;
    std::set<std::string> stays;
    for (int i = 0; i < 300; ++i) {
      const std::string name = (i % 3 == 0 ? "goes" : "stays") + std::to_string(i);
      ASSERT_EQ(client.create(name), Error::ok);
      if (i % 3 != 0) stays.insert(name);
    }
    std::multiset<std::string> seen;
    std::uint64_t cookie = 0, verifier = 0;
    for (bool end = false; !end;) {
      const auto limit = static_cast<std::uint32_t>(500 + random.below(5000));
      const std::string page = client.call(plus ? Procedure::readdirplus : Procedure::readdir, [&](XdrWriter& out) {
        out.opaque(client.handle());
        out.u64(cookie);
        out.u64(verifier);
        out.u32(limit);
        if (plus) out.u32(limit);
      });
      ASSERT_LE(page.size(), limit);
      XdrReader in(page);
      ASSERT_EQ(in.u32(), 0u);
      ASSERT_TRUE(in.boolean());
      in.bytes(84);
      verifier = in.u64();
      std::size_t count = 0;
      for (; in.boolean(); ++count) {
        in.u64();
        seen.insert(std::string(in.text(255)));
        cookie = in.u64();
        if (!plus) continue;
        ASSERT_TRUE(in.boolean());
        in.bytes(84);
        ASSERT_TRUE(in.boolean());
        EXPECT_EQ(in.text(64).size(), 24u);
      }
      end = in.boolean();
      ASSERT_TRUE(in.complete());
      ASSERT_TRUE(count > 0 || end);
      client.call(Procedure::remove, [&](XdrWriter& out) {
        out.opaque(client.handle());
        out.opaque("goes" + std::to_string(3 * random.below(100)));
      });
    }
    for (const std::string& name : stays) EXPECT_EQ(seen.count(name), 1u) << name;
    EXPECT_EQ(seen.count("."), 1u);
    EXPECT_EQ(seen.count(".."), 1u);
    const auto elsewhere = client.call(Procedure::readdir, [&](XdrWriter& out) {
      out.opaque(client.handle());
      out.u64(cookie);
      out.u64(verifier + 1);
      out.u32(4096);
    });
    EXPECT_EQ(Client::status(elsewhere), Error::bad_cookie);
  }
}

// Every procedure with arguments cut off at each byte: garbage, or an answer; nothing is done in half.
TEST(Procedures, ArgumentsThatAreCutOffAreGarbage) {
  Client client;
  ASSERT_EQ(client.create("f"), Error::ok);
  const std::string whole = client.last;
  const std::size_t arguments = parse_call(bytes(whole)).call->arguments_at;
  const std::size_t before = client.store.inodes.size();
  for (std::size_t size = arguments; size < whole.size(); ++size) {
    const std::string reply = client.send(whole.substr(0, size));
    EXPECT_EQ(XdrReader(std::string_view(reply).substr(20)).u32(), 4u) << size;
  }
  EXPECT_EQ(client.store.inodes.size(), before);
}

}  // namespace procedures_test
}  // namespace sd::nfs
