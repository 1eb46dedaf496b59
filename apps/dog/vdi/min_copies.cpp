#include "apps/dog/vdi/min_copies.hpp"

#include <fmt/format.h>

#include "apps/dog/arguments/quantities.hpp"
#include "apps/dog/cluster/pools.hpp"
#include "core/admin/handlers/min_copies_requests.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

void add_min_copies_option(CLI::App* command, std::optional<unsigned>& replicas, const std::string& zero) {
  const auto take = [&replicas](const std::string& text) {
    replicas = read_min_copies(text);
    if (!replicas)
      throw CommandError(exit_code::usage, fmt::format("--min-copies: '{}' is neither auto nor a number from 0 to {}",
                                                       text, limits::max_copies));
  };
  command
      ->add_option_function<std::string>("--min-copies", take,
                                         "Writes wait while fewer copies (with erasure coding: strips) can be written; "
                                         "auto: follow the redundancy, so that writes outlast one loss; 0: " +
                                             zero)
      ->type_name("N|auto");
}

void expect_min_copies(Client& client, std::optional<unsigned> replicas, RedundancyWish wish, const std::string& pool) {
  if (!replicas) return;
  const auto cluster = cluster_report(client);
  const auto upgrade = client.report<client::UpgradeReport>(client::UpgradeStatus{});
  const auto level = cluster.formatted ? upgrade.level : upgrade.possible;
  if (const std::string problem = client::min_copies_level_problem(*replicas, level); !problem.empty())
    throw CommandError(exit_code::failed, problem);
  const Redundancy redundancy = wish.copies == 0 && wish.policy == 0 ? usual_redundancy(pool_named(client, pool))
                                                                     : redundancy_of(wish.copies, wish.policy);
  const std::string problem = client::min_copies_problem(*replicas, redundancy);
  if (!problem.empty()) throw CommandError(exit_code::usage, problem);
}

void set_min_copies(Client& client, const std::string& vdi, unsigned replicas) {
  client.call(client::SetMinCopies{vdi, static_cast<std::uint8_t>(replicas)});
}

void print_min_copies(const Options& options, Client& client, const std::string& vdi) {
  const MinCopies floor(client, vdi);
  if (options.json)
    fmt::print("{}\n", json({{"min_copies", floor.as_json()}, {"min_copies_auto", floor.is_auto()}}).dump(2));
  else if (vdi.empty())
    fmt::print("Writes need {}, except to VDIs that have their own minimum.\n", floor.text());
  else
    fmt::print("Writes to VDI '{}' need {}.\n", client::printable(vdi), floor.text());
}

MinCopies::MinCopies(Client& client, const std::string& vdi) {
  try {
    report_ = client.report<client::MinCopiesReport>(client::GetMinCopies{vdi});
  } catch (const NotSupported&) {
    report_.reset();
  }
}

std::string MinCopies::text() const {
  if (!report_) return "unknown";
  const std::string count =
      report_->strips ? counted(report_->replicas, "strip", "strips") : counted(report_->replicas, "copy", "copies");
  return is_auto() ? count + " (auto)" : count;
}

}  // namespace sd::dog
