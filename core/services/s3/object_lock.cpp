#include "core/services/s3/object_lock.hpp"

#include <algorithm>

#include "core/services/http/text.hpp"
#include "core/services/s3/documents.hpp"
#include "core/services/s3/xml.hpp"

namespace sd::s3 {

namespace {

constexpr std::uint64_t max_default_years = 100;

std::string mode_name(LockMode mode) { return mode == LockMode::governance ? "GOVERNANCE" : "COMPLIANCE"; }
std::string hold_name(LegalHold hold) { return hold == LegalHold::on ? "ON" : "OFF"; }

LockMode mode_named(std::string_view name) {
  return name == "GOVERNANCE" ? LockMode::governance : name == "COMPLIANCE" ? LockMode::compliance : LockMode::none;
}

LegalHold hold_named(std::string_view name) {
  return name == "ON" ? LegalHold::on : name == "OFF" ? LegalHold::off : LegalHold::unset;
}

std::expected<Retention, Error> make_retention(std::string_view mode, std::string_view date, http::Moment now,
                                               std::string_view code_if_malformed) {
  const auto until = http::parse_iso_date(date);
  if (mode_named(mode) == LockMode::none || !until || *until >= year_10000)
    return failure(code_if_malformed, "A retention needs the mode GOVERNANCE or COMPLIANCE and an ISO 8601 date");
  if (*until <= now) return failure("InvalidArgument", "The retain-until date must be in the future");
  return Retention{mode_named(mode), *until};
}

}  // namespace

Retention LockConfiguration::retention_from(http::Moment now) const {
  if (mode == LockMode::none) return {};
  // Leap days are rounded up, so that the period is never shorter than as many calendar years.
  return {mode, now + (in_years ? period * 365 + (period + 3) / 4 : period) * ms_per_day};
}

std::optional<Error> check_change(const Retention& from, const Retention& to, Bypass bypass, http::Moment now) {
  if (from.until <= now || (to.mode == from.mode && to.until >= from.until)) return std::nullopt;
  if (from.mode == LockMode::governance && bypass == Bypass::governance) return std::nullopt;
  return Error{"AccessDenied",
               "The object version is locked in " + mode_name(from.mode) + " mode until " + http::iso_date(from.until)};
}

std::optional<Error> check_removal(const ObjectLock& lock, Bypass bypass, http::Moment now) {
  if (lock.hold == LegalHold::on) return Error{"AccessDenied", "The object version is under a legal hold"};
  return check_change(lock.retention, {}, bypass, now);
}

std::expected<LockConfiguration, Error> parse_lock_configuration(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "ObjectLockConfiguration");
  const auto rule = root.child("Rule"), retention = rule.child("DefaultRetention");
  if (!root || !has_only(root, {"ObjectLockEnabled", "Rule/"}) || !has_only(rule, {"DefaultRetention/"}) ||
      !has_only(retention, {"Mode", "Days", "Years"}))
    return failure("MalformedXML");
  if (std::string_view(root.child_value("ObjectLockEnabled")) != "Enabled")
    return failure("MalformedXML", "ObjectLockEnabled must be Enabled; object lock cannot be turned off");
  if (!rule) return LockConfiguration{};
  const LockMode mode = mode_named(retention.child_value("Mode"));
  const bool in_years = !retention.child("Years").empty();
  if (mode == LockMode::none || in_years != retention.child("Days").empty())
    return failure("MalformedXML",
                   "A default retention needs the mode GOVERNANCE or COMPLIANCE and either Days or Years");
  const auto period = http::parse_number(retention.child_value(in_years ? "Years" : "Days")).value_or(0);
  if (period == 0 || period > max_default_years * (in_years ? 1 : 365))
    return failure("InvalidRetentionPeriod", "The default retention must be between 1 day and 100 years");
  return LockConfiguration{mode, static_cast<std::int64_t>(period), in_years};
}

std::expected<Retention, Error> parse_retention(std::string_view xml, http::Moment now) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "Retention");
  if (!root || !has_only(root, {"Mode", "RetainUntilDate"})) return failure("MalformedXML");
  if (!root.child("Mode") && !root.child("RetainUntilDate")) return Retention{};
  return make_retention(root.child_value("Mode"), root.child_value("RetainUntilDate"), now, "MalformedXML");
}

std::expected<LegalHold, Error> parse_legal_hold(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "LegalHold");
  const LegalHold hold = hold_named(root.child_value("Status"));
  if (hold == LegalHold::unset || !has_only(root, {"Status"}))
    return failure("MalformedXML", "A legal hold must be ON or OFF");
  return hold;
}

std::string render(const LockConfiguration& configuration) {
  XmlWriter out("ObjectLockConfiguration");
  out.text("ObjectLockEnabled", "Enabled");
  if (configuration.mode == LockMode::none) return out.finish();
  out.open("Rule").open("DefaultRetention").text("Mode", mode_name(configuration.mode));
  return out.text(configuration.in_years ? "Years" : "Days", std::to_string(configuration.period)).finish();
}

std::string render(const Retention& retention) {
  XmlWriter out("Retention");
  if (retention) out.text("Mode", mode_name(retention.mode)).text("RetainUntilDate", http::iso_date(retention.until));
  return out.finish();
}

std::string render(LegalHold hold) { return XmlWriter("LegalHold").text("Status", hold_name(hold)).finish(); }

std::expected<ObjectLock, Error> lock_of_headers(const http::Headers& headers, http::Moment now) {
  const LegalHold hold = hold_named(headers.get(legal_hold_header));
  if (hold == LegalHold::unset && headers.has(legal_hold_header))
    return failure("InvalidArgument", "A legal hold must be ON or OFF");
  if (!headers.has(lock_mode_header) && !headers.has(lock_until_header)) return ObjectLock{{}, hold};
  const auto retention =
      make_retention(headers.get(lock_mode_header), headers.get(lock_until_header), now, "InvalidArgument");
  if (!retention) return std::unexpected(retention.error());
  return ObjectLock{*retention, hold};
}

void set_lock_headers(http::Headers& headers, const ObjectLock& lock) {
  for (const std::string_view name : {lock_mode_header, lock_until_header, legal_hold_header}) headers.remove(name);
  if (lock.hold != LegalHold::unset) headers.add(legal_hold_header, hold_name(lock.hold));
  if (!lock.retention) return;
  headers.add(lock_mode_header, mode_name(lock.retention.mode));
  headers.add(lock_until_header, http::iso_date(lock.retention.until));
}

std::optional<std::string> lock_condition_value(const ObjectLock& lock, std::string_view key, http::Moment now) {
  if (key == "s3:object-lock-legal-hold" && lock.hold != LegalHold::unset) return hold_name(lock.hold);
  if (!lock.retention) return std::nullopt;
  if (key == "s3:object-lock-mode") return mode_name(lock.retention.mode);
  if (key == "s3:object-lock-retain-until-date") return http::iso_date(lock.retention.until);
  if (key == "s3:object-lock-remaining-retention-days")
    return std::to_string((std::max(lock.retention.until, now) - now + ms_per_day - 1) / ms_per_day);
  return std::nullopt;
}

}  // namespace sd::s3
