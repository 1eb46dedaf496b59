// One attempt to copy a cut into the staging VDIs, in batches of objects.
//
// A batch is written, flushed, verified and recorded, in that order. The digests must follow the flush: if the target
// loses power after a write, the flush succeeds without that write.
#pragma once
#include <deque>
#include <map>

#include "core/mirror/agent.hpp"
#include "core/mirror/change_scan.hpp"

namespace sd::mirror {

struct Throttle {
  std::uint64_t rate = 0;
  Time next_write = 0;
};

// What an attempt leaves for the next. Only the throttle also carries over to the next cut.
struct History {
  Throttle throttle;
  unsigned failures = 0;                       // since the last progress
  std::optional<std::uint64_t> mismatch = {};  // the lowest unrecorded object whose digest differed
  bool whole_objects = false;                  // it differed again, so the target's base is not trusted
};

class Transfer {
 public:
  // Limits on requests in flight. They also bound the memory, to about 32 MB.
  static constexpr std::size_t max_reading = 2, max_writes = 16, max_digests = 8;
  static constexpr std::size_t max_write_bytes = 256u << 10;

  Transfer(const Options& options, History& history, client::MirrorPlan plan, const client::MirrorTicket& ticket);

  // To be called after each reply and at next_deadline(). `rate` is in bytes per second; 0: no limit. After it has
  // requested Step::advance it does nothing until next_batch().
  void run(Time now, std::uint64_t rate, Queries& out);
  // Returns why the attempt has failed, or nothing.
  std::string on_reply(Step step, std::uint64_t object, std::string bytes);
  void next_batch();
  bool finished() const { return scan_.finished(); }  // there is no next batch
  Time next_deadline() const;

 private:
  enum class Phase : std::uint8_t { copying, flushing, verifying, recording };
  struct Reading {
    ChangeScan::Taken taken;
    std::string cut = {}, base = {};
  };
  struct Batch {
    Phase phase = Phase::copying;
    Time end = never;
    std::size_t objects = 0;
    std::map<std::uint64_t, std::string> digests;  // of the objects that were written to
    std::uint64_t next_digest = 0;                 // those of earlier objects were requested
  };

  void copy(Time now, Queries& out);
  bool batch_is_full(Time now) const;
  void compare(Reading& reading);
  void flush(Queries& out);
  void verify(Queries& out);
  std::string on_digest(std::uint64_t object, const std::string& digest);
  void send(Query query, Queries& out);

  const Options& options_;
  History& history_;
  const std::uint64_t ticket_;
  cluster::MirrorProgress progress_;
  ChangeScan scan_;
  Batch batch_;
  std::size_t batch_limit_;  // starts at 1 after a failure, so that a link that keeps failing still makes progress
  std::map<std::uint64_t, Reading> reading_;
  std::deque<Query> writes_;
  std::size_t in_flight_ = 0;  // at the target
  Throttle& throttle_ = history_.throttle;
};

}  // namespace sd::mirror
