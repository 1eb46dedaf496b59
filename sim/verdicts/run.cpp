#include "sim/verdicts/run.hpp"

#include <array>
#include <optional>

#include "core/base/random.hpp"
#include "core/replication/member_set.hpp"
#include "core/replication/superseded.hpp"
#include "sim/branching.hpp"
#include "sim/verdicts/checker.hpp"

namespace sd::sim::verdicts {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"coded", &Plan::coded, 60},       Row{"power", &Plan::power, 75},
                          Row{"moves", &Plan::moves, 60},       Row{"full", &Plan::full, 40},
                          Row{"drives", &Plan::drives, 35},     Row{"disasters", &Plan::disasters, 35},
                          Row{"journals", &Plan::journals, 25}, Row{"impatient", &Plan::impatient, 30}};
constexpr Switches<Plan> switches{rows};

std::string check_words(const Words& words) { return switches.check(words); }
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return switches.values(plan); }
std::string to_text(const Plan& plan) { return "lives of an object:" + switches.text(plan); }

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(~seed);
  return switches.draw([&](std::uint32_t bound) { return random.below(bound); }, words);
}

namespace lives {

using member_set::contains;
using member_set::take;
using replication::Question;
using replication::Verdict;

class Life {
 public:
  Life(const Plan& plan, Random& random, Report& report, TraceSink* sink)
      : plan_(plan), random_(random), report_(report), sink_(sink) {
    // Release 0.3.0 excluded a replica without flushing the others, so a power loss could leave only markers.
    if (plan.full && one_in(16))
      for (const NodeId id : all_.acting()) exclude(id);
  }

  // An object is new only once, so many lives end with its first write.
  [[nodiscard]] bool is_over() const { return is_brief_ && ready_ && *ready_ != Version{}; }

  void step() {
    if (plan_.disasters && one_in(40)) return lose_many();
    if (all_.acting().size() < all_.redundancy.data || one_in(calm_)) return change_a_node();
    if (one_in(4 * sloth_)) return sync(pick());
    if (!ready_) return peer();
    if (!one_in(sloth_)) return write();
    flush();
    if (writers_ == all_.acting() && one_in(sloth_)) all_.mark_clean();
  }

 private:
  bool one_in(std::uint64_t bound) { return random_.below(bound) == 0; }
  NodeId pick() { return all_.ring[random_.below(all_.ring.size())]; }
  Copy& copy_at(NodeId id) { return all_.nodes.at(id).copy; }
  void sync(NodeId id) {
    Node& node = all_.nodes.at(id);
    node.synced = node.copy;
    if (one_in(3)) node.applied = node.copy;
  }
  bool is_cut_off() { return one_in(haste_); }
  void trace(const char* what, NodeId id = 0) const {
    if (sink_) sink_->line(all_.log_index, id != 0 ? "node" + std::to_string(id) : "owner", what);
  }
  Redundancy draw_redundancy() {
    constexpr std::array codes{Redundancy{2, 1}, Redundancy{2, 1}, Redundancy{2, 2}, Redundancy{3, 2}};
    return plan_.coded ? codes.at(random_.below(codes.size())) : Redundancy::copies(one_in(2) ? 2 : 3);
  }

  // --- Failures

  void change_a_node() {
    NodeId id = pick();
    if (all_.nodes.at(id).up) id = pick();  // few nodes are down at a time
    Node& node = all_.nodes.at(id);
    if (plan_.moves && !node.up && id != all_.ring.back() && one_in(3)) {
      std::iter_swap(std::ranges::find(all_.ring, id), all_.ring.end() - 1);
    } else if (plan_.moves && one_in(4)) {
      std::iter_swap(std::ranges::find(all_.ring, id), std::ranges::find(all_.ring, pick()));
    } else if (plan_.disasters && !node.up && one_in(4)) {
      replace(id);
    } else if (!node.up) {
      start(id);
    } else if (node.misses_drive && one_in(2)) {
      node.misses_drive = false;
      all_.declared_at = all_.log_index + 1;
    } else if (node.journal_lost_at >= all_.forced_at && one_in(3)) {
      all_.declared_at = all_.forced_at = all_.log_index + 1;
    } else if (plan_.drives && one_in(6)) {
      lose_drive(id);
    } else if (plan_.journals && one_in(6)) {
      trace("loses a part of its journal", id);
      node.copy = node.synced = node.applied;
      node.journal_lost_at = all_.log_index;
      node.up = false;
      checker_.on_copy_lost(id);
    } else if (one_in(2)) {
      stop(id);
    } else {
      return;
    }
    begin_period();
  }

  void begin_period() {
    ++report_.faults;
    all_.begin_period();
    ready_.reset();
  }

  void stop(NodeId id) {
    Node& node = all_.nodes.at(id);
    node.up = false;
    if (!plan_.power || one_in(3)) return;
    trace("loses power", id);
    if (std::exchange(node.copy, node.synced) != node.synced) checker_.on_copy_lost(id);
  }

  void stop_now(NodeId id) {
    stop(id);
    begin_period();
  }

