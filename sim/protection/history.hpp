// Which data a VDI or snapshot may hold, judged by when guests began their writes and saw them acknowledged.
//
// An image holds every write that was acknowledged before its cut, and none that began after it was sealed. If any
// image of a cut holds a write, all of them hold every write that was acknowledged before that one began. What has been
// read from an image, or from a clone or mirror of it, never changes. A power loss of a whole cluster may take the
// writes that were not yet durable.
//
// Not checked: that two reads of a live VDI agree about a write in flight. sim/checkers/device_model.hpp does that.
#pragma once
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sim/protection/context.hpp"

namespace sd::sim::protection {

struct Write {
  std::uint64_t value = 0;  // unique; 0: zeros
  std::uint32_t first = 0, count = 0;
  Time began = 0, acknowledged = never;
  Time lost = never;  // when a power loss may have taken it
  bool durable = false;
  std::uint64_t log_index = 0;  // of a shrink, which counts as a write of zeros
};

struct Image;

// A VDI from its creation or rollback to its deletion or next rollback.
struct Timeline {
  Image* base = nullptr;  // null: it began empty
  std::deque<Write> writes = {};
  Time read_only_since = never;  // a write that begins later must fail

  void on_flushed(Time began);
  void on_power_lost(Time now);
};

struct Cut {
  std::vector<Image*> images;
  Time newest_write = 0;  // when the last write began that was found in one of them
};

struct Image {
  std::string name;
  Timeline* timeline = nullptr;
  std::uint64_t size = 0;
  Time taken = 0;
  Time complete_until = taken;  // it holds the writes that were acknowledged before
  Time sealed = never;
  std::uint64_t log_index = UINT64_MAX;
  Cut* cut = nullptr;  // null: one read of a live VDI
  std::array<std::optional<std::uint64_t>, cells> seen = {};
};

// Of the blocks that may differ. A null image is empty.
std::uint64_t changed_bytes(const Image* from, const Image& to);
// Whether each cell of the block must hold a write that began after `since`.
bool is_overwritten(const Image& image, std::uint32_t block, Time since);

class History {
 public:
  explicit History(Context& context) : context_(context) {}

  Timeline& add_timeline(Image* base) { return timelines_.emplace_back(Timeline{base}); }
  Cut& add_cut() { return cuts_.emplace_back(); }
  Image& add_image(Cut& cut, Image image);
  Write& begin_write(Timeline& timeline, std::uint32_t first, std::uint32_t count, bool zeros);
  static void fill(const Write& write, std::span<std::byte> payload);

  // `reader` names the VDI or snapshot from which the data came.
  void on_read(const std::string& reader, Image& image, std::uint32_t first, std::string_view data);
  // Judges all images again, with the acknowledgements that arrived after they were read.
  void check_all();

  std::map<std::string, Image*> mirrored;  // by the snapshot's name, which is the same in both clusters

 private:
  // Each returns the violation, or nothing.
  std::string observe(Image& image, std::uint32_t cell, std::uint64_t value);
  std::string explain(const Image& image, std::uint32_t cell, std::uint64_t value);
  std::string check(const Cut& cut);

  Context& context_;
  std::deque<Timeline> timelines_;
  std::deque<Image> images_;
  std::deque<Cut> cuts_;
  std::vector<Time> began_{0};  // by value
};

}  // namespace sd::sim::protection
