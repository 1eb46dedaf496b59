// Keys, certificates and channels with each other: who is believed, who is not, and what each side is told.
#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstring>
#include <filesystem>

#include "runtime/secure/authority.hpp"
#include "runtime/secure/channel.hpp"
#include "runtime/secure/key_file.hpp"
#include "runtime/secure/packet_seal.hpp"

namespace sd::secure {
namespace secure_test {

using access::Role;

class SecureTest : public ::testing::Test {
 protected:
  SecureTest() {
    std::string pattern = std::filesystem::temp_directory_path() / "sheepdog-secure-XXXXXX";
    directory = ::mkdtemp(pattern.data());
  }
  ~SecureTest() override { std::filesystem::remove_all(directory); }

  std::string at(const std::string& name) const { return directory + "/" + name; }
  std::string key_file(const std::string& name, const std::vector<SharedKey>& keys) const {
    const auto written = write_key_file(at(name), keys, true);
    EXPECT_TRUE(written) << written.error();
    return at(name);
  }
  static std::shared_ptr<const Keys> load(const KeyPaths& paths) {
    auto keys = Keys::load(paths);
    EXPECT_TRUE(keys) << keys.error();
    return keys ? *keys : nullptr;
  }
  std::shared_ptr<const Keys> shared(const std::vector<SharedKey>& keys) { return load({key_file("keys", keys), ""}); }
  std::shared_ptr<const Keys> certificate(Authority& authority, Role role, const std::string& name, int days = 30) {
    Request request;
    request.role = role;
    request.name = name;
    request.days = days;
    const auto issued = authority.issue(request);
    EXPECT_TRUE(issued) << issued.error();
    return issued ? load({"", *issued}) : nullptr;
  }

  // Both ends, until nothing moves any more. `step`: so many bytes at a time.
  void connect(std::shared_ptr<const Keys> server_keys, std::shared_ptr<const Keys> client_keys,
               std::size_t step = SIZE_MAX) {
    client.emplace(std::move(client_keys), Channel::Side::client, pool);
    server.emplace(std::move(server_keys), Channel::Side::server, pool);
    for (bool moved = true; moved;) {
      client->advance();
      server->advance();
      moved = carry(*client, *server, step);
      server->advance();
      moved |= carry(*server, *client, step);
    }
    std::byte none[1];
    if (client->state() == Channel::State::open) client->read(none);  // what the server says last
  }
  static bool carry(Channel& from, Channel& to, std::size_t step) {
    const auto bytes = from.output();
    const auto room = to.receive_buffer();
    const std::size_t n = std::min({bytes.size(), room.size(), step});
    if (n == 0) return false;
    std::memcpy(room.data(), bytes.data(), n);
    from.sent(n);
    to.received(n);
    return true;
  }
  void expect_refused(const std::string& at_server, const std::string& at_client) {
    EXPECT_EQ(server->state(), Channel::State::failed);
    EXPECT_NE(server->reason().find(at_server), std::string::npos) << server->reason();
    EXPECT_EQ(client->state(), Channel::State::failed);
    EXPECT_NE(client->reason().find(at_client), std::string::npos) << client->reason();
  }

