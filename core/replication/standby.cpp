#include "core/replication/standby.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::replication {

ActingSet sidelined_to_ask(const Context& context, const Question& question) {
  ActingSet sidelined;
  for (const Period& period : question.periods)
    for (const NodeId member : period.acting)
      if (context.is_up(member) && !context.takes_writes(member) && !member_set::contains(sidelined, member) &&
          std::ranges::find(question.answers, member, &Answer::from) == question.answers.end())
        sidelined.push_back(member);
  if (sidelined.empty() || SD_BUG(never_ask_sidelined)) return {};
  // The timeout for absent members does not apply to one that can be asked.
  Question strict = question;
  strict.patience_over = false;
  const Verdict verdict = judge(strict);
  const bool enough_undamaged = question.damaged.size() + question.redundancy.data <= question.acting.size();
  if (verdict.outcome == Verdict::Outcome::decided && !verdict.only_damaged && enough_undamaged) return {};
  return sidelined;
}

}  // namespace sd::replication
