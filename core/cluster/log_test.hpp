// A formatted cluster at the newest level, with a clock, and the VDIs "a" and "b" at different owners.
#pragma once
#include <gtest/gtest.h>

#include "core/cluster/lineage.hpp"
#include "core/cluster/some_members.hpp"
#include "core/cluster/target.hpp"

namespace sd::cluster::testing {

inline constexpr std::uint64_t monday_s = 1'893'974'400;  // 2030-01-07, 00:00 UTC

class Log : public ::testing::Test {
 protected:
  Log() {
    for (auto& [id, member] : state.members) member.newest = newest_level;
    run(Format{1, 1, true});
    run(Tick{monday_s, 0});
    create("a", 1);
    create("b", 2);
  }
  // Through the bytes of the log.
  Status run(CommandBody body) {
    std::string bytes;
    encode({0, 0, 0, std::move(body)}, bytes);
    return state.apply(state.applied + 1, decode_command(bytes).value()).status;
  }
  std::string contents() const {
    State copy = state;
    copy.applied = 0;
    std::string bytes;
    copy.encode(bytes);
    return bytes;
  }
  void expect_refused(CommandBody body, Status status) {
    const std::string before = contents();
    EXPECT_EQ(run(std::move(body)), status);
    EXPECT_TRUE(contents() == before);
  }
  void restart() {
    std::string bytes;
    state.encode(bytes);
    state = State::decode(bytes).value();
  }
  void create(const std::string& name, NodeId owner) {
    run(CreateVdi{name, limits::object_size});
    run(TakeOwnership{vdi(name).vid, owner, 1, 0});
  }
  void seal_all() {
    while (!state.unsealed().empty()) run(SealVdi{state.find(*state.unsealed().begin())->disk()});
  }
  // As a leader and the owners would.
  void pass(std::uint64_t span_s) {
    for (std::uint32_t step_s = 0; span_s > 0; span_s -= step_s) {
      step_s = static_cast<std::uint32_t>(std::min<std::uint64_t>(span_s, Tick::max_elapsed_ms / 1000));
      run(Tick{state.clock.wall_s + step_s, step_s * 1000});
      seal_all();
    }
  }
  bool has(std::string_view name) const { return state.find(name) != nullptr; }
  const Vdi& vdi(std::string_view name) const { return state.vdis.at(has(name) ? state.find(name)->vid : 0); }
  DiskId id(std::string_view name) const { return target_of(state, vdi(name)); }
  void TearDown() override { restart(); }

  State state = some_members(4);
};

}  // namespace sd::cluster::testing
