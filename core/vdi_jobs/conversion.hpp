// A disk at its owner while it is given another redundancy: its data move to the objects of its successor (see
// cluster::Vdi), a few at a time and from the front, while clients use it.
//
//   resting -> scouting -> draining -> looking -> copying -> flushing -> moving -> resting ...
//   resting -> lingering -> finishing
//
// Objects before Vdi::moved are the successor's, all others the disk's. The objects being copied, the *window*, are the
// disk's until the log says that they moved:
// - Writes to them are held from `draining` on: begun before, they are waited for. Reads go on.
// - What is copied is durable (`flushing`) before the log is told (`moving`): from then on nothing else has it.
// - After that nobody may go back: whoever takes over learns from the log what has moved. If the log may have been
//   told, the window is not given up. If not, it can be: what the successor has of it is garbage, and the next attempt
//   removes it first.
//
// What moved is trimmed at the disk once the reads of it are over; of each object its metadata stay, and tell whose
// writes it contains. So a write that was sent to an earlier owner and comes again is looked up there first (*recall*):
// the successor cannot know that its data include it. When all has moved the disk stays for a while, for that reason;
// then the successor takes its place.
//
// After a cancel (Vdi::returning) the same steps run the other way: the successor is the source, the disk the target,
// and the window lies just before Vdi::moved. An object that has been at both entries has records at both, so a retry
// is first recalled at the one that does not hold the object. In the end the successor lingers, and is deleted.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/slot_table.hpp"
#include "core/base/time.hpp"
#include "core/cluster/placement.hpp"
#include "core/cluster/state.hpp"
#include "core/cluster/throttle.hpp"
#include "core/vdi_jobs/lossy_copy.hpp"
#include "core/volume/io.hpp"

namespace sd {

struct ConversionEffects {
  struct Submission {
    std::uint64_t part = 0;  // comes back in on_done()
    IoRequest request;       // of the disk or the successor
    bool is_copy = false;    // a write of copied data, which has to spare the guests' reserve
  };
  std::vector<Submission> submissions;
  std::vector<IoDone> done;                     // of requests, by their tickets
  std::vector<cluster::CommandBody> proposals;  // may be repeated; nobody waits for the outcome
  std::vector<std::string> notices;
};

// Whether an earlier owner, or this one in `generation`, may have applied the request.
bool may_be_applied(const IoRequest& request, std::uint64_t generation);

class Conversion {
 public:
  // `disk`: its entry, which has a successor.
  Conversion(Time now, const cluster::Vdi& disk, BufferPool& pool, const cluster::State& state,
             const cluster::Placement& placement);

  // A client's request, which lies inside the disk; `repeated`: see may_be_applied().
  void submit(Time now, std::uint64_t ticket, IoRequest&& request, bool repeated, ConversionEffects& out);
  void on_done(Time now, std::uint64_t part, IoDone&& done, ConversionEffects& out);
  // The log moved on.
  void on_state(Time now, ConversionEffects& out);
  // This node owns the disk no more: every request is answered with Status::stale.
  void give_up(ConversionEffects& out);
  void tick(Time now, ConversionEffects& out);
  Time next_deadline() const;
  // No window is under way. The first one must wait for what was asked of the disk before there was a conversion.
  bool rests() const { return stage_ == Stage::resting; }
  void rest_until(Time at) { next_ = std::max(next_, at); }
  // While all data has moved and the old entry stays for retries: the log index of the last move.
  std::optional<std::uint64_t> lingers_since() const;
  void linger_until(Time at);

