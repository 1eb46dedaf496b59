#include <algorithm>

#include "core/datagram/sessions.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/datagram/fake_traffic.hpp"

namespace sd::datagram {
namespace sessions_test {

struct World : FakeWorld {
  using FakeWorld::FakeWorld;
  ~World() { EXPECT_EQ(wrong, ""); }
};

TEST(Datagram, StreamsArriveWholeWhateverThePathDoes) {
  unsigned whole = 0;
  for (std::uint64_t seed = 1; seed <= 150 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    World w(seed);
    whole += carry_streams(w);
  }
  EXPECT_GT(whole, 100u) << "most paths are good enough for sessions to last";
}

TEST(Datagram, SessionsThatFollowEachOtherDoNotMix) {
  for (std::uint64_t seed = 1; seed <= 50 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    World w(seed);
    end_and_begin(w);
  }
}

#ifdef SD_SIM_BUGS
TEST(Datagram, PlantedBugsAreFound) {
  const RecordedBug bugs[] = {{SimBug::ack_unkept, 1},
                              {SimBug::ignore_window, 10},
                              {SimBug::old_session_begins, 4},
                              {SimBug::mix_sessions, 1},
                              {SimBug::deliver_again, 1}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 50, [](std::uint64_t seed) {
      World streams(seed), sessions(seed);
      carry_streams(streams);
      end_and_begin(sessions);
      return !(std::exchange(streams.wrong, {}) + std::exchange(sessions.wrong, {})).empty();
    });
}
#endif

TEST(Datagram, NothingIsLeftBehind) {
  World w(1);
  w.path.lost = 100;
  {
    auto &a = w.add(), &b = w.add();
    const StreamId stream = a.dial(b.address);
    ASSERT_TRUE(w.run_until([&] { return a.results.contains(stream); }, long_enough));
    a.write(stream, 3'000'000);
    w.run_until(w.now + milliseconds(5));
    a.sessions->close(stream);
    a.out.clear();
    w.run_until([&] { return b.in.empty(); }, long_enough);
    EXPECT_TRUE(b.in.empty()) << "the word that it ended, or silence, ends it there too";
    EXPECT_EQ(a.sessions->opened() + b.sessions->accepted(), 0u);
    w.machines.clear();
  }
  EXPECT_EQ(w.pool.outstanding(), 0u);
}

TEST(Datagram, PacketsAreAsLargeAsThePathCarries) {
  for (const std::size_t carries : {std::size_t{8952}, std::size_t{1452}, std::size_t{1300}}) {
    World w(carries);
    auto &a = w.add(), &b = w.add();
    w.path.carries = carries;
    w.path.jitter = 0;  // what overtakes others makes them look lost
    const StreamId stream = a.dial(b.address);
    ASSERT_TRUE(w.run_until([&] { return a.results.contains(stream); }, long_enough));
    EXPECT_EQ(a.results[stream], DialResult::connected);
    const std::uint64_t before = w.carried;
    a.write(stream, 1'000'000);
    ASSERT_TRUE(w.run_until([&] { return w.arrived[1] == 1'000'000; }, long_enough));
    EXPECT_EQ(a.sessions->counters().lost, 0u);
    EXPECT_LT(w.carried - before, 2'500'000 / std::min(carries, std::size_t{least_size + 220}));
  }
}

TEST(Datagram, APathThatReordersIsNotTakenForCongested) {
  World world(1);
  world.path = {.delay = milliseconds(1), .jitter = milliseconds(4), .carries = 1500};
  auto &from = world.add(), &to = world.add();
  constexpr std::size_t size = 2u << 20;
  from.write(from.dial(to.address), size);
  EXPECT_TRUE(world.run_until([&] { return world.arrived[1] == size; }, seconds(1))) << world.arrived[1];
}

TEST(Datagram, NobodyThereIsNoticed) {
  World w(1);
  auto &a = w.add(), &b = w.add();
  const StreamId nowhere = a.dial(Endpoint::v4(10, 0, 0, 99, 7002));
  ASSERT_TRUE(w.run_until([&] { return a.results.contains(nowhere); }, seconds(5)));
  EXPECT_EQ(a.results[nowhere], DialResult::failed);

  const StreamId stream = a.dial(b.address);
  ASSERT_TRUE(w.run_until([&] { return a.results.contains(stream); }, seconds(5)));
  a.write(stream, 100);
  w.run_until(w.now + seconds(30));
  EXPECT_EQ(a.ended + b.ended, 0u) << "silence of the streams alone ends nothing";
  w.path.lost = 1000;
  EXPECT_TRUE(w.run_until([&] { return a.ended == 1; }, seconds(5)));
  EXPECT_TRUE(w.run_until([&] { return b.ended == 1; }, seconds(10)));
}

TEST(Datagram, AProcessThatRestartedIsNoticedAtOnce) {
  World w(1);
  auto &a = w.add(), &b = w.add();
  const StreamId stream = a.dial(b.address);
  ASSERT_TRUE(w.run_until([&] { return a.results.contains(stream); }, seconds(5)));
  a.write(stream, 100'000);
  ASSERT_TRUE(w.run_until([&] { return w.arrived[1] == 100'000; }, seconds(5)));
  b.start();
  a.write(stream, 100'000);
  EXPECT_TRUE(w.run_until([&] { return a.ended == 1; }, milliseconds(10))) << "it says that it knows no such session";
  EXPECT_EQ(b.sessions->accepted(), 0u);

  // The other way round: the new session takes the place of the old one.
  const StreamId second = a.dial(b.address);
  ASSERT_TRUE(w.run_until([&] { return a.results.contains(second); }, seconds(5)));
  a.write(second, 100);
  ASSERT_TRUE(w.run_until([&] { return w.arrived[2] == 100; }, seconds(5)));
  a.start();
  const StreamId third = a.dial(b.address);
  ASSERT_TRUE(w.run_until([&] { return a.out.contains(third) && a.out.at(third).up; }, seconds(5)));
  a.write(third, 100);
  ASSERT_TRUE(w.run_until([&] { return w.arrived[3] == 100; }, seconds(5)));
  EXPECT_EQ(b.in.size(), 1u);
}

// All that was ever sent comes again, in any order, while sessions stand and after they ended.
TEST(Datagram, WhatComesAgainBeginsNothing) {
  World w(1);
  auto &a = w.add(), &b = w.add();
  std::vector<World::Datagram> all;
  for (int round = 0; round < 3; ++round) {
    const StreamId stream = a.dial(b.address);
    const auto record = [&] {
      for (const auto& [time, datagram] : w.on_way) all.push_back(datagram);
      w.step();
      return a.results.contains(stream) && a.out.at(stream).queue.empty() && w.on_way.empty();
    };
    while (!record()) {
    }
    a.write(stream, 50'000);
    a.sessions->flush(w.now);
    while (!record()) {
    }
    const std::size_t streams = b.in.size() + b.ended;
    for (int i = 0; i < 300; ++i) w.on_way.emplace(w.now + i, all[w.random.below(all.size())]);
    w.run_until(w.now + milliseconds(10));
    EXPECT_EQ(b.in.size() + b.ended, streams);
    ASSERT_TRUE(a.out.contains(stream)) << "the session that stands goes on";
    a.sessions->close(stream);
    a.out.clear();
    w.run_until(w.now + milliseconds(10));
    EXPECT_EQ(b.sessions->accepted(), 0u);
    for (int i = 0; i < 300; ++i) w.on_way.emplace(w.now + i, all[w.random.below(all.size())]);
    w.run_until(w.now + milliseconds(10));
    EXPECT_EQ(b.sessions->accepted(), 0u) << "a session that ended never begins again";
  }
}

// Strangers that do not hear what is sent to the address that they claim to have.
TEST(Datagram, StrangersGetNoSession) {
  World w(1);
  auto& b = w.add();
  std::string packet;
  const Slice payload = w.pool.zeros(2000);
  for (int i = 0; i < 2000; ++i) {
    const Endpoint from = Endpoint::v4(10, 1, static_cast<std::uint8_t>(i >> 8), static_cast<std::uint8_t>(i), 7002);
    const Header header{w.random.next(), static_cast<Kind>(w.random.below(6)), w.random.next(), w.random.below(3),
                        w.random.below(2) ? 0 : w.random.next()};
    encode(header, {}, {&payload, w.random.below(2)}, packet);
    for (const Slice& slice : std::span(&payload, packet.size() > 0 ? 1 : 0)) packet += slice.text();
    b.sessions->on_datagram(w.now, from, std::as_bytes(std::span(packet)));
    b.sessions->flush(w.now);
  }
  EXPECT_EQ(b.sessions->accepted() + b.sessions->opened(), 0u);
  EXPECT_EQ(b.sessions->next_deadline(), never) << "nothing is remembered";
  EXPECT_EQ(b.sessions->counters().received, 2000u);
}

// Whoever has no key is told nothing; whoever had one that has ended neither.
TEST(Datagram, WhatIsNotSealedIsDroppedUnanswered) {
  World w(1);
  w.sealed = true;
  auto &a = w.add(), &b = w.add();
  const StreamId stream = a.dial(b.address);
  ASSERT_TRUE(w.run_until([&] { return a.results.contains(stream); }, seconds(5)));
  a.write(stream, 1000);
  std::vector<World::Datagram> sealed;
  a.sessions->flush(w.now);
  for (const auto& [at, datagram] : w.on_way) sealed.push_back(datagram);
  ASSERT_TRUE(w.run_until([&] { return w.arrived[1] == 1000; }, seconds(5)));
  w.run_until(w.now + milliseconds(10));

  const std::uint64_t carried = w.carried;
  const Slice filling = w.pool.zeros(least_size);
  std::string packet;
  encode({7, Kind::open, 0, 0, 0}, filling.text(), {}, packet);
  b.sessions->on_datagram(w.now, a.address, std::as_bytes(std::span(packet)));
  for (World::Datagram& datagram : sealed)
    for (std::size_t at = 0; at < datagram.bytes.size(); at += 1 + at / 16) {
      std::string damaged = datagram.bytes;
      damaged[at] = static_cast<char>(damaged[at] ^ 1);
      b.sessions->on_datagram(w.now, a.address, std::as_bytes(std::span(damaged)));
    }
  b.sessions->flush(w.now + seconds(1));
  EXPECT_EQ(w.carried, carried);
  EXPECT_GT(b.sessions->counters().damaged, 10u);

  b.sessions->remove_key(w.keys);
  EXPECT_EQ(b.sessions->accepted(), 0u) << "a session ends with its key";
  EXPECT_TRUE(w.run_until([&] { return a.ended == 1; }, milliseconds(10))) << "and its opener hears of it";
  for (const World::Datagram& datagram : sealed)
    b.sessions->on_datagram(w.now, a.address, std::as_bytes(std::span(datagram.bytes)));
  EXPECT_EQ(b.sessions->accepted(), 0u);
}

TEST(Datagram, SessionsAreBounded) {
  World w(1);
  Options few;
  few.max_sessions = 3;
  auto& b = w.add(few);
  for (int i = 0; i < 6; ++i) w.add();
  for (std::size_t i = 1; i < w.machines.size(); ++i) {
    auto& from = *w.machines[i];
    const StreamId stream = from.dial(b.address);
    ASSERT_TRUE(w.run_until([&] { return from.results.contains(stream); }, seconds(5)));
    from.write(stream, 100);
    w.run_until(w.now + milliseconds(500));
  }
  EXPECT_EQ(b.sessions->accepted(), 3u);
  EXPECT_EQ(b.sessions->counters().refused, 3u);
}

// What a receiver does not take stops its sender, not others; nothing more is kept than the window.
TEST(Datagram, AReceiverThatTakesNothingHoldsItsSenderBack) {
  World w(1);
  Options options;
  options.window = 200'000;
  auto &a = w.add(options), &b = w.add(options), &c = w.add(options);
  const StreamId stuck = a.dial(b.address), other = c.dial(b.address);
  ASSERT_TRUE(w.run_until([&] { return a.results.contains(stuck) && c.results.contains(other); }, seconds(5)));
  a.write(stuck, 100);
  ASSERT_TRUE(w.run_until([&] { return w.arrived[1] == 100; }, seconds(5)));
  for (auto& [stream, in] : b.in) in.blocked = true;
  a.write(stuck, 1'000'000);
  // Without a chance to resume: `step` would wake it.
  const std::size_t before = w.pool.outstanding_bytes();
  for (int i = 0; i < 1000 && !w.on_way.empty(); ++i) {
    for (auto& [stream, in] : b.in) in.blocked = true;
    w.now = w.on_way.begin()->first;
    const auto datagram = w.on_way.begin()->second;
    w.on_way.erase(w.on_way.begin());
    for (const auto& m : w.machines)
      if (m->address == datagram.to)
        m->sessions->on_datagram(w.now, datagram.from, std::as_bytes(std::span(datagram.bytes)));
    for (const auto& m : w.machines) m->sessions->flush(w.now);
  }
  EXPECT_LE(w.pool.outstanding_bytes(), before + 2 * 16384 * (options.window / 8000 + 2));
  EXPECT_GT(a.out.at(stuck).queue.size(), 700'000u);
  c.write(other, 100'000);
  EXPECT_TRUE(w.run_until([&] { return w.arrived[2] == 100'000 && w.arrived[1] == 1'000'100; }, seconds(20)));
}

}  // namespace sessions_test
}  // namespace sd::datagram
