#include "runtime/services/objects/bucket_pool.hpp"

#include <fmt/format.h>

#include "core/base/redundancy.hpp"
#include "core/services/http/text.hpp"
#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

void choose_pool(Bucket& bucket, const services::Cluster::Storage& storage) {
  if (storage.pool.empty() || storage.pool == default_pool_name) return;
  const Redundancy code = Redundancy::of_policy(storage.policy);
  bucket.settings["disk"] =
      fmt::format("{}{}.{}.", pool_disk_prefix, storage.pool,
                  storage.policy == 0 ? std::to_string(storage.copies) : fmt::format("{}-{}", code.data, code.parity));
}

std::optional<services::Cluster::Storage> storage_of(std::string_view setting) {
  if (!setting.starts_with(pool_disk_prefix)) return std::nullopt;
  setting.remove_prefix(pool_disk_prefix.size());
  setting = setting.substr(0, setting.rfind('.'));
  const std::size_t dot = setting.rfind('.'), dash = setting.find('-', dot);
  if (dot == setting.npos) return std::nullopt;
  const auto number = [](std::string_view text) { return static_cast<std::uint8_t>(parse_number(text).value_or(0)); };
  const std::string pool(setting.substr(0, dot));
  const std::uint8_t first = number(setting.substr(0, dash).substr(dot + 1));
  if (dash == setting.npos) return {{pool, first, 0}};
  return {{pool, 0, Redundancy{first, number(setting.substr(dash + 1))}.policy()}};
}

std::string pool_of(const Bucket& bucket) {
  const auto storage = storage_of(bucket.disk());
  return storage ? storage->pool : std::string(default_pool_name);
}

std::vector<std::string> pool_names(services::Fiber& fiber, services::Host& host) {
  auto names = host.env().cluster().pools(fiber);
  if (!names) throw Unavailable(Status::unavailable, names.error().text);
  return std::move(*names);
}

}  // namespace sd::http
