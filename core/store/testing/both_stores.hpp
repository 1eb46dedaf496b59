// The conformance suite: a test of this fixture runs once on a file store and once on an extent store.
#pragma once
#include <gtest/gtest.h>

#include <ostream>

#include "core/store/testing/store_bench.hpp"

namespace sd::testing {

inline std::ostream& operator<<(std::ostream& out, StoreKind kind) {
  return out << (kind == StoreKind::file ? "file" : "extent");
}

class BothStores : public ::testing::TestWithParam<StoreKind> {
 protected:
  static bool on_extents() { return GetParam() == StoreKind::extent; }
  // Selects the store under test.
  static StoreOptions with_layout(StoreOptions options, std::uint64_t extent_bytes = 8u << 20) {
    if (on_extents()) options.extent_bytes = extent_bytes;
    return options;
  }
  static StoreOptions small_journal() { return with_layout(testing::small_journal()); }
};

}  // namespace sd::testing

#define SD_TEST_STORES(suite, ...) \
  INSTANTIATE_TEST_SUITE_P(, suite, ::testing::Values(__VA_ARGS__), ::testing::PrintToStringParamName())
#define SD_TEST_BOTH_STORES(suite) SD_TEST_STORES(suite, testing::StoreKind::file, testing::StoreKind::extent)
// For tests that share a fixture with the conformance suite but depend on object files.
#define SD_TEST_FILE_STORE(suite) SD_TEST_STORES(suite, testing::StoreKind::file)
