// Forms as browsers send files with them: multipart/form-data (RFC 7578), taken piece by piece. The file is the last
// part that counts; everything in front of it is short.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace sd::http {

class FormReader {
 public:
  // Of the request's Content-Type. Without a boundary every step is an error.
  explicit FormReader(std::string_view content_type);

  enum class Step : std::uint8_t {
    more,   // `in` is used up
    field,  // name() and text()
    file,   // the part called "file" begins: file_name(), type()
    data,   // bytes() of it
    done,   // it has ended; what follows does not matter
    error,
  };
  Step next(std::string_view& in);

  const std::string& name() const { return name_; }
  const std::string& text() const { return text_; }
  const std::string& file_name() const { return file_name_; }
  const std::string& type() const { return type_; }
  std::string_view bytes() const { return text_; }  // until the next step

 private:
  enum class State : std::uint8_t { before, headers, field, file, done, failed };
  Step fail() {
    state_ = State::failed;
    return Step::error;
  }
  Step read_headers();

  std::string delimiter_;  // line break, two hyphens, boundary
  std::string held_ = "\r\n";
  State state_ = State::before;
  std::size_t field_bytes_ = 0;
  std::string name_, text_, file_name_, type_;
};

}  // namespace sd::http
