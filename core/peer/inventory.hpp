// An ObjectRequest of Op::query with `blocks` set asks which objects a member has: `oid` and those behind it. The
// answer's payload has a bit for each, lowest first. Earlier releases take it for an ordinary query, and send none.
#pragma once
#include <cstdint>

namespace sd::peer {

inline constexpr std::uint32_t inventory_objects = 4096;

}  // namespace sd::peer
