// What the files of the store share among themselves.
#pragma once
#include <algorithm>

#include "runtime/services/objects/store.hpp"

namespace sd::http::store {

inline constexpr std::int64_t flag_null = 1, flag_delete_marker = 2;

// Of a row whose columns are key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,
// expires.
Object read_object(const catalog::Query& row);
std::int64_t add_content(Database& db, const Body& body);
// One user less; without any, it is deleted.
void release_content(Database& db, std::int64_t content, FreedList& freed);
// The bucket's quota, or that of a user of its account.
bool exceeds_quota(Database& db, const Bucket& bucket);

}  // namespace sd::http::store
