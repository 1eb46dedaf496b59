#include "core/space/usage_survey.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "core/compat/report.hpp"
#include "core/space/usage_merge.hpp"

namespace sd::client {

namespace usage_survey_detail {

using State = UsageSurvey::Node::State;
using Question = UsageSource::Question;
using ReplyKind = UsageSource::Reply::Kind;

constexpr std::uint32_t pause_ms = 50, pace_known_ms = 1000;
constexpr unsigned max_disagreements = 10;

// Every pass that is abandoned rules out a node or uses up a wait or a retry, so a survey ends.
class Surveyor {
 public:
  Surveyor(std::span<const NodeEntry> nodes, const UsageQuery& query, UsageSource& source)
      : query_(query), source_(source) {
    for (const NodeEntry& node : nodes)
      survey_.nodes.push_back({node, node.up && !node.witness ? State::counted : State::down});
  }

  UsageSurvey run() {
    while (!survey_.whole_objects && !pass()) {
    }
    if (survey_.whole_objects) count_whole_objects();
    if (survey_.pool_losses.size() > 1 && survey_.loss.missing > 0) find_pools();
    return std::move(survey_);
  }

 private:
  using Pages = std::map<std::size_t, UsagePage>;  // by node

  void reset() {
    survey_.entries.clear();
    survey_.pools.clear();
    survey_.loss = {};
    survey_.pool_losses.clear();
    survey_.pool_of.clear();
    survey_.has_objects = query_.per_object && !survey_.whole_objects;
    for (UsageSurvey::Node& node : survey_.nodes) node.stored = node.metadata = 0;
    listed_.clear();
    kept_objects_ = 0;
    basis_.reset();
  }

  SpaceUsage first_request() const {
    SpaceUsage request;
    if (query_.vids.size() <= SpaceUsage::max_vids) request.vids = query_.vids;
    request.per_object = query_.per_object;
    for (const UsageSurvey::Node& node : survey_.nodes) {
      if (!node.gives_figures()) request.absent.push_back(node.entry.id);
      if (node.state == State::lost_drive) request.incomplete.push_back(node.entry.id);
    }
    return request;
  }

  // False: it must begin again.
  bool pass() {
    reset();
    SpaceUsage request = first_request();
    std::map<std::size_t, std::uint64_t> cursors;  // of the nodes that have more
    for (std::size_t i = 0; i < survey_.nodes.size(); ++i)
      if (survey_.nodes[i].gives_figures()) cursors[i] = 0;
    while (!cursors.empty()) {
      std::vector<Question> questions;
      for (const auto& [node, from] : cursors) {
        if (listed_[node].size() > max_waiting) continue;
        request.from = from;
        questions.push_back({node, request});
      }
      Pages pages;
      if (!fetch(questions, pages) || !agree(pages)) return false;
      for (auto& [node, page] : pages) {
        add_page(node, page);
        if (page.next > cursors[node])
          cursors[node] = page.next;
        else
          cursors.erase(node);
      }
      std::uint64_t complete_below = UINT64_MAX;
      for (const auto& [node, from] : cursors) complete_below = std::min(complete_below, from);
      merge_listed(complete_below);
    }
    return true;
  }

  // False if a node has changed its state or had to be waited for.
  bool fetch(std::span<const Question> questions, Pages& pages) {
    const auto replies = source_.ask(questions);
    bool usable = true;
    std::vector<std::size_t> counting;
    for (std::size_t i = 0; i < questions.size(); ++i) {
      const std::size_t node = questions[i].node;
      State& state = survey_.nodes[node].state;
      auto page = report_from<UsagePage>(replies[i].data);
      if (page && !is_in_order(*page, questions[i].request)) page.reset();
      if (replies[i].kind == ReplyKind::refused) {
        survey_.whole_objects = true;
      } else if (!page) {
        state = State::silent;
      } else if (page->uncounted > 0) {
        counting.push_back(node);
      } else if (page->lost_drive && state == State::counted) {
        state = State::lost_drive;
      } else {
        pages.emplace(node, std::move(*page));
        continue;
      }
      usable = false;
    }
    if (!survey_.whole_objects) await_census(std::move(counting));
    return usable;
  }

