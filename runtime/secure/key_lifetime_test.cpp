// A channel never sends more under one key than its limit allows. The other end is plain OpenSSL.
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "runtime/secure/authority.hpp"
#include "runtime/secure/channel.hpp"

namespace sd::secure {
namespace key_lifetime_test {

constexpr std::size_t records_per_key = 4, full_record = 16384;

class KeyLifetime : public ::testing::Test {
 protected:
  ~KeyLifetime() override {
    SSL_free(client);
    SSL_CTX_free(context);
  }

  void connect(int version, const char* ciphers = "DEFAULT") {
    std::string directory = std::filesystem::temp_directory_path() / "sheepdog-lifetime-XXXXXX";
    ASSERT_NE(::mkdtemp(directory.data()), nullptr);
    Request request;
    request.role = access::Role::node;
    request.name = "node";
    request.days = 30;
    const std::string issued = Authority::create(directory + "/ca", 100).value().issue(request).value();
    server.emplace(Keys::load_open(issued + "/server-cert.pem", issued + "/server-key.pem").value(),
                   Channel::Side::open_server, pool, records_per_key);
    std::filesystem::remove_all(directory);

    SSL_set_max_proto_version(client, version);
    SSL_set_cipher_list(client, ciphers);
    SSL_set_bio(client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_app_data(client, this);
    SSL_set_msg_callback(client, on_message);
    SSL_set_connect_state(client);
    for (int round = 0; round < 4; ++round) {
      SSL_do_handshake(client);
      to_server();
      server->advance();
      to_client();
    }
    ASSERT_EQ(server->state(), Channel::State::open) << server->reason();
  }

  static void on_message(int sent, int, int type, const void* bytes, std::size_t, SSL* ssl, void*) {
    if (!sent && type == SSL3_RT_HANDSHAKE && *static_cast<const unsigned char*>(bytes) == SSL3_MT_KEY_UPDATE)
      ++static_cast<KeyLifetime*>(SSL_get_app_data(ssl))->updates;
  }

  void to_server(int most = 30000) {
    const int n = BIO_read(SSL_get_wbio(client), server->receive_buffer().data(), most);
    server->received(static_cast<std::size_t>(std::max(n, 0)));
  }
  void to_client() {
    const auto bytes = server->output();
    BIO_write(SSL_get_rbio(client), bytes.data(), static_cast<int>(bytes.size()));
    server->sent(bytes.size());
  }
  // Whether a record of that size from the server reaches the client intact.
  bool delivers(std::size_t size) {
    const std::string text(size, static_cast<char>(++records));
    if (server->write(std::as_bytes(std::span(text))) != size) return false;
    to_client();
    std::string got(size, '\0');
    return SSL_read(client, got.data(), static_cast<int>(size)) == static_cast<int>(size) && got == text;
  }

  BufferPool pool;
  std::optional<Channel> server;
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  SSL* client = SSL_new(context);
  std::size_t records = 0, updates = 0;
};

TEST_F(KeyLifetime, Tls13UpdatesTheKeyAtTheLimit) {
  ASSERT_NO_FATAL_FAILURE(connect(TLS1_3_VERSION));
  for (std::size_t i = 0; i < 5 * records_per_key; ++i) {
    ASSERT_TRUE(delivers(i % 2 == 0 ? full_record : 1)) << server->reason();
    EXPECT_EQ(updates, i / records_per_key);
  }
}

TEST_F(KeyLifetime, AnUpdateDoesNotDisturbARecordThatHasArrivedInPart) {
  ASSERT_NO_FATAL_FAILURE(connect(TLS1_3_VERSION));
  const std::string request(300, 'r');
  ASSERT_EQ(SSL_key_update(client, SSL_KEY_UPDATE_REQUESTED), 1);
  ASSERT_EQ(SSL_write(client, request.data(), 300), 300);
  std::string got;
  while (BIO_pending(SSL_get_wbio(client)) > 0) {
    to_server(3);
    std::byte buffer[100];
    while (const std::size_t n = server->read(buffer)) got.append(reinterpret_cast<const char*>(buffer), n);
    ASSERT_TRUE(delivers(10)) << server->reason();
  }
  EXPECT_EQ(got, request);
  EXPECT_GE(updates, (records - 1) / records_per_key);
}

TEST_F(KeyLifetime, Tls12WithAesEndsAtTheLimit) {
  ASSERT_NO_FATAL_FAILURE(connect(TLS1_2_VERSION, "AESGCM"));
  for (std::size_t i = 0; i < records_per_key; ++i) ASSERT_TRUE(delivers(full_record));
  EXPECT_FALSE(delivers(1));
  EXPECT_EQ(server->state(), Channel::State::failed);
  EXPECT_NE(server->reason().find("TLS 1.2"), std::string::npos) << server->reason();
}

TEST_F(KeyLifetime, Tls12IsNotEndedEarlyBySmallRecords) {
  ASSERT_NO_FATAL_FAILURE(connect(TLS1_2_VERSION, "AESGCM"));
  for (std::size_t i = 0; i < 100 * records_per_key; ++i) ASSERT_TRUE(delivers(16));
}

TEST_F(KeyLifetime, Tls12WithChaChaHasNoLimit) {
  ASSERT_NO_FATAL_FAILURE(connect(TLS1_2_VERSION, "CHACHA20"));
  for (std::size_t i = 0; i < 3 * records_per_key; ++i) ASSERT_TRUE(delivers(full_record));
}

}  // namespace key_lifetime_test
}  // namespace sd::secure
