#include "runtime/secure/channel.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "core/base/codec.hpp"

namespace sd::secure {

namespace {

constexpr std::size_t in_size = 64u << 10, out_size = 128u << 10;
constexpr std::size_t max_record = 16u << 10;  // of plaintext
// What a record becomes, and room for answers that TLS gives by itself.
constexpr std::size_t record_room = max_record + 512 + 4096;

std::string_view explanation(int reason) {
  switch (reason) {
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_HTTP_REQUEST:
    case SSL_R_UNKNOWN_PROTOCOL: return "the peer does not use TLS version 1.2 or later";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
    case SSL_R_NO_SHARED_CIPHER: return "the peer presented no trusted key or certificate";
    case SSL_R_PSK_IDENTITY_NOT_FOUND: return "the peer presented an unknown key";
    case SSL_R_BINDER_DOES_NOT_VERIFY:
    case SSL_R_DIGEST_CHECK_FAILED: return "the peer's key has a known name but a different secret";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return "the peer rejected our certificate: its root is not in the peer's ca-cert.pem";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED: return "the peer rejected our certificate as revoked";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED: return "the peer rejected our certificate as expired";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN: return "the peer rejected our certificate";
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED: return "the peer rejected our key";
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION: return "the peer requires another TLS version";
    default: return {};
  }
}

}  // namespace

// OpenSSL's own memory keeps what it grew to, and is moved about when it is read in part.
const BIO_METHOD* Channel::memory() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "channel");
    BIO_meth_set_read_ex(made, take);
    BIO_meth_set_write_ex(made, put);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
    return made;
  }();
  return method;
}

int Channel::take(BIO* bio, char* to, std::size_t size, std::size_t* taken) {
  auto& channel = *static_cast<Channel*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  *taken = std::min(size, channel.in_end_ - channel.in_begin_);
  if (*taken == 0) {
    BIO_set_retry_read(bio);
    return 0;
  }
  std::memcpy(to, channel.in_.data() + channel.in_begin_, *taken);
  channel.in_begin_ += *taken;
  return 1;
}

int Channel::put(BIO* bio, const char* from, std::size_t size, std::size_t* put) {
  auto& channel = *static_cast<Channel*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (channel.out_.empty()) channel.out_ = channel.pool_->allocate(out_size);
  *put = std::min(size, channel.out_.size() - channel.out_end_);
  if (*put == 0) {
    BIO_set_retry_write(bio);
    return 0;
  }
  std::memcpy(channel.out_.mutable_data() + channel.out_end_, from, *put);
  channel.out_end_ += *put;
  return 1;
}

Channel::Channel(std::shared_ptr<const Keys> keys, Side side, BufferPool& pool, std::uint64_t records_per_key)
    : keys_(std::move(keys)), pool_(&pool), side_(side), key_limit_bytes_(records_per_key * max_record) {
  ssl_ = SSL_new(side != Side::client ? keys_->server_context() : keys_->client_context());
  BIO* bio = ssl_ ? BIO_new(memory()) : nullptr;
  if (!bio) {
    fail_because("out of memory for TLS");
    return;
  }
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_, bio, bio);
  if (side != Side::client)
    SSL_set_accept_state(ssl_);
  else
    SSL_set_connect_state(ssl_);
}

Channel::~Channel() { SSL_free(ssl_); }

void Channel::fail_because(std::string reason) {
  state_ = State::failed;
  reason_ = std::move(reason);
}

void Channel::fail(int result) {
  const int error = SSL_get_error(ssl_, result);
  const unsigned long cause = ERR_peek_last_error();
  const long verified = SSL_get_verify_result(ssl_);
  std::string reason;
  if (ERR_GET_REASON(cause) == SSL_R_CERTIFICATE_VERIFY_FAILED)
    reason = verified == X509_V_ERR_APPLICATION_VERIFICATION
                 ? "the peer's certificate contains no Sheepdog role and name"
                 : "the peer's certificate is not trusted: " + std::string(X509_verify_cert_error_string(verified));
  else if (const auto known = explanation(ERR_GET_REASON(cause)); !known.empty())
    reason = known;
  else if (const char* text = ERR_reason_error_string(cause))
    reason = text;
  else
    reason = error == SSL_ERROR_WANT_WRITE ? "the peer does not read the replies to its TLS messages" : "TLS failed";
  ERR_clear_error();
  fail_because(std::move(reason));
}

