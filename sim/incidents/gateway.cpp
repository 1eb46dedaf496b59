// The last node stores nothing, and has a guest. The device model judges what the guests read.
#include <algorithm>

#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {
namespace gateways {

static void lose_storage_power(Stage& s) {
  const Nodes storage = s.all_but({s.gateway()});
  s.cut_power(storage);
  s.heal_network();
  s.start(storage);
}

// While another node writes too, the gateway flushes each write. It keeps them again after a pause.
static void write_unflushed(Stage& s, std::uint32_t objects) {
  const std::uint32_t gateway = s.gateway();
  const auto is_keeper = [&] {
    const cluster::Keeper& keeper = cluster::keeper_of(s.state(gateway), s.entry(0).known_as);
    return keeper.may_replay() && keeper.node == s.member(gateway).id;
  };
  s.read(gateway, 0, 8);  // its connection may be to an earlier process
  for (int attempt = 0; attempt < 8 && !is_keeper(); ++attempt) {
    s.write(gateway, 0, 8);
    s.run(milliseconds(100));
  }
  s.write_all(gateway, objects);
}

// A change of vol0 that waits between its gateway and the owner. Each step happens to some of them.
class Stranded {
 public:
  explicit Stranded(Stage& stage) : s_(stage) {}

  [[nodiscard]] bool is_possible() const {
    return owner_ != s_.gateway() && owner_ != s_.leader() && s_.leader() != s_.gateway();
  }

  // It reaches an object that a conversion has moved, and is retried when that is back.
  void happen_across_cancellation() {
    const std::uint8_t copies = s_.entry(0).copies;
    s_.order(client::SetThrottle{4U << 20, 4U << 20}, next_);
    s_.order(client::VdiAlterCopy{"vol0", static_cast<std::uint8_t>(copies == 3 ? 2 : 3), 0}, next_);
    s_.until([&] { return s_.entry(0).successor == 0 || s_.entry(0).moved > 0; }, seconds(20));
    s_.read(s_.gateway(), first_, 8);
    const Scenario::Asked change = strand();
    overwrite();
    s_.order(client::VdiAlterCopy{"vol0", copies, 0}, next_);
    s_.order(client::SetThrottle{}, next_);
    s_.until([&] { return s_.entry(0).moved == 0; }, seconds(20));
    fail_over();
    finish(change);
  }

  // Only its reply is lost. The next owner has a receipt for it, but another entry.
  void happen_across_snapshot() {
    s_.read(s_.gateway(), first_, 8);  // its connection may be to an earlier process
    s_.write(s_.gateway(), first_, 8);
    s_.one_way({owner_}, {s_.gateway()});
    const Scenario::Asked change = s_.ask(OpClass::write, s_.gateway(), first_, 4U << s_.below(2));
    s_.run(milliseconds(50));
    lose_reply();
    for (int i = 0; i < 8; ++i) s_.wait(s_.ask(OpClass::write, owner_, first_ + 64, 8), milliseconds(300));
    s_.order(client::VdiSnapshot{"vol0", "retried"}, next_);
    s_.kill({owner_});
    finish(change);
  }

  void happen() {
    if (s_.one_in(4)) start_job();
    s_.read(s_.gateway(), first_, 8);  // its connection may be to an earlier process
    s_.write(s_.gateway(), first_, 8);
    if (s_.one_in(2)) s_.wait(s_.ask(OpClass::fua, s_.gateway(), first_ + 6, 2));
    const Scenario::Asked change = strand();
    if (s_.one_in(3)) return hang_up();
    if (!s_.one_in(4)) overwrite();
    if (!s_.one_in(3)) lose_reply();
    if (!s_.one_in(3)) displace_records();
    if (!s_.one_in(3)) start_job();
    if (s_.one_in(2)) s_.run(seconds(s_.below(10)));
    if (!s_.one_in(4)) fail_over();
    finish(change);
  }

 private:
  void finish(const Scenario::Asked& change) {
    s_.heal_network();
    s_.wait(change);
    s_.read(s_.gateway(), first_, 8);
  }

