#include "core/wire/protobuf.hpp"

#include <algorithm>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "core/base/text.hpp"
#include "core/wire/values.hpp"

namespace sd::wire {

void append_integer(std::string& message, std::uint32_t number, std::uint64_t value) {
  protozero::pbf_writer(message).add_uint64(number, value);
}

void append_bytes(std::string& message, std::uint32_t number, std::string_view value) {
  protozero::pbf_writer(message).add_bytes(number, value.data(), value.size());
}

std::string_view to_string(Problem problem) {
  switch (problem) {
    case Problem::none: break;
    case Problem::malformed: return "it is malformed";
    case Problem::unknown_field: return "it has a field that this version does not support";
    case Problem::out_of_range: return "a number in it is out of range";
    case Problem::too_long: return "a text or list in it is too long";
    case Problem::not_utf8: return "a text in it is not valid UTF-8";
    case Problem::too_complex: return "it has too many fields or levels";
  }
  return {};
}

FieldCursor::FieldCursor(std::string_view message, Decoding& decoding) : decoding_(decoding) {
  fields_.reserve(std::min<std::size_t>(message.size() / 2, 24));  // a field takes two bytes or more
  try {
    for (protozero::pbf_reader in(message.data(), message.size()); in.next() && count_field();) {
      if (in.wire_type() == protozero::pbf_wire_type::varint) {
        fields_.push_back({in.tag(), Field::Type::integer, in.get_uint64()});
      } else if (in.wire_type() == protozero::pbf_wire_type::length_delimited) {
        Field& field = fields_.emplace_back(in.tag(), Field::Type::bytes);
        const protozero::data_view view = in.get_view();
        field.bytes = {view.data(), view.size()};
      } else {
        fields_.push_back({in.tag()});
        in.skip();
      }
    }
  } catch (const protozero::exception&) {
    decoding_.require(false, Problem::malformed);
  }
  if (!std::ranges::is_sorted(fields_, {}, &Field::number)) std::ranges::stable_sort(fields_, {}, &Field::number);
}

bool FieldCursor::count_field() { return decoding_.require(decoding_.fields_left-- > 0, Problem::too_complex); }

std::span<const Field> FieldCursor::take(std::uint32_t number, std::size_t max) {
  for (; next_ < fields_.size() && fields_[next_].number < number; ++next_)
    decoding_.require(decoding_.ignores_unknown, Problem::unknown_field);
  const std::size_t first = next_;
  while (next_ < fields_.size() && fields_[next_].number == number) ++next_;
  if (!decoding_.require(next_ - first <= max, Problem::too_long)) return {};
  return std::span(fields_).subspan(first, next_ - first);
}

const Field* FieldCursor::take_single(std::uint32_t number) {
  const std::span<const Field> all = take(number, SIZE_MAX);
  return decoding_.require(all.size() <= 1, Problem::malformed) && !all.empty() ? all.data() : nullptr;
}

std::vector<Field> FieldCursor::take_integers(std::uint32_t number, std::size_t max) try {
  std::vector<Field> all;
  for (const Field& field : take(number, max)) {
    if (field.type != Field::Type::bytes) all.push_back(field);
    for (const char* at = field.bytes.begin(); at != field.bytes.end() && all.size() <= max && count_field();)
      all.push_back({number, Field::Type::integer, protozero::decode_varint(&at, field.bytes.end())});
  }
  decoding_.require(all.size() <= max, Problem::too_long);
  return all;
} catch (const protozero::exception&) {
  decoding_.require(false, Problem::malformed);
  return {};
}

std::uint64_t FieldCursor::integer_of(const Field* field, std::uint64_t max) {
  if (!field || !decoding_.require(field->type == Field::Type::integer, Problem::malformed)) return 0;
  return decoding_.require(field->integer <= max, Problem::out_of_range) ? field->integer : 0;
}

std::string_view FieldCursor::bytes_of(const Field* field, std::size_t max) {
  if (!field || !decoding_.require(field->type == Field::Type::bytes, Problem::malformed)) return {};
  return decoding_.require(field->bytes.size() <= max, Problem::too_long) ? field->bytes : std::string_view();
}

std::string_view FieldCursor::text_of(const Field* field) {
  const std::string_view text = bytes_of(field, max_string);
  decoding_.require(cluster::valid_utf8(text), Problem::not_utf8);
  return text;
}

}  // namespace sd::wire
