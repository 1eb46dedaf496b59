// Conditions of bucket policies.
// https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::s3 {

// `*` matches any text, `?` one character.
bool matches(std::string_view pattern, std::string_view text);

struct PolicyRequest {
  std::string_view user;      // id; empty: anonymous
  std::string_view action;    // "s3:GetObject"
  std::string_view resource;  // "bucket" or "bucket/key"
  // The value of a condition key, such as "aws:SourceIp" or "s3:prefix"; nothing if the request has none.
  std::function<std::optional<std::string>(std::string_view)> value;
};

// Replaces ${aws:username} and ${aws:userid}. Nothing, which matches nothing, if the text needs a user and the request
// is anonymous or the user's id would act as a wildcard.
std::optional<std::string> expand_variables(std::string_view text, std::string_view user);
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
  bool test(std::string_view wanted, std::string_view value) const;
  bool is_valid(std::string_view wanted) const;

  Test test_ = Test::equal;
  bool negated_ = false;
  bool if_absent_ = false;                               // the result for a request without this key
  bool less_ = false, equal_ = false, greater_ = false;  // the results of a comparison that pass
  std::string key_;
  std::vector<std::string> values_;
};

}  // namespace sd::s3
