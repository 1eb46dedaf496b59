#include "core/services/http/json.hpp"

#include <nlohmann/json.hpp>
#include <set>
#include <vector>

#include "core/services/http/limits.hpp"

namespace sd::http {

namespace {

// Stops the library's event parser, which keeps its stack on the heap, at the first violation.
class JsonLimitCheck final : public nlohmann::json::json_sax_t {
 public:
  JsonLimitCheck(const JsonLimits& limits, DuplicateKeys duplicates) : limits_(limits), duplicates_(duplicates) {}
  const std::string& error() const { return error_; }

  bool null() override { return count(); }
  bool boolean(bool) override { return count(); }
  bool number_integer(number_integer_t) override { return count(); }
  bool number_unsigned(number_unsigned_t) override { return count(); }
  bool number_float(number_float_t, const string_t&) override { return count(); }
  bool string(string_t&) override { return count(); }
  bool binary(binary_t&) override { return count(); }
  bool start_object(std::size_t) override { return enter(); }
  bool start_array(std::size_t) override { return enter(); }
  bool end_object() override { return leave(); }
  bool end_array() override { return leave(); }
  bool key(string_t& name) override {
    return duplicates_ == DuplicateKeys::last_wins || keys_.back().insert(name).second ||
           refuse("The key " + name + " appears twice in one object");
  }
  bool parse_error(std::size_t at, const std::string&, const nlohmann::json::exception&) override {
    return refuse("The document is not valid JSON (near byte " + std::to_string(at) + ")");
  }

 private:
  bool refuse(std::string why) {
    error_ = std::move(why);
    return false;
  }
  bool count() {
    return ++values_ <= limits_.values ||
           refuse("The document has more than " + std::to_string(limits_.values) + " values");
  }
  bool enter() {
    if (keys_.size() == limits_.depth)
      return refuse("The document is nested deeper than " + std::to_string(limits_.depth) + " levels");
    keys_.emplace_back();
    return count();
  }
  bool leave() {
    keys_.pop_back();
    return true;
  }

  JsonLimits limits_;
  DuplicateKeys duplicates_;
  std::vector<std::set<std::string>> keys_;  // one entry per open array or object
  std::size_t values_ = 0;
  std::string error_;
};

}  // namespace

std::expected<nlohmann::json, std::string> parse_json(std::string_view text, const JsonLimits& limits,
                                                      DuplicateKeys duplicates) {
  if (text.size() > limits.bytes)
    return std::unexpected("The document is larger than " + std::to_string(limits.bytes) + " bytes");
  JsonLimitCheck check(limits, duplicates);
  if (!nlohmann::json::sax_parse(text, &check)) return std::unexpected(check.error());
  return nlohmann::json::parse(text, nullptr, false);
}

std::expected<nlohmann::json, std::string> parse_json(std::string_view text, std::size_t max_bytes,
                                                      DuplicateKeys duplicates) {
  return parse_json(text, {max_bytes, max_document_depth, max_json_values}, duplicates);
}

}  // namespace sd::http
