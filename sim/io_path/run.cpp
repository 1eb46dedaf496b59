#include "sim/io_path/run.hpp"

#include <algorithm>

#include "core/replication/resend_backoff.hpp"
#include "sim/branching.hpp"
#include "sim/io_path/collector_checker.hpp"
#include "sim/io_path/copies.hpp"
#include "sim/io_path/durability.hpp"
#include "sim/io_path/faults.hpp"
#include "sim/io_path/forwarding_checker.hpp"
#include "sim/io_path/index_checker.hpp"
#include "sim/io_path/leader.hpp"
#include "sim/io_path/operator.hpp"
#include "sim/io_path/owner_checker.hpp"
#include "sim/io_path/peering_checker.hpp"
#include "sim/io_path/replica_checker.hpp"
#include "sim/io_path/retry_checker.hpp"
#include "sim/io_path/sharing_checker.hpp"
#include "sim/io_path/work_checker.hpp"

namespace sd::sim::io_path {
namespace running {

constexpr std::uint64_t enough_steps = 5000;  // for the episodes: several plans find more than one long run

class Run {
 public:
  Run(std::uint64_t seed, const Words& words, TraceSink* sink) : context_(seed, words, sink) {
    for (Observer* observer : std::initializer_list<Observer*>{&owners_, &index_, &sharing_, &peering_, &forwarding_,
                                                               &collectors_, &replicas_, &retries_, &durability_,
                                                               &work_, &copies_, &guests_, &operator_, &faults_})
      cluster_.observe(*observer);
  }

  Report run(bool remember_hashes) {
    if (remember_hashes) context_.hash.remember();
    context_.trace("plan", [&] { return to_text(context_.plan); });
    prepare();
    for (std::uint32_t i = 0; i < context_.plan.episodes && context_.hash.steps() < enough_steps && !context_.violation;
         ++i)
      run_episode();
    if (verify() && context_.plan.cleanup) clean_up();
    if (!context_.violation && context_.plan.checks && !context_.plan.damage) falsify();
    return report();
  }

 private:
  // True if time has passed.
  bool step() {
    if (const auto seed = Branching::on_step()) context_.random = Random(*seed);
    ++context_.input;
    copies_.step();
    copies_.check_entries();
    collectors_.step();
    faults_.step(false);
    operator_.step();
    const bool busy = guests_.step(false) || cluster_.advance() || guests_.step(true);
    // Timers also fire while messages are in flight.
    const bool ticks = !busy || context_.one_in(context_.calm ? 500 : steps_per_tick_);
    if (!busy) faults_.step(true);
    if (ticks) pass(busy ? context_.some_time(milliseconds(200)) : milliseconds(40 + context_.below(160)));
    for (Image& image : guests_.images) image.follow_log();
    context_.hash.fold(context_.now);
    context_.hash.end_step({.at = context_.now, .input = busy ? "event" : "tick"});
    return !busy;
  }

  void pass(Time time) {
    context_.now += time;
    ++context_.input;
    auto& timers = context_.timers;
    while (!timers.empty() && timers.begin()->first <= context_.now) timers.extract(timers.begin()).mapped()();
    leader_.tick();
    cluster_.tick();
    work_.after_tick();
  }

  // Runs without new faults until `obstacle` returns nothing. False if the run has failed.
  bool await(const std::function<std::string()>& obstacle, Violation::Class kind = Violation::Class::liveness) {
    context_.calm = true;
    const Time limit = (context_.timers.empty() ? context_.now : context_.timers.rbegin()->first) + seconds(100);
    while (!context_.violation) {
      if (!step() && context_.now <= limit) continue;
      const std::string what = obstacle();
      if (what.empty()) break;
      if (context_.now > limit)
        context_.fail("long after the last fault, " + what + " (" + cluster_.last_notice() + ")", kind);
    }
    return !context_.violation;
  }

  std::string unfinished() const {
    if (guests_.waiting() > 0) return "a guest waits";
    if (!context_.timers.empty() || !cluster_.is_whole()) return "recovery has not ended";
    if (!cluster_.state().unsealed().empty() || !cluster_.state().unflushed().empty())
      return "a snapshot is not durable";
    return cluster_.state().converting().empty() ? "" : "a conversion has not ended";
  }

