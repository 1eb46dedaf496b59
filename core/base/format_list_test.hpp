// What records consist of on the wire, as text: so that a test can say that it has not changed.
//
// One visitor more for the lists of fields of core/base/fields.hpp. It names the types in their order, each with the
// bounds that a reader demands.
#pragma once
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "core/base/fields.hpp"

namespace sd {

class FormatList {
 public:
  explicit FormatList(Level at) : level(at) {}
  const Level level;

  void operator()(auto&... values) { (one(values), ...); }
  template <typename E>
  void choice(E&, E last) {
    add("0.." + std::to_string(static_cast<unsigned>(last)));
  }
  void list(auto& values, std::size_t max) {
    typename std::remove_reference_t<decltype(values)>::value_type value{};
    add("up to " + std::to_string(max) + " of (");
    one(value);
    add(")");
  }
  template <typename K, typename V>
  void values(std::map<K, V>&, std::size_t max, K V::*) {
    std::vector<V> entries;
    list(entries, max);
  }
  template <typename K, typename V>
  void map(std::map<K, V>&, std::size_t max) {
    std::vector<std::pair<K, V>> entries;
    list(entries, max);
  }
  void text(std::string&, std::size_t max) { add("text(" + std::to_string(max) + ")"); }
  void rest(std::string&) { add("bytes"); }
  void last(auto& value, const auto& usual) {
    add("unless it is " + std::to_string(usual) + ":");
    one(value);
  }
  void demand(bool) {}

  // Of every alternative, a line each.
  template <template <typename...> class List, typename... Records>
  static std::string of(const List<Records...>&, Level level) {
    std::string lines;
    std::size_t index = 0;
    ((lines += std::to_string(index++) + ":" + of_record<Records>(level) + "\n"), ...);
    return lines;
  }

  template <typename Record>
  static std::string of_record(Level level) {
    Record record;
    FormatList list(level);
    list.one(record);
    return list.text_;
  }

 private:
  void add(const std::string& what) { text_ += " " + what; }
  template <WireInteger T>
  void one(T&) {
    add("u" + std::to_string(8 * sizeof(T)));
  }
  void one(bool&) { add("bool"); }
  void one(Oid&) { add("u64"); }
  void one(Origin& origin) { (*this)(origin.gateway, origin.number); }
  void one(Version&) { add("version"); }
  void one(Endpoint&) { add("endpoint"); }
  template <typename A, typename B>
  void one(std::pair<A, B>& pair) {
    (*this)(pair.first, pair.second);
  }
  template <typename Record>
    requires requires(Record& r, FormatList& f) { Record::fields(r, f); }
  void one(Record& record) {
    Record::fields(record, *this);
  }

  std::string text_;
};

// `formats` is what the file says, and stays so once its level is released. Until then SD_REWRITE_GOLDEN=1 in the
// environment writes the file anew.
inline void expect_promised(const std::filesystem::path& file, const std::string& formats) {
  if (std::getenv("SD_REWRITE_GOLDEN")) std::ofstream(file) << formats;
  std::ostringstream promised;
  promised << std::ifstream(file).rdbuf();
  ASSERT_FALSE(promised.str().empty()) << file;
  // What later levels bring comes behind.
  EXPECT_EQ(formats.substr(0, promised.str().size()), promised.str())
      << file << ": other releases speak and store what this file says. A change of it "
      << "belongs to a level of its own: see core/base/level.hpp";
}

}  // namespace sd
