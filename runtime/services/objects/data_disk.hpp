// The disk that holds the bodies of objects, cut into slots: each stored piece begins at one of its own. Everything
// here happens on the loop of the HTTP server.
#pragma once
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/slice.hpp"
#include "core/base/status.hpp"

namespace boost::asio {
class io_context;
}

namespace sd::http {

inline constexpr std::uint64_t slot_size = 4u << 20;  // one object of the cluster's

struct Run {  // of slots
  std::uint64_t first = 0, count = 0;
  friend bool operator==(const Run&, const Run&) = default;
};

// Which slots are free. Those from `end` on never were in use.
class Slots {
 public:
  explicit Slots(std::uint64_t end = 0) : end_(end) {}

  Run take(std::uint64_t count);
  void give_back(const Run& run);
  std::uint64_t end() const { return end_; }
  const std::map<std::uint64_t, std::uint64_t>& free() const { return free_; }

 private:
  std::uint64_t end_;
  std::map<std::uint64_t, std::uint64_t> free_;  // runs, by their first slot; neighbours are joined
};

class DataDisk {
 public:
  using Done = std::move_only_function<void(Status)>;
  using Data = std::move_only_function<void(std::expected<Slice, Status>)>;

  // Attaches the disk exclusively, through one of these gateways; `opened` is told, later, and again if it is lost.
  static std::shared_ptr<DataDisk> open(boost::asio::io_context& io, BufferPool& pool, const std::string& name,
                                        const std::vector<std::string>& gateways, Done opened);
  ~DataDisk();

  // Offsets and lengths in bytes, at most 32 MB at once. `done` runs on the loop, never inside the call.
  void read(std::uint64_t offset, std::uint32_t length, Data done);
  void write(std::uint64_t offset, Slice data, Done done);
  // Covers what was answered before. One flush serves all who ask while another is under way.
  void flush(Done done);
  void trim(const Run& run, Done done);

 private:
  struct Impl;
  explicit DataDisk(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace sd::http
