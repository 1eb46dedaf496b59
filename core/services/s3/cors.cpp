#include "core/services/s3/cors.hpp"

#include <algorithm>

#include "core/services/http/text.hpp"
#include "core/services/s3/policy.hpp"
#include "core/services/s3/xml.hpp"

namespace sd::s3 {

namespace {

constexpr std::size_t max_rules = 100;

std::string joined(const std::vector<std::string>& list) {
  std::string text;
  for (const std::string& one : list) text += (text.empty() ? "" : ", ") + one;
  return text;
}

bool allows(const CorsRule& rule, std::string_view origin, std::string_view method, std::string_view headers) {
  const auto fits = [](std::string_view text) {
    return [text](const std::string& pattern) { return matches(http::to_lower(pattern), http::to_lower(text)); };
  };
  if (!std::ranges::any_of(rule.origins, fits(origin)) || std::ranges::find(rule.methods, method) == rule.methods.end())
    return false;
  return std::ranges::all_of(http::split(headers, ','), [&](std::string_view header) {
    return http::trim(header).empty() || std::ranges::any_of(rule.headers, fits(http::trim(header)));
  });
}

}  // namespace

std::expected<std::vector<CorsRule>, Error> parse_cors(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "CORSConfiguration");
  std::vector<CorsRule> rules;
  for (const auto& node : root.children("CORSRule")) {
    const auto list = [&](const char* name) {
      std::vector<std::string> texts;
      for (const auto& child : node.children(name)) texts.emplace_back(child.text().get());
      return texts;
    };
    CorsRule rule{node.child("ID").text().get(), list("AllowedOrigin"), list("AllowedMethod"),
                  list("AllowedHeader"),         list("ExposeHeader"),  {}};
    if (const auto age = node.child("MaxAgeSeconds")) rule.max_age = http::parse_number(age.text().get());
    if (rule.origins.empty() || rule.methods.empty() || rules.size() == max_rules)
      return std::unexpected(Error{"MalformedXML", {}});
    rules.push_back(std::move(rule));
  }
  if (rules.empty()) return std::unexpected(Error{"MalformedXML", {}});
  return rules;
}

std::string render_cors(const std::vector<CorsRule>& rules) {
  XmlWriter out("CORSConfiguration");
  for (const CorsRule& rule : rules) {
    out.open("CORSRule");
    if (!rule.id.empty()) out.text("ID", rule.id);
    for (const std::string& text : rule.methods) out.text("AllowedMethod", text);
    for (const std::string& text : rule.origins) out.text("AllowedOrigin", text);
    for (const std::string& text : rule.headers) out.text("AllowedHeader", text);
    for (const std::string& text : rule.exposed) out.text("ExposeHeader", text);
    if (rule.max_age) out.number("MaxAgeSeconds", *rule.max_age);
    out.close();
  }
  return out.finish();
}

std::optional<http::Headers> allow_origin(const std::vector<CorsRule>& rules, std::string_view origin,
                                          std::string_view method, std::string_view headers) {
  for (const CorsRule& rule : rules) {
    if (!allows(rule, origin, method, headers)) continue;
    const bool any = std::ranges::find(rule.origins, "*") != rule.origins.end();
    http::Headers out{{"access-control-allow-origin", any ? "*" : std::string(origin)},
                      {"access-control-allow-methods", joined(rule.methods)},
                      {"vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"}};
    if (!headers.empty()) out.set("access-control-allow-headers", http::to_lower(headers));
    if (!rule.exposed.empty()) out.set("access-control-expose-headers", joined(rule.exposed));
    if (rule.max_age) out.set("access-control-max-age", std::to_string(*rule.max_age));
    return out;
  }
  return std::nullopt;
}

}  // namespace sd::s3
