// TLS between a driver's bytes and whoever speaks on a stream: ciphertext in and out, plaintext in and out, no socket.
//
//   what came    receive_buffer(), received(n), then read() until it gives nothing
//   what goes    write(queue), then output() and sent(n) until nothing is left; again after every other call
//
// The handshake goes on in `advance`, which is called whenever bytes came until `state` is `open`; nothing is read or
// written before. When `state` is `failed` the output still holds what tells the other side why: send it, then close.
//
// Memory: a connection that is idle keeps no buffer. One that is busy has one of 64 KB for what came, and one of 128 KB
// for what goes; what does not fit waits where it is. Every byte that comes costs work once.
//
// Key lifetime: one AES-GCM key is safe for about 2^24.5 full records (RFC 8446, 5.5), and OpenSSL does not count them.
// Under TLS 1.3 the channel updates its sending key in time. TLS 1.2 has no key update, so the channel fails instead.
#pragma once
#include <openssl/types.h>

#include <memory>
#include <span>
#include <string>

#include "core/access/principal.hpp"
#include "core/base/out_queue.hpp"
#include "runtime/secure/keys.hpp"

struct bio_method_st;

namespace sd::secure {

class Channel {
 public:
  enum class Side : std::uint8_t { server, client, open_server /* its clients prove nothing */ };
  enum class State : std::uint8_t { shaking, open, ended /* by the other side */, failed };

  // The pool must outlive the channel. Only tests lower `records_per_key`.
  Channel(std::shared_ptr<const Keys> keys, Side side, BufferPool& pool, std::uint64_t records_per_key = 1u << 23);
  void use_pool(BufferPool& pool) { pool_ = &pool; }
  ~Channel();
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  State advance();
  State state() const { return state_; }
  const std::string& reason() const { return reason_; }                     // of a failure, for people at this side
  const access::Principal& other_end() const { return other_end_; }         // once it is open
  bool believed_by(const Keys& keys) const { return keys.believes(ssl_); }  // once it is open
  // Null until it is open, and for Side::open_server.
  const std::shared_ptr<const Chain>& peer_chain() const { return peer_chain_; }

  // Never empty while `read` is called until it gives nothing.
  std::span<std::byte> receive_buffer();
  void received(std::size_t n) { in_end_ += n; }
  // Fills `to` as far as what came allows. 0: nothing more for now, or ever, as `state` says.
  std::size_t read(std::span<std::byte> to);

  // The other side may still read after it has ended its own direction.
  bool may_write() const { return state_ == State::open || state_ == State::ended; }
  // Takes from the queue what fits into the output.
  void write(OutQueue& from);
  // Makes one record of the beginning of `from`; returns how much that took. 0: the output is full, or as `state` says.
  std::size_t write(std::span<const std::byte> from);
  // Says that nothing more comes, so that the other side can tell the end from a cut.
  void say_goodbye();
  std::span<const std::byte> output() const { return {out_.data() + out_begin_, out_end_ - out_begin_}; }
  void sent(std::size_t n);

 private:
  static const bio_method_st* memory();
  static int take(BIO* bio, char* to, std::size_t size, std::size_t* taken);
  static int put(BIO* bio, const char* from, std::size_t size, std::size_t* put);
  bool charge_key(std::size_t size);
  void fail(int result);
  void fail_because(std::string reason);

  std::shared_ptr<const Keys> keys_;
  BufferPool* pool_;
  const Side side_;
  const std::uint64_t key_limit_bytes_;
  std::uint64_t key_used_bytes_ = 0;  // charged to the current sending key
  SSL* ssl_ = nullptr;
  State state_ = State::shaking;
  std::string reason_;
  access::Principal other_end_;
  std::shared_ptr<const Chain> peer_chain_;
  // [begin, end) of each: ciphertext that came and is not read, and that is to be sent.
  Slice in_, out_;
  std::size_t in_begin_ = 0, in_end_ = 0, out_begin_ = 0, out_end_ = 0;
};

}  // namespace sd::secure