  Scenario::Asked strand() {
    constexpr std::array kinds{OpClass::fua, OpClass::fua, OpClass::fua_zeroes, OpClass::fua_trim};
    const OpClass kind = kinds[s_.below(kinds.size())];
    if (s_.one_in(5))
      s_.one_way({s_.gateway()}, {owner_});
    else
      s_.one_way({owner_}, {s_.gateway()});
    const std::uint32_t sectors = kind == OpClass::fua_trim && s_.one_in(2) ? Scenario::object : 4U << s_.below(2);
    const Scenario::Asked change = s_.ask(kind, s_.gateway(), first_, sectors);
    s_.run(milliseconds(50));
    s_.read(owner_, first_, 8);
    return change;
  }

  // The gateway still keeps the guest's earlier write, and replays it.
  void hang_up() {
    s_.reconnect(s_.gateway());
    s_.run(milliseconds(50));
    s_.read(owner_, first_, 8);
    lose_storage_power(s_);
    s_.read_all(s_.gateway());
  }

  // From now on, applying the change again is wrong. The write may have to wait for it.
  void overwrite() {
    if (s_.wait(s_.ask(OpClass::fua, owner_, first_, 8), milliseconds(300)) == Answer::ok) s_.read(owner_, first_, 8);
  }

  // The nodes talk again, but the shard with the change may not hear of it for long.
  void lose_reply() {
    for (ShardIndex shard = 1; shard < s_.machine(s_.gateway()).options().shards; ++shard) {
      s_.machine(s_.gateway()).hold_messages(0, shard, s_.now() + seconds(15));
      s_.machine(s_.gateway()).hold_messages(shard, 0, s_.now() + seconds(15));
    }
    s_.reject({owner_}, {s_.gateway()});
    s_.run(milliseconds(10));
    s_.heal_network();
    s_.run(milliseconds(200));
  }

  void displace_records() {
    for (std::uint32_t i = 0; i < 8; ++i) {
      const std::uint64_t first = s_.one_in(2) ? first_ + 64 : i % s_.shape.objects * Scenario::object + 64;
      s_.wait(s_.ask(OpClass::fua, owner_, first, 8), milliseconds(300));
    }
  }

  // Each of these moves the object, and must take its records along or wait. They may be refused, or time out.
  void start_job() {
    const cluster::Vdi& vdi = *s_.world().newest_state().find("vol0");
    const std::uint32_t job = s_.below(5);
    if (job == 0 || vdi.successor != 0) {
      s_.order(client::VdiAlterCopy{"vol0", static_cast<std::uint8_t>(vdi.copies == 3 ? 2 : 3), 0}, next_);
      return;
    }
    const std::string tag = "s" + std::to_string(s_.world().newest_state().applied);
    if (!s_.order(client::VdiSnapshot{"vol0", tag}, next_).empty() || job <= 2) return;
    s_.wait(s_.ask(OpClass::fua, owner_, first_, 8), milliseconds(300));
    s_.read(owner_, first_, 8);
    s_.delete_disk("vol0@" + tag, next_);
  }

  // Another node owns the VDI, and may use it before the retry arrives.
  void fail_over() {
    const bool is_late = s_.one_in(2);
    if (is_late) s_.one_way({s_.gateway()}, {next_});
    s_.pause(s_.gateway(), milliseconds(400));
    s_.kill({owner_});
    s_.wait(s_.ask(OpClass::read, next_, first_, 8), seconds(3));
    if (is_late) s_.run(seconds(2));
    for (std::uint32_t index = 0; is_late && index < s_.shape.objects; ++index)
      s_.wait(s_.ask(OpClass::read, next_, index * Scenario::object, 8), milliseconds(300));
  }

  Stage& s_;
  const std::uint32_t owner_ = s_.owner(0);
  const std::uint32_t next_ = s_.all_but({owner_, s_.gateway(), s_.leader()}).front();
  const std::uint64_t first_ = s_.below(2) * Scenario::object;
};

}  // namespace gateways

void stranded(Stage& s) {
  if (gateways::Stranded change(s); change.is_possible()) change.happen();
}

void retry_after_snapshot(Stage& s) {
  if (gateways::Stranded change(s); change.is_possible()) change.happen_across_snapshot();
}

