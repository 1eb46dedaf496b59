// Finds the newest copy of the cluster log on one drive (log_copy_writer.hpp). One store call is in flight at most.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/control/log_copy.hpp"
#include "core/store/store.hpp"

namespace sd {

class LogCopyReader {
 public:
  explicit LogCopyReader(std::uint64_t ticket) : ticket_(ticket) {}

  // Starts the next call, unless one is in flight. True: it has read everything.
  bool advance(Time now, StoreCalls& store, StoreEffects& out);
  void on_store(const StoreDone& done);

  std::optional<control::LogCopy>& newest() { return newest_; }

 private:
  void end_copy();

  std::uint64_t ticket_;
  bool in_flight_ = false;
  std::uint32_t number_ = 0;  // of the copy that is being read, or of the last one
  bool is_reading_ = false;
  std::uint32_t step_ = 0;  // bytes of one read
  std::string bytes_;
  std::optional<control::LogCopy> newest_;
};

}  // namespace sd
