#include "sim/io_path/plan.hpp"

#include <algorithm>
#include <array>
#include <numeric>
#include <ranges>

namespace sd::sim::io_path {
namespace planning {

enum class Group : std::uint8_t { other, work, fault };

struct Switch {
  std::string_view name;
  bool Plan::* field;
  Group group;
  std::uint32_t weight;  // within its group; in Group::other, the percentage of seeds
};

constexpr Switch switches[] = {
    {"coded", &Plan::coded, Group::other, 28},
    {"extents", &Plan::extents, Group::other, 1},
    {"cache", &Plan::cache, Group::other, 25},
    {"min_copies", &Plan::min_copies, Group::other, 10},
    {"single", &Plan::single, Group::other, 8},
    {"drives", &Plan::drives, Group::other, 15},
    {"old_level", &Plan::old_level, Group::other, 6},
    {"small_limits", &Plan::small_limits, Group::other, 30},
    {"short_memory", &Plan::short_memory, Group::other, 25},
    {"flushes", &Plan::flushes, Group::other, 60},
    {"fua", &Plan::fua, Group::other, 35},
    {"trims", &Plan::trims, Group::other, 50},
    {"maps", &Plan::maps, Group::other, 20},
    {"checks", &Plan::checks, Group::other, 15},
    {"whole_trims", &Plan::whole_trims, Group::other, 35},
    {"ends", &Plan::ends, Group::other, 2},
    {"far", &Plan::far, Group::other, 5},
    {"many", &Plan::many, Group::other, 15},
    {"outside", &Plan::outside, Group::other, 15},
    {"snags", &Plan::snags, Group::other, 20},
    {"cleanup", &Plan::cleanup, Group::other, 20},
    {"reorders", &Plan::reorders, Group::other, 75},
    {"losses", &Plan::losses, Group::other, 25},
    {"repeats", &Plan::repeats, Group::other, 30},
    {"delays", &Plan::delays, Group::other, 35},
    {"jams", &Plan::jams, Group::other, 50},
    {"retries", &Plan::retries, Group::other, 8},
    {"expels", &Plan::expels, Group::other, 25},
    {"long_absences", &Plan::long_absences, Group::other, 10},
    {"no_recovery", &Plan::no_recovery, Group::other, 10},
    {"misreads", &Plan::misreads, Group::other, 15},
    {"bad_index", &Plan::bad_index, Group::other, 2},
    {"strict", &Plan::strict, Group::other, 15},
    {"snapshots", &Plan::snapshots, Group::work, 4},
    {"deletions", &Plan::deletions, Group::work, 6},
    {"clones", &Plan::clones, Group::work, 2},
    {"flattens", &Plan::flattens, Group::work, 2},
    {"conversions", &Plan::conversions, Group::work, 3},
    {"cancels", &Plan::cancels, Group::work, 2},
    {"handovers", &Plan::handovers, Group::work, 3},
    {"locks", &Plan::locks, Group::work, 2},
    {"holders", &Plan::holders, Group::work, 1},
    {"resizes", &Plan::resizes, Group::work, 2},
    {"kills", &Plan::kills, Group::fault, 5},
    {"power", &Plan::power, Group::fault, 6},
    {"all_power", &Plan::all_power, Group::fault, 4},
    {"cuts", &Plan::cuts, Group::fault, 6},
    {"leases", &Plan::leases, Group::fault, 1},
    {"hangups", &Plan::hangups, Group::fault, 2},
    {"stalls", &Plan::stalls, Group::fault, 3},
    {"lags", &Plan::lags, Group::fault, 3},
    {"drains", &Plan::drains, Group::fault, 3},
    {"sidelines", &Plan::sidelines, Group::fault, 2},
    {"lost_drives", &Plan::lost_drives, Group::fault, 2},
    {"damage", &Plan::damage, Group::fault, 3},
    {"full", &Plan::full, Group::fault, 2},
    {"tight", &Plan::tight, Group::fault, 2},
};

// An old level lacks these features. Jobs cannot finish on a block without a good copy.
constexpr std::pair<std::string_view, std::string_view> conflicts[] = {
    {"old_level", "tight"},      {"old_level", "flattens"},   {"old_level", "handovers"},     {"old_level", "cancels"},
    {"old_level", "sidelines"},  {"old_level", "min_copies"}, {"old_level", "long_absences"}, {"old_level", "cleanup"},
    {"damage", "single"},        {"damage", "conversions"},   {"damage", "cancels"},          {"damage", "flattens"},
    {"damage", "deletions"},     {"damage", "cleanup"},       {"single", "lost_drives"},      {"old_level", "resizes"},
    {"damage", "resizes"},       {"old_level", "holders"},    {"locks", "holders"},           {"single", "misreads"},
    {"damage", "misreads"},      {"full", "misreads"},        {"tight", "misreads"},          {"damage", "bad_index"},
    {"old_level", "no_recovery"}};

// Switches that belong to one mechanism. Drawn one by one, they would seldom meet. Those with a plus are always on.
constexpr std::string_view themes[] = {
    "+retries +short_memory kills small_limits trims whole_trims snapshots deletions",
    "+retries +conversions +kills cancels short_memory jams",
    "+retries +small_limits +snapshots +short_memory many",
    "cuts power kills jams flushes cache expels",
    "cuts kills all_power long_absences min_copies sidelines flushes no_recovery",
    "+tight full cuts power drains expels repeats jams",
    "+full +snapshots whole_trims flattens handovers kills coded many",
    "+deletions +clones flattens trims whole_trims jams lags all_power",
    "+deletions +snags clones resizes whole_trims outside",
    "+deletions +cuts coded snags snapshots",
    "+whole_trims +repeats jams cuts power cleanup small_limits",
    "+whole_trims +snags +repeats coded checks",
    "damage drives coded kills checks repeats",
    "damage drives coded checks trims snapshots",
    "lost_drives drives kills power cuts jams",
    "+handovers holders hangups cache lags cuts repeats delays jams",
    "+snags +handovers +locks clones delays",
    "+snags +conversions +many cancels",
    "+outside +handovers +lags +many whole_trims holders",
    "+outside +all_power +many +flushes min_copies no_recovery",
    "+coded +small_limits +many +no_recovery kills cuts cleanup drains",
    "+bad_index +kills misreads snapshots checks",
    "+old_level +kills +cuts power many",
    "drains lags single short_memory small_limits snapshots",
    "+deletions +snags +clones +outside handovers",
    "+retries +cancels +kills",
    "+full +snapshots +whole_trims trims deletions",
    "+coded +snapshots +kills cuts deletions",
    "+snags +outside +kills cuts",
    "+long_absences +single +kills +whole_trims +many",
    "+deletions +kills +many",
    "+old_level +deletions +whole_trims kills drains",
    "+small_limits +many +cleanup +drains +kills +clones",
};

std::string word_of(std::string_view name, bool on) { return std::string(name) + (on ? "=1" : "=0"); }
bool has(const Words& words, std::string_view name, bool on) {
  return std::ranges::count(words, word_of(name, on)) > 0;
}
bool& field_of(Plan& plan, std::string_view name) {
  return plan.*std::ranges::find(switches, name, &Switch::name)->field;
}

void turn_on(Plan& plan, Random& random, Group group, std::uint64_t count) {
  std::vector<bool Plan::*> lots;
  for (const Switch& each : switches)
    if (each.group == group) lots.insert(lots.end(), each.weight, each.field);
  for (; count > 0; --count) plan.*lots[random.below(lots.size())] = true;
}

void draw_switches(Plan& plan, Random& random, const Words& words) {
  for (const Switch& each : switches)
    if (each.group == Group::other) plan.*each.field = random.below(100) < each.weight;
  if (random.below(6) == 0) {
    turn_on(plan, random, Group::work, random.below(3));
    turn_on(plan, random, Group::fault, std::array{1U, 1U, 2U, 2U, 2U, 3U, 3U, 6U}[random.below(8)]);
  } else {
    for (const auto word : std::views::split(themes[random.below(std::size(themes))], ' ')) {
      const std::string_view name(word);
      const bool always = name.starts_with('+');
      field_of(plan, name.substr(always ? 1 : 0)) = always || random.below(3) != 0;
    }
    turn_on(plan, random, Group::work, random.below(4) / 3);
    turn_on(plan, random, Group::fault, random.below(4) / 3);
  }
  for (const Switch& each : switches)
    plan.*each.field = has(words, each.name, true) || (plan.*each.field && !has(words, each.name, false));
  for (const auto& [one, other] : conflicts)
    if (field_of(plan, one) && field_of(plan, other)) field_of(plan, has(words, other, true) ? one : other) = false;
}

}  // namespace planning

std::string check_words(const Words& words) {
  using namespace planning;
  for (const std::string& word : words) {
    const auto* named = std::ranges::find_if(switches, [&](const Switch& each) {
      return word == word_of(each.name, false) || word == word_of(each.name, true);
    });
    if (named == std::end(switches)) return "not understood: " + word;
  }
  for (const auto& [one, other] : conflicts)
    if (has(words, one, true) && has(words, other, true))
      return word_of(one, true) + " conflicts with " + word_of(other, true);
  return {};
}

Redundancy draw_redundancy(Random& random, bool coded, bool single, std::uint32_t members) {
  constexpr Redundancy codes[] = {{2, 1}, {2, 1}, {2, 1}, {2, 2}, {2, 2}, {4, 2}, {3, 1}, {3, 2}};
  if (!coded) return Redundancy::copies(single ? 1 : random.below(2) == 0 ? 2 : 3);
  const Redundancy code = codes[random.below(std::size(codes))];
  return code.size() <= members ? code : codes[0];
}

Plan draw_plan(Random& random, const Words& words) {
  const auto below = [&](std::uint32_t bound) { return static_cast<std::uint32_t>(random.below(bound)); };
  Plan plan;
  planning::draw_switches(plan, random, words);
  const Level old = below(3) != 0 ? first_level : listing_level;
  if (plan.old_level) plan.level = old;
  plan.redundancy = draw_redundancy(random, plan.coded, plan.single, UINT32_MAX);
  plan.members =
      std::max(3U, plan.redundancy.size() + std::max(below(3), plan.drains || plan.reclaims_in_absences() ? 1U : 0U));
  plan.gateways = plan.outside ? 1 : below(2);
  plan.objects.resize(plan.many ? 5 + below(6) : std::max(1U, below(4)));
  std::iota(plan.objects.begin(), plan.objects.end(), 0U);
  // An owner's table of idle objects keeps neighbours together.
  if (plan.small_limits && plan.cleanup)
    for (std::uint32_t& object : plan.objects) object *= 8;
  if (plan.far) plan.objects.push_back(1024);
  plan.episodes = 4 + below(10);
  plan.depth = std::array{1U, 3U, 6U, 12U}[below(4)];
  return plan;
}

std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) {
  std::vector<std::pair<std::string, bool>> all;
  all.reserve(std::size(planning::switches));
  for (const planning::Switch& each : planning::switches) all.emplace_back(each.name, plan.*each.field);
  return all;
}

std::string to_text(const Plan& plan) {
  std::string text = std::to_string(plan.members) + "+" + std::to_string(plan.gateways) + " nodes at level " +
                     std::to_string(plan.level) + ", " + std::to_string(plan.redundancy.data) + ":" +
                     std::to_string(plan.redundancy.parity) + ", " + std::to_string(plan.objects.size()) + " objects:";
  for (const planning::Switch& each : planning::switches)
    if (plan.*each.field) text += " " + planning::word_of(each.name, true);
  return text;
}

}  // namespace sd::sim::io_path
