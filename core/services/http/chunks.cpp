#include "core/services/http/chunks.hpp"

#include <algorithm>
#include <charconv>

#include "core/services/http/text.hpp"

namespace sd::http {

namespace {

constexpr std::size_t max_line = 4096, max_trailers = 32;

}  // namespace

bool ChunkReader::take_line(std::string_view& in) {
  if (line_done_) {
    line_.clear();
    line_done_ = false;
  }
  const auto end = in.find('\n');
  const std::size_t n = end == std::string_view::npos ? in.size() : end + 1;
  if (line_.size() + n > max_line) {
    state_ = State::failed;
    return false;
  }
  line_.append(in.substr(0, n));
  in.remove_prefix(n);
  if (end == std::string_view::npos) return false;
  line_.pop_back();
  if (line_.ends_with('\r')) line_.pop_back();
  return line_done_ = true;
}

ChunkReader::Step ChunkReader::next(std::string_view& in) {
  while (!in.empty()) switch (state_) {
      case State::line: {
        if (!take_line(in)) break;
        const std::size_t digits = std::min(line_.find(';'), line_.size());
        const std::string_view text = trim(std::string_view(line_).substr(0, digits));
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), size_, 16);
        if (text.empty() || error != std::errc() || end != text.data() + text.size() || size_ >> 62 != 0) return fail();
        extension_ = digits < line_.size() ? line_.substr(digits + 1) : std::string();
        left_ = size_;
        state_ = size_ > 0 ? State::data : State::trailer;
        return Step::head;
      }
      case State::data: {
        bytes_ = in.substr(0, static_cast<std::size_t>(std::min<std::uint64_t>(left_, in.size())));
        in.remove_prefix(bytes_.size());
        left_ -= bytes_.size();
        if (left_ == 0) state_ = State::data_end;
        return Step::data;
      }
      case State::data_end:
        if (!take_line(in)) break;
        if (!line_.empty()) return fail();
        state_ = State::line;
        break;
      case State::trailer: {
        if (!take_line(in)) break;
        if (line_.empty()) {
          if (!last_trailer_.empty() && !trailers_.has(last_trailer_) && ++empty_lines_ <= max_trailers) break;
          state_ = State::done;
          return Step::done;
        }
        const auto colon = line_.find(':');
        if (colon == std::string::npos || trailers_.size() == max_trailers) return fail();
        trailers_.add(trim(std::string_view(line_).substr(0, colon)), trim(std::string_view(line_).substr(colon + 1)));
        break;
      }
      case State::done: return Step::done;
      case State::failed: return Step::error;
    }
  return state_ == State::failed ? Step::error : Step::more;
}

}  // namespace sd::http
