// The store loops of a node, each an actor with turns of its own. A turn comes late, at times very late, and takes only
// some of the orders that wait; reports are late likewise.
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {
enum What : std::uint8_t { turn, report };

Time delay(Decisions& d) {
  return 1 + d.choose(Site::loops, d.chance(Site::loops, 1, 100) ? milliseconds(30) : microseconds(100));
}
}  // namespace

void NodeMachine::wake(std::uint8_t number, Time from) {
  Loop& loop = loops_.at(number);
  if (from >= loop.wanted_at) return;
  loop.wanted_at = from;
  loop.turn_at = from + delay(world_.decisions);
  world_.events.push({loop.turn_at, id_, number, incarnation_, EventKind::loop, turn});
}

void NodeMachine::send(LoopOrder&& order) {
  const std::uint8_t number = loop_of_disk_[order.disk] = order.loop;
  loops_.try_emplace(number, world_.pool).first->second.orders.push_back(std::move(order));
  wake(number, now());
}

bool NodeMachine::give_to_loop(DiskDone& done) {
  if (loops_.empty() || done.tag >> 56 != store_disk_tag >> 56) return false;
  const std::uint8_t number = loop_of_disk_.at(done.disk);
  loops_.at(number).done.push_back(std::move(done));
  wake(number, now());
  return true;
}

void NodeMachine::on_loop(const Event& event) {
  if (!node_ || event.incarnation != incarnation_) return;
  const auto number = static_cast<std::uint8_t>(event.b);
  Loop& loop = loops_.at(number);
  if (event.c == turn) {
    if (event.at != loop.turn_at) return;  // superseded
    loop.wanted_at = loop.turn_at = never;
    return paused_until_ > now() ? wake(number, paused_until_) : take_turn(number);
  }
  if (paused_until_ > now())
    return world_.events.push({paused_until_, id_, number, incarnation_, EventKind::loop, report});
  node_->on_reports(local(now()), loop.reports.front(), effects_);
  loop.spare = std::move(loop.reports.front());
  loop.spare.clear();
  loop.reports.pop_front();
  after_step(15);
}

void NodeMachine::take_turn(std::uint8_t number) {
  Loop& loop = loops_.at(number);
  Decisions& d = world_.decisions;
  const Time time = local(now());
  StoreLoop::Effects& effects = loop.effects;
  for (DiskDone& done : loop.done) loop.machine.on_disk(time, std::move(done), effects);
  loop.done.clear();
  const std::size_t left = d.chance(Site::loops, 1, 2) ? d.choose(Site::loops, loop.orders.size() + 1) : 0;
  for (; loop.orders.size() > left; loop.orders.pop_front())
    loop.machine.on_order(time, std::move(loop.orders.front()), effects);
  loop.machine.tick(time, effects);
  loop.machine.end_step(time, effects);
  loop.machine.each([&](std::uint8_t of_disk, const Store& store) { invariants_.check(of_disk, store); });
  if (!start_all(effects.disk)) return;
  effects.disk.clear();
  loop.machine.each([&](std::uint8_t of_disk, const Store& store) { disk.durability.check(of_disk, observe(store)); });
  if (!effects.reports.empty()) {
    loop.reports.push_back(std::exchange(effects.reports, std::move(loop.spare)));
    world_.events.push({now() + delay(d), id_, number, incarnation_, EventKind::loop, report});
  }
  wake(number, left > 0 ? now() : true_time(loop.machine.next_deadline()));
}

}  // namespace sd::sim
