// Random traffic between two nodes of a FakeWorld, for tests and the simulator.
#pragma once
#include "core/datagram/fake_world.hpp"

namespace sd::datagram {

constexpr Time long_enough = seconds(60);

inline void draw_path(FakeWorld& w) {
  auto part = [&](unsigned most) { return static_cast<unsigned>(w.random.below(2) * w.random.below(most + 1)); };
  w.path.lost = part(200);
  w.path.doubled = part(100);
  w.path.damaged = part(50);
  w.path.late = part(100);
  w.path.delay = microseconds(1 + w.random.below(5'000));
  w.path.jitter = w.random.below(w.path.delay);
  w.path.carries = w.random.below(2) ? max_size : least_size + w.random.below(max_size - least_size);
  w.blocks = w.random.below(2);
  w.sealed = w.random.below(2);
}

// Two nodes speak to each other, over a path that becomes a good one at last. Says whether both sessions lasted.
inline bool carry_streams(FakeWorld& w) {
  draw_path(w);
  Options options;
  options.window = max_size + w.random.below(1u << 20);
  auto &a = w.add(options), &b = w.add(options);
  std::map<std::uint64_t, std::uint64_t> wanted;  // bytes, by name
  const auto open = [&](FakeWorld::Machine& from, FakeWorld::Machine& to) {
    const StreamId stream = from.dial(to.address);
    if (!w.run_until([&] { return from.results.contains(stream); }, long_enough)) return;
    if (from.results[stream] != DialResult::connected) return;
    auto& out = from.out.at(stream);
    for (int i = 0; i < 8 && from.out.contains(stream); ++i) {
      from.write(stream, 1 + w.random.below(60'000));
      w.run_until(w.now + w.random.below(milliseconds(3)));
    }
    if (from.out.contains(stream)) wanted[out.name] = out.written;
  };
  open(a, b);
  open(b, a);
  w.path = {};
  const auto all_there = [&] {
    return std::ranges::all_of(wanted, [&](const auto& entry) { return w.arrived[entry.first] == entry.second; });
  };
  if (a.ended + b.ended != 0) return false;
  w.expect(w.run_until(all_there, long_enough), "a good path carries all that sessions which last have taken");
  return wanted.size() == 2;
}

// Sessions follow each other, while some of what earlier ones sent is still on its way.
inline void end_and_begin(FakeWorld& w) {
  draw_path(w);
  w.path.late = 100;
  auto &a = w.add(), &b = w.add();
  for (int i = 0; i < 12; ++i) {
    const StreamId stream = a.dial(b.address);
    w.run_until([&] { return a.results.contains(stream); }, long_enough);
    if (!a.out.contains(stream)) continue;
    a.write(stream, 1 + w.random.below(100'000));
    w.run_until(w.now + w.random.below(milliseconds(50)));
    a.sessions->close(stream);
    a.out.erase(stream);
  }
}

}  // namespace sd::datagram