  Vid disk() const { return disk_; }
  // Of the successor, which tells this conversion from all others of the disk.
  std::uint64_t created_index() const { return created_index_; }
  std::uint64_t known_as() const { return known_as_; }
  // It is over, and nothing waits for it.
  bool over() const { return over_ && requests_.size() == 0 && parts_.size() == 0; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  enum class Stage : std::uint8_t {
    resting,
    scouting,
    draining,
    looking,
    copying,
    flushing,
    moving,
    lingering,
    finishing
  };
  // What a part was submitted for.
  enum class For : std::uint8_t { client, recall, scout, look, remove, fetch, store, lossy, flush, trim };
  struct Request {
    std::uint64_t ticket = 0;
    IoRequest::Kind kind{};
    std::uint64_t first = 0, count = 0;  // of a map: objects
    std::uint64_t moved = 0;             // likewise: so many were the successor's when it began
    std::uint32_t parts_left = 0;
    Status status = Status::ok;
    std::vector<Payload> answers;  // in order; of a map: the disk's, and the successor's
  };
  struct Part {
    For purpose = For::client;
    std::uint64_t request = 0;  // client, recall
    std::uint32_t position = 0;
    std::uint64_t first = 0, last = 0;  // objects
    std::uint64_t offset = 0;           // fetch, lossy: within the object
    bool at_disk = false;
    bool writes = false;
    bool unsure_of_disk = false, unsure_of_successor = false;  // a retry that this entry may have carried out
    IoRequest again;                                           // recall: what to do if it was not carried out
  };
  struct Held {
    Part part;
    IoRequest request;
  };
  struct Copy {  // of one object of the window
    std::uint64_t index = 0;
    bool exists = false;   // the source has it
    bool garbage = false;  // the target has something under its name
    bool begun = false;
    bool clearing = false;                  // the copy waits for the removal of that garbage
    std::uint32_t left = 0;                 // parts in flight
    std::uint64_t next = 0, end = 0;        // bytes that are still to be fetched
    std::unique_ptr<LossyCopy> lossy = {};  // takes over when a block is lost
    std::uint32_t lossy_left = 0;           // its parts of `left`
  };

  const cluster::Vdi* entry() const;
  void send(Part&& part, IoRequest&& request, ConversionEffects& out);
  void internal(For purpose, bool to_target, IoRequest::Kind kind, std::uint64_t index, std::uint64_t offset,
                std::uint64_t length, Payload&& payload, ConversionEffects& out);
  void split(std::uint64_t id, IoRequest&& request, bool repeated, ConversionEffects& out);
  void place(Part&& part, IoRequest&& request, ConversionEffects& out);
  void ask_both(std::uint64_t id, const IoRequest& request, ConversionEffects& out);
  void answer(std::uint64_t id, std::uint32_t position, Status status, Payload&& payload, ConversionEffects& out);
  Payload merged_map(Request& request) const;
  void release(ConversionEffects& out);

  static bool is_of_window(const Part& part) {
    return part.purpose != For::client && part.purpose != For::recall && part.purpose != For::trim;
  }
  bool is_at_target(const Part& part) const { return part.at_disk == returning_; }
  // The source's objects: how many are left, and the first of the next `count`.
  std::uint64_t left() const { return returning_ ? moved_ : entry()->objects() - moved_; }
  std::uint64_t first_of(std::uint64_t count) const { return returning_ ? moved_ - count : moved_; }
  std::uint64_t window() const { return returning_ ? moved_ - window_end_ : window_end_ - moved_; }
  bool holds(std::uint64_t index) const { return index >= first_of(window()) && index < first_of(window()) + window(); }
  bool busy_at(bool target, std::uint64_t first, std::uint64_t last, bool writes_only) const;
  bool is_drained() const;
  bool is_target_index_away() const;
  bool works() const;
  void advance(Time now, ConversionEffects& out);
  void enter(Time now, Stage stage);
  void scout(Time now, ConversionEffects& out);
  void begin_window(Time now, const Payload& map);
  void on_work_done(Time now, const Part& part, IoDone&& done, ConversionEffects& out);
  void store(Copy& copy, const Part& part, const Payload& payload, ConversionEffects& out);
  void copy_on(ConversionEffects& out);
  bool may_give_up_blocks() const;
  void copy_lossy(Copy& copy, ConversionEffects& out);
  void begin_copy(Copy& copy, ConversionEffects& out);
  void propose(Time now, ConversionEffects& out);
  void window_failed(Time now, Status status, ConversionEffects& out);
  void turn_back(const cluster::Vdi& vdi);
  void trim(ConversionEffects& out);

  BufferPool& pool_;
  const cluster::State& state_;
  const cluster::Placement& placement_;
  Vid disk_, successor_;
  std::uint64_t known_as_, created_index_;
  bool returning_;  // these three as in cluster::Vdi
  std::uint64_t most_moved_, cancelled_;
  SlotTable<Request> requests_;
  SlotTable<Part> parts_;
  std::deque<Held> held_;
  Throttle throttle_;
  cluster::RecoveryRates rates_ = state_.recovery_rates;  // at which the throttle has counted

  Stage stage_ = Stage::resting;
  Time since_ = 0;  // of the stage
  Time next_ = 0;   // resting: until then; moving, finishing: when to propose again
  Time window_began_ = 0;
  // Of the next window: objects, and how long writes to them are held. Where a window takes too long the next is
  // smaller and has more time.
  std::uint64_t window_objects_;
  Time patience_;
  std::uint64_t scouted_ = 0;     // objects that were looked at before the window began
  std::uint64_t moved_ = 0;       // as the log says
  std::uint64_t window_end_ = 0;  // what moved_ is to become; equal to it: there is no window
  std::uint64_t size_ = 0;        // of the disk when the window began
  std::uint64_t generation_ = 0;  // likewise
  std::vector<Copy> copies_;
  bool looked_ = false;         // one of the two maps is here
  Status failed_ = Status::ok;  // of a part of the window: given up when nothing of it is under way any more
  bool told_ = false;           // the log may have been told of the window
  bool complained_ = false;
  std::vector<std::uint64_t> untrimmed_;  // moved, and their data still at the source
  bool over_ = false;
};

}  // namespace sd