void cancelled(Stage& s) {
  constexpr std::uint32_t objects = 24;  // more than a conversion moves in one step
  gateways::Stranded change(s);
  if (!change.is_possible() || !s.grow_disk(0, objects).empty()) return;
  s.reconnect_all();
  s.write_all(s.owner(0), objects);
  change.happen_across_cancellation();
}

// The gateway owns vol1, and is cut off while a snapshot is freed and its number is used again. It may learn all that
// from one snapshot of the log.
void absent_owner(Stage& s) {
  const std::uint32_t gateway = s.gateway(), leader = s.leader();
  if (s.owner(1) != gateway || leader == gateway) return;
  s.take_snapshot("vol1", "base");
  const Vid freed = s.entry(1).vid;
  for (const char* tag : {"freed", "kept"}) {
    s.expect(s.write(gateway, 0, 8, 1) == Answer::ok, "a write fails");
    s.take_snapshot("vol1", tag);
  }
  s.reject({gateway}, s.all_but({gateway}));
  s.await([&] { return !s.member(gateway).up; }, 3 * s.lease_end(), "a silent node stays");
  s.expect(s.delete_disk("vol1@freed", leader).empty(), "a snapshot cannot be deleted");
  s.await([&] { return !s.state(leader).find(freed); }, seconds(30), "a deleted snapshot stays");
  s.order(client::VdiSnapshot{"vol1", "last"}, leader);
  for (std::uint32_t left = 4 + s.below(8); left > 0; --left) s.order(client::EnableRecover{}, leader);
  s.heal_network();
  s.await([&] { return s.serves(gateway); }, seconds(30), "a node does not return");
  s.read_all(gateway, 1);
  s.read_all(gateway, 1);  // the first may have used a lost connection
}

// The gateway owns vol1, and knows more of its index than the replicas have left. The next owner does not.
void blackout(Stage& s) {
  const std::uint32_t gateway = s.gateway();
  for (std::uint64_t index = 1; index < s.shape.objects && !s.failed(); ++index) {
    const auto write = [&] { return s.write(gateway, index * Scenario::object, 8, 1) == Answer::ok; };
    s.expect(write(), "a first write fails");
    gateways::lose_storage_power(s);
    s.world().all_lost_power();
    if (write() && s.flush(gateway, 1) == Answer::ok) continue;
    s.reconnect(gateway, 1);  // the guest has learned of a loss
    s.expect(write() && s.flush(gateway, 1) == Answer::ok, "a guest that has restarted cannot write");
  }
  s.cut_power({gateway});
  s.read_all(s.all_but({gateway}).front(), 1);
  s.restore();
}

// The gateway owns vol1, and hears late of a snapshot of both VDIs. Until then the owner of vol0 completes no change,
// or a later write to vol1 could be in the snapshot without it.
void group_cut(Stage& s) {
  const std::uint32_t leader = s.leader(), owner = s.owner(0), lagging = s.gateway();
  if (s.owner(1) != lagging || leader == lagging || owner == lagging) return;
  s.one_way({leader}, {lagging});
  s.machine(leader).order(cluster::SnapshotGroup{{s.entry(0).disk(), s.entry(1).disk()}, "group"});
  if (!s.until([&] { return s.state(owner).find("vol0@group") != nullptr; }, milliseconds(200))) return;
  s.run(milliseconds(50));  // until all its shards know
  std::vector<Scenario::Asked> changes;
  for (const OpClass kind : {OpClass::write, OpClass::trim, OpClass::zeroes, OpClass::fua})
    changes.push_back(s.ask(kind, owner, changes.size() * Scenario::object, 8));
  s.run(milliseconds(150));
  const bool lags = s.serves(lagging) && s.state(lagging).find("vol1@group") == nullptr;
  for (const Scenario::Asked& change : changes)
    s.expect(!lags || s.answer(change) != Answer::ok, "a change passes a group cut that another owner has not applied",
             Violation::Class::safety);
  s.heal_network();
  for (const Scenario::Asked& change : changes) s.wait(change);
  s.await([&] { return s.state(leader).unsealed().empty(); }, seconds(30), "a group snapshot is not completed");
  for (const char* name : {"vol0@group", "vol1@group"}) s.delete_disk(name, leader);
}

