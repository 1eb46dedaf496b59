// Requests of the client port about lost data, and their reports: docs/design/loss-record.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace sd::client {

struct VdiLoss {  // -> Data(LossPage)
  static constexpr std::uint32_t number = 1671;
  static constexpr bool needs_current_state = true, observes = true;
  std::string name;
  std::uint64_t first = 0;  // data object
  static void fields(auto& s, auto&& f) { f(s.name, s.first); }
};

struct LostRange {
  std::uint64_t offset = 0, length = 0;
  bool unreadable = false;  // otherwise it may lack flushed writes
  friend bool operator==(const LostRange&, const LostRange&) = default;
  static void fields(auto& s, auto&& f) { f(s.offset, s.length, s.unreadable); }
};

struct LossPage {
  std::vector<LostRange> ranges = {};  // ascending
  std::uint64_t next = 0;              // the next page starts at this object; 0: this is the last
  bool is_complete = false;            // false: recovery may still find more
  bool is_exact = false;               // false: the ranges may include intact data
  static void fields(auto& s, auto&& f) { f(s.ranges, s.next, s.is_complete, s.is_exact); }
};

struct AcknowledgeLoss {  // -> Success, when it has begun; see cluster::AcknowledgeLoss
  static constexpr std::uint32_t number = 1672;
  static constexpr bool needs_current_state = true;
  std::string name;  // empty: every loss of the cluster
  static void fields(auto& s, auto&& f) { f(s.name); }
};

// What a DeclareLoss would put at risk. -> Data(ExposurePage)
struct LossPreview {
  static constexpr std::uint32_t number = 1673;
  static constexpr bool observes = true;
  std::vector<std::uint64_t> nodes = {};  // for the node that is asked, only the objects that it lacks count
  bool reads_indexes = true;              // to leave out unwritten objects; it may have to wait for that
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.nodes, s.reads_indexes, s.first_vid); }
};

struct Exposure {
  std::uint32_t vid = 0;
  std::string name = {};                                // of the entry, or of a VDI or snapshot that reads from it
  std::uint64_t bytes = 0;                              // at most
  std::vector<std::string> mirrors = {}, backups = {};  // that have a copy; the latter are schedules
  static void fields(auto& s, auto&& f) { f(s.vid, s.name, s.bytes, s.mirrors, s.backups); }
};

struct ExposurePage {
  std::vector<Exposure> entries = {};
  std::uint32_t next_vid = 0;  // the next page starts here; 0: this is the last
  static void fields(auto& s, auto&& f) { f(s.entries, s.next_vid); }
};

// Of a VDI or snapshot and its ancestors. It may have overwritten some of what those have lost.
struct LossSummary {
  bool has_unreadable = false, has_older = false;
  std::uint64_t unreadable = 0, older = 0;  // bytes
  bool is_counted = true;
  [[nodiscard]] bool any() const { return has_unreadable || has_older; }
  static void fields(auto& s, auto&& f) { f(s.has_unreadable, s.has_older, s.unreadable, s.older, s.is_counted); }
};

}  // namespace sd::client