  void lose_drive(NodeId id) {
    trace("loses a drive", id);
    Node& node = all_.nodes.at(id);
    node.copy = node.synced = node.applied = {};
    node.misses_drive = true;
    node.drive_lost_at = all_.log_index;
    checker_.on_copy_lost(id);
  }

  // Most replicas are declared lost, or their drives. The absent nodes return.
  void lose_many() {
    for (const NodeId id : ActingSet(all_.acting())) {
      if (one_in(4)) continue;
      one_in(2) ? replace(id) : lose_drive(id);
      all_.nodes.at(id).misses_drive = false;
    }
    for (const NodeId id : all_.ring)
      if (!all_.nodes.at(id).up) start(id);
    all_.declared_at = all_.log_index + 1;
    begin_period();
  }

  void start(NodeId id) {
    sync(id);
    all_.nodes.at(id).up = true;
    all_.nodes.at(id).started_at = all_.log_index + 1;
  }

  void replace(NodeId id) {
    all_.nodes.at(id).up = false;
    all_.nodes.at(id).declared_lost = true;
    all_.declared_at = all_.log_index + 1;
    checker_.on_copy_lost(id);
    const NodeId successor = all_.nodes.size() + 1;
    all_.nodes[successor] = {};
    *std::ranges::find(all_.ring, id) = successor;
  }

  // --- A peered object

  // If it is cut off, it reaches only some replicas.
  void write() {
    const Version previous = *std::exchange(ready_, {});
    const Version version{Version::generation_of(all_.log_index, round_), previous.sequence + 1};
    checker_.on_write(version, previous);
    const bool completes = !is_cut_off() && (!is_brief_ || one_in(4));
    trace(completes ? "writes" : "begins a write");
    for (const NodeId id : writers_) {
      Copy& copy = copy_at(id);
      if (!completes && one_in(2)) continue;
      if (previous == Version{}) copy = {.strip = strips_[id]};
      checker_.expect(copy.holds(previous) && copy.newest() == previous && copy.strip == strips_[id], Outcome::safety,
                      "a replica stays in use although it differs from the winner");
      copy.versions.push_back(version);
      if (!plan_.coded) copy.commit(version);
    }
    if (completes) {
      ++report_.operations;
      ready_ = version;
      checker_.on_served(*ready_, writers_);
    } else if (one_in(2)) {
      const auto has_it = std::ranges::find(writers_, version, [&](NodeId id) { return copy_at(id).newest(); });
      stop_now(has_it != writers_.end() && one_in(2) ? *has_it : writers_[random_.below(writers_.size())]);
    }
  }

  void flush() {
    trace("flushes");
    for (const NodeId id : writers_) sync(id);
    checker_.on_flushed();
    for (const NodeId id : writers_)
      if (copy_at(id).holds(*ready_) && !is_cut_off()) copy_at(id).commit(*ready_);
  }

  // --- Peering

  void peer() {
    Question question = all_.question();
    question.patience_over = plan_.impatient && one_in(4);
    if (sink_) trace(text_of(question).c_str());
    const bool superseded = replication::drop_superseded(question);
    Verdict verdict = judge(question);
    if (verdict.outcome != Verdict::Outcome::decided && verdict.outcome != Verdict::Outcome::given_up)
      return checker_.judge_wait();
    if (verdict.outcome == Verdict::Outcome::given_up) {  // the object starts empty
      verdict.winner = {};
      if (plan_.coded) verdict.strips = assign_strips(question, {});
    }
    if (sink_) trace(("chooses " + text_of(verdict.winner) + (verdict.doubted ? ", doubted" : "")).c_str());
    checker_.judge_decision(question, verdict);
    ++round_;
    writers_ = question.acting;
    for (std::size_t i = 0; i < writers_.size(); ++i) strips_[writers_[i]] = plan_.coded ? verdict.strips[i] : 0;
    const bool scans = are_equal(question, verdict) && !one_in(is_brief_ ? 4 : 2);
    if (!agree(verdict) || !copy_to_laggards(verdict) || is_cut_off()) return;
    ready_ = verdict.winner;
    const bool is_final = verdict.final && !verdict.doubted && !superseded && writers_ == question.acting;
    const auto misses_drive = [](const auto& answer) { return answer.incomplete && answer.blind_through != 0; };
    if (!scans && (!is_final || std::ranges::any_of(question.answers, misses_drive))) write();
    if (!ready_) return;
    checker_.expect(std::ranges::none_of(writers_, [&](NodeId id) { return copy_at(id).incomplete; }),
                    Outcome::liveness, "an incomplete copy stays although there is space");
    checker_.on_served(*ready_, writers_);
    if (scans || question.patience_over) flush();
    if (scans) all_.mark_clean();
  }

