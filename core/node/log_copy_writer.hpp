// Keeps the copy of the cluster log on one data drive current (core/control/log_copy.hpp).
//
// A copy is stored in local objects of the drive's store, and has a number. Each process begins a new one, and so does
// one that has grown long. The older copies are removed when the new one is durable. One call is in flight at most.
#pragma once

#include <cstdint>
#include <string>

#include "core/control/log_copy.hpp"
#include "core/store/store.hpp"

namespace sd {

class LogCopyWriter {
 public:
  // What a copy should have.
  struct Source {
    const raft::Raft& log;
    control::CopyHeader header;
    std::uint64_t significant_at = 0;  // later entries may wait
  };

  LogCopyWriter(std::uint64_t ticket, BufferPool& pool) : ticket_(ticket), pool_(pool) {}

  // Starts the next call, if one is due.
  void advance(Time now, const Source& source, StoreCalls& store, StoreEffects& out);
  // False: it has failed, and is retried later.
  bool on_store(Time now, const StoreDone& done);

 private:
  enum class Call : std::uint8_t { none, write, flush, remove };

  bool remove_one(Time now, StoreCalls& store, StoreEffects& out);
  void begin_segment(const Source& source, StoreCalls& store);
  void write(Time now, StoreCalls& store, StoreEffects& out);

  std::uint64_t ticket_;
  BufferPool& pool_;
  Call in_flight_ = Call::none;
  Time retry_at_ = 0;
  Time flush_at_ = never;
  // Of the current copy:
  std::uint32_t number_ = 0;
  control::CopyHeader header_;  // of its last segment; index 0: there is no such copy
  bool is_durable_ = false;     // its first segment is
  std::uint64_t length_ = 0, first_length_ = 0;
  std::uint64_t writes_ = 0;  // to its last object
  std::string segment_;       // that is being written
  std::size_t written_ = 0;   // of that
  // Objects to remove, [first, end):
  Oid unwanted_first_, unwanted_end_;
};

}  // namespace sd