  // Requests do not depend on recovery, with two exceptions. Copies that lacked space stay missing, so writes can stay
  // below the minimum. And only a collector frees the room that the pending strips of an orphan take.
  bool resume_recovery() {
    if (!cluster_.state().recovery_off) return true;
    const Plan& plan = context_.plan;
    const Time overdue = context_.now + seconds(60);
    const auto may_wait = [&] {
      return (plan.min_copies && (plan.full || plan.tight)) ||
             (plan.small_limits && context_.now >= overdue && copies_.has_orphans());
    };
    return await([&] { return guests_.waiting() > 0 && !may_wait() ? "a guest waits for recovery" : ""; }) &&
           cluster_.commit(cluster::SwitchRecovery{true});
  }

  bool finish() {
    return await([&] { return unfinished(); });
  }

  // Waits until all is done and stays so, because some work is retried after a pause. Then compares the copies.
  bool rest() {
    if (!resume_recovery()) return false;
    // Deleted snapshots and lost blocks keep a timer for as long as they exist.
    const bool may_lose_blocks = (context_.plan.damage && context_.plan.has_absences()) || context_.plan.bad_index;
    const auto works = [&](const Host& at) {
      if (at.member.busy() || at.member.replica().under_way() > 0) return true;
      if (!at.state.hidden().empty()) return !at.gateway->reclaimed();
      return !may_lose_blocks && at.gateway->next_deadline() != never;
    };
    const auto may_resend = [&] {
      const Time loss = cluster_.network.last_loss();
      return loss != 0 && context_.now <= loss + replication::ResendBackoff::longest();
    };
    unsigned quiet = 0;
    const bool rests = await([&] {
      std::string what = unfinished();
      const bool ignores_timers = may_lose_blocks || !cluster_.state().hidden().empty();
      if (what.empty() &&
          (!cluster_.is_idle() || std::ranges::any_of(cluster_.hosts, works) || (ignores_timers && may_resend())))
        what = "a node still works";
      quiet = what.empty() ? quiet + 1 : 0;
      const unsigned enough = ignores_timers ? 20 : 4;
      return what.empty() && quiet < enough ? "work begins again and again" : what;
    });
    context_.index_was_garbled = false;
    if (rests) copies_.compare_all(!context_.plan.damage);
    return !context_.violation;
  }

  void write_layer(bool is_first) {
    const Plan& plan = context_.plan;
    if (plan.whole_trims && !is_first && context_.one_in(2))
      guests_.send_to_each_vdi(Kind::zero);
    else if (plan.reclaims_in_absences())
      guests_.use_all_objects();  // some have their replicas on other nodes than their ancestors
    else
      guests_.write_to_each_object();
  }

  void prepare() {
    const Plan& plan = context_.plan;
    const bool layered = operator_.needs_snapshots() || (plan.snapshots && context_.one_in(2));
    const std::uint32_t all = layered ? 1 + context_.below(3) : 0;
    for (std::uint32_t layers = all; finish() && layers > 0; --layers) {
      write_layer(layers == all);
      if (finish()) operator_.take_snapshot(guests_.images.front());
    }
    if (context_.violation) return;
    if (plan.clones && context_.one_in(2)) {
      operator_.clone(guests_.images.front());
      if (plan.deletions && context_.one_in(2)) operator_.take_away(guests_.images.back().vdi()->parent);
    }
    // Recovery then takes several scans, and an absent member has only some of the objects.
    if ((plan.drains && plan.small_limits) || plan.single || plan.reclaims_in_absences()) guests_.use_all_objects();
    if (context_.one_in(2)) return;
    guests_.write_to_each_object();
    finish();
  }

  void run_episode() {
    context_.calm = false;
    if (context_.plan.no_recovery && !cluster_.state().recovery_off) cluster_.commit(cluster::SwitchRecovery{false});
    guests_.begin_burst();
    cluster_.network.begin_episode();
    operator_.begin_episode();
    faults_.begin_episode();
    steps_per_tick_ = 16u << context_.below(5);
    const Time end =
        context_.now + milliseconds(200) + context_.some_time(seconds(context_.plan.long_absences ? 40 : 10));
    // Retries should meet the later stages of a conversion too.
    const auto overtime = [&] {
      return seconds(context_.plan.retries && !cluster_.state().converting().empty() ? 4 : 0);
    };
    while (context_.now < end + overtime() && !context_.violation) step();
    if (context_.one_in(12)) rest();
  }

  bool read_all() {
    guests_.read_all();
    return finish();
  }

  // A check repairs all damage that has good copies.
  bool repair() {
    if (!context_.plan.damage || context_.plan.has_absences()) return true;
    faults_.damage();
    guests_.send_to_each_vdi(Kind::check);
    if (!rest()) return false;
    copies_.compare_all(true);
    return !context_.violation;
  }

