// Tagged records (docs/design/api.md). A record lists its fields as in core/base/fields.hpp, and they are numbered from
// 1 in that order. A released list is frozen, because it is also a positional format. Later fields go into a second
// one:
//
//   static void tagged_fields(auto& r, auto& f) { f.at(5)(r.pool); f.at(6).text(r.note, max_note); }
//
// Zeros and empty values are not sent, so an absent field is zero whatever its initializer says. Use std::optional
// where zero and absence differ.
#pragma once
#include <concepts>
#include <cstring>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/ids.hpp"
#include "core/base/level.hpp"
#include "core/wire/protobuf.hpp"
#include "core/wire/values.hpp"

namespace sd::wire {

template <typename T>
concept Integer = std::unsigned_integral<T> || std::is_enum_v<T>;

template <typename T>
void visit_fields(T& record, auto& f) {
  if constexpr (std::is_same_v<const T, const Endpoint>)
    f(record.address, record.port);
  else if constexpr (requires { typename T::second_type; })
    f(record.first, record.second);
  else
    T::fields(record, f);
  if constexpr (requires { T::tagged_fields(record, f); }) T::tagged_fields(record, f);
}

using IpAddress = decltype(Endpoint::address);

class RecordWriter {
 public:
  RecordWriter(std::string& out, Level at) : level(at), out_(out) {}
  const Level level;

  RecordWriter& at(std::uint32_t number) {
    SD_ASSERT(number >= next_, "field numbers ascend");
    next_ = number;
    return *this;
  }
  void operator()(const auto&... values) { (field(values), ...); }
  void choice(auto value, auto) { field(value); }
  void text(std::string_view text, std::size_t) { field(text); }
  void list(const auto& values, std::size_t) {
    for (const auto& value : values) put(value, true);
    ++next_;
  }
  void map(const auto& entries, std::size_t max) { list(entries, max); }
  void values(const auto& entries, std::size_t, auto) {
    for (const auto& [key, value] : entries) put(value, true);
    ++next_;
  }
  void demand(bool) {}
  std::uint32_t skip() { return next_++; }  // returns the number of the field that is left out

 private:
  template <typename T>
  void field(const std::vector<T>& values) {
    list(values, max_elements);
  }
  void field(const auto& value) {
    put(value, false);
    ++next_;
  }
  template <typename T>
  void put(const T& value, bool even_if_zero) {
    if constexpr (Integer<T>) {
      if (even_if_zero || value != T{}) append_integer(out_, next_, static_cast<std::uint64_t>(value));
    } else if constexpr (std::is_convertible_v<T, std::string_view>) {
      if (even_if_zero || !value.empty()) append_bytes(out_, next_, value);
    } else if constexpr (std::is_same_v<T, Bytes>) {
      put(value.value, even_if_zero);
    } else if constexpr (std::is_same_v<T, IpAddress>) {
      put(std::string(value.begin(), value.end()), true);
    } else if constexpr (requires { value.has_value(); }) {
      if (value) put(*value, true);
    } else {
      std::string nested;
      RecordWriter f(nested, level);
      visit_fields(value, f);
      put(nested, even_if_zero);
    }
  }

  std::string& out_;
  std::uint32_t next_ = 1;
};

class RecordReader {
 public:
  static void read(std::string_view bytes, auto& record, Decoding& decoding, Level level) {
    if (!decoding.require(decoding.depth_left > 0, Problem::too_complex)) return;
    --decoding.depth_left;
    RecordReader f(bytes, decoding, level);
    visit_fields(record, f);
    f.cursor_.finish();
    ++decoding.depth_left;
  }
  const Level level;

  RecordReader& at(std::uint32_t number) {
    next_ = number;
    return *this;
  }
  void operator()(auto&... values) { (field(values), ...); }
  template <typename E>
  void choice(E& value, E last) {
    value = static_cast<E>(cursor_.integer_of(cursor_.take_single(next_++), static_cast<std::uint64_t>(last)));
  }
  void text(std::string& text, std::size_t max) { text = cursor_.bytes_of(cursor_.take_single(next_++), max); }
  template <typename List>
  void list(List& values, std::size_t max) {
    values.clear();
    if constexpr (Integer<typename List::value_type>)
      for (const Field& each : cursor_.take_integers(next_++, max)) get(&each, values.emplace_back());
    else
      for (const Field& each : cursor_.take(next_++, max)) get(&each, values.emplace_back());
  }
  template <typename K, typename V>
  void map(std::map<K, V>& entries, std::size_t max) {
    for (const Field& each : cursor_.take(next_++, max)) {
      std::pair<K, V> entry;
      get(&each, entry);
      entries[entry.first] = std::move(entry.second);
    }
  }
  template <typename K, typename V>
  void values(std::map<K, V>& entries, std::size_t max, K V::* key) {
    for (const Field& each : cursor_.take(next_++, max)) {
      V value;
      get(&each, value);
      const K name = value.*key;
      entries.insert_or_assign(entries.end(), name, std::move(value));
    }
  }
  void demand(bool holds) { decoding_.require(holds, Problem::out_of_range); }

 private:
  RecordReader(std::string_view bytes, Decoding& decoding, Level at)
      : level(at), decoding_(decoding), cursor_(bytes, decoding) {}

  template <typename T>
  void field(std::vector<T>& values) {
    list(values, max_elements);
  }
  void field(auto& value) { get(cursor_.take_single(next_++), value); }
  template <typename T>
  void get(const Field* from, T& value) {
    if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(cursor_.integer_of(from, static_cast<std::uint64_t>(T::count_) - 1));
    } else if constexpr (Integer<T>) {
      value = static_cast<T>(cursor_.integer_of(from, std::numeric_limits<T>::max()));
    } else if constexpr (std::is_same_v<T, std::string>) {
      value = cursor_.text_of(from);
    } else if constexpr (std::is_same_v<T, Bytes>) {
      value.value = cursor_.bytes_of(from, SIZE_MAX);
    } else if constexpr (std::is_same_v<T, IpAddress>) {
      const std::string_view bytes = cursor_.bytes_of(from, value.size());
      if (decoding_.require(bytes.size() == value.size(), Problem::malformed))
        std::memcpy(value.data(), bytes.data(), bytes.size());
    } else if constexpr (requires { value.has_value(); }) {
      value.reset();
      if (from) get(from, value.emplace());
    } else {
      read(cursor_.bytes_of(from, SIZE_MAX), value, decoding_, level);
    }
  }

  Decoding& decoding_;
  FieldCursor cursor_;
  std::uint32_t next_ = 1;
};

// Equal records give equal bytes. `level` is for lists of fields that depend on it.
std::string to_bytes(const auto& record, Level level = first_level) {
  std::string out;
  RecordWriter f(out, level);
  visit_fields(record, f);
  return out;
}

// `record` must be new, and is unspecified after a problem.
Problem read(std::string_view bytes, auto& record, Decoding decoding = {}, Level level = first_level) {
  RecordReader::read(bytes, record, decoding, level);
  return decoding.problem;
}

}  // namespace sd::wire
