#include "sim/incidents/run.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"

namespace sd::sim::incidents::run_test {

// Only the named switches are on.
Words only(const Words& names) {
  Words words;
  for (const auto& [name, on] : switches_of({}))
    words.push_back(name + (std::ranges::count(names, name) > 0 ? "=1" : "=0"));
  return words;
}

TEST(IncidentWords, WinOverTheSeed) {
  const Report report = incidents::run_seed(1, only({"silence", "stops"}));
  EXPECT_EQ(report.what, "");
  EXPECT_EQ(report.faults, 2U);
  EXPECT_NE(check_words({"stops=2"}), "");
}

// Whether a bug is found does not depend on sanitizers, and they make the search slow.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(Incidents, EachCatchesAPlantedBug) {
  const std::vector<std::pair<RecordedBug, Words>> cases{
      {{SimBug::read_from_slow, 1}, {"slow_drive", "coded"}},
      {{SimBug::slow_without_comparing, 1}, {"slow_drives", "spare"}},
      {{SimBug::keep_slow_leader, 2}, {"slow_link"}},
      {{SimBug::no_detours, 1}, {"cut_link"}},
      {{SimBug::frames_sent_whole, 1}, {"bulk"}},
      {{SimBug::share_in_arrival_order, 2}, {"neighbour"}},
      {{SimBug::leave_alone, 1}, {"stops", "spare"}},
      {{SimBug::call_nobody, 2}, {"cold_start"}},
      {{SimBug::remove_one_by_one, 1}, {"silence", "large"}},
      {{SimBug::count_at_stale_replica, 1}, {"absence"}},
      {{SimBug::scrub_starts_over, 1}, {"scrub"}},
      {{SimBug::trust_damaged_journal, 1}, {"journal"}},
      {{SimBug::ignore_journal_marks, 1}, {"image"}},
      {{SimBug::check_compares_nothing, 1}, {"parity", "spare"}},
      {{SimBug::accept_lost_log, 2}, {"short_log"}},
      {{SimBug::one_incarnation_for_all, 1}, {"crash_loop"}},
      {{SimBug::span_over_known_damage, 5}, {"lost_block"}},
      {{SimBug::collect_ignores_ring, 1}, {"spread"}},
      {{SimBug::admit_without_log, 1}, {"drives"}},
      {{SimBug::never_ask_sidelined, 1}, {"last_copy", "spare"}},
      {{SimBug::keep_split_rows, 1}, {"jobs", "coded"}},
      {{SimBug::follow_at_once, 1}, {"jobs"}},
      {{SimBug::replay_over_failed_write, 9}, {"gateway"}}};
  for (const auto& [bug, names] : cases)
    expect_a_seed_catches(
        bug, 50, [&](std::uint64_t seed) { return incidents::run_seed(seed, only(names)).outcome != Outcome::ok; });
}
#endif

}  // namespace sd::sim::incidents::run_test
