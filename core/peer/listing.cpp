#include "core/peer/listing.hpp"

#include "core/base/codec.hpp"

namespace sd::peer {

std::string encode_listing(const Listing& listing) {
  std::string bytes;
  Writer out(bytes);
  out.u64(listing.end.value);
  out.u64(listing.blind_through);
  out.u32(static_cast<std::uint32_t>(listing.objects.size()));
  for (const Listed& object : listing.objects) {
    out.boolean(object.oid.original().is_data());
    out.u32(object.oid.index());
    out.u8(object.strip);
    out.u64(object.version.generation);
    out.u64(object.version.sequence);
    out.boolean(object.empty);
  }
  return bytes;
}

std::optional<Listing> decode_listing(std::string_view bytes, Oid from) {
  Reader in(bytes);
  Listing listing;
  listing.end = Oid{in.u64()};
  listing.blind_through = in.u64();
  if (listing.end <= from) return {};
  listing.objects.resize(in.count(max_listed));
  Oid least = from;
  for (Listed& object : listing.objects) {
    const bool data = in.boolean();
    const std::uint32_t index = in.u32();
    object.oid = data ? Oid::data(from.vid(), index) : Oid::index_object(from.vid(), index);
    if (from.is_remains()) object.oid = object.oid.remains();
    object.strip = in.u8();
    object.version = {in.u64(), in.u64()};
    object.empty = in.boolean();
    if (object.oid < least || object.oid >= listing.end) return {};
    least = Oid{object.oid.value + 1};
  }
  if (!in.complete()) return {};
  return listing;
}

}  // namespace sd::peer
