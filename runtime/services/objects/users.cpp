#include "runtime/services/objects/users.hpp"

#include "core/base/sim_bug.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

namespace {
constexpr std::size_t max_cached_users = 10000;
}

Users::Users(ObjectStore& store) : store_(store), version_(store.env().random()) {}

void Users::set_version(std::uint64_t version) {
  if (std::exchange(version_, version) == version) return;
  identities_.clear();
  users_.clear();
  limits_.clear();
  secrets_.clear();
}

void Users::on_changed(Fiber& fiber) {
  set_version(store_.env().random());
  if (!SD_BUG(stale_access_key) && !store_.env().sleep(fiber, services::lease_wait))
    throw Unavailable(Status::unavailable);
}

// Requests that arrive during a renewal share its result.
void Users::renew_lease(Fiber& fiber) {
  const Time arrived = store_.env().now();
  if (store_.id() == first_catalog || arrived < lease_end_) return;
  const auto lock = renewing_.lock(fiber);
  if (arrived < lease_end_) return;
  if (arrived < failed_at_) throw Unavailable(Status::unavailable);
  try {
    const Time asked = store_.env().now();
    set_version(call::users_version(store_, fiber, first_catalog));
    lease_end_ = asked + services::lease_time;
  } catch (const Unavailable&) {
    failed_at_ = store_.env().now();
    throw;
  }
}

template <typename T, typename Load>
std::shared_ptr<const T> Users::cached(Fiber& fiber, Cache<T>& cache, const std::string& key, Load load) {
  renew_lease(fiber);
  if (const auto at = cache.find(key); at != cache.end()) return at->second;
  const std::uint64_t before = version_;
  std::optional<T> found = load(store_, fiber, first_catalog, key);
  if (!found) return nullptr;
  auto value = std::make_shared<const T>(std::move(*found));
  if (before == version_ && cache.size() < max_cached_users) cache.emplace(key, value);
  return value;
}

std::shared_ptr<const store::Identity> Users::identity(Fiber& fiber, const std::string& access_key) {
  return cached(fiber, identities_, access_key, call::find_key);
}

std::shared_ptr<const User> Users::find(Fiber& fiber, const std::string& id) {
  return cached(fiber, users_, id, call::find_user);
}

std::string Users::display_name(Fiber& fiber, const std::string& id) {
  const auto user = find(fiber, id);
  return user ? user->name : std::string();
}

std::uint64_t Users::byte_limit(Fiber& fiber, const std::string& account) {
  return *cached(fiber, limits_, account, call::byte_limit);
}

std::string Users::secret(Fiber& fiber, const std::string& name) {
  return *cached(fiber, secrets_, name,
                 [this](auto&&... where) { return call::constant(where..., store_.env().random_text(64)); });
}

}  // namespace sd::http
