#include "sim/protection/history.hpp"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <set>
#include <utility>

namespace sd::sim::protection {

namespace {

using CellWords = std::array<std::uint64_t, cell_bytes / 8>;

CellWords words_of(std::uint64_t value, std::uint32_t cell) {
  CellWords words{value};
  for (std::size_t i = 1; i < words.size(); ++i)
    words[i] = value * (0x9e3779b97f4a7c15 + 2 * (cell * words.size() + i));
  return words;
}

std::string value_text(std::uint64_t value) { return value == 0 ? "zeros" : "write " + std::to_string(value); }

std::string cell_text(const Image& image, std::uint32_t cell, std::uint64_t value) {
  return "cell " + std::to_string(cell) + " of " + image.name + " holds " + value_text(value);
}

// Visits the writes that the cell may hold. Returns the last one that the image cannot have missed, if there is one.
const Write* each_candidate(const Image& image, std::uint32_t cell, const auto& visit) {
  const Time complete_until = std::max(image.complete_until, image.cut ? image.cut->newest_write : 0);
  const Write* required = nullptr;
  for (const Write& write : std::views::reverse(image.timeline->writes)) {
    if (cell < write.first || cell >= write.first + write.count || write.log_index > image.log_index) continue;
    const bool overwritten = required && write.acknowledged < required->began;
    if (write.began <= std::min(image.sealed, image.timeline->read_only_since) && !overwritten) visit(write);
    if (!required && write.acknowledged < complete_until && (write.durable || write.lost >= image.sealed))
      required = &write;
  }
  return required;
}

std::optional<std::uint64_t> certain_value(const Image* image, std::uint32_t cell) {
  if (!image) return 0;
  if (image->seen[cell]) return image->seen[cell];
  std::set<std::optional<std::uint64_t>> values;
  if (!each_candidate(*image, cell, [&](const Write& write) { values.insert(write.value); }))
    values.insert(certain_value(image->timeline->base, cell));
  return values.size() == 1 ? *values.begin() : std::nullopt;
}

bool is_newer(const Image* image, std::uint32_t cell, Time since) {
  if (!image) return false;
  bool newer = true;
  const Write* required = each_candidate(*image, cell, [&](const Write& write) { newer &= write.began > since; });
  return newer && (required || is_newer(image->timeline->base, cell, since));
}

}  // namespace

bool is_overwritten(const Image& image, std::uint32_t block, Time since) {
  for (std::uint32_t cell = block * block_cells; cell < (block + 1) * block_cells; ++cell)
    if (!is_newer(&image, cell, since)) return false;
  return true;
}

std::uint64_t changed_bytes(const Image* from, const Image& to) {
  std::set<std::uint32_t> blocks;
  for (std::uint32_t cell = 0; cell < cells; ++cell)
    if (const auto value = certain_value(&to, cell); !value || value != certain_value(from, cell))
      blocks.insert(cell / block_cells);
  return blocks.size() * limits::block_size;
}

void Timeline::on_flushed(Time began) {
  for (Write& write : writes)
    if (write.acknowledged < began && write.lost == never) write.durable = true;
}

void Timeline::on_power_lost(Time now) {
  for (Write& write : writes) write.lost = std::min(write.lost, now);
}

Image& History::add_image(Cut& cut, Image image) {
  image.cut = &cut;
  return *cut.images.emplace_back(&images_.emplace_back(std::move(image)));
}

Write& History::begin_write(Timeline& timeline, std::uint32_t first, std::uint32_t count, bool zeros) {
  began_.push_back(context_.now);
  return timeline.writes.emplace_back(Write{zeros ? 0 : began_.size() - 1, first, count, context_.now});
}

void History::fill(const Write& write, std::span<std::byte> payload) {
  for (std::uint32_t i = 0; i < write.count; ++i)
    std::memcpy(&payload[std::size_t{i} * cell_bytes], words_of(write.value, write.first + i).data(), cell_bytes);
}

void History::on_read(const std::string& reader, Image& image, std::uint32_t first, std::string_view data) {
  std::string wrong;
  for (std::uint32_t cell = first; wrong.empty() && data.size() >= cell_bytes; ++cell, data.remove_prefix(cell_bytes)) {
    CellWords words;
    std::memcpy(words.data(), data.data(), cell_bytes);
    const bool intact = words[0] < began_.size() && words == words_of(words[0], cell);
    wrong = intact ? observe(image, cell, words[0]) : "no guest wrote the bytes of cell " + std::to_string(cell);
    context_.count(Count::sectors_checked);
  }
  if (!wrong.empty()) context_.fail("reading " + reader + ": " + wrong);
}

std::string History::observe(Image& image, std::uint32_t cell, std::uint64_t value) {
  if (const auto earlier = std::exchange(image.seen[cell], value))
    return *earlier == value ? "" : cell_text(image, cell, value) + ", and held " + value_text(*earlier) + " before";
  std::string wrong = explain(image, cell, value);
  if (!wrong.empty() || !image.cut || began_[value] <= std::max(image.cut->newest_write, image.complete_until))
    return wrong;
  image.cut->newest_write = began_[value];
  if (image.cut->images.size() > 1) context_.count(Count::writes_into_cut_at_lagging_owner);
  return check(*image.cut);
}

std::string History::explain(const Image& image, std::uint32_t cell, std::uint64_t value) {
  bool possible = false;
  const Write* required = each_candidate(image, cell, [&](const Write& write) { possible |= write.value == value; });
  if (possible) return {};
  if (required)
    return cell_text(image, cell, value) + " instead of " + value_text(required->value) + ", acknowledged at " +
           ms_text(required->acknowledged) +
           (required->acknowledged < image.complete_until
                ? ""
                : "; the cut has a write that began at " + ms_text(image.cut->newest_write));
  if (image.timeline->base) return observe(*image.timeline->base, cell, value);
  return value == 0 ? "" : cell_text(image, cell, value) + ", which is not from its past";
}

std::string History::check(const Cut& cut) {
  for (const Image* image : cut.images)
    for (std::uint32_t cell = 0; cell < cells; ++cell)
      if (const auto value = image->seen[cell])
        if (std::string wrong = explain(*image, cell, *value); !wrong.empty()) return wrong;
  return {};
}

void History::check_all() {
  for (const Cut& cut : cuts_) {
    if (const std::string wrong = check(cut); !wrong.empty()) context_.fail(wrong);
    const auto was_read = [](const Image* image) { return image->seen[0].has_value(); };
    if (std::ranges::count_if(cut.images, was_read) > 1) context_.count(Count::group_cuts_checked);
  }
}

}  // namespace sd::sim::protection
