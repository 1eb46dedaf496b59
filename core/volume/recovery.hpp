// The recovery of a disk by its owner: every object that exists is made redundant in the current generation, some at a
// time, and then all is flushed (sweep.hpp). It passes over objects that the baseline knows to be whole, if their
// members still have them (replication/baseline.hpp, inventory.hpp).
#pragma once
#include "core/volume/index.hpp"
#include "core/volume/inventory.hpp"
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
  void on_generation();
  void on_request_ended(std::uint64_t io, bool ok);
  // While all is redundant. True: a sweep for a new baseline is due or under way, and wants `start`.
  bool renews(Time now);
  Inventory& inventory() { return *inventory_; }  // while an operation of that kind is under way

  bool done() const { return sweep_.done() && sweep_.generation() == context_.generation; }
  bool flushing() const { return sweep_.flushing(); }
  std::size_t open_objects() const { return sweep_.open_objects(); }
  SweepProgress progress() const;

 private:
  void go_on();
  bool read_index(std::uint32_t index);
  void touch(Oid oid);
  void begin_sweep();
  bool see_to(std::uint32_t index);
  bool is_ready(Oid oid);
  bool all_up() const;

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Index& index_;
  Requests& requests_;
  Flusher& flusher_;
  Sweep sweep_;
  std::size_t budget_ = 0;
  bool waits_ = false;  // for an answer
  Time until_ = 0;
  std::optional<Inventory> inventory_;
  Time renew_at_ = never;  // never: nothing has changed
};

}  // namespace sd::volume_detail
