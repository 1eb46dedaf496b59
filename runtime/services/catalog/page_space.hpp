// Which pages of the database have space in the cluster. A page gets its space before a commit refers to it, so a
// checkpoint needs none. Free pages are trimmed, except for the spare ones that SQLite will use next.
#pragma once
#include <vector>

#include "runtime/services/catalog/format.hpp"

namespace sd::catalog {

class PageSpace {
 public:
  static constexpr PageNumber spare_pages = 32;  // for deletes, which can split a page or add a row

  PageSpace(BlockDevice& device, PageNumber pages) : device_(device), holes_(pages + 1ull) {}

  // Takes space for the pages of a transaction, and for a database of that size.
  Status allocate(const Pages& changed, PageNumber pages);
  // Takes space for the spare pages.
  Status allocate_spare(const DatabaseHeader& header, const PageReader& read);

  // Finds the free pages to trim. The state that `read` shows must be durable, and no later transaction accepted.
  Status find_holes(const DatabaseHeader& header, const PageReader& read);
  // A hole is free, and may have no space.
  bool is_hole(PageNumber page) const { return page < holes_.size() && holes_[page]; }
  bool has_untrimmed() const { return !untrimmed_.empty(); }
  Status trim_some();

 private:
  Status extend(std::uint64_t pages);
  Status fill(std::vector<PageNumber> pages);

  BlockDevice& device_;
  std::vector<bool> holes_;            // by page number; pages beyond its end have no space
  std::vector<PageNumber> untrimmed_;  // were holes when they were added; ascending within each search
  bool searched_ = false;
};

}  // namespace sd::catalog
