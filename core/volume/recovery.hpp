// The recovery of a disk by its owner: every object that exists is made redundant in the current generation, some at a
// time, and then all is flushed (sweep.hpp).
#pragma once
#include "core/volume/index.hpp"
#include "core/volume/requests.hpp"
#include "core/volume/sweep.hpp"

namespace sd::volume_detail {

class DiskRecovery {
 public:
  class Flusher {
   public:
    // Of this request, which nobody waits for; then on_request_ended().
    virtual void start_flush(std::uint64_t io) = 0;

   protected:
    ~Flusher() = default;
  };
  DiskRecovery(replication::Context& context, replication::ObjectLog& objects, Index& index, Requests& requests,
               Flusher& flusher)
      : context_(context), objects_(objects), index_(index), requests_(requests), flusher_(flusher) {}

  // Sees to `budget` objects at once. If it has to wait for the index or for members, it goes on by itself when they
  // have answered, but not after `until`.
  void start(std::size_t budget, Time until);
  // A member has answered something.
  void on_reply();
  void on_generation() { sweep_.close_all(); }
  void on_request_ended(std::uint64_t io, bool ok) {
    if (sweep_.ends_with(io)) sweep_.on_flushed(ok);
  }

  bool done() const { return sweep_.done() && sweep_.generation() == context_.generation; }
  bool flushing() const { return sweep_.flushing(); }
  std::size_t open_objects() const { return sweep_.open_objects(); }
  SweepProgress progress() const;

 private:
  void go_on();
  bool read_index(std::uint32_t index);
  void touch(Oid oid);

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Index& index_;
  Requests& requests_;
  Flusher& flusher_;
  Sweep sweep_;
  std::size_t budget_ = 0;
  bool waits_ = false;  // for an answer
  Time until_ = 0;
};

}  // namespace sd::volume_detail
