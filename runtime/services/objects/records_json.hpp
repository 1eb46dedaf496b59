// The records as they travel on the admin channel. Nodes of different releases exchange them: keep the keys.
#pragma once
#include <nlohmann/json.hpp>

#include "runtime/services/objects/store.hpp"

namespace sd::http {

#define SD_JSON_RECORD(Type)                         \
  void to_json(nlohmann::json&, const Type& record); \
  void from_json(const nlohmann::json&, std::type_identity_t<Type>& record)

SD_JSON_RECORD(Headers);
SD_JSON_RECORD(User);
SD_JSON_RECORD(Bucket);
SD_JSON_RECORD(Object);
SD_JSON_RECORD(Part);
SD_JSON_RECORD(ListQuery);
namespace store {
SD_JSON_RECORD(Identity);
SD_JSON_RECORD(AccountUsage);
SD_JSON_RECORD(Listing::Entry);
SD_JSON_RECORD(Listing);
}  // namespace store

#undef SD_JSON_RECORD

}  // namespace sd::http

template <typename T>
struct nlohmann::adl_serializer<std::optional<T>> {
  static void to_json(json& out, const std::optional<T>& value) { out = value ? json(*value) : json(); }
  static void from_json(const json& in, std::optional<T>& value) {
    value = in.is_null() ? std::nullopt : std::optional(in.get<T>());
  }
};
