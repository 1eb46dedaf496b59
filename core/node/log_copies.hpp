// The copies of the cluster log on a node's data drives: docs/design/state-copy.md. From disasters_level on.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "core/drives/disks.hpp"
#include "core/node/log_copy_reader.hpp"
#include "core/node/log_copy_writer.hpp"

namespace sd {

class LogCopies {
 public:
  explicit LogCopies(BufferPool& pool) : pool_(pool) {}

  // For a node that has lost its log. Call it until it returns true; then newest() has the result.
  bool read(Time now, Disks& drives, StoreEffects& out);
  std::optional<control::LogCopy>& newest() { return newest_; }

  // Call it when the source has changed, after on_store, and periodically.
  void write(Time now, LogCopyWriter::Source source, Disks& drives, StoreEffects& out);

  static bool owns(const StoreDone& done) { return done.ticket >> 8 == first_ticket >> 8; }
  void on_store(Time now, const StoreDone& done, StoreEffects& out);

 private:
  static constexpr std::uint64_t first_ticket = Disks::local_tickets;  // plus the drive's number

  BufferPool& pool_;
  std::map<std::uint8_t, LogCopyReader> readers_;
  std::map<std::uint8_t, LogCopyWriter> writers_;
  std::optional<control::LogCopy> newest_;
  std::uint64_t serial_ = 0;
  bool has_warned_ = false;
};

}  // namespace sd