Channel::State Channel::advance() {
  if (state_ != State::shaking) return state_;
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_);
  if (result != 1) {
    if (SSL_get_error(ssl_, result) != SSL_ERROR_WANT_READ) fail(result);
    return state_;
  }
  if (side_ == Side::open_server) return state_ = State::open;
  const auto who = Keys::other_end(ssl_);
  std::array<std::byte, 16> secret{};
  static constexpr std::string_view label = "EXPORTER-sheepdog-channel";
  const bool bound = SSL_export_keying_material(ssl_, reinterpret_cast<unsigned char*>(secret.data()), secret.size(),
                                                label.data(), label.size(), nullptr, 0, 0) == 1;
  if (!who || !bound) {
    fail_because("the peer's key or certificate identifies no role");
  } else if (side_ == Side::client && who->role != access::Role::node && who->role != access::Role::cluster) {
    fail_because("the peer is not a node: it presented the certificate of " + access::to_string(*who));
  } else {
    other_end_ = *who;
    peer_chain_ = std::make_shared<const Chain>(peer_certificates(ssl_));
    Reader r(secret);
    other_end_.channel.high = r.u64();
    other_end_.channel.low = r.u64();
    state_ = State::open;
  }
  return state_;
}

std::span<std::byte> Channel::receive_buffer() {
  if (in_.empty()) in_ = pool_->allocate(in_size);
  if (in_begin_ == in_end_) in_begin_ = in_end_ = 0;
  return {in_.mutable_data() + in_end_, in_.size() - in_end_};
}

std::size_t Channel::read(std::span<std::byte> to) {
  std::size_t total = 0;
  while (state_ == State::open && total < to.size()) {
    std::size_t n = 0;
    ERR_clear_error();
    const int result = SSL_read_ex(ssl_, to.data() + total, to.size() - total, &n);
    total += n;
    if (result == 1) continue;
    const int error = SSL_get_error(ssl_, result);
    if (error == SSL_ERROR_WANT_READ) {
      if (in_begin_ == in_end_) {
        in_ = {};
        in_begin_ = in_end_ = 0;
      }
      break;
    }
    if (error == SSL_ERROR_ZERO_RETURN)
      state_ = State::ended;
    else
      fail(result);
  }
  return total;
}

// Small pieces travel together: each record costs some microseconds at both ends.
void Channel::write(OutQueue& from) {
  std::array<std::byte, max_record> gathered;
  while (may_write() && !from.empty() && out_size - out_end_ >= record_room) {
    std::span<const std::byte> piece;
    from.peek(1, [&](std::span<const std::byte> first) { piece = first; });
    if (piece.size() < max_record && piece.size() < from.size()) {
      std::size_t size = 0;
      from.peek(64, [&](std::span<const std::byte> next) {
        const std::size_t n = std::min(next.size(), gathered.size() - size);
        std::memcpy(gathered.data() + size, next.data(), n);
        size += n;
      });
      piece = {gathered.data(), size};
    }
    from.consume(write(piece));
  }
}

// Accounts for a record of `size` bytes that is about to be sent. False: the channel has failed.
bool Channel::charge_key(std::size_t size) {
  const bool updates = SSL_version(ssl_) >= TLS1_3_VERSION;
  if (key_used_bytes_ >= key_limit_bytes_) {
    if (updates) {
      // The update goes out before the record. OpenSSL declines it while it has read a part of a peer's handshake
      // message; the next record tries again.
      if (SSL_key_update(ssl_, SSL_KEY_UPDATE_NOT_REQUESTED) == 1) key_used_bytes_ = 0;
    } else if (SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(ssl_)) == NID_chacha20_poly1305) {
      key_used_bytes_ = 0;  // this cipher has no such limit
    } else {
      fail_because("the TLS 1.2 session key has reached the usage limit; the client must reconnect, or use TLS 1.3");
      return false;
    }
  }
  // The limit is really one of cipher blocks. Ending a connection is costly, so TLS 1.2 is charged only for those used:
  // the data, a partial block and the tag.
  key_used_bytes_ += updates ? max_record : std::min(size + 32, max_record);
  return true;
}

std::size_t Channel::write(std::span<const std::byte> from) {
  if (!may_write() || out_size - out_end_ < record_room || !charge_key(from.size())) return 0;
  std::size_t n = 0;
  ERR_clear_error();
  const int result = SSL_write_ex(ssl_, from.data(), std::min(from.size(), max_record), &n);
  if (result == 1) return n;
  fail(result);
  return 0;
}

void Channel::say_goodbye() {
  if (!may_write()) return;
  ERR_clear_error();
  SSL_shutdown(ssl_);
  ERR_clear_error();
}

void Channel::sent(std::size_t n) {
  out_begin_ += n;
  if (out_begin_ < out_end_) return;
  out_ = {};
  out_begin_ = out_end_ = 0;
}

}  // namespace sd::secure
