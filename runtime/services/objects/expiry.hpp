// Deletes a catalog's objects whose time is over.
#pragma once
#include "runtime/services/env/task.hpp"

namespace sd::http {

class ObjectStore;

struct ExpiryOptions {};

class Expiry {
 public:
  Expiry(ObjectStore& store, const ExpiryOptions&) : store_(store) {}
  // A bounded amount of work. Throws Unavailable.
  void step(services::Fiber& fiber);

 private:
  ObjectStore& store_;
};

}  // namespace sd::http
