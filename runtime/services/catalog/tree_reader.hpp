// Reads the rows of SQLite's b-trees page by page, and goes on past pages that are unreadable or malformed.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "runtime/services/catalog/format.hpp"

namespace sd::catalog {

struct StoredRow {
  using Value = std::variant<std::nullptr_t, std::int64_t, double, std::string_view, std::span<const std::byte>>;
  std::optional<std::int64_t> rowid;  // none in an index or a WITHOUT ROWID table
  std::vector<Value> values;          // in storage order; valid during the visit
};

class TreeReader {
 public:
  using Visit = std::function<void(const StoredRow&)>;
  struct Losses {
    std::uint64_t pages = 0;  // each had an unknown number of rows, or led to other pages
    std::uint64_t rows = 0;   // on readable pages
  };

  explicit TreeReader(PageReader read) : read_(std::move(read)) {}
  // No page is visited twice, by any call.
  Losses read_tree(PageNumber root, const Visit& visit);
  // Returns false if the page was marked or visited before.
  bool mark(PageNumber number);
  // Visits the rows of one page if it is a b-tree page that nothing has led to.
  void read_orphan(PageNumber number, const Visit& visit);

 private:
  bool read_page(PageNumber number, const Visit& visit, std::vector<PageNumber>& children, Losses& losses);
  bool read_cell(std::span<const std::byte> cell, bool has_rowid, const Visit& visit);

  PageReader read_;
  std::vector<bool> marked_;
};

}  // namespace sd::catalog