  // Recovery has only one write to bring to the member. Lost data and expelled members need more work.
  bool restart_idle_member() {
    const Plan& plan = context_.plan;
    const bool is_plain = plan.level >= listing_level && !plan.expels && !plan.single && !plan.damage &&
                          !plan.lost_drives && !plan.bad_index;
    if (!is_plain || plan.objects.size() < 2 || !cluster_.state().hidden().empty() || !context_.one_in(3)) return true;
    Host& at = *cluster_.some_host(&Host::stores);
    work_.expect_idle_objects(true);
    cluster_.stop(at, false);
    context_.after(seconds(2), [&at] { at.start(); });
    guests_.write_first_block();
    const bool rests = rest();
    work_.expect_idle_objects(false);
    return rests;
  }

  // A check makes copies equal even if no checksum shows which is wrong. Reads could return either.
  void falsify() {
    if (context_.plan.level < digest_level) return;
    context_.copies_may_differ = true;
    cluster_.lies.falsify_next_write();
    guests_.write_first_block();
    if (!finish()) return;
    context_.after(seconds(2), [] {});  // until its strips are committed, because a check skips chunks without data
    if (!finish()) return;
    guests_.send_to_each_vdi(Kind::check);
    rest();
  }

  // Reads repair, and waiting syncs. So half of the runs lose their power first.
  bool verify() {
    operator_.unlock_all();
    if (!resume_recovery()) return false;
    if (context_.one_in(2)) {
      if (!rest() || !repair() || !restart_idle_member() || !read_all()) return false;
      guests_.send_to_each_vdi(Kind::flush);
      finish();
    }
    if (context_.violation) return false;
    context_.calm = true;
    faults_.lose_all_power();
    if (!rest()) return false;
    // A deleted ancestor may have moved a row into the child since the last pass. Then the next one frees it.
    if (!copies_.find_unreclaimed().empty()) {
      context_.after(seconds(60), [] {});
      if (!rest()) return false;
      if (const std::string left = copies_.find_unreclaimed(); !left.empty())
        context_.fail(left, Violation::Class::leak);
    }
    return read_all();
  }

  void clean_up() {
    if (!await([&] { return copies_.find_garbage(false); }, Violation::Class::leak)) return;
    operator_.delete_all_but_first();
    if (!rest() || !read_all()) return;
    if (context_.plan.small_limits) guests_.use_all_objects();
    if (!finish()) return;
    guests_.send_to_each_vdi(Kind::zero);
    if (!finish()) return;
    work_.expect_only_removals(true);
    if (await([&] { return copies_.find_garbage(true); }, Violation::Class::leak)) read_all();
    work_.expect_only_removals(false);
  }

  Report report() {
    Report report = context_.report;
    if (const auto& violation = context_.violation) {
      constexpr Outcome outcomes[] = {Outcome::safety, Outcome::durability, Outcome::liveness, Outcome::leak};
      report.outcome = outcomes[static_cast<std::size_t>(violation->kind)];
      report.what = violation->what;
    }
    report.hash = context_.hash.value();
    report.steps = context_.hash.steps();
    report.hashes = context_.hash.after_step();
    report.simulated = context_.now;
    for (const Image& image : guests_.images) {
      report.checked_sectors += image.model().checked_sectors();
      report.inconclusive += image.model().inconclusive();
    }
#ifdef SD_SIM_BUGS
    report.probes = probes_reached;
#endif
    return report;
  }

  Context context_;
  Cluster cluster_{context_};
  Leader leader_{context_, cluster_};
  Guests guests_{context_, cluster_};
  Operator operator_{context_, cluster_, guests_};
  Faults faults_{context_, cluster_, guests_};
  OwnerChecker owners_{context_, cluster_};
  IndexChecker index_{context_, cluster_};
  SharingChecker sharing_{context_, cluster_};
  PeeringChecker peering_{context_, cluster_};
  ForwardingChecker forwarding_{context_};
  CollectorChecker collectors_{context_, cluster_};
  ReplicaChecker replicas_{context_};
  RetryChecker retries_{context_, cluster_};
  DurabilityChecker durability_{context_, cluster_};
  WorkChecker work_{context_, cluster_};
  CopyChecker copies_{context_, cluster_};
  std::uint32_t steps_per_tick_ = 1;
};

}  // namespace running

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
#ifdef SD_SIM_BUGS
  probes_reached = 0;
#endif
  return running::Run(seed, words, sink).run(remember_hashes);
}

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(seed);
  return draw_plan(random, words);
}

}  // namespace sd::sim::io_path
