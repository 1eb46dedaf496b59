#include "apps/dog/vdi/min_copies.hpp"

#include <fmt/format.h>

#include "apps/dog/cluster/pools.hpp"
#include "core/admin/handlers/min_copies_requests.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

void add_min_copies_option(CLI::App* command, std::optional<unsigned>& replicas, const std::string& zero) {
  command
      ->add_option_function<unsigned>(
          "--min-copies", [&replicas](const unsigned& number) { replicas = number; },
          "Writes wait while fewer copies (with erasure coding: strips) can be written; 0: " + zero)
      ->check(CLI::Range(0u, static_cast<unsigned>(limits::max_copies)))
      ->type_name("N");
}

void expect_min_copies(Client& client, std::optional<unsigned> replicas, RedundancyWish wish, const std::string& pool) {
  if (!replicas) return;
  const auto cluster = cluster_report(client);
  const auto upgrade = client.report<client::UpgradeReport>(client::UpgradeStatus{});
  if ((cluster.formatted ? upgrade.level : upgrade.possible) < min_copies_level)
    throw CommandError(exit_code::failed,
                       "--min-copies needs format level 4: upgrade all nodes, then run `dog upgrade finalize`");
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
    fmt::print("{}\n", json({{"min_copies", floor.as_json()}}).dump(2));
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
  return report_->strips ? counted(report_->replicas, "strip", "strips") : counted(report_->replicas, "copy", "copies");
}

}  // namespace sd::dog
