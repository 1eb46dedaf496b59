// The reply to ObjectRequest::Op::list: which objects of a VDI a node stores, and at which versions. Objects are in
// ascending order, so data objects come before index objects. A list from Oid::remains() on has the remains.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.hpp"

namespace sd::peer {

inline constexpr std::uint32_t max_listed = 1024;

struct Listed {
  Oid oid;
  std::uint8_t strip = 0;
  // A query would report this version, complete and with nothing pending. {0, 0}: the object is in any other state.
  Version version;
  bool empty = false;  // at that version it has no blocks
  friend bool operator==(const Listed&, const Listed&) = default;
};

struct Listing {
  static constexpr Oid no_end{UINT64_MAX};
  Oid end = no_end;                 // the list is complete up to this object, which is not part of it
  std::uint64_t blind_through = 0;  // of every object that is not listed; see ObjectReply
  std::vector<Listed> objects;
  friend bool operator==(const Listing&, const Listing&) = default;
};

std::string encode_listing(const Listing& listing);
// Nothing unless the bytes are a well-formed reply to a request for the objects from `from` on.
std::optional<Listing> decode_listing(std::string_view bytes, Oid from);

}  // namespace sd::peer
