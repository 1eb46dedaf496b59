#include "core/recovery/survey.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/context.hpp"

namespace sd::recovery {

namespace {
constexpr std::size_t most_parts = 256;  // of one range
constexpr Time first_survey_pause = milliseconds(500), longest_survey_pause = seconds(4);
static_assert(most_parts <= peer::max_surveyed_ranges);
}  // namespace

Survey::Survey(Time now, const cluster::State& state, cluster::PoolId pool, const cluster::PoolPlacement& placement,
               const Limits& limits, std::uint64_t& last_id)
    : state_(state), pool_(pool), placement_(placement), limits_(limits), last_id_(last_id), began_(now) {
  const auto& starts = state.clean.at(pool).starts;
  for (auto at = starts.begin(); at != starts.end(); ++at) {
    const Position end = std::next(at) == starts.end() ? end_position : std::next(at)->first;
    if (at->second != cluster::current_period(state, pool)) left_[at->first] = {{at->first, end}};
  }
}

void Survey::advance(Time now, Findings& found, Effects& out) {
  if (asked_.empty()) {
    begin_round(found);
  } else if (request_.epoch != state_.epoch()) {
    prepare_request();
  }
  if (waiting_for_.empty()) return end_round(now, found);
  if (now < ask_at_) return;
  ask_at_ = now + pause_;
  pause_ = std::min(2 * pause_, longest_survey_pause);
  for (const NodeId node : waiting_for_) out.messages.emplace_back(node, request_);
}

void Survey::begin_round(Findings& found) {
  for (std::size_t divided = 0;
       !left_.empty() && divided < peer::max_surveyed_ranges && asked_.size() + most_parts <= peer::max_surveyed_ranges;
       ++divided) {
    const Part part = left_.extract(left_.begin()).mapped();
    if (part.vid == 0)
      divide(part, found);
    else
      divide_vdi(part);
  }
  prepare_request();
}

void Survey::prepare_request() {
  request_ = {++last_id_, state_.epoch(), state_.applied, pool_, {}};
  for (Part& part : asked_) {
    request_.ranges.push_back(part.range);
    part.copies = 0;
  }
  sums_.assign(asked_.size(), {});
  waiting_for_ = asked_.empty() ? ActingSet{} : replication::nodes_to_compare(state_, placement_, true);
  replied_.clear();
  covered_.clear();
  ask_at_ = 0;
  pause_ = first_survey_pause;
}

// Into its entries, each with the unused numbers after it; or, if there are too many, into equal parts. VDI numbers are
// hashes, so those have about equally many.
void Survey::divide(const Part& part, Findings& found) {
  const auto [begin, end] = part.range;
  const Vid first = vid_at(begin), last = vid_at(end - 1);
  const std::uint64_t period = cluster::current_period(state_, pool_);
  std::vector<Vid> entries;
  std::size_t seen = 0;
  for (auto at = state_.vdis.lower_bound(first); at != state_.vdis.end() && at->first <= last; ++at) {
    if (++seen > most_parts) break;
    if (at->second.pool == pool_ && cluster::predates(at->second, period)) entries.push_back(at->first);
  }
  if (seen > most_parts) {
    const Vid step = (last - first) / most_parts + 1;
    for (Vid vid = first; vid <= last; vid += step)
      asked_.push_back({part.range.within({first_position(vid), first_position(vid + step)})});
    return;
  }
  if (entries.empty()) found.clean.push_back(part.range);
  for (std::size_t i = 0; i < entries.size(); ++i)
    asked_.push_back(
        {{i == 0 ? begin : first_position(entries[i]), i + 1 == entries.size() ? end : first_position(entries[i + 1])},
         entries[i]});
}

// By its data objects. The last part has the index.
void Survey::divide_vdi(const Part& part) {
  SD_SOMETIMES(true, survey_divides_vdi);
  const cluster::Vdi* vdi = state_.find(part.vid);
  const Position first = first_position(part.vid);
  const ObjectRange data = part.range.within({first, first + (vdi ? vdi->objects() : 0)});
  Position begin = part.range.begin;
  if (!data.empty()) {
    const std::uint64_t parts = std::min<std::uint64_t>(2 * part.copies / limits_.scan_copies, most_parts);
    const std::uint64_t step = (data.end - data.begin - 1) / parts + 1;
    for (Position end = data.begin + step; end < data.end; end += step)
      asked_.push_back({{std::exchange(begin, end), end}, part.vid});
  }
  asked_.push_back({{begin, part.range.end}, part.vid});
}

void Survey::on_reply(Time now, NodeId from, const peer::DigestReply& reply, Findings& found) {
  if (reply.id != request_.id || reply.ranges.size() != asked_.size() || !member_set::take(waiting_for_, from)) return;
  replied_[from] = reply.blind_through;
  for (std::size_t i = 0; i < asked_.size(); ++i) {
    sums_[i].sum += reply.ranges[i].sum;
    sums_[i].doubtful = sums_[i].doubtful || reply.ranges[i].doubtful;
    asked_[i].copies += reply.ranges[i].copies;
  }
  if (waiting_for_.empty()) end_round(now, found);
}

void Survey::end_round(Time now, Findings& found) {
  for (std::size_t i = 0; i < asked_.size(); ++i) {
    const Part& part = asked_[i];
    const cluster::Vdi* vdi = state_.find(part.vid);
    const Position first = first_position(part.vid);
    const ObjectRange data = part.range.within({first, first + (vdi ? vdi->objects() : 0)});
    if (sums_[i].sum == 0 && !sums_[i].doubtful && is_covered(now, part))
      found.clean.push_back(part.range);
    else if (part.vid == 0 || (part.copies > limits_.scan_copies && data.begin + 1 < data.end))
      left_[part.range.begin] = part;
    else
      found.differing.push_back(part);
  }
  asked_.clear();
}

// Whether an object that no node has counted can hold no acknowledged write. If not, only the index can tell.
bool Survey::is_covered(Time now, const Part& part) {
  const cluster::Vdi* only = state_.find(part.vid);
  std::size_t replicas = limits::max_copies;
  for (const cluster::Vdi* each : only ? std::vector{only} : state_.kinds())
    if (each->pool == pool_)
      replicas = std::min<std::size_t>({replicas, each->copies, each->redundancy(Oid::inode(0)).size()});
  const bool waited = now - began_ >= replication::absence_patience || cluster::has_outwaited(state_);
  const auto history = placement_.history(state_, part.range);
  for (std::size_t i = 0; i + 1 < history.size() && !SD_BUG(survey_without_coverage); ++i) {
    if (only && history[i + 1].record.log_index <= only->created_index) continue;
    const auto [at, is_new] = covered_.try_emplace({history[i].record.epoch, replicas});
    if (is_new)
      at->second = replication::covers_every_placement(state_, history[i], replied_, replicas,
                                                       waited && !cluster::needs_outwait(state_));
    if (!at->second) return false;
  }
  return true;
}

}  // namespace sd::recovery
