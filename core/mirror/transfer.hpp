// One attempt to copy a cut into the staging VDIs, in batches of objects, as far as its ChangeScan goes.
//
// A batch is written, flushed, verified, confirmed and recorded, in that order. The digests must follow the flush: if
// the target loses power after a write, the flush succeeds without that write. An object that fails its digest is sent
// again by a more thorough method, within its batch.
#pragma once
#include <deque>
#include <map>

#include "core/mirror/agent.hpp"
#include "core/mirror/change_scan.hpp"
#include "core/mirror/delta.hpp"
#include "core/mirror/refill.hpp"

namespace sd::mirror {

struct Throttle {
  std::uint64_t rate = 0;
  Time next_write = 0;
};

// What an attempt leaves for the next. Only the throttle also carries over to the next cut.
struct History {
  Throttle throttle;
  unsigned failures = 0;       // since the last progress
  std::uint64_t furthest = 0;  // objects of the cut that any attempt has recorded

  // An attempt that begins anew makes no progress until it passes the earlier ones.
  void on_recorded(std::uint64_t objects) {
    if (objects <= furthest) return;
    furthest = objects;
    failures = 0;
  }
};

class Transfer {
 public:
  // Limits on objects being read, and on requests in flight. They also bound the memory, to about 48 MB.
  static constexpr std::size_t max_reading = 2, max_reads = 32, max_writes = 16, max_digests = 8;
  static constexpr std::size_t max_write_bytes = 256u << 10;

  // There is no `target` below repairs_level, which has digests only of whole objects.
  Transfer(const Options& options, History& history, client::MirrorPlan plan, const client::MirrorTicket& ticket,
           const std::optional<client::MirrorTarget>& target, bool demoting);

  // To be called after each reply and at next_deadline(). `rate` is in bytes per second; 0: no limit. After it has
  // requested Step::advance it does nothing until next_batch().
  void run(Time now, std::uint64_t rate, Queries& out);
  // These return why the attempt has failed, or nothing.
  std::string on_reply(const Subject& subject, std::string bytes);
  std::string on_refusal(const Subject& subject, const client::Failure& failure);
  void next_batch();
  bool finished() const { return scan_.finished(); }  // there is no next batch
  const cluster::MirrorProgress& progress() const { return progress_; }
  Time next_deadline() const;

 private:
  enum class Phase : std::uint8_t { copying, flushing, verifying, confirming, confirmed, recording };
  enum class Method : std::uint8_t {
    blocks,   // sends the changed blocks, and verifies these
    compare,  // sends the changed blocks, and verifies the whole object
    patch,    // sends the blocks whose digests differ
    rewrite,  // sends all blocks
    erase,    // trims the object first: an erasure-coded VDI takes no write next to a lost block
  };
  struct Task {
    Work work;
    Method method = Method::blocks;
    bool is_retry = false;  // the target's object is known to be wrong
  };
  struct Reading {
    Task task;
    std::size_t pending = 0;
    std::uint64_t missing_bytes = 0;
    SparseObject cut = {}, base = {};
    std::string cut_error = {}, block_digests = {};
    bool base_failed = false, erased = false;
    std::optional<Refill> refill = {};  // after a `cut_error`
  };
  struct Check {
    Task task;
    Blocks blocks;
    std::string digest;
    std::string error = {};  // of a write or the digest
  };
  struct Batch {
    Phase phase = Phase::copying;
    Time end = never;
    std::size_t objects = 0;
    std::map<std::uint64_t, Check> checks;
    std::uint64_t next_check = 0;  // the digests of earlier objects were requested
  };

  void copy(Time now, Queries& out);
  bool batch_is_full(Time now) const;
  Method first_method(const Work& work) const;
  void begin(const Task& task);
  std::string on_step_done(std::uint64_t object);
  bool may_refill(const Reading& reading) const;
  std::string on_refill_reply(const Subject& subject, std::string_view bytes);
  std::string on_unreadable_source(const Reading& reading);
  static Blocks blocks_to_send(const Reading& reading);
  void queue_writes(const Reading& reading);
  void flush(Queries& out);
  void verify(Queries& out);
  void record(Queries& out);
  std::string on_digest(std::uint64_t object, const std::string& digest);
  std::string object_text(std::uint64_t object) const;
  std::string remedy_for_loss() const;
  void send(Query query, Queries& out);

  const Options& options_;
  const std::uint64_t ticket_;
  const bool by_blocks_;  // the target is at repairs_level
  const bool follows_failure_;
  const bool demoting_;  // also while a cut before the final one is sent
  cluster::MirrorProgress progress_;
  ChangeScan scan_;
  Batch batch_;
  std::size_t batch_limit_;  // starts at 1 after a failure, so that a link that keeps failing still makes progress
  std::deque<Task> retries_;
  std::map<std::uint64_t, Reading> reading_;
  std::deque<Query> reads_, writes_;
  std::size_t reads_in_flight_ = 0;
  std::size_t in_flight_ = 0;  // at the target
  Throttle& throttle_;
};

}  // namespace sd::mirror
