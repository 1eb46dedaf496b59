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

// A change of vol0 that waits between its gateway and the owner. Each step happens to some of them.
class Stranded {
 public:
  explicit Stranded(Stage& stage) : s_(stage) {}

  void happen() {
    if (owner_ == s_.gateway() || owner_ == s_.leader() || s_.leader() == s_.gateway()) return;
    if (s_.one_in(4)) start_job();
    s_.read(s_.gateway(), first_, 8);  // its connection may be to an earlier process
    s_.write(s_.gateway(), first_, 8);
    if (s_.one_in(2)) s_.wait(s_.ask(OpClass::fua, s_.gateway(), first_ + 6, 2));
    const Scenario::Asked change = strand();
    if (s_.one_in(3)) return hang_up();
    if (!s_.one_in(4)) overwrite();
    if (s_.one_in(2)) lose_reply();
    if (s_.one_in(2)) displace_records();
    if (!s_.one_in(3)) start_job();
    if (s_.one_in(2)) s_.run(seconds(s_.below(12)));
    if (!s_.one_in(4)) fail_over();
    s_.heal_network();
    s_.wait(change);
    s_.read(s_.gateway(), first_, 8);
  }

 private:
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
    const std::uint32_t job = s_.below(4);
    if (job == 0 || vdi.successor != 0) {
      s_.order(client::VdiAlterCopy{"vol0", static_cast<std::uint8_t>(vdi.copies == 3 ? 2 : 3), 0}, next_);
      return;
    }
    const std::string tag = "s" + std::to_string(s_.world().newest_state().applied);
    if (!s_.order(client::VdiSnapshot{"vol0", tag}, next_).empty() || job == 1) return;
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

void stranded(Stage& s) { gateways::Stranded(s).happen(); }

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

}  // namespace sd::sim::incidents
