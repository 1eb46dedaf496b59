// A list of names for a message, of bounded length: "a", "a and b", "a, b, c and 7 more".
#pragma once
#include <cstddef>
#include <string>

namespace sd {

class NameList {
 public:
  static constexpr std::size_t usual_most = 6;
  NameList() : NameList(usual_most) {}
  // Shows at most `most` names, and no further one once the text has `max_bytes`.
  explicit NameList(std::size_t most, std::size_t max_bytes = 1024) : most_(most), max_bytes_(max_bytes) {}

  void add(const std::string& name) {
    ++count_;
    if (shown_ == most_ || text_.size() >= max_bytes_) return;
    last_separator_ = text_.size();
    text_ += (++shown_ > 1 ? ", " : "") + name;
  }
  void add_unnamed(std::size_t count) { count_ += count; }  // after all names
  std::size_t count() const { return count_; }
  std::string text() const {
    if (count_ > shown_) return text_ + " and " + std::to_string(count_ - shown_) + " more";
    return count_ < 2 ? text_ : text_.substr(0, last_separator_) + " and" + text_.substr(last_separator_ + 1);
  }
  // "1 VDI", "2 VDIs".
  std::string counted(const char* one, const char* many) const {
    return std::to_string(count_) + " " + (count_ == 1 ? one : many);
  }

 private:
  std::size_t most_, max_bytes_;
  std::size_t count_ = 0, shown_ = 0, last_separator_ = 0;
  std::string text_;
};

}  // namespace sd
