#include "core/services/s3/policy.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "core/services/http/json.hpp"
#include "core/services/http/text.hpp"

namespace sd::s3 {

namespace {

using nlohmann::json;

std::unexpected<Error> malformed(std::string message) { return failure("MalformedPolicy", std::move(message)); }

// One text or a list of texts.
std::optional<std::vector<std::string>> texts_of(const json& value) {
  std::vector<std::string> texts;
  const auto add = [&](const json& one) {
    if (one.is_string())
      texts.push_back(one.get<std::string>());
    else if (one.is_boolean())
      texts.push_back(one.get<bool>() ? "true" : "false");
    else if (one.is_number())
      texts.push_back(one.dump());
    else
      return false;
    return true;
  };
  if (!value.is_array()) return add(value) ? std::optional(texts) : std::nullopt;
  for (const json& one : value)
    if (!add(one)) return std::nullopt;
  return texts;
}

std::optional<std::vector<std::string>> principals_of(const json& value) {
  if (value.is_string()) return value == "*" ? std::optional(std::vector<std::string>{"*"}) : std::nullopt;
  if (!value.is_object()) return std::nullopt;
  std::vector<std::string> all;
  for (const auto& [kind, list] : value.items()) {
    auto texts = texts_of(list);
    if (!texts) return std::nullopt;
    // Services and federated identities never send requests here.
    if (kind == "Service" || kind == "Federated") continue;
    all.insert(all.end(), texts->begin(), texts->end());
  }
  return all;
}

// "arn:aws:iam::ACCOUNT:user/ID", "arn:aws:iam::ID:root", or the id itself.
bool is_meant(std::string_view principal, std::string_view user) {
  if (principal == "*") return true;
  if (user.empty()) return false;
  if (principal == user) return true;
  const auto parts = http::split(principal, ':');
  if (parts.size() < 6) return false;
  const std::string_view last = principal.substr(static_cast<std::size_t>(parts[5].data() - principal.data()));
  return last == "root" ? parts[4] == user : last.starts_with("user/") && last.substr(5) == user;
}

// "arn:aws:s3::ACCOUNT:NAME", where the account is usually empty and the name may contain colons.
std::optional<std::string_view> resource_name(std::string_view resource) {
  constexpr std::string_view front = "arn:aws:s3::";
  if (resource == "*") return resource;
  const auto colon = resource.find(':', front.size());
  if (!resource.starts_with(front) || colon == std::string_view::npos) return std::nullopt;
  return resource.substr(colon + 1);
}

std::optional<std::string> unknown_element(const json& object, std::initializer_list<std::string_view> known) {
  for (const auto& [name, value] : object.items())
    if (std::ranges::find(known, name) == known.end()) return "The policy element " + name + " is unknown";
  return std::nullopt;
}

std::size_t count_variables(const std::vector<std::string>& texts) {
  std::size_t count = 0;
  for (const std::string& text : texts)
    for (auto at = text.find("${"); at != std::string::npos; at = text.find("${", at + 2)) ++count;
  return count;
}

// Mistakes in a statement's structure that would otherwise change what it grants.
std::optional<std::string> structure_problem(const json& statement) {
  if (auto problem = unknown_element(statement, {"Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction",
                                                 "Resource", "NotResource", "Condition"}))
    return problem;
  for (const std::string name : {"Principal", "Action", "Resource"}) {
    const std::string opposite = "Not" + name;
    if (statement.contains(name) == statement.contains(opposite))
      return "A statement must have either " + name + " or " + opposite;
    const json& value = statement[statement.contains(name) ? name : opposite];
    if (value.empty()) return name + " must not be empty";
    if (value.is_object())
      if (auto problem = unknown_element(value, {"AWS", "CanonicalUser", "Service", "Federated"})) return problem;
  }
  return std::nullopt;
}

}  // namespace

std::expected<Policy::Statement, Error> Policy::read_statement(const json& from, std::string_view bucket) {
  if (!from.is_object()) return malformed("A statement must be an object");
  const auto part = [&](const char* name) -> const json& {
    static const json absent;
    return from.contains(name) ? from[name] : absent;
  };
  if (part("Effect") != "Allow" && part("Effect") != "Deny") return malformed("Effect must be Allow or Deny");
  Statement s{.allow = part("Effect") == "Allow",
              .not_principal = from.contains("NotPrincipal"),
              .not_action = from.contains("NotAction"),
              .not_resource = from.contains("NotResource")};
  if (s.not_principal && s.allow) return malformed("NotPrincipal cannot be used with Allow");
  const auto principals = principals_of(part(s.not_principal ? "NotPrincipal" : "Principal"));
  const auto actions = texts_of(part(s.not_action ? "NotAction" : "Action"));
  const auto resources = texts_of(part(s.not_resource ? "NotResource" : "Resource"));
  if (!principals || !actions || !resources)
    return malformed("A statement must have a Principal, an Action and a Resource");
  s.principals = *principals;
  s.actions = *actions;
  s.variables = count_variables(*resources);
  s.problem = structure_problem(from);
  for (const std::string& action : s.actions)
    if (action != "*" && !http::to_lower(action).starts_with("s3:")) s.problem = action + " is not an S3 action";
  for (const std::string& resource : *resources) {
    const auto name = resource_name(resource);
    if (!name || !(matches(name->substr(0, name->find('/')), bucket) || matches(*name, bucket)))
      s.problem = "Every resource must be this bucket or objects in it";
    if (has_unknown_variable(resource))
      s.problem = "The resource " + resource + " has a malformed or unsupported variable";
    if (name) s.resources.emplace_back(*name);
  }
  if (!from.contains("Condition")) return s;
  if (!from["Condition"].is_object()) return malformed("Condition must be an object");
  for (const auto& [name, keys] : from["Condition"].items()) {
    if (!keys.is_object()) return malformed("A condition must name its keys");
    for (const auto& [key, values] : keys.items()) {
      const auto texts = texts_of(values);
      auto condition = texts ? Condition::make(name, key, *texts) : std::nullopt;
      if (!condition) return malformed("The condition " + name + " is unknown or has invalid values");
      if (auto problem = condition->problem()) s.problem = std::move(problem);
      s.variables += count_variables(*texts);
      s.conditions.push_back(std::move(*condition));
    }
  }
  return s;
}

std::expected<Policy, Error> Policy::read(const json& document, std::string_view bucket) {
  if (!document.is_object() || !document.contains("Statement"))
    return malformed("The policy must be an object with a Statement");
  const json& list = document["Statement"];
  if (!list.is_structured() || list.empty()) return malformed("Statement must be a list");
  Policy policy;
  for (std::size_t i = 0; i < (list.is_array() ? list.size() : 1); ++i) {
    auto statement = read_statement(list.is_array() ? list[i] : list, bucket);
    if (!statement) return std::unexpected(statement.error());
    policy.statements_.push_back(std::move(*statement));
  }
  return policy;
}

std::expected<Policy, Error> Policy::parse(std::string_view text, std::string_view bucket) {
  const auto document = http::parse_json(text, max_policy, http::DuplicateKeys::refuse);
  if (!document) return malformed(document.error());
  auto policy = read(*document, bucket);
  if (!policy) return policy;
  if (const auto problem = unknown_element(*document, {"Version", "Id", "Statement"})) return malformed(*problem);
  for (const Statement& statement : policy->statements_)
    if (statement.problem) return malformed(*statement.problem);
  if (policy->variables() > max_policy_variables) return malformed("A policy may use at most 100 variables");
  return policy;
}

Policy Policy::load(std::string_view text, std::string_view bucket) {
  const auto document = http::parse_json(text, max_policy);
  if (auto policy = document ? read(*document, bucket) : malformed({})) {
    std::erase_if(policy->statements_, [](const Statement& s) { return s.allow && s.problem; });
    return std::move(*policy);
  }
  Policy denies_all;
  denies_all.statements_.push_back({.principals = {"*"}, .actions = {"*"}, .resources = {"*"}});
  return denies_all;
}

bool Policy::applies(const Statement& s, const PolicyRequest& request) {
  const auto meant = [&](const std::string& principal) { return is_meant(principal, request.user); };
  const auto acts = [&](const std::string& action) {
    return matches(http::to_lower(action), http::to_lower(request.action));
  };
  const auto lies = [&](const std::string& resource) {
    const auto pattern = request.expand(resource);
    return pattern && pattern->matches(request.resource);
  };
  return std::ranges::any_of(s.principals, meant) != s.not_principal &&
         std::ranges::any_of(s.actions, acts) != s.not_action &&
         std::ranges::any_of(s.resources, lies) != s.not_resource &&
         std::ranges::all_of(s.conditions, [&](const Condition& c) { return c.holds(request); });
}

Policy::Effect Policy::evaluate(const PolicyRequest& request) const {
  Effect effect = Effect::none;
  for (const Statement& statement : statements_) {
    if (!applies(statement, request)) continue;
    if (!statement.allow) return Effect::deny;
    effect = Effect::allow;
  }
  return effect;
}

std::size_t Policy::variables() const {
  std::size_t count = 0;
  for (const Statement& statement : statements_) count += statement.variables;
  return count;
}

bool Policy::is_public() const {
  return std::ranges::any_of(statements_, [](const Statement& s) {
    return s.allow && std::ranges::find(s.principals, "*") != s.principals.end() &&
           std::ranges::none_of(s.conditions, &Condition::restricts_source);
  });
}

}  // namespace sd::s3
