// Requests of the client port about a VDI's contents, and their reports.
#pragma once
#include <cstdint>
#include <string>
#include <vector>
#include "core/base/limits.hpp"
#include "core/base/payload.hpp"
#include "core/volume/check.hpp"

namespace sd::client {

inline constexpr std::size_t max_io = limits::max_nbd_payload;  // bytes that one VdiRead or VdiWrite moves at most
struct VdiRead {                                                // -> Data(the bytes)
  static constexpr std::uint32_t number = 1002;
  std::string name;
  std::uint64_t offset = 0;
  std::uint32_t length = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.offset, s.length); }
};
struct VdiWrite {  // -> Success
  static constexpr std::uint32_t number = 1003;
  std::string name;
  std::uint64_t offset = 0;
  bool fua = false;  // durable before the answer
  Payload data;
  static void fields(auto& s, auto&& f) { f(s.name, s.offset, s.fua); }
};
struct VdiFlush {  // -> Success
  static constexpr std::uint32_t number = 1004;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
struct VdiDiscard {  // -> Success; the range reads as zeros afterwards
  static constexpr std::uint32_t number = 1009;
  std::string name;
  std::uint64_t offset = 0, length = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.offset, s.length); }
};
// -> Data(VdiCheckReport): reads every copy, repairs what is wrong, and says from where to go on
struct VdiCheck {
  static constexpr std::uint32_t number = 1040;
  std::string name;
  std::uint64_t first = 0;  // data object to begin with
  static void fields(auto& s, auto&& f) { f(s.name, s.first); }
};
// As VdiCheck, of an entry of VdiTree: also of a deleted one that is kept for what others share with it.
struct EntryCheck {
  static constexpr std::uint32_t number = 1041;
  std::uint32_t vid = 0;
  std::uint64_t first = 0;
  static void fields(auto& s, auto&& f) { f(s.vid, s.first); }
};
// -> Data: one bit for each of these data objects, the lowest first, set if it may hold anything but zeros
inline constexpr std::uint32_t max_mapped_objects = 65536;
struct VdiMap {
  static constexpr std::uint32_t number = 1053;
  std::string name;
  std::uint64_t first = 0;
  std::uint32_t count = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.first, s.count); }
};
// -> Data(ObjectPlaces): who holds a data object, and who did in each epoch that still matters
struct VdiTrack {
  static constexpr std::uint32_t number = 1055;
  std::string name;
  std::uint64_t object = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.object); }
};
// As VdiTrack, of an entry that VdiSources names.
struct EntryTrack {
  static constexpr std::uint32_t number = 1058;
  std::uint32_t vid = 0;
  std::uint64_t object = 0;
  static void fields(auto& s, auto&& f) { f(s.vid, s.object); }
};
// Where the data of objects come from. -> Data: 4 bytes for each, little-endian, 0 if it holds nothing. What two disks
// or snapshots have the same number for, while neither is changed, is the same data. `count` as in VdiMap.
struct VdiSources {
  static constexpr std::uint32_t number = 1072;
  std::string name;
  std::uint64_t first = 0;
  std::uint32_t count = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.first, s.count); }
};
struct EpochPlaces {
  std::uint32_t epoch = 0;
  std::vector<std::string> nodes;  // addresses, in the order of the ring
  std::vector<std::string> away;   // of these, those that were down
  static void fields(auto& s, auto&& f) { f(s.epoch, s.nodes, s.away); }
};
struct ObjectPlaces {
  std::string oid;
  std::vector<EpochPlaces> epochs;  // the last one is the current one
  static void fields(auto& s, auto&& f) { f(s.oid, s.epochs); }
};
struct VdiCheckReport : CheckCounts {     // of one step
  std::uint64_t next = 0, end = 0;        // data objects: go on from here, up to there
  void add(const VdiCheckReport& step) {  // the one that follows
    *this += step;
    next = step.next;
    end = step.end;
  }
  bool gets_on_from(std::uint64_t first) const { return next > first || next >= end; }
  // nothing that was met is still as it should not be
  bool good() const { return lost == 0 && absent == 0 && unchecked == 0 && misfits == refitted; }
  static void fields(auto& s, auto&& f) {
    f(s.next, s.end);
    CheckCounts::fields(s, f);
  }
};

}  // namespace sd::client
