// One message in protobuf's encoding (https://protobuf.dev/programming-guides/encoding/), field by field.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace sd::wire {

void append_integer(std::string& message, std::uint32_t number, std::uint64_t value);
void append_bytes(std::string& message, std::uint32_t number, std::string_view value);

enum class Problem : std::uint8_t { none, malformed, unknown_field, out_of_range, too_long, not_utf8, too_complex };
std::string_view to_string(Problem problem);

struct Field {
  enum class Type : std::uint8_t { integer, bytes, other };
  std::uint32_t number = 0;
  Type type = Type::other;
  std::uint64_t integer = 0;
  std::string_view bytes = {};
};

// The rules and the outcome of decoding one message with all that it contains.
struct Decoding {
  bool ignores_unknown = false;
  std::size_t fields_left = 1u << 21;
  unsigned depth_left = 16;
  Problem problem = Problem::none;  // the first one

  bool require(bool holds, Problem otherwise) {
    if (!holds && problem == Problem::none) problem = otherwise;
    return problem == Problem::none;
  }
};

// Hands out the fields of a message by ascending number, in whatever order they were sent. After a problem all fields
// are absent.
class FieldCursor {
 public:
  FieldCursor(std::string_view message, Decoding& decoding);

  // All occurrences; more than `max` are a problem. Skipped fields count as unknown.
  std::span<const Field> take(std::uint32_t number, std::size_t max);
  const Field* take_single(std::uint32_t number);
  // Of a repeated integer, packed or not.
  std::vector<Field> take_integers(std::uint32_t number, std::size_t max);
  void finish() { take(UINT32_MAX, 0); }

  // An absent field is zero, or empty.
  std::uint64_t integer_of(const Field* field, std::uint64_t max);
  std::string_view bytes_of(const Field* field, std::size_t max);
  std::string_view text_of(const Field* field);  // UTF-8, of at most max_string bytes

 private:
  bool count_field();

  Decoding& decoding_;
  std::vector<Field> fields_;
  std::size_t next_ = 0;
};

}  // namespace sd::wire
