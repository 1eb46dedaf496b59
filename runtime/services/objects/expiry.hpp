// Deletes a catalog's expired objects: by Swift's X-Delete-At, and by the lifecycle rules of its buckets.
//
// A bucket with rules is scanned four times a day, from midnight UTC on, and also after its rules or its holder have
// changed. Other buckets are not visited.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "runtime/services/env/task.hpp"
#include "runtime/services/objects/store_lifecycle.hpp"

namespace sd::http {

class ObjectStore;

struct ExpiryOptions {
  std::int64_t day_ms = s3::ms_per_day;  // of lifecycle rules; at least a second. Object lock always counts real days.
};

class Expiry {
 public:
  Expiry(ObjectStore& store, const ExpiryOptions& options) : store_(store), options_(options) {}
  // A bounded amount of work. Throws Unavailable.
  void step(services::Fiber& fiber);

 private:
  struct Scan {
    std::string rules_digest;
    Moment due = 0;  // of the next batch
    Moment started = 0;
    std::optional<store::LifecycleCursor> cursor{};  // nothing between scans
  };
  void load_scans(services::Fiber& fiber);
  bool advance(services::Fiber& fiber, const std::string& name, Scan& scan);  // false: the bucket has no rules now

  ObjectStore& store_;
  const ExpiryOptions options_;
  std::map<std::string, Scan> scans_;           // by bucket name
  std::optional<std::int64_t> loaded_changes_;  // store::lifecycle_changes as of scans_
};

}  // namespace sd::http
