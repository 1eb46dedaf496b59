// Reads pages of the database from the device, and keeps the most recently used ones.
#pragma once
#include <list>
#include <unordered_map>

#include "runtime/services/catalog/format.hpp"

namespace sd::catalog {

class PageCache {
 public:
  explicit PageCache(BlockDevice& device) : device_(device) {}
  void set_capacity(std::size_t bytes) { capacity_ = bytes / block_size; }

  // `damaged` only if this very page is unreadable.
  Status read(PageNumber number, Page& to);
  void on_written(PageNumber number, std::unique_ptr<Page> page);
  // Rewrites the cached pages that the device can no longer read.
  Status repair_device();

 private:
  using Entries = std::list<std::pair<PageNumber, std::unique_ptr<Page>>>;
  void insert(PageNumber number, std::unique_ptr<Page> page);

  BlockDevice& device_;
  std::size_t capacity_ = 256;  // pages
  Entries entries_;             // the most recently used first
  std::unordered_map<PageNumber, Entries::iterator> index_;
  PageNumber next_in_sequence_ = 0;
};

}  // namespace sd::catalog
