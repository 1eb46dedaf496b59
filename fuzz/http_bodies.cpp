// Bodies in pieces: chunked ones and forms are taken apart the same however their bytes arrive.
//
// Input: a byte that chooses the format, one for the size of pieces, then the body.
#include <cstdlib>
#include <string>

#include "core/services/http/chunks.hpp"
#include "core/services/http/form.hpp"

using namespace sd::http;

namespace {

std::string take_chunks(std::string_view body, std::size_t piece) {
  ChunkReader chunks;
  std::string out;
  while (!body.empty()) {
    std::string_view in = body.substr(0, piece);
    body.remove_prefix(in.size());
    while (!in.empty()) {
      const auto step = chunks.next(in);
      if (step == ChunkReader::Step::data) out += chunks.bytes();
      if (step == ChunkReader::Step::error) return out + "!";
      if (step == ChunkReader::Step::done) return out + ".";
    }
  }
  return out;
}

std::string take_form(std::string_view body, std::size_t piece) {
  FormReader form("multipart/form-data; boundary=b");
  std::string out;
  while (!body.empty()) {
    std::string_view in = body.substr(0, piece);
    body.remove_prefix(in.size());
    for (;;) {
      const auto step = form.next(in);
      if (step == FormReader::Step::more) break;
      if (step == FormReader::Step::field) out += form.name() + "=" + form.text() + "\n";
      if (step == FormReader::Step::file) out += form.file_name() + ":";
      if (step == FormReader::Step::data) out += form.bytes();
      if (step == FormReader::Step::error) return out + "!";
      if (step == FormReader::Step::done) return out + ".";
    }
  }
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2) return 0;
  const std::string_view body(reinterpret_cast<const char*>(data) + 2, size - 2);
  const std::size_t piece = 1 + data[1];
  const bool form = data[0] & 1;
  if ((form ? take_form(body, piece) : take_chunks(body, piece)) !=
      (form ? take_form(body, SIZE_MAX) : take_chunks(body, SIZE_MAX)))
    std::abort();
  return 0;
}
