// Text for people: aligned tables, and colours where a terminal shows them.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sd::dog {

// Whether standard output takes colours: a terminal, and neither NO_COLOR nor TERM=dumb is set (https://no-color.org).
bool colours();

enum class Tone { plain, good, warning, bad, strong, faint };
// The text, made printable, in that tone if `colours`.
std::string toned(Tone tone, std::string_view text);

// `text` after `first` in lines of at most `columns`, each further one indented as far. A longer word stays whole.
std::string wrapped(std::string_view first, std::string_view text, std::size_t columns);

class Table {
 public:
  enum class Align { left, right };
  struct Column {
    std::string title;
    Align align = Align::left;
  };
  struct Cell {
    std::string text;
    Tone tone = Tone::plain;
    std::string exact = {};  // for programs, if it is something else
  };

  explicit Table(std::vector<Column> columns) : columns_(std::move(columns)) {}
  void add(std::vector<Cell> row);  // their texts are made printable
  // A line of titles and one for each row, columns two spaces apart.
  // What does not fit into `columns` continues in a further table, which repeats the first column.
  std::string text(std::size_t columns = SIZE_MAX) const;
  // For programs: a line for each row, without titles; a tab between two cells.
  std::string plain() const;

 private:
  std::string part(const std::vector<std::size_t>& shown, const std::vector<std::size_t>& widths) const;

  std::vector<Column> columns_;
  std::vector<std::vector<Cell>> rows_;
};

}  // namespace sd::dog
