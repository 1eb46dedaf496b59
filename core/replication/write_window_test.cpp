#include "core/replication/write_window.hpp"

#include <gtest/gtest.h>

namespace sd::replication {
namespace write_window_test {

constexpr std::uint64_t write = 256u << 10;

std::uint64_t writes_that_fit(WriteWindow window) {
  std::uint64_t count = 0;
  for (; !window.is_full(); ++count) window.on_begun(write);
  return count;
}

TEST(WriteWindow, GrowsToItsBoundAndShrinksToOneWrite) {
  WriteWindow window;
  EXPECT_EQ(writes_that_fit(window), WriteWindow::first_size / write);
  for (int i = 0; i < 1000; ++i) window.on_begun(write), window.on_acknowledged(write);
  EXPECT_EQ(writes_that_fit(window), WriteWindow::most / write);
  window.on_refused();
  EXPECT_EQ(writes_that_fit(window), WriteWindow::most / write / 2);
  for (int i = 0; i < 100; ++i) window.on_refused();
  EXPECT_EQ(writes_that_fit(window), 1u);
}

TEST(WriteWindow, ObjectsTakeTurnsWhileThereIsRoom) {
  WriteWindow window;
  window.on_begun(WriteWindow::most);
  for (const std::uint32_t index : {7u, 3u, 7u}) window.wait(Oid::data(1, index));
  EXPECT_EQ(window.take_next(), std::nullopt);
  window.recount(0);
  EXPECT_EQ(window.take_next(), Oid::data(1, 7));
  EXPECT_EQ(window.take_next(), Oid::data(1, 3));
  EXPECT_EQ(window.take_next(), std::nullopt);
}

}  // namespace write_window_test
}  // namespace sd::replication
