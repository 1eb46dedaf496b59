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
#include "core/cluster/state.hpp"
#include "core/cluster/throttle.hpp"
#include "core/vdi_jobs/lossy_copy.hpp"
#include "core/volume/io.hpp"

namespace sd {

struct ConversionEffects {
  struct Submission {
    std::uint64_t part = 0;  // comes back in on_done()
    IoRequest request;       // of the disk or the successor
  };
  std::vector<Submission> submissions;
  std::vector<IoDone> done;                     // of requests, by their tickets
  std::vector<cluster::CommandBody> proposals;  // may be repeated; nobody waits for the outcome
  std::vector<std::string> notices;
};

class Conversion {
 public:
  // `disk`: its entry, which has a successor.
  Conversion(Time now, const cluster::Vdi& disk, BufferPool& pool, const cluster::State& state);

  // A client's request, which lies inside the disk; `repeated`: an earlier owner may have carried it out.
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
    bool repeated = false;
    IoRequest again;  // recall: what to do if it was not carried out
  };
  struct Held {
    Part part;
    IoRequest request;
  };
  struct Copy {  // of one object of the window
    std::uint64_t index = 0;
    bool exists = false;   // the disk has it
    bool garbage = false;  // the successor has something under its name
    bool begun = false;
    std::uint32_t left = 0;                 // parts in flight
    std::uint64_t next = 0, end = 0;        // bytes that are still to be fetched
    std::unique_ptr<LossyCopy> lossy = {};  // takes over when a block is lost
    std::uint32_t lossy_left = 0;           // its parts of `left`
  };

  const cluster::Vdi* entry() const;
  void send(Part&& part, IoRequest&& request, ConversionEffects& out);
  void internal(For purpose, bool to_successor, IoRequest::Kind kind, std::uint64_t index, std::uint64_t offset,
                std::uint64_t length, Payload&& payload, ConversionEffects& out);
  void split(std::uint64_t id, IoRequest&& request, bool repeated, ConversionEffects& out);
  void place(Part&& part, IoRequest&& request, ConversionEffects& out);
  void ask_both(std::uint64_t id, const IoRequest& request, ConversionEffects& out);
  void answer(std::uint64_t id, std::uint32_t position, Status status, Payload&& payload, ConversionEffects& out);
  Payload merged_map(Request& request) const;
  void release(ConversionEffects& out);

  bool holds(std::uint64_t index) const { return index >= moved_ && index < window_end_; }
  std::uint64_t window() const { return window_end_ - moved_; }
  bool busy_at_disk(std::uint64_t first, std::uint64_t last, bool writes_only) const;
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
  void trim(ConversionEffects& out);

  BufferPool& pool_;
  const cluster::State& state_;
  Vid disk_, successor_;
  std::uint64_t known_as_, created_index_;
  std::size_t smallest_hole_;  // that is kept; small writes to an erasure-coded object would each read their stripe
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
  std::uint64_t window_end_ = 0;  // equal to moved_: there is no window
  std::uint64_t size_ = 0;        // of the disk when the window began
  std::uint64_t generation_ = 0;  // likewise
  std::vector<Copy> copies_;
  bool looked_ = false;         // one of the two maps is here
  Status failed_ = Status::ok;  // of a part of the window: given up when nothing of it is under way any more
  bool told_ = false;           // the log may have been told of the window
  bool complained_ = false;
  std::vector<std::uint64_t> untrimmed_;  // moved, and their data still at the disk
  bool over_ = false;
};

}  // namespace sd
