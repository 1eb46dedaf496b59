// Reads and writes the contents of a VDI with several requests in flight, skipping unallocated objects.
#pragma once
#include <atomic>
#include <cstdint>
#include <deque>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <set>
#include "core/base/runs.hpp"
#include "runtime/backup/context.hpp"
#include "runtime/backup/file_io.hpp"
#include "runtime/backup/write_run.hpp"

namespace sd::backup {

// Connections that work at the same time, each in its turn.
class Workers {
 public:
  static constexpr std::size_t count = 4;
  explicit Workers(const Context& context);
  VdiClient& next() { return *clients_[turn_++ % count]; }

 private:
  std::vector<std::unique_ptr<VdiClient>> clients_;
  std::size_t turn_ = 0;
};

// Which objects of a VDI may hold data. The map is fetched a page at a time. After many empty pages, the ranges
// that were never written are skipped (index_survey.hpp).
class Contents {
 public:
  static constexpr std::uint64_t none = UINT64_MAX;
  Contents(const Context& context, std::string disk, std::uint64_t size);
  // The first such object at or after `from`, or `none`. `from` must not decrease between calls.
  std::uint64_t next_data(std::uint64_t from);

 private:
  void load(std::uint64_t first);
  std::uint64_t skip_unwritten(std::uint64_t from) const;

  const Context context_;
  const std::string disk_;
  const std::uint64_t objects_;
  std::unique_ptr<VdiClient> client_;
  std::uint64_t begin_ = 0, end_ = 0;  // the objects that `bits_` covers
  std::string bits_;
  std::uint64_t at_ = 0;  // where the last search stopped
  unsigned empty_pages_ = 0;
  std::optional<std::set<std::uint32_t>> index_objects_;  // none: not known
};

// A range within one object.
std::string read_range(VdiClient& client, const std::string& disk, std::uint64_t offset, std::uint64_t length);
// Likewise, with zeros for the blocks that cannot be read; adds up their bytes.
std::string read_around(VdiClient& client, const std::string& disk, std::uint64_t offset, std::uint64_t length,
                        std::atomic<std::uint64_t>& lost);

// The bytes [begin, end) of a disk, in order. What no guest has written costs nothing.
class DiskReader {
 public:
  struct Piece {
    std::uint64_t offset = 0, length = 0;
    std::string data;  // empty: zeros
  };
  DiskReader(const Context& context, std::string disk, std::uint64_t begin, std::uint64_t end);
  // What cannot be read becomes zeros, from now on, and is counted here.
  void skip_lost(std::atomic<std::uint64_t>& lost) { lost_ = &lost; }
  std::optional<Piece> next();  // nothing: that was all

 private:
  void ask_ahead();

  const std::string disk_;
  std::uint64_t at_, end_;
  Workers workers_;
  Contents contents_;
  std::atomic<std::uint64_t>* lost_ = nullptr;
  std::deque<std::future<Piece>> asked_;
};

// Any order of offsets; what was put there is durable when `finish` returns.
class DiskWriter {
 public:
  DiskWriter(const Context& context, std::string disk);
  void write(std::uint64_t offset, std::string data);  // within one object; zeros become a hole
  void zeros(std::uint64_t offset, std::uint64_t length);
  void finish();

 private:
  void wait_for_room();

  const std::string disk_;
  Workers workers_;
  WriteRun run_{workers_.next(), disk_};
  std::deque<std::future<void>> asked_;
};

// Runs of blocks of `grain` bytes in which `data` differ from `before`, which has zeros behind its end.
struct Change {
  std::size_t begin = 0, length = 0;
  bool zeros = false;  // that is what they are now
};
std::vector<Change> changes_of(std::string_view data, std::string_view before, std::size_t grain);

}  // namespace sd::backup
