#include "core/services/s3/form_policy.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <string>

#include "core/services/http/json.hpp"
#include "core/services/http/text.hpp"

namespace sd::s3 {

namespace {

using nlohmann::json;
constexpr std::size_t max_form_policy = 64u << 10;

// Fields that no condition has to name.
bool is_free(std::string_view name) {
  static const std::set<std::string_view> free = {"awsaccesskeyid", "signature", "file",           "policy",
                                                  "submit",         "bucket",    "x-amz-signature"};
  return free.contains(name) || name.starts_with("x-ignore-") || name.starts_with("x-amz-checksum-");
}

}  // namespace

std::expected<FormLimits, Error> check_form(std::string_view policy, const http::Headers& fields, http::Moment now) {
  const auto bad = [](std::string message) {
    return std::unexpected(Error{"InvalidPolicyDocument", std::move(message)});
  };
  const auto denied = [](std::string message) { return std::unexpected(Error{"AccessDenied", std::move(message)}); };
  const auto parsed = http::parse_json(policy, max_form_policy);
  if (!parsed) return bad(parsed.error());
  const json& document = *parsed;
  if (!document.is_object()) return bad("The policy must be a JSON object");
  if (!document.contains("expiration") || !document["expiration"].is_string())
    return bad("The policy must have an expiration");
  const std::string expiration = document["expiration"];
  const auto expires = http::parse_iso_date(expiration);
  if (!expires || expiration.find('T') == std::string::npos) return bad("The expiration is not a valid date");
  if (!document.contains("conditions") || !document["conditions"].is_array() || document["conditions"].empty())
    return bad("The policy must have a list of conditions");
  if (*expires < now) return denied("The policy has expired");

  FormLimits limits;
  std::set<std::string> named;
  const auto check = [&](std::string name, std::string_view wanted, bool prefix) {
    name = http::to_lower(name);
    named.insert(name);
    const std::string_view value = fields.get(name);
    return prefix ? value.starts_with(wanted) : value == wanted;
  };
  for (const json& condition : document["conditions"]) {
    if (condition.is_object()) {
      if (condition.empty()) return bad("A condition is empty");
      for (const auto& [name, value] : condition.items()) {
        if (!value.is_string()) return bad("A condition's value must be a string");
        if (!check(name, value.get<std::string>(), false))
          return denied("The field " + name + " does not match the policy");
      }
      continue;
    }
    if (!condition.is_array() || condition.size() != 3 || !condition[0].is_string())
      return bad("A condition must be an object or a list of three elements");
    const std::string function = http::to_lower(condition[0].get<std::string>());
    if (function == "content-length-range") {
      if (!condition[1].is_number_unsigned() || !condition[2].is_number_unsigned())
        return bad("content-length-range needs two numbers");
      limits = {std::max(limits.least, condition[1].get<std::uint64_t>()),
                std::min(limits.most, condition[2].get<std::uint64_t>())};
      continue;
    }
    if ((function != "eq" && function != "starts-with") || !condition[1].is_string() || !condition[2].is_string())
      return bad("A condition has an unknown operator");
    const std::string name = condition[1];
    if (!name.starts_with('$')) return bad("A field name in a condition must begin with $");
    if (!check(name.substr(1), condition[2].get<std::string>(), function == "starts-with"))
      return denied("The field " + name + " does not match the policy");
  }
  if (!named.contains("bucket")) return denied("The policy does not name the bucket");
  for (const auto& [name, value] : fields)
    if (!is_free(name) && !named.contains(name)) return denied("The policy has no condition for the field " + name);
  return limits;
}

}  // namespace sd::s3