  std::string directory;
  BufferPool pool;
  std::optional<Channel> client, server;
};

TEST_F(SecureTest, TheClusterKeyIsBelievedByBothSides) {
  const auto key = *make_cluster_key(1);
  for (const std::size_t step : {std::size_t{1}, std::size_t{100}, SIZE_MAX}) {
    connect(shared({key}), shared({key}), step);
    ASSERT_EQ(server->state(), Channel::State::open) << server->reason();
    ASSERT_EQ(client->state(), Channel::State::open) << client->reason();
    EXPECT_EQ(server->other_end().role, Role::cluster);
    EXPECT_EQ(client->other_end().role, Role::cluster);
    EXPECT_EQ(server->other_end().channel, client->other_end().channel);
    EXPECT_NE(server->other_end().channel, access::Binding{});
  }
}

TEST_F(SecureTest, BytesArriveAsTheyWereHoweverTheyAreCut) {
  const auto key = *make_cluster_key(1);
  for (const std::size_t step : {std::size_t{777}, SIZE_MAX}) {
    connect(shared({key}), shared({key}));
    OutQueue queue(pool);
    std::string sent, got;
    for (int i = 0; i < 40; ++i) {
      std::string piece(i % 3 == 0 ? 100'000 : 20, static_cast<char>('a' + i % 26));
      queue.append_copy(piece);
      sent += piece;
    }
    std::byte buffer[5000];
    while (got.size() < sent.size()) {
      client->write(queue);
      const bool moved = carry(*client, *server, step);
      const std::size_t before = got.size();
      while (const std::size_t n = server->read(buffer)) got.append(reinterpret_cast<const char*>(buffer), n);
      ASSERT_TRUE(moved || got.size() > before) << "nothing moves any more, after " << got.size() << " bytes";
      ASSERT_EQ(server->state(), Channel::State::open);
    }
    EXPECT_EQ(got, sent);
  }
  client->say_goodbye();
  carry(*client, *server, SIZE_MAX);
  std::byte none[1];
  EXPECT_EQ(server->read(none), 0u);
  EXPECT_EQ(server->state(), Channel::State::ended);
  // An NBD client says goodbye right after NBD_CMD_DISC, and then waits for the replies that are still due.
  EXPECT_EQ(server->write(std::span<const std::byte>(none)), 1u);
  carry(*server, *client, SIZE_MAX);
  EXPECT_EQ(client->read(none), 1u);
}

TEST_F(SecureTest, AnIdleChannelKeepsNoBuffer) {
  const auto key = *make_cluster_key(1);
  connect(shared({key}), shared({key}));
  std::byte none[1];
  server->read(none);
  client->read(none);
  EXPECT_EQ(pool.outstanding(), 0u);
}

TEST_F(SecureTest, AKeyMadeFromTheClusterKeyNamesItsHolder) {
  const auto cluster = *make_cluster_key(1);
  connect(shared({cluster}), shared({derived_key(cluster, Role::client, "vm1")}));
  ASSERT_EQ(server->state(), Channel::State::open) << server->reason();
  EXPECT_EQ(access::to_string(server->other_end()), "client vm1");
  EXPECT_EQ(client->other_end().role, Role::cluster);
}

TEST_F(SecureTest, AnotherKeyIsRefused) {
  const auto key = *make_cluster_key(1), other = *make_cluster_key(1);
  connect(shared({key}), shared({other}));
  expect_refused("no trusted key", "rejected our key");
  SharedKey forged = other;
  forged.name = key.name;
  connect(shared({key}), shared({forged}));
  expect_refused("a different secret", "");
}

TEST_F(SecureTest, TwoKeysAreBelievedWhileOneIsChanged) {
  std::string told;
  std::vector<std::vector<SharedKey>> steps = {{*make_cluster_key(1)}};
  for (int i = 0; i < 3; ++i) {
    auto next = rotated(steps.back(), told);
    ASSERT_TRUE(next) << next.error();
    steps.push_back(*next);
  }
  for (std::size_t i = 1; i < steps.size(); ++i)
    for (const auto& [one, other] : {std::pair(i - 1, i), std::pair(i, i - 1)}) {
      connect(shared(steps[one]), shared(steps[other]));
      EXPECT_EQ(server->state(), Channel::State::open) << one << other << server->reason();
    }
  EXPECT_EQ(steps[3].size(), 1u);
  EXPECT_NE(steps[3][0].name, steps[0][0].name);
  connect(shared(steps[3]), shared(steps[0]));
  EXPECT_EQ(server->state(), Channel::State::failed);
  EXPECT_FALSE(rotated({derived_key(steps[0][0], Role::client, "a")}, told));
}

TEST_F(SecureTest, CertificatesProveRoleNameAndNode) {
  auto authority = Authority::create(at("ca"), 100);
  ASSERT_TRUE(authority) << authority.error();
  const auto node = certificate(*authority, Role::node, "rack1");
  for (const Role role : {Role::client, Role::monitor, Role::admin, Role::node}) {
    connect(node, certificate(*authority, role, "holder"));
    ASSERT_EQ(server->state(), Channel::State::open) << server->reason();
    ASSERT_EQ(client->state(), Channel::State::open) << client->reason();
    EXPECT_EQ(server->other_end().role, role);
    EXPECT_EQ(server->other_end().name, "holder");
    EXPECT_EQ(server->other_end().node != 0, role == Role::node);
    EXPECT_EQ(client->other_end().node, node->self().node);
  }
}

TEST_F(SecureTest, OnlyNodesServe) {
  auto authority = Authority::create(at("ca"), 100);
  connect(certificate(*authority, Role::admin, "alice"), certificate(*authority, Role::admin, "bob"));
  EXPECT_EQ(client->state(), Channel::State::failed);
}

TEST_F(SecureTest, WhatIsRevokedExpiredOrOfAnotherRootIsRefused) {
  auto authority = Authority::create(at("ca"), 100), other = Authority::create(at("other"), 100);
  const auto node = certificate(*authority, Role::node, "rack1");
  const auto alice = certificate(*authority, Role::admin, "alice");
  connect(node, certificate(*other, Role::admin, "alice"));
  EXPECT_EQ(client->state(), Channel::State::failed);
  EXPECT_NE(client->reason().find("certificate"), std::string::npos) << client->reason();

  connect(node, alice);
  ASSERT_EQ(server->state(), Channel::State::open);
  EXPECT_TRUE(server->believed_by(*node));
  EXPECT_EQ(authority->revoke("alice").value_or(0), 1u);
  EXPECT_FALSE(node->files_changed());
  std::filesystem::copy_file(at("ca/ca-crl.pem"), at("ca/rack1/ca-crl.pem"),
                             std::filesystem::copy_options::overwrite_existing);
  EXPECT_TRUE(node->files_changed());
  const auto informed = load({"", at("ca/rack1")});
  EXPECT_FALSE(server->believed_by(*informed)) << "a connection that was there before";
  connect(informed, alice);
  expect_refused("revoked", "revoked");
  connect(informed, node);
  EXPECT_EQ(server->state(), Channel::State::open) << "others are not concerned: " << server->reason();
}

TEST_F(SecureTest, ARootIsChangedWhileEverythingRuns) {
  auto authority = Authority::create(at("ca"), 100);
  const auto old_node = certificate(*authority, Role::node, "rack1");
  const auto old_client = certificate(*authority, Role::client, "vm1");
  ASSERT_TRUE(authority->begin_rotation(100));
  EXPECT_FALSE(authority->begin_rotation(100));
  for (const char* who : {"rack1", "vm1"})
    for (const char* file : {"ca-cert.pem", "ca-crl.pem"})
      std::filesystem::copy_file(at("ca/") + file, at("ca/") + who + "/" + file,
                                 std::filesystem::copy_options::overwrite_existing);
  const auto told_node = load({"", at("ca/rack1")}), told_client = load({"", at("ca/vm1")});
  const auto new_client = certificate(*authority, Role::client, "vm2");
  for (const auto& who : {told_client, new_client}) {
    connect(told_node, who);
    EXPECT_EQ(server->state(), Channel::State::open) << server->reason();
  }
  const auto new_node = certificate(*authority, Role::node, "rack2");
  connect(new_node, told_client);
  EXPECT_EQ(server->state(), Channel::State::open) << server->reason();
  ASSERT_TRUE(authority->end_rotation());
  const auto last = certificate(*authority, Role::node, "rack2");
  connect(last, told_client);
  EXPECT_EQ(server->state(), Channel::State::failed);
  connect(last, new_client);
  EXPECT_EQ(server->state(), Channel::State::open) << server->reason();
  EXPECT_EQ(Authority::open(at("ca"))->issued().size(), authority->issued().size());
}

TEST_F(SecureTest, OldVersionsAreRefused) {
  const auto keys = shared({*make_cluster_key(1)});
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  SSL_CTX_set_security_level(context, 0);
  SSL_CTX_set_min_proto_version(context, TLS1_1_VERSION);
  SSL_CTX_set_max_proto_version(context, TLS1_1_VERSION);
  SSL* old = SSL_new(context);
  BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());
  SSL_set_bio(old, in, out);
  SSL_set_connect_state(old);
  SSL_do_handshake(old);
  Channel channel(keys, Channel::Side::server, pool);
  const auto room = channel.receive_buffer();
  const int n = BIO_read(out, room.data(), static_cast<int>(room.size()));
  ASSERT_GT(n, 0);
  channel.received(static_cast<std::size_t>(n));
  EXPECT_EQ(channel.advance(), Channel::State::failed);
  EXPECT_NE(channel.reason().find("version"), std::string::npos) << channel.reason();
  EXPECT_FALSE(channel.output().empty()) << "the other side is told";
  SSL_free(old);
  SSL_CTX_free(context);
}

TEST_F(SecureTest, FilesAreCheckedWhenTheyAreLoaded) {
  const auto complaint = [](const KeyPaths& paths) {
    const auto keys = Keys::load(paths);
    return keys ? std::string() : keys.error();
  };
  const std::string path = key_file("keys", {*make_cluster_key(1)});
  ::chmod(path.c_str(), 0644);
  EXPECT_NE(complaint({path, ""}).find("chmod 600"), std::string::npos);
  EXPECT_NE(complaint({at("none"), ""}).find("cannot read"), std::string::npos);
  EXPECT_NE(complaint({"", directory}).find("ca-cert.pem"), std::string::npos);
  ASSERT_TRUE(write_file(at("odd"), "client.vm1.1-9f:123\n", 0600, false));
  EXPECT_NE(complaint({at("odd"), ""}).find("line 1"), std::string::npos);
  auto authority = Authority::create(at("ca"), 100);
  const auto soon = certificate(*authority, Role::node, "rack1", 10);
  EXPECT_EQ(soon->expiring(std::time(nullptr), 30).size(), 1u);
  EXPECT_EQ(soon->expiring(std::time(nullptr), 5).size(), 0u);
  EXPECT_EQ(soon->expiring(std::time(nullptr), 200).size(), 2u) << "the root too";
}

// --- Sealed packets

// `number` and `head` in the clear; what follows is sealed.
std::string close(datagram::Seal& seal, std::uint64_t number, std::string_view text, BufferPool& pool) {
  std::string sealed(text.size() + datagram::seal_proof_size, '\0');
  const Slice rest = pool.copy_of(text.substr(text.size() / 3));
  seal.close(number, "head", text.substr(0, text.size() / 3), {&rest, rest.empty() ? 0u : 1u},
             std::as_writable_bytes(std::span(sealed)));
  return sealed;
}

std::optional<std::string> open(datagram::Seal& seal, std::uint64_t number, const std::string& sealed,
                                std::string_view head = "head") {
  std::string text(sealed.size() - datagram::seal_proof_size, '\0');
  const bool good = seal.open(number, head, std::as_bytes(std::span(sealed)), std::as_writable_bytes(std::span(text)));
  return good ? std::optional(text) : std::nullopt;
}

TEST_F(SecureTest, PacketsOpenAtTheOtherEndOfTheirChannelOnly) {
  const SharedKey key = *make_cluster_key(1);
  connect(shared({key}), shared({key}));
  ASSERT_EQ(server->state(), Channel::State::open);
  const access::Binding channel = client->other_end().channel;
  ASSERT_EQ(channel, server->other_end().channel) << "both ends know it";
  const auto opener = new_packet_seal(server->other_end().channel, true), other = new_packet_seal(channel, false);
  EXPECT_EQ(opener->name(), other->name());
  const std::string text(5000, 'x');
  constexpr std::uint64_t later = std::uint64_t{1} << 40;  // another key by then
  for (const std::uint64_t number : {std::uint64_t{0}, std::uint64_t{1}, later, std::uint64_t{2}}) {
    const std::string sealed = close(*opener, number, text, pool);
    EXPECT_EQ(sealed.find("xxxx"), std::string::npos);
    EXPECT_EQ(open(*other, number, sealed), text);
    EXPECT_FALSE(open(*other, number + 1, sealed)) << "the number is proved";
    EXPECT_FALSE(open(*other, number, sealed, "heap")) << "so is the head";
    EXPECT_FALSE(open(*opener, number, sealed)) << "what is sent back to its sender";
    EXPECT_NE(close(*other, number, text, pool), sealed) << "each direction has a key of its own";
    for (std::size_t at = 0; at < sealed.size(); at += 97) {
      std::string damaged = sealed;
      damaged[at] = static_cast<char>(damaged[at] ^ 1);
      EXPECT_FALSE(open(*other, number, damaged));
    }
  }
  connect(shared({key}), shared({key}));
  EXPECT_NE(new_packet_seal(client->other_end().channel, false)->name(), other->name());
}

}  // namespace secure_test
}  // namespace sd::secure
