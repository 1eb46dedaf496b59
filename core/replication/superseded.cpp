#include "core/replication/superseded.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/member_set.hpp"

namespace sd::replication {

namespace {

bool was_written_in(const Question& q, std::size_t period) {
  return std::ranges::any_of(q.answers, [&](const Answer& answer) {
    const std::uint64_t written = answer.version.log_index();
    return !answer.version.is_marker() && written >= q.periods[period].log_index &&
           (period + 1 == q.periods.size() || written < q.periods[period + 1].log_index);
  });
}

// After the clean epoch, a replica that has restarted may have lost the copy that it was given.
bool is_witness(const Question& q, const Answer& answer) {
  if (answer.incomplete) return false;
  for (std::size_t i = 0; i < q.periods.size(); ++i) {
    const Period& period = q.periods[i];
    if (member_set::contains(period.acting, answer.from) && !answer.is_blind(period) &&
        (i == 0 || (!member_set::contains(period.restarted, answer.from) && was_written_in(q, i))))
      return true;
  }
  return false;
}

bool is_superseded(const Question& q, Version version) {
  if (version.log_index() >= q.periods.front().log_index) return false;
  bool older = false;
  for (const Answer& answer : q.answers) {
    if (!is_witness(q, answer)) continue;
    if (answer.can_be_at(version)) return false;
    older = older || (answer.earlier.empty() ? answer.version : answer.earlier.front()) < version;
  }
  return older;
}

}  // namespace

bool drop_superseded(Question& q) {
  if (q.periods.empty() || SD_BUG(keep_superseded) || SD_BUG(entry_before_object)) return false;
  bool dropped = false;
  for (Answer& answer : q.answers) {
    while (!answer.incomplete && is_superseded(q, answer.version)) {
      dropped = true;
      answer.version = answer.earlier.empty() ? Version{} : answer.earlier.back();
      if (!answer.earlier.empty()) answer.earlier.pop_back();
    }
  }
  SD_SOMETIMES(dropped, version_superseded);
  return dropped;
}

}  // namespace sd::replication
