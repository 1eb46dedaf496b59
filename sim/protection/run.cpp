#include "sim/protection/run.hpp"

#include <algorithm>
#include <deque>

#include "sim/operators/admin.hpp"
#include "sim/protection/auditor.hpp"
#include "sim/protection/backup_jobs.hpp"
#include "sim/protection/copy_damage.hpp"
#include "sim/protection/damage_operator.hpp"
#include "sim/protection/mirror_link.hpp"
#include "sim/protection/mirror_operator.hpp"
#include "sim/protection/schedule_checker.hpp"
#include "sim/protection/trash_checker.hpp"
#include "sim/protection/vdi_operator.hpp"
#include "sim/protection/writer.hpp"

namespace sd::sim::protection {

namespace {

// A cluster with its users and checkers.
struct Datacenter {
  Datacenter(Context& context, History& history, std::size_t number, const MakeArchive& make_archive)
      : site(context, number),
        inventory(context, site, history),
        auditor(context, site, history, inventory),
        schedules(context, site),
        trash(context, site),
        backups(context, site, schedules, history, inventory, make_archive()),
        admin(context, site) {
    writers.emplace_back(context, site, history, inventory, context.plan.mirrored);
    if (context.one_in(3)) writers.emplace_back(context, site, history, inventory, context.plan.mirrored);
    if (number == 0 && !context.plan.local.empty())
      writers.emplace_back(context, site, history, inventory, context.plan.local);
  }

  Cluster site;
  Inventory inventory;
  Auditor auditor;
  ScheduleChecker schedules;
  TrashChecker trash;
  BackupJobs backups;
  VdiOperator admin;
  std::deque<Writer> writers;
};

class TwoClusters {
 public:
  TwoClusters(std::uint64_t seed, const Names& words, const MakeArchive& make_archive, TraceSink* sink)
      : context_(seed, words, sink), a_(context_, history_, 0, make_archive), b_(context_, history_, 1, make_archive) {}

  Report run(bool remember_hashes) {
    for (Cluster* site : sites_)
      if (remember_hashes) site->world.hash.remember();
    for (const auto phase :
         {&TwoClusters::set_up, &TwoClusters::inject_faults, &TwoClusters::converge, &TwoClusters::tear_down})
      if (!failed()) (this->*phase)();
    return report();
  }

 private:
  bool failed() const { return context_.violation || a_.site.world.failed() || b_.site.world.failed(); }

  // Takes the events of both worlds and the timers in the order of their times.
  void pass(Time length) {
    bool over = false;
    context_.after(length, [&] { over = true; });
    const std::array worlds{&a_.site.world, &b_.site.world};
    while (!over && !failed()) context_.step(worlds);
  }

  // Until `obstacle` returns nothing.
  void await(const std::function<std::string()>& obstacle) {
    // A conversion that meets a lost block takes over 20 s, and each new cut may need one.
    const Time timeout = seconds(context_.plan.dense && !context_.plan.conversions ? 60 : 120);
    for (const Time deadline = context_.now + timeout; !failed(); pass(milliseconds(200))) {
      if (repairing_) unrepaired_ = damage_operator_.poll();
      const std::string what = obstacle();
      if (what.empty()) return;
      context_.trace("run", "waits: " + what);
      if (context_.now > deadline) context_.fail(what, Violation::Class::liveness);
    }
  }

  void await_both(const std::function<std::string(Datacenter&)>& obstacle) {
    await([&] {
      std::string all;
      for (Datacenter* each : {&a_, &b_})
        if (const std::string what = obstacle(*each); !what.empty())
          all += (all.empty() ? "cluster " : "; cluster ") + each->site.name + ": " + what;
      return all;
    });
  }

  void set_up() {
    await_both([](Datacenter& each) { return each.site.world.admin->done() ? "" : "it does not start"; });
    await_both([&](Datacenter& each) { return each.admin.set_up(&each == &a_); });
    for (Datacenter* each : {&a_, &b_})
      for (Writer& writer : each->writers) writer.begin();
    if (!context_.one_in(4)) pass(milliseconds(100));  // the first cut then has data
    await([&] { return operator_.set_up(); });
  }

