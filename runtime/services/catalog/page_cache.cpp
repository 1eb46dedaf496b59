#include "runtime/services/catalog/page_cache.hpp"

#include <algorithm>

namespace sd::catalog {

namespace {
constexpr PageNumber read_ahead = 32;
}

void PageCache::insert(PageNumber number, std::unique_ptr<Page> page) {
  entries_.emplace_front(number, std::move(page));
  index_[number] = entries_.begin();
  for (; entries_.size() > capacity_; entries_.pop_back()) index_.erase(entries_.back().first);
}

Status PageCache::read(PageNumber number, Page& to) {
  if (const auto at = index_.find(number); at != index_.end()) {
    entries_.splice(entries_.begin(), entries_, at->second);
    to = *at->second->second;
    return Status::ok;
  }
  const bool ahead = number == next_in_sequence_ && offset_of(number + read_ahead) <= device_.size();
  std::vector<Page> pages(ahead ? read_ahead : 1);
  Status status = device_.read(offset_of(number), std::as_writable_bytes(std::span(pages)));
  if (ahead && is_damage(status)) {
    pages.resize(1);
    status = device_.read(offset_of(number), pages[0]);
  }
  if (status != Status::ok) return is_damage(status) ? Status::damaged : status;
  to = pages[0];
  for (const Page& page : pages) {
    if (!index_.contains(number)) insert(number, std::make_unique<Page>(page));
    next_in_sequence_ = ++number;
  }
  return Status::ok;
}

// Inline bodies are in table leaves and overflow pages. A stream of new ones must not evict the keys.
void PageCache::on_written(PageNumber number, std::unique_ptr<Page> page) {
  const auto type = static_cast<PageType>(page->front());
  if (const auto at = index_.find(number); at != index_.end())
    at->second->second = std::move(page);
  else if (number == 1 || type == PageType::index_leaf || type == PageType::index_interior ||
           type == PageType::table_interior)
    insert(number, std::move(page));
}

Status PageCache::repair_device() {
  std::map<PageNumber, const Page*> cached;
  for (const auto& [number, page] : entries_) cached[number] = page.get();
  std::vector<Page> stored(read_ahead);
  PageWriter writer(device_);
  PageNumber readable_end = 0;
  for (const auto& [number, page] : cached) {
    if (number < readable_end) continue;
    if (device_.read(offset_of(number), std::as_writable_bytes(std::span(stored))) == Status::ok)
      readable_end = number + read_ahead;
    else if (is_damage(device_.read(offset_of(number), stored[0])))
      writer.add(number, *page);
  }
  return writer.finish();
}

}  // namespace sd::catalog
