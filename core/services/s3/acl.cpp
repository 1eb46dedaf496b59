#include "core/services/s3/acl.hpp"

#include <algorithm>
#include <array>
#include <pugixml.hpp>

#include "core/services/http/text.hpp"
#include "core/services/s3/xml.hpp"

namespace sd::s3 {

namespace {

constexpr std::array<std::string_view, 5> permission_names = {"READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL_CONTROL"};
constexpr std::array<std::string_view, 4> group_uris = {"", "http://acs.amazonaws.com/groups/global/AllUsers",
                                                        "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
                                                        "http://acs.amazonaws.com/groups/s3/LogDelivery"};

std::optional<Permission> permission_of(std::string_view name) {
  const auto at = std::ranges::find(permission_names, name);
  if (at == permission_names.end()) return std::nullopt;
  return static_cast<Permission>(at - permission_names.begin());
}

std::optional<Grant::To> group_of(std::string_view uri) {
  const auto at = std::ranges::find(group_uris.begin() + 1, group_uris.end(), uri);
  if (at == group_uris.end()) return std::nullopt;
  return static_cast<Grant::To>(at - group_uris.begin());
}

// Who is meant by `id="..."`, `uri="..."` or `emailAddress="..."`.
std::expected<Grant, Error> grantee(std::string_view kind, std::string_view value, const Directory& users) {
  Grant grant;
  if (http::equal_ignoring_case(kind, "uri")) {
    const auto group = group_of(value);
    if (!group) return failure("InvalidArgument", "The group does not exist");
    grant.to = *group;
  } else if (http::equal_ignoring_case(kind, "emailAddress")) {
    grant.user = users.by_email(value);
    if (grant.user.empty()) return failure("UnresolvableGrantByEmailAddress");
  } else if (http::equal_ignoring_case(kind, "id")) {
    grant.user = users.by_id(value);
    if (grant.user.empty()) return failure("InvalidArgument", "The user does not exist");
  } else {
    return failure("InvalidArgument", "A grantee must be named by id, uri or emailAddress");
  }
  return grant;
}

}  // namespace

bool Acl::allows(std::string_view user, Permission permission, bool ignore_public) const {
  return std::ranges::any_of(grants, [&](const Grant& grant) {
    if (grant.permission != permission && grant.permission != Permission::full_control) return false;
    switch (grant.to) {
      case Grant::To::user: return !user.empty() && grant.user == user;
      case Grant::To::everybody: return !ignore_public;
      case Grant::To::authenticated: return !user.empty() && !ignore_public;
      default: return false;
    }
  });
}

bool Acl::is_public() const {
  return std::ranges::any_of(
      grants, [](const Grant& g) { return g.to == Grant::To::everybody || g.to == Grant::To::authenticated; });
}

std::optional<Acl> canned_acl(std::string_view name, std::string_view owner, std::string_view bucket_owner) {
  Acl acl;
  const auto group = [&](Grant::To to, Permission permission) { acl.grants.push_back({to, {}, permission}); };
  if (name == "public-read" || name == "public-read-write") group(Grant::To::everybody, Permission::read);
  if (name == "public-read-write") group(Grant::To::everybody, Permission::write);
  if (name == "authenticated-read") group(Grant::To::authenticated, Permission::read);
  if (name == "log-delivery-write") {
    group(Grant::To::log_delivery, Permission::write);
    group(Grant::To::log_delivery, Permission::read_acp);
  }
  acl.grants.push_back({Grant::To::user, std::string(owner), Permission::full_control});
  const bool for_owner = name == "bucket-owner-read" || name == "bucket-owner-full-control";
  if (for_owner && owner != bucket_owner)
    acl.grants.push_back({Grant::To::user, std::string(bucket_owner),
                          name == "bucket-owner-read" ? Permission::read : Permission::full_control});
  if (acl.grants.size() > 1 || for_owner || name == "private" || name == "aws-exec-read") return acl;
  return std::nullopt;
}

std::expected<std::optional<Acl>, Error> acl_of_headers(const http::Headers& headers, std::string_view owner,
                                                        std::string_view bucket_owner, const Directory& users) {
  static constexpr std::array<std::string_view, 5> names = {"x-amz-grant-read", "x-amz-grant-write",
                                                            "x-amz-grant-read-acp", "x-amz-grant-write-acp",
                                                            "x-amz-grant-full-control"};
  if (const auto canned = headers.find("x-amz-acl"); canned && !canned->empty()) {
    auto acl = canned_acl(*canned, owner, bucket_owner);
    if (!acl) return failure("InvalidArgument", "The canned ACL is unknown");
    return acl;
  }
  Acl acl;
  bool any = false;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const auto list = headers.find(names[i]);
    if (!list) continue;
    any = true;
    for (const std::string_view one : http::split(*list, ',')) {
      const auto equals = one.find('=');
      if (equals == std::string_view::npos || acl.grants.size() == max_grants) return failure("InvalidArgument");
      std::string_view value = http::trim(one.substr(equals + 1));
      if (value.size() >= 2 && value.front() == '"' && value.back() == '"') value = value.substr(1, value.size() - 2);
      auto grant = grantee(http::trim(one.substr(0, equals)), value, users);
      if (!grant) return std::unexpected(grant.error());
      grant->permission = static_cast<Permission>(i);
      acl.grants.push_back(std::move(*grant));
    }
  }
  if (!any) return std::nullopt;
  return acl;
}