  // A scan marks such an object clean without a write.
  bool are_equal(const Question& question, const Verdict& verdict) {
    const auto is_outranked = [&](const auto& each) {
      return each.second.up && each.second.copy.newest() > verdict.winner;
    };
    return verdict.outcome == Verdict::Outcome::decided && !verdict.doubted && !question.patience_over &&
           std::ranges::none_of(all_.nodes, is_outranked) && std::ranges::all_of(writers_, [&](NodeId id) {
             const Copy& copy = copy_at(id);
             return copy.holds(verdict.winner) && copy.versions.size() == 1 && !contains(verdict.laggards, id) &&
                    all_.nodes.at(id).drive_lost_at + all_.nodes.at(id).journal_lost_at == 0;
           });
  }

  // The holders of strips drop what is newer, and then commit the winner.
  bool agree(const Verdict& verdict) {
    if (verdict.winner == Version{}) return true;
    for (const NodeId id : verdict.holders) {
      if (is_cut_off()) return false;
      std::erase_if(copy_at(id).versions, [&](Version version) { return version > verdict.winner; });
      sync(id);
    }
    return std::ranges::all_of(verdict.holders, [&](NodeId id) {
      copy_at(id).commit(verdict.winner);
      if (!is_cut_off()) return true;
      if (one_in(2)) stop_now(id);
      return false;
    });
  }

  bool copy_to_laggards(const Verdict& verdict) {
    ActingSet without_room;
    for (const NodeId id : verdict.laggards) {
      const ActingSet sources = plan_.coded ? verdict.holders : ActingSet{verdict.source};
      checker_.expect(
          std::ranges::count_if(sources, [&](NodeId each) { return copy_at(each).holds(verdict.winner); }) >=
              all_.redundancy.data,
          Outcome::safety, "the sources of a copy do not have the winner");
      Copy& copy = copy_at(id);
      checker_.on_copy_replaced(id);
      if (plan_.full && writers_.size() - without_room.size() > all_.redundancy.data && one_in(3)) {
        without_room.push_back(id);
        continue;
      }
      for (const NodeId source : sources)
        if (all_.nodes.at(source).synced.incomplete || (!copy.incomplete && copy != Copy{})) sync(source);
      if (is_cut_off()) {
        trace("begins a copy", id);
        copy.interrupted = copy.versions.size() == 1 && (copy.incomplete ? copy.interrupted : copy != Copy{});
        const bool has_only_pending = copy.versions.size() > 1 && copy.versions.front() == Version{};
        const Version lowest_marker{Version::generation_of(1, 0), 0};
        copy = {{has_only_pending ? lowest_marker : copy.versions.front()}, strips_[id], true, copy.interrupted};
        if (copy.newest() == Version{}) copy = {};  // a replica takes that for a leftover, and denies it
        sync(id);
        return false;
      } else {
        copy = {{verdict.winner}, strips_[id]};
        sync(id);
      }
    }
    for (const NodeId id : without_room) take(writers_, id);
    if (std::ranges::any_of(without_room,
                            [&](NodeId id) { return !copy_at(id).incomplete || copy_at(id).interrupted; }))
      for (const NodeId other : writers_) sync(other);
    return std::ranges::all_of(without_room, [&](NodeId id) {
      exclude(id);
      return id == without_room.back() || !is_cut_off();
    });
  }

  void exclude(NodeId id) {
    trace("is excluded", id);
    checker_.on_witness_lost(id);
    copy_at(id) = {{{Version::generation_of(all_.log_index, 0), 0}}, strips_[id], true};
    sync(id);
  }

  const Plan& plan_;
  Random& random_;
  Report& report_;
  TraceSink* sink_;
  const bool is_brief_ = one_in(2);
  // Each life has its own odds against an interruption, a change of a node, and a flush or clean mark.
  const std::uint64_t haste_ = is_brief_ ? 2 : 2 + random_.below(8);
  const std::uint64_t calm_ = 2 + random_.below(4), sloth_ = 2U << 2 * random_.below(3);
  const Redundancy redundancy_ = draw_redundancy();
  Replicas all_{redundancy_, redundancy_.size() + random_.below(plan_.moves ? 3 : 1)};
  Checker checker_{all_, report_};
  // The owner:
  std::optional<Version> ready_;
  std::uint32_t round_ = 0;
  ActingSet writers_;
  std::map<NodeId, std::uint8_t> strips_;
};

}  // namespace lives

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  constexpr unsigned lives_per_run = 50, steps_per_life = 80;
  Report report;
  const Plan plan = plan_of(seed, words);
  Random random(seed);
  TraceHash hash;
  if (remember_hashes) hash.remember();
  for (unsigned life = 0; life < lives_per_run && report.outcome == Outcome::ok; ++life) {
    if (sink) sink->line(0, "plan", "a new object");
    lives::Life object(plan, random, report, sink);
    for (unsigned step = 0; step < steps_per_life && !object.is_over() && report.outcome == Outcome::ok; ++step) {
      if (const auto branch = Branching::on_step()) random = Random(*branch);
      object.step();
      hash.fold(report.operations + (report.faults << 20));
      hash.end_step({.at = 0, .input = "step"});
    }
  }
  report.hash = hash.value();
  report.steps = hash.steps();
  report.hashes = hash.after_step();
  return report;
}

}  // namespace sd::sim::verdicts
