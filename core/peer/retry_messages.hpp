// What owners ask gateways about the changes that they may retry (docs/design/retries.md). From retries_level on.
#pragma once
#include <algorithm>
#include <cstdint>
#include <vector>

#include "core/base/ids.hpp"

namespace sd::peer {

// A bit for each change that an ObjectRequest names in `have`.
struct ReceiptFlags {
  std::uint32_t unanswered = 0;  // the gateway may retry it
  std::uint32_t kept = 0;        // and has a receipt for it and that object

  static void fields(auto& m, auto& f) { f(m.unanswered, m.kept); }
};

// Which trims of this VDI are unanswered?
struct TrimsQuery {
  std::uint64_t id = 0;
  Vid vid = 0;
  std::uint64_t known_as = 0;

  static void fields(auto& m, auto& f) { f(m.id, m.vid, m.known_as); }
};
struct TrimsReply {
  static constexpr std::size_t max_trims = 64;
  struct Trim {
    std::uint64_t number = 0, begin = 0, end = 0;
    static void fields(auto& t, auto& f) { f(t.number, t.begin, t.end); }
  };
  std::uint64_t id = 0;
  Vid vid = 0;
  std::uint64_t known_as = 0;
  std::uint64_t watermark = 0;    // see IoRequest
  std::uint64_t next_number = 0;  // the list is complete below it
  std::vector<Trim> trims;

  // In a full list, the last entry grows to include the trim.
  void add(const Trim& trim) {
    if (trims.size() < max_trims) return trims.push_back(trim);
    Trim& last = trims.back();
    last = {std::max(last.number, trim.number), std::min(last.begin, trim.begin), std::max(last.end, trim.end)};
  }
  static void fields(auto& m, auto& f) {
    f(m.id, m.vid, m.known_as, m.watermark, m.next_number);
    f.list(m.trims, max_trims);
  }
};

// Has the receiver applied this log index, and finished every change of the entry or its descendants that it first sent
// before? It replies only if so, which then stays true.
struct HorizonQuery {
  Vid vid = 0;
  std::uint64_t index = 0;

  static void fields(auto& m, auto& f) { f(m.vid, m.index); }
};
struct HorizonPassed {
  Vid vid = 0;
  std::uint64_t index = 0;

  static void fields(auto& m, auto& f) { f(m.vid, m.index); }
};

}  // namespace sd::peer