std::string to_text(const Acl& acl) {
  std::string text;
  for (const Grant& grant : acl.grants) {
    text += permission_names[static_cast<std::size_t>(grant.permission)];
    text += ' ';
    text += static_cast<char>('0' + static_cast<int>(grant.to));
    text += grant.user + '\n';
  }
  return text;
}

Acl acl_of_text(std::string_view text) {
  Acl acl;
  for (const std::string_view line : http::split(text, '\n')) {
    const auto space = line.find(' ');
    const auto permission = permission_of(line.substr(0, space));
    if (!permission || space + 1 >= line.size()) continue;
    const int to = std::clamp(line[space + 1] - '0', 0, 3);
    acl.grants.push_back({static_cast<Grant::To>(to), std::string(line.substr(space + 2)), *permission});
  }
  return acl;
}

std::expected<Acl, Error> parse_acl(std::string_view xml, std::string_view owner, const Directory& users) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "AccessControlPolicy");
  if (!root || !root.child("AccessControlList")) return failure("MalformedACLError");
  const std::string_view named = root.child("Owner").child("ID").text().get();
  if (!named.empty() && named != owner) return failure("AccessDenied", "The owner cannot be changed");
  Acl acl;
  for (const auto& node : root.child("AccessControlList").children("Grant")) {
    const auto who = node.child("Grantee");
    const auto permission = permission_of(node.child("Permission").text().get());
    if (!permission || acl.grants.size() == max_grants) return failure("MalformedACLError");
    std::expected<Grant, Error> grant = failure("MalformedACLError");
    for (const auto* kind : {"ID", "URI", "EmailAddress"})
      if (who.child(kind)) {
        grant = grantee(kind, who.child(kind).text().get(), users);
        break;
      }
    if (!grant) return std::unexpected(grant.error());
    grant->permission = *permission;
    acl.grants.push_back(std::move(*grant));
  }
  return acl;
}

std::string render_acl(const Acl& acl, std::string_view owner, const Directory& users) {
  XmlWriter out("AccessControlPolicy");
  out.open("Owner").text("ID", owner).text("DisplayName", users.display_name(owner)).close();
  out.open("AccessControlList");
  // Groups come first.
  for (const bool user : {false, true})
    for (const Grant& grant : acl.grants) {
      if ((grant.to == Grant::To::user) != user) continue;
      out.open("Grant");
      out.open("Grantee", std::string(R"(xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type=")") +
                              (user ? "CanonicalUser\"" : "Group\""));
      if (user)
        out.text("ID", grant.user).text("DisplayName", users.display_name(grant.user));
      else
        out.text("URI", group_uris[static_cast<std::size_t>(grant.to)]);
      out.close().text("Permission", permission_names[static_cast<std::size_t>(grant.permission)]).close();
    }
  return out.close().finish();
}

}  // namespace sd::s3
