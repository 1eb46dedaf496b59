// The recovery scan of a VDI by its owner: every object that exists is made redundant in the current generation, some
// at a time, and then all is flushed (sweep.hpp).
//
// The scan goes through the objects that the nodes list, and peers only those whose replicas differ
// (replica_lists.hpp). It walks the index only if so many nodes are down that an object could be on no list.
//
// From ranges_level on the leader orders scans of one range, and perhaps of its worst objects only. Such a scan passes
// over the objects that it cannot or need not recover now, and reports where they are.
//
// Below listing_level it always walks the index. It then skips objects that the baseline knows to be complete, if their
// replicas still have them (replication/baseline.hpp, inventory.hpp).
#pragma once
#include "core/volume/index.hpp"
#include "core/volume/inventory.hpp"
#include "core/volume/replica_lists.hpp"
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
  // The next `start` begins that scan; after `end_order`, one of the whole VDI.
  void begin_order(const peer::ScanRequest& order);
  void end_order();
  bool has_order() const { return order_.has_value(); }
  std::optional<peer::ScanReply> result() const;  // once it is done
  // A member has answered something.
  void on_reply();
  void on_generation();
  // The object has left the owner's table before it was redundant. A scan that has passed it must be repeated.
  void on_interrupted(Oid oid);
  void on_request_ended(std::uint64_t io, bool ok);
  // While all is redundant. True: a sweep for a new baseline is due or under way, and wants `start`.
  bool renews(Time now);
  // This generation's scan has not compared all lists yet. One that ran before an upgrade is repeated, because only the
  // lists show the objects that trims emptied.
  bool lists_pending() const;
  void pause() { until_ = 0; }  // until the next start(), so that a failed step is not retried at once
  // While an operation of the kind `inventory` is in flight.
  void on_inventory(NodeId from, const peer::ObjectReply& reply);
  void repeat_inventory();

  bool done() const { return sweep_.done() && sweep_.generation() == context_.generation; }
  bool flushing() const { return sweep_.flushing(); }
  std::size_t open_objects() const { return sweep_.open_objects(); }
  SweepProgress progress() const;

 private:
  void go_on();
  bool scanned() const;
  std::uint64_t data_end() const;
  std::uint64_t index_end() const;
  void close_ended();
  bool is_stalled();
  void leave_the_rest();
  bool defers(Oid oid);
  void defer(Oid oid, peer::Spare spare);
  void remove_if_trimmed(std::uint32_t index);
  bool step();
  bool walk_index(std::uint32_t index);
  bool scan_listed_data(std::uint32_t index);
  void scan_listed_index(Oid oid);
  bool see_to(std::uint32_t index);
  bool skips(Oid oid, ReplicaLists::Finding finding);
  bool read_index(std::uint32_t index);
  void touch(Oid oid, bool outranked = false);
  void begin_sweep();
  bool is_ready(Oid oid);
  bool all_up() const;

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Index& index_;
  Requests& requests_;
  Flusher& flusher_;
  Sweep sweep_;
  std::optional<peer::ScanRequest> order_;
  ObjectRange range_ = ObjectRange::of(context_.vid);
  peer::ScanReply result_;
  Time progress_at_ = 0;
  std::uint64_t progress_ = 0;  // changes with each step
  std::size_t budget_ = 0;
  bool waits_ = false;  // for an answer
  Time until_ = 0;
  bool compares_lists_ = false;  // the format level allowed it when the scan began
  std::unique_ptr<ReplicaLists> lists_;
  std::uint64_t next_index_object_ = 0;  // to be compared, after the data objects
  std::optional<Inventory> inventory_;
  Time renew_at_ = never;  // never: nothing has changed
};

}  // namespace sd::volume_detail