  void inject_faults() {
    for (Datacenter* each : {&a_, &b_}) {
      each->site.begin_faults();
      each->admin.begin();
      if (context_.plan.backups) each->backups.begin();
    }
    operator_.begin();
    damage_.begin();
    from_a_.begin();
    from_b_.begin();
    pass(context_.plan.chaos);
  }

  void converge() {
    context_.trace("run", "the faults end");
    context_.healed = true;
    for (Cluster* site : sites_) site->end_faults();
    await_both([](Datacenter& each) {
      const cluster::State& state = each.site.state();
      if (!state.unsealed().empty()) return "entry " + std::to_string(*state.unsealed().begin()) + " is not sealed";
      if (!state.barriers.empty()) return std::string("a barrier stays");
      return std::string(std::ranges::all_of(each.writers, &Writer::idle) ? "" : "guests do not finish");
    });
    repairing_ = true;
    await([this, since = context_.now] {
      std::string what = operator_.restore_roles();
      if (what.empty()) what = checker_.waiting_for(since);
      return what.empty() ? unrepaired_ : what;
    });
    await_both([](Datacenter& each) { return each.schedules.waiting_for(); });
    await_both([](Datacenter& each) { return each.backups.waiting_for(); });
    await_both([](Datacenter& each) { return each.trash.waiting_for(); });
    for (Datacenter* each : {&a_, &b_}) each->auditor.read_everything();
    await_both([](Datacenter& each) { return each.auditor.waiting_for(); });
    repairing_ = false;
    if (!failed()) history_.check_all();
  }

  void tear_down() {
    await([&] { return operator_.delete_mirror(); });
    await_both([&](Datacenter& each) {
      World& world = each.site.world;
      std::string left = operator_.delete_mirror();  // a late request may have created the secondary again
      if (left.empty()) left = each.admin.delete_everything();
      if (left.empty() && !(world.clean() && world.collected())) left = "it does not come to rest" + world.troubles();
      return left;
    });
  }

  Report report() {
    if (const auto& violation = context_.violation) a_.site.world.fail(violation->kind, violation->what);
    const bool compare = !failed();
    Report sum;
    for (Datacenter* each : {&a_, &b_}) {
      for (Writer& writer : each->writers) writer.disconnect();
      const Report part = each->site.finish(compare);
      if (sum.outcome == Outcome::ok) {
        sum.outcome = part.outcome;
        sum.what =
            context_.violation || part.what.empty() ? part.what : "cluster " + each->site.name + ": " + part.what;
      }
      sum.hash = 3 * sum.hash + part.hash;
      sum.steps += part.steps;
      sum.faults += part.faults;
      sum.struck |= part.struck;
      sum.restarts += part.restarts;
      sum.hashes.insert(sum.hashes.end(), part.hashes.begin(), part.hashes.end());
    }
    std::ranges::stable_sort(sum.hashes, {}, &TraceStep::at);
    context_.count(Count::node_restarts, sum.restarts);
    sum.simulated = context_.now;
    sum.counts = context_.counts;
    sum.operations = sum.counts[static_cast<std::size_t>(Count::writes)];
    sum.checked_sectors = sum.counts[static_cast<std::size_t>(Count::sectors_checked)];
    return sum;
  }

  Context context_;
  History history_{context_};
  Datacenter a_, b_;
  Clusters sites_{&a_.site, &b_.site};
  MirrorChecker checker_{context_, history_, sites_, {&a_.inventory, &b_.inventory}};
  MirrorLink from_a_{context_, sites_, 0, checker_}, from_b_{context_, sites_, 1, checker_};
  MirrorOperator operator_{context_, sites_};
  CopyDamage damage_{context_, sites_};
  DamageOperator damage_operator_{context_, history_, sites_, {&a_.inventory, &b_.inventory}};
  bool repairing_ = false;  // the damage operator works
  std::string unrepaired_;
};

}  // namespace

Report run_seed(std::uint64_t seed, const Names& words, const MakeArchive& make_archive, TraceSink* sink,
                bool remember_hashes) {
#ifdef SD_SIM_BUGS
  probes_reached = 0;
#endif
  return TwoClusters(seed, words, make_archive, sink).run(remember_hashes);
}

Plan plan_of(std::uint64_t seed, const Names& words) { return Context(seed, words, nullptr).plan; }

}  // namespace sd::sim::protection
