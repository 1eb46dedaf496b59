// A copy looks up its source and stores its target in separate transactions. The source may be replaced in between.
#pragma once
#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

// Runs `copy`, and again from its lookup if the source was replaced. The last failure reaches the client as a 503.
template <typename Copy>
void with_copy_retries(const Copy& copy) {
  constexpr int retries = 8;
  for (int i = 0; i < retries; ++i) {
    try {
      return copy();
    } catch (const s3::Error& error) {
      if (error.code != store::source_changed) throw;
    } catch (const Unavailable& failure) {
      if (failure.status != Status::busy) throw;
    }
  }
  copy();
}

}  // namespace sd::http
