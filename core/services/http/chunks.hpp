// The chunked coding of bodies, as HTTP has it (RFC 9112, 7.1) and as S3's signed uploads have it inside a body
// ("aws-chunked"): lines with a length in hex and extensions, the bytes, at last trailers.
//
//   while (!in.empty()) {
//     const auto step = chunks.next(in);    // takes from the front of `in`
//     ...
//   }
// States: line -> data -> end of data -> line ... -> trailers -> done.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "core/services/http/headers.hpp"

namespace sd::http {

class ChunkReader {
 public:
  enum class Step : std::uint8_t {
    more,   // `in` is used up
    head,   // a chunk begins: size(), extension()
    data,   // bytes()
    done,   // trailers() are known; what follows in `in` is no part of the body
    error,  // this is no such body
  };
  Step next(std::string_view& in);
  // Empty lines do not end the trailers before this one has come. Some clients send one before their signature.
  void expect_trailer(std::string_view name) { last_trailer_ = name; }

  std::uint64_t size() const { return size_; }  // of the chunk; the last one has 0
  std::string_view extension() const { return extension_; }
  std::string_view bytes() const { return bytes_; }
  const Headers& trailers() const { return trailers_; }
  // The body may end here: after the last chunk, even if the empty line behind it is missing.
  bool complete() const { return state_ == State::done || (state_ == State::trailer && (line_done_ || line_.empty())); }

 private:
  enum class State : std::uint8_t { line, data, data_end, trailer, done, failed };
  bool take_line(std::string_view& in);  // true: line_ is a whole one
  Step fail() {
    state_ = State::failed;
    return Step::error;
  }

  State state_ = State::line;
  std::string line_, extension_, last_trailer_;
  std::size_t empty_lines_ = 0;
  bool line_done_ = false;
  std::uint64_t size_ = 0, left_ = 0;
  std::string_view bytes_;
  Headers trailers_;
};

}  // namespace sd::http
