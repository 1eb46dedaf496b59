#include "core/keeper/keepers.hpp"

#include <gtest/gtest.h>

namespace sd::keeper {
namespace keepers_test {

struct FakeHost final : Host {
  void send(std::uint64_t id, IoRequest&& io) override { sent.emplace_back(id, std::move(io)); }
  void abandon(std::uint64_t) override {}
  void suggest(cluster::CommandBody) override {}
  bool is_here(const cluster::Vdi&) override { return true; }
  std::vector<std::pair<std::uint64_t, IoRequest>> sent;
};

TEST(Keepers, AReadFromBeforeTheUpgradeIsRepeatedAfterAnAlarm) {
  const cluster::State state;
  FakeHost host;
  Effects effects;
  Keepers keepers(1, 1, state, {}, host, effects);
  IoRequest read;
  read.offset = 4096;
  keepers.submit(0, 7, std::move(read));
  IoDone outdated{host.sent.at(0).first, Status::behind, {}};
  EXPECT_FALSE(keepers.on_done(0, outdated));
  EXPECT_EQ(host.sent.at(1).second.offset, 4096u);
  IoDone done{host.sent.at(1).first, Status::ok, {}};
  EXPECT_TRUE(keepers.on_done(0, done));
  EXPECT_EQ(done.ticket, 7u);
}

}  // namespace keepers_test
}  // namespace sd::keeper
