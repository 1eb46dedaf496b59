#include "runtime/services/catalog/page_space.hpp"

#include <algorithm>
#include <utility>

namespace sd::catalog {

namespace {
constexpr PageNumber growth_step = 64;
constexpr int trims_per_step = 16;
}  // namespace

Status PageSpace::extend(std::uint64_t pages) {
  const std::uint64_t end = holes_.size() - 1;
  if (pages <= end) return Status::ok;
  if (database_offset + pages * block_size > device_.size()) return Status::no_space;
  const Status status = write_zeros(device_, database_offset + end * block_size, (pages - end) * block_size);
  if (status == Status::ok) holes_.resize(pages + 1);
  return status;
}

Status PageSpace::fill(std::vector<PageNumber> pages) {
  std::erase_if(pages, [this](PageNumber page) { return !is_hole(page); });
  if (pages.empty()) return Status::ok;
  std::ranges::sort(pages);
  const Page zeros{};
  PageWriter writer(device_);
  for (const PageNumber page : pages) writer.add(page, zeros);
  if (const Status status = writer.finish(); status != Status::ok) return status;
  for (const PageNumber page : pages) holes_[page] = false;
  return Status::ok;
}

Status PageSpace::allocate(const Pages& changed, PageNumber pages) {
  std::vector<PageNumber> reused;
  for (const auto& [number, page] : changed)
    if (is_hole(number)) reused.push_back(number);
  const Status status = fill(std::move(reused));
  return status == Status::ok ? extend(pages) : status;
}

// SQLite takes any leaf of the first trunk, and extends the file only when the free list is empty.
Status PageSpace::allocate_spare(const DatabaseHeader& header, const PageReader& read) {
  std::vector<PageNumber> next;
  Status status = walk_free_list(header, read, [&](PageNumber, const std::vector<PageNumber>& leaves) {
    next.insert(next.end(), leaves.begin(), leaves.end());
    return next.size() < spare_pages;
  });
  if (status == Status::ok || status == Status::damaged) status = fill(std::move(next));
  if (status != Status::ok || header.free_pages >= spare_pages) return status;
  return extend(round_up(header.used() + spare_pages, growth_step));
}

Status PageSpace::find_holes(const DatabaseHeader& header, const PageReader& read) {
  const bool first_search = !std::exchange(searched_, true);
  std::vector<PageNumber> found;
  std::size_t passed = 0;
  const Status status = walk_free_list(header, read, [&](PageNumber, const std::vector<PageNumber>& leaves) {
    const bool spare = std::exchange(passed, passed + leaves.size()) < spare_pages;
    if (spare && !first_search) return true;  // an earlier holder may have trimmed any free page
    const std::size_t before = found.size();
    for (const PageNumber page : leaves) {
      if (!spare && !holes_[page]) found.push_back(page);
      holes_[page] = true;
    }
    return first_search || found.size() > before;  // the list is a stack: the rest is known
  });
  std::ranges::sort(found);
  untrimmed_.insert(untrimmed_.end(), found.begin(), found.end());
  return status == Status::damaged ? Status::ok : status;
}

Status PageSpace::trim_some() {
  for (int trims = 0; trims < trims_per_step && has_untrimmed();) {
    const PageNumber end = untrimmed_.back() + 1;
    PageNumber begin = end;
    for (; has_untrimmed() && untrimmed_.back() == begin - 1 && holes_[begin - 1]; --begin) untrimmed_.pop_back();
    if (begin == end) {  // it is in use again
      untrimmed_.pop_back();
      continue;
    }
    ++trims;
    const Status status = device_.trim(offset_of(begin), offset_of(end) - offset_of(begin));
    if (status != Status::ok && !is_damage(status)) return status;
  }
  return Status::ok;
}

}  // namespace sd::catalog
