// Access control lists, as S3 has them: who may do what to a bucket or an object.
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html
#pragma once
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/headers.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

enum class Permission : std::uint8_t { read, write, read_acp, write_acp, full_control };

struct Grant {
  enum class To : std::uint8_t { user, everybody, authenticated, log_delivery };
  To to = To::user;
  std::string user;  // id
  Permission permission = Permission::read;
  friend bool operator==(const Grant&, const Grant&) = default;
};

struct Acl {
  std::vector<Grant> grants;

  // Whether somebody may; an empty id is nobody in particular. `ignore_public`: grants to groups do not count.
  bool allows(std::string_view user, Permission permission, bool ignore_public = false) const;
  bool is_public() const;  // it grants anything to a group
  friend bool operator==(const Acl&, const Acl&) = default;
};

inline constexpr std::size_t max_grants = 100;

// "private", "public-read" and the like. `bucket_owner` counts for objects.
std::optional<Acl> canned_acl(std::string_view name, std::string_view owner, std::string_view bucket_owner);

// How an e-mail address, or an id, becomes the id of a user that there is; empty: there is none.
struct Directory {
  std::function<std::string(std::string_view)> by_email, by_id, display_name;
};
// Of the headers x-amz-acl and x-amz-grant-*. Nothing if there are none of them.
std::expected<std::optional<Acl>, Error> acl_of_headers(const http::Headers& headers, std::string_view owner,
                                                        std::string_view bucket_owner, const Directory& users);

// One line a grant, as it is stored.
std::string to_text(const Acl& acl);
Acl acl_of_text(std::string_view text);

// <AccessControlPolicy>. The owner in it has to be `owner`, if it is named.
std::expected<Acl, Error> parse_acl(std::string_view xml, std::string_view owner, const Directory& users);
std::string render_acl(const Acl& acl, std::string_view owner, const Directory& users);

}  // namespace sd::s3
