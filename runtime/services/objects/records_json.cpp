#include "runtime/services/objects/records_json.hpp"

template <>
struct nlohmann::adl_serializer<sd::s3::Acl> {
  static void to_json(json& out, const sd::s3::Acl& acl) { out = sd::s3::to_text(acl); }
  static void from_json(const json& in, sd::s3::Acl& acl) { acl = sd::s3::acl_of_text(in.get<std::string>()); }
};

// The library's macro, without `inline`: these take long to compile.
#define SD_JSON_FIELDS(Type, ...)                                                                      \
  void to_json(nlohmann::json& nlohmann_json_j, const Type& nlohmann_json_t) {                         \
    NLOHMANN_JSON_EXPAND(NLOHMANN_JSON_PASTE(NLOHMANN_JSON_TO, __VA_ARGS__))                           \
  }                                                                                                    \
  void from_json(const nlohmann::json& nlohmann_json_j, std::type_identity_t<Type>& nlohmann_json_t) { \
    NLOHMANN_JSON_EXPAND(NLOHMANN_JSON_PASTE(NLOHMANN_JSON_FROM, __VA_ARGS__))                         \
  }

namespace sd::http {

void to_json(nlohmann::json& out, const Headers& record) { out = to_text(record); }
void from_json(const nlohmann::json& in, Headers& record) { record = headers_of_text(in.get<std::string>()); }

SD_JSON_FIELDS(User, id, name, email, account, owner, max_buckets, max_bytes)
SD_JSON_FIELDS(Bucket, id, catalog, name, owner, created, versioning, objects, bytes, max_objects, max_bytes, acl,
               headers, settings)
SD_JSON_FIELDS(Object, key, version, null_version, delete_marker, latest, size, modified, etag, owner, content, parts,
               headers, acl, tags, expires)
SD_JSON_FIELDS(Part, number, size, etag, checksum, modified, content)
SD_JSON_FIELDS(ListQuery, prefix, delimiter, after, before, most)

namespace store {
SD_JSON_FIELDS(Identity, user, secret)
SD_JSON_FIELDS(AccountUsage, buckets, objects, bytes)
SD_JSON_FIELDS(Listing::Entry, prefix, object)
SD_JSON_FIELDS(Listing, entries, next)
}  // namespace store

}  // namespace sd::http
