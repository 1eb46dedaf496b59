#include "sim/disasters/image.hpp"

#include <algorithm>
#include <cstring>
#include <span>

namespace sd::sim::disasters {

std::string bytes_of(Stamp stamp) {
  std::string bytes(cell_bytes, '\0');
  for (std::size_t at = 0; at < cell_bytes; at += sizeof stamp) std::memcpy(&bytes[at], &stamp, sizeof stamp);
  return bytes;
}

std::optional<Stamp> stamp_in(std::string_view cell) {
  Stamp stamp = 0;
  if (cell.size() != cell_bytes || cell.substr(sizeof stamp) != cell.substr(0, cell_bytes - sizeof stamp)) return {};
  std::memcpy(&stamp, cell.data(), sizeof stamp);
  return stamp;
}

bool Cell::is_right(Stamp stamp) const {
  return std::ranges::count(std::span(history).subspan(flushed), stamp) > 0 || std::ranges::count(late, stamp) > 0;
}

bool Cell::has_been(Stamp stamp) const { return std::ranges::count(history, stamp) > 0; }

void Cell::on_flushed(std::uint64_t entry) {
  flushed = history.size() - 1;
  flushed_in = entry;
  is_hole = may_be_lost = needs_witness = may_be_hidden = false;
}

// A hole says nothing without the index.
void Cell::on_trim_flushed() {
  flushed = history.size() - 1;
  is_hole = true;
  may_be_lost = may_be_lost || has_lost_base;
}

}  // namespace sd::sim::disasters