// An object that was trimmed as a whole is removed in the end, also if all nodes lose power first.
void emptied(Stage& s) {
  const std::uint32_t gateway = s.gateway(), index = s.below(s.shape.objects - 1);
  if (s.plan.extents || s.entry(0).parent != 0) return;
  const Nodes storage = s.all_but({gateway});
  const FileId object = s.object_file(index);
  if (s.owner(1) == gateway) {  // the restart of an owner would begin another recovery scan
    s.stop({gateway});
    s.read_all(storage.front(), 1);
    s.restore();
  }
  s.read(gateway, 0, 8);  // its connection may be to an earlier process
  s.expect(s.trim(gateway, index * Scenario::object, Scenario::object) == Answer::ok && s.flush(gateway) == Answer::ok,
           "a trim fails");
  s.write(gateway, (index + 1) * Scenario::object, 8);
  s.power_off_all();
  s.start(storage);
  const auto has_recovered = [&](std::uint32_t node) { return s.serves(node) && s.state(node).epochs.size() == 1; };
  s.await([&] { return std::ranges::all_of(storage, has_recovered); }, seconds(30), "the nodes do not recover");
  s.run(milliseconds(s.below(600)));
  s.start({gateway});
  const auto stores_it = [&](std::uint32_t node) {
    return std::ranges::count(s.disk(node).files(), object.id, &FileId::id) > 0;
  };
  s.await([&] { return std::ranges::none_of(storage, stores_it); }, seconds(30), "an emptied object stays");
}

// A flush begins while the storage nodes have no power. If it succeeds, the writes before it survive the gateway.
void dark_flush(Stage& s) {
  const std::uint32_t gateway = s.gateway();
  const Nodes storage = s.all_but({gateway});
  gateways::write_unflushed(s, 3);
  s.cut_power(storage);
  const Scenario::Asked flush = s.ask(OpClass::flush, gateway, 0, 0);
  s.run(milliseconds(s.below(200)));
  s.start(storage);
  s.wait(flush);
  s.power_off_all();
  s.restore();
  for (std::uint64_t index = 0; index < 3; ++index) s.read(storage.front(), index * Scenario::object, 8);
}

// Another node overwrites what the gateway keeps, and then the storage nodes lose power. No replay may undo that.
void dark_overwrite(Stage& s) {
  const std::uint32_t other = s.all_but({s.gateway()}).front();
  s.read(other, 0, 8);  // its connection may be to an earlier process
  gateways::write_unflushed(s, 2);
  s.wait(s.ask(s.one_in(2) ? OpClass::fua : OpClass::fua_zeroes, other, 0, 8));
  gateways::lose_storage_power(s);
  s.read_all(s.gateway());
}

// The VDI shrinks and grows again while the replay of a write is on its way. The end must read as zeros.
void shrink(Stage& s) {
  const std::uint32_t gateway = s.gateway(), owner = s.owner(0);
  const std::uint64_t kept = (s.shape.objects - 1) * Scenario::object;
  if (owner == gateway) return;
  s.read(gateway, kept, 8);  // its connection may be to an earlier process
  s.write(gateway, kept, 8);
  s.cut_power(s.all_but({gateway}));
  s.one_way({gateway}, {owner});
  s.start(s.all_but({gateway}));
  if (!s.until([&] { return s.serves(owner); }, seconds(3))) return;  // the gateway may lead
  s.wait(s.ask(OpClass::status, owner, 0, 8), milliseconds(300));
  s.wait(s.ask(OpClass::status, owner, 0, 8), milliseconds(300));
  const bool has_shrunk = s.order(client::VdiShrink{"vol0", kept * limits::sector_size, true}, owner).empty();
  const auto grow = [&] { return s.grow_disk(0, s.shape.objects, owner).empty(); };
  const bool has_grown = !has_shrunk || grow();
  s.heal_network();
  if (!has_grown) s.await(grow, seconds(60), "a VDI cannot grow again");
  if (!has_shrunk) return;
  DeviceModel& model = *s.world().models[0];
  model.end(model.begin(DeviceModel::Kind::zeros, kept, Scenario::object, true));
  s.reconnect_all();
  s.read(gateway, kept, 8);
  s.read(gateway, kept, 8);
}

}  // namespace sd::sim::incidents
