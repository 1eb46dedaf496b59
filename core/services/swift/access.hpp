// Who may use a container: lists such as ".r:*,.rlistings,account,account:user".
// https://docs.openstack.org/swift/latest/overview_acl.html
#pragma once
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace sd::swift {

// The list as it is stored. The error is a sentence. Referrers stand in lists for reading only.
std::expected<std::string, std::string> clean_list(std::string_view list, bool for_reading);

// `user` is ACCOUNT:NAME, or an account of its own. `ignore_public`: "*" does not count.
bool names_user(std::string_view list, std::string_view account, std::string_view user, bool ignore_public = false);
// It grants access to all users or to a referrer, which any client can claim.
bool is_public_list(std::string_view list);
// Whether a page at `referrer` may show objects, and whether it may list them.
bool names_referrer(std::string_view list, std::string_view referrer);
bool allows_listings(std::string_view list);

// Tokens name a user and a time, and are signed: any node that knows the cluster's secret accepts them.
std::string make_token(std::string_view secret, std::string_view user, std::int64_t expires_s);
// The user; empty if the token is not one of ours, or has expired.
std::string user_of_token(std::string_view secret, std::string_view token, std::int64_t now_s);

// A URL that lets whoever has it do one thing until a time. `signature` is hex of SHA-1, SHA-256 or SHA-512, or
// "sha256:BASE64". `path` is what was signed: the object's, or "prefix:" and that of a prefix.
bool is_signed_url(std::string_view key, std::string_view signature, std::string_view method, std::string_view expires,
                   std::string_view path);

}  // namespace sd::swift
