#include "apps/dog/node/safety.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <span>

#include "core/api/printable_text.hpp"

namespace sd::dog {

// Objects may be sparse, and others may use the file system: of two estimates that are too high, the lower counts.
static client::NodeCondition condition_of(const NodeAnswer<client::NodeReport>& answer) {
  if (!answer.report) return {.id = answer.node.id, .is_silent = true};
  const client::NodeReport& node = *answer.report;
  const std::uint64_t free = std::min(node.space_free, node.space_total);
  return {.id = answer.node.id,
          .lacks_space = node.full,
          .used = std::min(node.space_total - free, node.objects * limits::object_size),
          .room = free - std::min(free, node.space_for_guests)};
}

std::optional<client::SafetyReport> ask_safety(const Options& options, Client& client,
                                               const SafetyQuestion& question) try {
  client::SafetyQuery query{question.intent, question.nodes};
  for (const auto& answer : ask_all_nodes<client::NodeReport>(options, cluster_report(client), client::NodeDetail{}))
    query.conditions.push_back(condition_of(answer));
  if (question.reserve_s == 0) return client.report<client::SafetyReport>(query);
  return client.report<client::SafetyReport>(client::ReserveNodes{query, question.reserve_s, question.force});
} catch (const NotSupported&) {
  if (question.intent == client::Intent::maintain) throw;
  return std::nullopt;
}

std::string risks_text(const client::SafetyReport& report) {
  std::string text;
  for (const client::Risk& risk : report.risks) text += (text.empty() ? "" : "; ") + risk.text;
  if (text.empty() || report.away.empty()) return text;
  constexpr std::size_t most = 6;
  const auto shown = std::span(report.away).first(std::min(most, report.away.size()));
  return fmt::format("{}. {}{}", text, fmt::join(shown, ", "), shown.size() < report.away.size() ? ", and others" : "");
}

void expect_safe(const std::optional<client::SafetyReport>& report, const std::string& action, bool force) {
  const std::string risks = report ? risks_text(*report) : "";
  if (risks.empty()) return;
  if (!force)
    throw CommandError(exit_code::failed,
                       fmt::format("{} is not safe: {}. Nothing was changed; --force overrides this", action, risks));
  fmt::print(stderr, "warning: {} is not safe: {}\n", action, client::printable(risks));
}

CLI::Option* add_force_flag(CLI::App* command, bool& force) {
  return command->add_flag("--force", force, "Proceed even if that is not safe for guests or data");
}

}  // namespace sd::dog
