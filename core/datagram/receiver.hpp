// The receiving end of a stream over datagrams: packets in, bytes out, each once and in order.
//
// What comes in order goes straight to the Sink. What comes early is kept, within a window: so memory is bounded, and
// the window is what the sender is told. Only packets whose bytes were handed over or kept are acknowledged; the sender
// repeats the others.
#pragma once
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "core/base/slice.hpp"
#include "core/datagram/packet.hpp"

namespace sd::datagram {

class Receiver {
 public:
  class Sink {
   public:
    // Where the next bytes of the stream go. Empty: it takes none now; `resume` says when it does again.
    virtual std::span<std::byte> buffer() = 0;
    virtual void received(std::size_t bytes) = 0;

   protected:
    ~Sink() = default;
  };

  // `window`: bytes that may be kept, and be under way.
  Receiver(BufferPool& pool, std::size_t window) : pool_(pool), window_(window) {}

  void on_data(std::uint64_t number, std::uint64_t offset, std::span<const std::byte> bytes, Sink& sink);
  void resume(Sink& sink);

  // What the sender is to be told, once something came since it was told last.
  bool owes_answer() const { return owes_answer_; }
  void answered() { owes_answer_ = false; }
  std::uint64_t limit() const { return delivered_ + window_; }
  std::span<const Range> arrived() const { return arrived_; }  // packets, as an ack names them

  std::uint64_t delivered() const { return delivered_; }  // bytes, ever
  std::size_t kept() const { return kept_bytes_; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  bool arrived_before(std::uint64_t number) const;
  void note(std::uint64_t number);
  bool keep(std::uint64_t offset, std::span<const std::byte> bytes);
  // Returns how many of the bytes, which begin at delivered_, the sink took.
  std::size_t deliver(std::span<const std::byte> bytes, Sink& sink);
  void deliver_kept(Sink& sink);

  BufferPool& pool_;
  const std::size_t window_;
  std::uint64_t delivered_ = 0;
  std::map<std::uint64_t, Slice> kept_;  // by offset
  std::size_t kept_bytes_ = 0;
  std::vector<Range> arrived_;
  bool owes_answer_ = false;
};

}  // namespace sd::datagram
