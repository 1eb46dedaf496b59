// Conditions of bucket policies.
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/s3/pattern.hpp"

namespace sd::s3 {

struct PolicyRequest {
  std::string_view user;      // id; empty: anonymous
  std::string_view action;    // "s3:GetObject"
  std::string_view resource;  // "bucket" or "bucket/key"
  KeyLookup value;            // of the keys that do not follow from `user`

  std::optional<std::string> value_of(std::string_view key) const;
  // Nothing, which matches nothing, if a variable has no value in this request.
  std::optional<Pattern> expand(std::string_view text) const;
};

// Whether a variable is malformed or names no supported condition key.
bool has_unknown_variable(std::string_view text);

class Condition {
 public:
  // Nothing if the operator, such as "StringNotLikeIfExists", is unknown.
  static std::optional<Condition> make(std::string_view operator_name, std::string key,
                                       std::vector<std::string> values);

  bool holds(const PolicyRequest& request) const;
  // Why this server cannot evaluate it as its author meant it; nothing if it can.
  std::optional<std::string> problem() const;
  // It holds only for fixed users or networks, so a statement with it is not public.
  bool restricts_source() const;

 private:
  enum class Test : std::uint8_t { equal, equal_ignoring_case, like, boolean, address, null, number, date };
  bool test(const Pattern& pattern, std::string_view value) const;
  bool is_valid(std::string_view wanted) const;

  Test test_ = Test::equal;
  bool negated_ = false;
  bool if_absent_ = false;                               // the result for a request without this key
  bool less_ = false, equal_ = false, greater_ = false;  // the results of a comparison that pass
  std::string key_;
  std::vector<std::string> values_;
};

}  // namespace sd::s3
