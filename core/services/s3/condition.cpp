#include "core/services/s3/condition.hpp"

#include <algorithm>
#include <charconv>

#include "core/services/http/date.hpp"
#include "core/services/http/text.hpp"
#include "core/services/nfs/export.hpp"

namespace sd::s3 {

namespace {

// Condition keys in lowercase. The first list names who sends a request. Its keys after the third describe AWS
// networks and services, so no request has them here.
constexpr std::string_view source_keys[] = {"aws:sourceip",  "aws:username",   "aws:userid",        "aws:sourcearn",
                                            "aws:sourcevpc", "aws:sourcevpce", "aws:sourceaccount", "aws:sourceowner"};
constexpr std::string_view request_keys[] = {"aws:securetransport",
                                             "aws:useragent",
                                             "aws:referer",
                                             "aws:currenttime",
                                             "aws:epochtime",
                                             "aws:principaltype",
                                             "s3:prefix",
                                             "s3:delimiter",
                                             "s3:max-keys",
                                             "s3:versionid",
                                             "s3:if-match",
                                             "s3:if-none-match",
                                             "s3:object-lock-mode",
                                             "s3:object-lock-legal-hold",
                                             "s3:object-lock-retain-until-date",
                                             "s3:object-lock-remaining-retention-days",
                                             "s3:x-amz-*",
                                             "s3:existingobjecttag/*",
                                             "s3:requestobjecttag/*"};

std::optional<std::int64_t> parse_integer(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

// An ISO 8601 date, or seconds since 1970.
std::optional<http::Moment> parse_policy_date(std::string_view text) {
  const auto seconds = http::parse_number(text);
  return seconds && *seconds < 1ull << 40 ? static_cast<http::Moment>(*seconds) * 1000 : http::parse_iso_date(text);
}

bool is_in_network(std::string_view network, std::string_view address) {
  // Sockets that serve both IP versions report IPv4 clients as ::ffff:a.b.c.d; link-local addresses end in %interface.
  if (address.starts_with("::ffff:") && address.contains('.')) address.remove_prefix(7);
  const auto range = nfs::parse_network(network), host = nfs::parse_network(address.substr(0, address.find('%')));
  return range && host && range->contains({host->address, 0});
}

bool remove_front(std::string_view& text, std::string_view front) {
  if (!text.starts_with(front)) return false;
  text.remove_prefix(front.size());
  return true;
}

bool is_condition_key(std::string_view name) {
  const auto names_key = [key = http::to_lower(name)](std::string_view known) { return matches(known, key); };
  return std::ranges::any_of(source_keys, names_key) || std::ranges::any_of(request_keys, names_key);
}

}  // namespace

std::optional<std::string> PolicyRequest::value_of(std::string_view key) const {
  if (http::equal_ignoring_case(key, "aws:PrincipalType")) return user.empty() ? "Anonymous" : "User";
  if (http::equal_ignoring_case(key, "aws:username") || http::equal_ignoring_case(key, "aws:userid"))
    return user.empty() ? std::nullopt : std::optional<std::string>(user);
  return value ? value(key) : std::nullopt;
}

std::optional<Pattern> PolicyRequest::expand(std::string_view text) const {
  return expand_variables(text, [this](std::string_view key) { return value_of(key); });
}

bool has_unknown_variable(std::string_view text) {
  bool unknown = false;
  const auto pattern = expand_variables(text, [&](std::string_view key) {
    unknown = unknown || !is_condition_key(key);
    return std::string();
  });
  return unknown || !pattern;
}

std::optional<Condition> Condition::make(std::string_view name, std::string key, std::vector<std::string> values) {
  Condition c;
  c.key_ = std::move(key);
  c.values_ = std::move(values);
  // Every key has at most one value, so the set operators differ only for a request without the key.
  const bool for_any = remove_front(name, "ForAnyValue:"), for_all = !for_any && remove_front(name, "ForAllValues:");
  const bool if_exists = name.ends_with("IfExists");
  if (if_exists) name.remove_suffix(8);
  const bool string = remove_front(name, "String"), arn = !string && remove_front(name, "Arn");
  const bool number = !string && !arn && remove_front(name, "Numeric");
  const bool date = !string && !arn && !number && remove_front(name, "Date");
  c.negated_ = remove_front(name, "Not");
  c.if_absent_ = if_exists || for_all || (c.negated_ && !for_any);
  if (number || date) {
    c.test_ = date ? Test::date : Test::number;
    c.less_ = remove_front(name, "LessThan");
    c.greater_ = !c.less_ && remove_front(name, "GreaterThan");
    c.equal_ = remove_front(name, "Equals");
    if (!name.empty() || !(c.less_ || c.greater_ || c.equal_)) return std::nullopt;
  } else if (string || arn) {
    if (name != "Equals" && name != "Like" && name != "EqualsIgnoreCase") return std::nullopt;
    c.test_ = name == "Like" ? Test::like : name == "Equals" ? Test::equal : Test::equal_ignoring_case;
  } else if (name == "IpAddress") {
    c.test_ = Test::address;
  } else {
    if (c.negated_ || (name != "Bool" && name != "Null")) return std::nullopt;
    c.test_ = name == "Bool" ? Test::boolean : Test::null;
  }
  return c;
}

bool Condition::test(const Pattern& pattern, std::string_view value) const {
  const std::string_view wanted = pattern.text;
  if (test_ == Test::equal) return wanted == value;
  if (test_ == Test::like) return pattern.matches(value);
  if (test_ == Test::address) return is_in_network(wanted, value);
  if (test_ != Test::number && test_ != Test::date) return http::equal_ignoring_case(wanted, value);
  const auto parse = test_ == Test::date ? parse_policy_date : parse_integer;
  const auto a = parse(value), b = parse(wanted);
  return a && b && (*a < *b ? less_ : *a > *b ? greater_ : equal_);
}

bool Condition::holds(const PolicyRequest& request) const {
  auto value = request.value_of(key_);
  if (test_ == Test::null) value = value ? "false" : "true";
  if (!value) return if_absent_;
  return negated_ != std::ranges::any_of(values_, [&](const std::string& wanted) {
           const auto expanded = request.expand(wanted);
           return expanded && test(*expanded, *value);
         });
}

bool Condition::is_valid(std::string_view wanted) const {
  switch (test_) {
    case Test::address: return nfs::parse_network(wanted).has_value();
    case Test::number: return parse_integer(wanted).has_value();
    case Test::date: return parse_policy_date(wanted).has_value();
    case Test::boolean:
    case Test::null: return http::equal_ignoring_case(wanted, "true") || http::equal_ignoring_case(wanted, "false");
    default: return !has_unknown_variable(wanted);
  }
}

std::optional<std::string> Condition::problem() const {
  if (!is_condition_key(key_)) return "The condition key " + key_ + " is not supported";
  if (values_.empty()) return "The condition on " + key_ + " has no value";
  for (const std::string& wanted : values_)
    if (!is_valid(wanted)) return "The value " + wanted + " is not valid in the condition on " + key_;
  return std::nullopt;
}

bool Condition::restricts_source() const {
  if (negated_ || if_absent_ || std::ranges::find(source_keys, http::to_lower(key_)) == std::end(source_keys))
    return false;
  return std::ranges::all_of(values_, [&](const std::string& wanted) {
    if (test_ != Test::address) return test_ <= Test::like && wanted.find_first_of("*?$") == std::string::npos;
    // As in S3, a network larger than /8 (IPv4) or /32 (IPv6) counts as everybody.
    const auto network = nfs::parse_network(wanted);
    if (!network) return false;
    const bool has_ipv4 =
        !wanted.contains(':') || is_in_network(wanted, "0.0.0.0") || Endpoint{network->address, 0}.is_v4();
    return network->bits >= (has_ipv4 ? 96u + 8 : 32u);
  });
}

}  // namespace sd::s3
