#include "core/replication/superseded.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/member_set.hpp"

namespace sd::replication {

namespace {

bool was_written_in(const Question& q, std::size_t period, std::uint64_t least_sequence) {
  return std::ranges::any_of(q.answers, [&](const Answer& answer) {
    const std::uint64_t written = answer.version.log_index();
    return answer.version.sequence >= least_sequence && written >= q.periods[period].log_index &&
           (period + 1 == q.periods.size() || written < q.periods[period + 1].log_index);
  });
}

// After the clean epoch, a replica that has restarted may have lost the copy that it was given.
bool is_witness(const Question& q, const Answer& answer, std::uint64_t least_sequence, Version after = {}) {
  if (answer.incomplete) return false;
  for (std::size_t i = 0; i < q.periods.size(); ++i) {
    const Period& period = q.periods[i];
    if (i > 0 && member_set::contains(period.assumed, answer.from)) continue;
    if (period.log_index > after.log_index() && member_set::contains(period.acting, answer.from) &&
        !answer.is_blind(period) &&
        (i == 0 || (!member_set::contains(period.restarted, answer.from) && was_written_in(q, i, least_sequence))))
      return true;
  }
  return false;
}

// A first write shows that a peering has found the object empty. That write may still be dropped.
Version base_of(const Question& q, const Answer& answer) {
  if (!answer.earlier.empty()) return answer.earlier.front();
  const bool is_first = answer.version.sequence == 1 && answer.version.log_index() >= q.periods.front().log_index;
  return is_first && !SD_BUG(first_write_revives) ? Version{} : answer.version;
}

// A copy that is being replaced still shows what the clean epoch had. Unless that was nothing, it counts only
// while a better copy may return: one with further, unacknowledged writes is better than none.
bool is_interrupted_witness(const Question& q, const Answer& answer) {
  const Period& clean = q.periods.front();
  const auto is_awaited = [&](NodeId member) {
    return !member_set::contains(clean.given_up, member) && std::ranges::count(q.answers, member, &Answer::from) == 0;
  };
  return answer.interrupted && !q.redundancy.coded() && member_set::contains(clean.acting, answer.from) &&
         !answer.is_blind(clean) && (base_of(q, answer) == Version{} || std::ranges::any_of(clean.acting, is_awaited));
}

bool is_superseded(const Question& q, Version version) {
  if (version.log_index() >= q.periods.front().log_index) return false;
  bool older = false;
  for (const Answer& answer : q.answers) {
    // A replica keeps a copy that has lost against an empty object, until the first write reaches it.
    const bool is_interrupted = is_interrupted_witness(q, answer);
    if (answer.can_be_at(version) && (is_interrupted || is_witness(q, answer, 2))) return false;
    older = older || (base_of(q, answer) < version && (is_interrupted || is_witness(q, answer, 1)));
  }
  return older;
}

// A damaged journal can undo the copy that had replaced a dropped version.
bool is_revived(const Question& q, const Answer& answer) {
  return answer.blind_through != 0 && std::ranges::any_of(q.answers, [&](const Answer& other) {
           return other.version < answer.version && is_witness(q, other, 2, answer.version);
         });
}

}  // namespace

bool drop_superseded(Question& q) {
  if (q.periods.empty() || SD_BUG(keep_superseded) || SD_BUG(entry_before_object)) return false;
  bool dropped = false;
  for (Answer& answer : q.answers) {
    while (!answer.incomplete && (is_superseded(q, answer.version) || is_revived(q, answer))) {
      dropped = true;
      answer.version = answer.earlier.empty() ? Version{} : answer.earlier.back();
      if (!answer.earlier.empty()) answer.earlier.pop_back();
    }
  }
  SD_SOMETIMES(dropped, version_superseded);
  return dropped;
}

}  // namespace sd::replication
