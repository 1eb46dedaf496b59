#include "core/services/http/form.hpp"

#include <algorithm>

#include "core/services/http/text.hpp"

namespace sd::http {

namespace {

constexpr std::size_t max_fields = 64u << 10, piece = 64u << 10;

// The value of `name` in "form-data; name=\"key\"; filename=\"a.txt\"".
std::string parameter(std::string_view header, std::string_view name) {
  for (std::string_view part : split(header, ';')) {
    part = trim(part);
    const auto equals = part.find('=');
    if (equals == std::string_view::npos || !equal_ignoring_case(part.substr(0, equals), name)) continue;
    std::string_view value = part.substr(equals + 1);
    if (value.size() >= 2 && value.front() == '"' && value.back() == '"') value = value.substr(1, value.size() - 2);
    return std::string(value);
  }
  return {};
}

}  // namespace

FormReader::FormReader(std::string_view content_type) {
  const std::string boundary = parameter(content_type, "boundary");
  if (boundary.empty() || boundary.size() > 200)
    state_ = State::failed;
  else
    delimiter_ = "\r\n--" + boundary;
}

FormReader::Step FormReader::read_headers() {
  const auto end = held_.find("\r\n\r\n");
  if (end == std::string::npos) return held_.size() >= piece ? fail() : Step::more;
  name_.clear();
  file_name_.clear();
  type_.clear();
  const std::string head = held_.substr(0, end);
  held_.erase(0, end + 4);
  for (const std::string_view line : split(head, '\n')) {
    const auto colon = line.find(':');
    if (colon == std::string_view::npos) continue;
    const std::string_view header = trim(line.substr(0, colon)), value = trim(line.substr(colon + 1));
    if (equal_ignoring_case(header, "content-type")) type_ = value;
    if (!equal_ignoring_case(header, "content-disposition")) continue;
    name_ = parameter(value, "name");
    file_name_ = parameter(value, "filename");
  }
  if (name_.empty()) return fail();
  state_ = equal_ignoring_case(name_, "file") ? State::file : State::field;
  return Step::file;  // or a field: the caller looks at the state
}

FormReader::Step FormReader::next(std::string_view& in) {
  for (;;) {
    if (state_ == State::failed) return Step::error;
    if (state_ == State::done) {
      in = {};
      return Step::done;
    }
    if (held_.size() < piece && !in.empty()) {
      const std::size_t n = std::min(in.size(), piece);
      held_.append(in.substr(0, n));
      in.remove_prefix(n);
    }
    if (state_ == State::headers) {
      const Step step = read_headers();
      if (step == Step::error || (step == Step::more && in.empty())) return step;
      if (step == Step::file && state_ == State::file) return Step::file;
      continue;
    }
    const auto end = held_.find(delimiter_);
    if (state_ == State::file) {
      // What may be the beginning of a delimiter stays.
      const std::size_t n =
          end != std::string::npos ? end : held_.size() - std::min(held_.size(), delimiter_.size() - 1);
      if (n > 0) {
        text_ = held_.substr(0, n);
        held_.erase(0, n);
        return Step::data;
      }
      if (end == std::string::npos) {
        if (in.empty()) return Step::more;
        continue;
      }
      state_ = State::done;
      continue;
    }
    // Two more bytes say whether another part follows.
    if (end == std::string::npos || held_.size() < end + delimiter_.size() + 2) {
      if (held_.size() >= piece) return fail();
      if (in.empty()) return Step::more;
      continue;
    }
    const bool last = held_.compare(end + delimiter_.size(), 2, "--") == 0;
    const bool was_field = state_ == State::field;
    if (was_field) text_ = held_.substr(0, end);
    field_bytes_ += end;
    held_.erase(0, end + delimiter_.size() + 2);
    if (field_bytes_ > max_fields) return fail();
    state_ = last ? State::done : State::headers;
    if (was_field) return Step::field;
  }
}

}  // namespace sd::http