  // The node with the lowest cursor must have nothing left to merge, or the pass would not advance.
  static bool is_in_order(const UsagePage& page, const SdRequest& request) {
    if (page.objects.empty()) return true;
    const std::uint64_t end = page.next == 0 ? UINT64_MAX : page.next;
    return std::ranges::is_sorted(page.objects, {}, &ObjectUsage::oid) && page.objects.back().oid < end &&
           page.objects.front().oid >= request.get_if<SpaceUsage>()->from;
  }

  void await_census(std::vector<std::size_t> counting) {
    const SpaceUsage no_objects{.from = UINT64_MAX};
    std::map<std::size_t, std::pair<std::uint64_t, std::uint32_t>> first;  // objects left at first, and when
    while (!counting.empty() && waited_ms_ < query_.census_wait_ms) {
      source_.pause(pause_ms);
      waited_ms_ += pause_ms;
      std::vector<Question> questions;
      for (const std::size_t node : std::exchange(counting, {})) questions.push_back({node, no_objects});
      const auto replies = source_.ask(questions);
      for (std::size_t i = 0; i < questions.size(); ++i) {
        const std::size_t node = questions[i].node;
        const auto page = report_from<UsagePage>(replies[i].data);
        if (!page) survey_.nodes[node].state = State::silent;
        if (!page || page->uncounted == 0) continue;
        const auto [at_first, since_ms] = first.try_emplace(node, page->uncounted, waited_ms_).first->second;
        const std::uint64_t done = at_first - std::min(at_first, page->uncounted), taken_ms = waited_ms_ - since_ms;
        const std::uint64_t left_ms = query_.census_wait_ms - std::min(query_.census_wait_ms, waited_ms_);
        if (taken_ms >= pace_known_ms && done * left_ms / taken_ms < page->uncounted)
          survey_.nodes[node].state = State::counting;
        else
          counting.push_back(node);
      }
    }
    for (const std::size_t node : counting) survey_.nodes[node].state = State::counting;
  }

  // Nodes learn of a change at slightly different times. A node that stays behind is cut off from the leader.
  bool agree(const Pages& pages) {
    const auto epochs = [](const UsageBasis& basis) { return std::pair(basis.epoch, basis.clean_epoch); };
    const bool first = !basis_;
    UsageBasis newest = basis_.value_or(pages.begin()->second.basis);
    bool same = true;
    for (const auto& [node, page] : pages) {
      // A conversion moves on all the time, so a long pass cannot insist on one state of it.
      same = same && (first ? page.basis == newest : epochs(page.basis) == epochs(newest));
      if (epochs(page.basis) > epochs(newest)) newest = page.basis;
    }
    basis_ = newest;
    if (same) return true;
    if (disagreements_++ < max_disagreements) {
      source_.pause(pause_ms);
      return false;
    }
    bool behind = false;
    for (const auto& [node, page] : pages) {
      if (epochs(page.basis) == epochs(newest)) continue;
      survey_.nodes[node].state = State::silent;
      behind = true;
    }
    return !behind;
  }

  void add_page(std::size_t node, const UsagePage& page) {
    survey_.pool_losses.resize(std::max(survey_.pool_losses.size(), page.losses.size()));
    for (std::size_t pool = 0; pool < page.losses.size(); ++pool) {
      survey_.pool_losses[pool].add(page.losses[pool]);
      survey_.loss.add(page.losses[pool]);
    }
    for (const EntryUsage& found : page.entries) {
      for (UsageSurvey::Entry* sum : {&survey_.entries[found.vid], &survey_.pools[found.pool]}) {
        sum->used += found.used;
        sum->stored += found.stored + found.away;
        sum->metadata += found.metadata + found.metadata_away;
      }
      if (page.losses.size() > 1) survey_.pool_of[found.vid] = found.pool;
      survey_.nodes[node].stored += found.stored;
      survey_.nodes[node].metadata += found.metadata;
    }
    listed_[node].insert(listed_[node].end(), page.objects.begin(), page.objects.end());
  }

