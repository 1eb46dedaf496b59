// A holder's cache of the users and keys, which the first catalog stores.
//
// A removed key must stop working everywhere by the time the removal is confirmed. So the holder of another catalog
// uses its cache only within `lease_time` of asking for the version, and a change is confirmed only after `lease_wait`.
#pragma once
#include "core/base/time.hpp"
#include "runtime/services/env/task.hpp"
#include "runtime/services/objects/store.hpp"

namespace sd::http {

class ObjectStore;

// Functions that take a fiber throw Unavailable.
class Users {
 public:
  using Fiber = services::Fiber;
  explicit Users(ObjectStore& store);

  // Null if there is none.
  std::shared_ptr<const store::Identity> identity(Fiber& fiber, const std::string& access_key);
  std::shared_ptr<const User> find(Fiber& fiber, const std::string& id);
  std::string display_name(Fiber& fiber, const std::string& id);
  std::uint64_t byte_limit(Fiber& fiber, const std::string& account);  // 0: none
  // A secret of the cluster, created at its first use.
  std::string secret(Fiber& fiber, const std::string& name);

  // On the holder of the first catalog.
  std::uint64_t version() const { return version_; }
  void on_changed(Fiber& fiber);  // between the commit and the reply

 private:
  template <typename T>
  using Cache = std::map<std::string, std::shared_ptr<const T>>;
  template <typename T, typename Load>
  std::shared_ptr<const T> cached(Fiber& fiber, Cache<T>& cache, const std::string& key, Load load);
  void renew_lease(Fiber& fiber);
  void set_version(std::uint64_t version);

  ObjectStore& store_;
  std::uint64_t version_;  // random, so that it also changes with the holder
  Time lease_end_ = 0, failed_at_ = 0;
  services::Mutex renewing_;
  Cache<store::Identity> identities_;
  Cache<User> users_;
  Cache<std::uint64_t> limits_;
  Cache<std::string> secrets_;
};

}  // namespace sd::http
