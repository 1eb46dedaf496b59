// TLS as the simulated world has it. To a driver it is what secure::Channel is (runtime/secure/channel.hpp): a
// handshake of one round trip before anything else, records that come whole or end the connection, a refusal that is
// told.
//
// What mathematics proves there is taken for granted here: a key is a name, and whoever shows it has it. If it is that
// of a certificate, it names one node too.
#pragma once
#include <set>
#include <string>

#include "core/access/principal.hpp"
#include "core/base/out_queue.hpp"

namespace sd::sim {

struct FakeKeys {
  std::string own;
  std::set<std::string> believed;
  NodeId node = 0;  // whose certificate it is; 0: all nodes share the key
};

class FakeChannel {
 public:
  enum class Side : std::uint8_t { server, client };
  enum class State : std::uint8_t { shaking, open, failed };

  // `nonce`: a number that no other channel of this machine has.
  FakeChannel(const FakeKeys& keys, Side side, std::uint64_t nonce, BufferPool& pool);

  State advance();
  State state() const { return state_; }
  const access::Principal& other_end() const { return other_end_; }  // once it is open

  // Where the next bytes go; never empty once `read` gave nothing.
  std::span<std::byte> receive_buffer();
  void received(std::size_t n) { in_end_ += n; }
  // Plaintext that came; 0: nothing more for now, or `state` says that it is over.
  std::size_t read(std::span<std::byte> to);
  // Takes from the queue what may be under way.
  void write(OutQueue& from);
  OutQueue& output() { return out_; }

 private:
  enum class Kind : std::uint8_t { hello = 1, refusal, data };
  bool next_record();  // into `record_`
  void say(Kind kind, std::string_view text);
  std::string introduction() const;
  bool judge_hello();

  const FakeKeys keys_;
  const Side side_;
  const std::uint64_t nonce_;
  State state_ = State::shaking;
  access::Principal other_end_;
  OutQueue out_;
  std::string in_;  // [begin, end) came and is not read
  std::size_t in_begin_ = 0, in_end_ = 0;
  Kind kind_{};
  std::string record_;  // the last one, from `record_at_` on not read yet
  std::size_t record_at_ = 0;
  std::string plain_;  // of the record that is being made; kept for its memory
};

}  // namespace sd::sim
