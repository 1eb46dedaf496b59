#include "sim/machines/fake_channel.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"

namespace sd::sim {

namespace {
constexpr std::size_t record_head = 1 + 4 + 4;  // kind, length, CRC-32C of both and of the text
constexpr std::size_t max_record = 16u << 10;
constexpr std::size_t most_under_way = 128u << 10;

std::uint32_t checksum(std::uint8_t kind, std::string_view text) {
  return crc32c(text.data(), text.size(), crc32c(&kind, 1));
}

std::uint64_t number_in(std::string_view text) {
  std::uint64_t number = 0;
  for (const char c : text) number = number * 10 + static_cast<std::uint64_t>(c - '0');
  return number;
}
}  // namespace

FakeChannel::FakeChannel(const FakeKeys& keys, Side side, std::uint64_t nonce, BufferPool& pool)
    : keys_(keys), side_(side), nonce_(nonce), out_(pool), in_(2 * (record_head + max_record), '\0') {
  if (side == Side::client) say(Kind::hello, introduction());
}

// A nonce, the name of a key and, if it is that of a certificate, the node.
std::string FakeChannel::introduction() const {
  const std::string shared = std::to_string(nonce_) + " " + keys_.own;
  return keys_.node == 0 ? shared : shared + " " + std::to_string(keys_.node);
}

void FakeChannel::say(Kind kind, std::string_view text) {
  std::string head;
  Writer w(head);
  w.u8(static_cast<std::uint8_t>(kind));
  w.u32(static_cast<std::uint32_t>(text.size()));
  w.u32(checksum(static_cast<std::uint8_t>(kind), text));
  out_.append_copy(head);
  out_.append_copy(text);
}

bool FakeChannel::next_record() {
  if (state_ == State::failed || in_end_ - in_begin_ < record_head) return false;
  Reader r(std::string_view(in_).substr(in_begin_, record_head));
  const auto kind = r.u8();
  const auto size = r.u32(), crc = r.u32();
  if (size > max_record) {
    state_ = State::failed;
    return false;
  }
  if (in_end_ - in_begin_ < record_head + size) return false;
  record_.assign(in_, in_begin_ + record_head, size);
  record_at_ = 0;
  in_begin_ += record_head + size;
  kind_ = static_cast<Kind>(kind);
  if (crc != checksum(kind, record_) || kind_ == Kind::refusal) state_ = State::failed;
  return state_ != State::failed;
}

bool FakeChannel::judge_hello() {
  const std::string_view text = record_;
  const std::size_t key_at = text.find(' ') + 1;
  if (kind_ != Kind::hello || key_at == 0) return false;
  const std::size_t key_end = std::min(text.find(' ', key_at), text.size());
  const std::uint64_t nonce = number_in(text.substr(0, key_at - 1));
  other_end_.key = text.substr(key_at, key_end - key_at);
  other_end_.node = key_end == text.size() ? 0 : number_in(text.substr(key_end + 1));
  other_end_.role = other_end_.node == 0 ? access::Role::cluster : access::Role::node;
  other_end_.channel = side_ == Side::client ? access::Binding{nonce_, nonce} : access::Binding{nonce, nonce_};
  return keys_.believed.contains(other_end_.key);
}

FakeChannel::State FakeChannel::advance() {
  if (state_ != State::shaking || !next_record()) return state_;
  const bool believed = judge_hello();
  record_.clear();
  if (!believed)
    say(Kind::refusal, {});
  else if (side_ == Side::server)
    say(Kind::hello, introduction());
  return state_ = believed ? State::open : State::failed;
}

std::span<std::byte> FakeChannel::receive_buffer() {
  if (in_begin_ > 0) {
    std::memmove(in_.data(), in_.data() + in_begin_, in_end_ - in_begin_);
    in_end_ -= in_begin_;
    in_begin_ = 0;
  }
  return std::as_writable_bytes(std::span(in_.data() + in_end_, in_.size() - in_end_));
}

std::size_t FakeChannel::read(std::span<std::byte> to) {
  if (state_ != State::open) return 0;
  while (record_at_ == record_.size())
    if (!next_record()) return 0;
  const std::size_t n = std::min(to.size(), record_.size() - record_at_);
  std::memcpy(to.data(), record_.data() + record_at_, n);
  record_at_ += n;
  return n;
}

void FakeChannel::write(OutQueue& from) {
  while (state_ == State::open && !from.empty() && out_.size() < most_under_way) {
    plain_.clear();
    from.peek(64, [&](std::span<const std::byte> bytes) {
      plain_.append(reinterpret_cast<const char*>(bytes.data()), std::min(bytes.size(), max_record - plain_.size()));
    });
    from.consume(plain_.size());
    say(Kind::data, plain_);
  }
}

}  // namespace sd::sim