  void merge_listed(std::uint64_t below) {
    std::vector<ObjectUsage> ready;
    for (auto& [node, objects] : listed_) {
      const auto end = std::ranges::lower_bound(objects, below, {}, &ObjectUsage::oid);
      ready.insert(ready.end(), objects.begin(), end);
      objects.erase(objects.begin(), end);
    }
    std::ranges::stable_sort(ready, {}, &ObjectUsage::oid);
    for (auto first = ready.begin(); first != ready.end();) {
      const auto end =
          std::find_if(first, ready.end(), [&](const ObjectUsage& each) { return each.oid != first->oid; });
      const MergedObject merged = merge_replicas({first, end});
      UsageSurvey::Entry& entry = survey_.entries[first->vid];
      for (UsageSurvey::Entry* sum : {&entry, &survey_.pools[first->pool]}) {
        sum->used += merged.used_blocks * limits::block_size;
        sum->stored += merged.away_blocks * limits::block_size;
        sum->estimated = sum->estimated || merged.estimated;
      }
      survey_.has_objects = survey_.has_objects && ++kept_objects_ <= UsageSurvey::max_objects;
      if (survey_.has_objects)
        entry.objects.push_back({Oid{first->oid}.index(), static_cast<std::uint32_t>(merged.used_blocks)});
      first = end;
    }
  }

  // An entry of which no node has reported an object may be empty, or in a pool whose nodes are down.
  void find_pools() {
    const auto node = std::ranges::find_if(survey_.nodes, &UsageSurvey::Node::gives_figures) - survey_.nodes.begin();
    for (VdiDetails request;;) {
      const Question question{static_cast<std::size_t>(node), request};
      const auto page = report_from<VdiDetailsPage>(source_.ask({&question, 1}).front().data);
      if (!page) return survey_.pool_of.clear();
      for (const VdiDetailsEntry& entry : page->entries) {
        if (entry.next_pool.empty())
          survey_.pool_of[entry.vid] = entry.pool_id;
        else
          survey_.pool_of.erase(entry.vid);
      }
      if (page->next_vid <= std::exchange(request.first_vid, page->next_vid)) return;
    }
  }

  // Nodes that give no figures are assumed to hold their share by weight.
  void count_whole_objects() {
    reset();
    std::vector<Question> questions;
    for (std::size_t i = 0; i < survey_.nodes.size(); ++i)
      if (survey_.nodes[i].state < State::silent) questions.push_back({i, StoredObjects{}});
    const auto replies = source_.ask(questions);
    for (std::size_t i = 0; i < questions.size(); ++i) {
      const auto report = report_from<UsageReport>(replies[i].data);
      survey_.nodes[questions[i].node].state = report ? State::counted : State::silent;
      if (!report) continue;
      for (const StoredDisk& disk : report->disks) survey_.entries[disk.vid].replicas += disk.objects;
    }
    std::uint64_t weight = 0, present = 0;
    std::set<std::uint32_t> missing_zones;
    for (const UsageSurvey::Node& node : survey_.nodes) {
      if (!node.entry.placed || node.entry.vnodes == 0) continue;
      weight += node.entry.vnodes;
      if (node.gives_figures())
        present += node.entry.vnodes;
      else
        missing_zones.insert(node.entry.zone);
    }
    survey_.loss.missing = static_cast<std::uint32_t>(missing_zones.size());
    if (present == 0) return;
    for (auto& [vid, entry] : survey_.entries) entry.replicas = entry.replicas * weight / present;
  }

  static constexpr std::size_t max_waiting = 8192;  // listed replicas of one node, beyond which it is not asked

  const UsageQuery& query_;
  UsageSource& source_;
  UsageSurvey survey_;
  std::uint32_t waited_ms_ = 0;
  unsigned disagreements_ = 0;
  // Of the pass:
  std::optional<UsageBasis> basis_;
  std::map<std::size_t, std::vector<ObjectUsage>> listed_;  // by node; other nodes may yet list the same objects
  std::size_t kept_objects_ = 0;
};

}  // namespace usage_survey_detail

UsageSurvey survey_usage(std::span<const NodeEntry> nodes, const UsageQuery& query, UsageSource& source) {
  UsageSurvey survey = usage_survey_detail::Surveyor(nodes, query, source).run();
  // A VDI that is being converted has the objects of two entries.
  for (auto& [vid, entry] : survey.entries) std::ranges::stable_sort(entry.objects, {}, &UsageSurvey::Object::index);
  if (std::ranges::none_of(survey.nodes, &UsageSurvey::Node::gives_figures)) survey.loss.intact = 0;
  return survey;
}

}  // namespace sd::client
