#include "core/base/index_entry.hpp"

namespace sd {
namespace entry_format {
constexpr std::uint32_t doubted = 1U << 31;
constexpr unsigned kind_shift = 24;
constexpr std::uint32_t lost = 1;
}  // namespace entry_format

void IndexEntry::encode(Writer& out, Vid vid) const {
  if (kind == Kind::own) {
    out.u32(vid | (doubted ? entry_format::doubted : 0));
    out.u32(missing);
  } else if (doubted) {
    out.u32(entry_format::doubted | std::uint32_t{static_cast<std::uint8_t>(kind)} << entry_format::kind_shift);
    out.u32(awaited);
  } else {
    out.u32(0);
    out.u32(kind == Kind::none ? 0 : kind == Kind::lost ? entry_format::lost : UINT32_MAX);
  }
}

IndexEntry IndexEntry::decode(Reader& in, Vid vid) {
  const std::uint32_t first = in.u32();
  const std::uint32_t second = in.u32();
  if (first == 0) return {second == 0 ? Kind::none : second == entry_format::lost ? Kind::lost : Kind::tombstone};
  const bool doubted = (first & entry_format::doubted) != 0;
  const std::uint32_t rest = first & ~entry_format::doubted;
  if (rest == vid) return {Kind::own, second, doubted};
  const std::uint32_t kind = rest >> entry_format::kind_shift;
  if (!doubted || (rest & max_vid) != 0 || kind > static_cast<std::uint8_t>(Kind::lost)) return {Kind::foreign, second};
  return {static_cast<Kind>(kind), 0, true, second};
}

}  // namespace sd
