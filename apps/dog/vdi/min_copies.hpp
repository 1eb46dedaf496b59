// The option --min-copies, and how the floor on redundancy is shown.
#pragma once
#include <optional>
#include <string>

#include "apps/dog/commands.hpp"

namespace sd::dog {

// `zero` says what 0 means. The word auto gives cluster::auto_min_copies.
void add_min_copies_option(CLI::App* command, std::optional<unsigned>& replicas, const std::string& zero);

// Before a command changes anything: throws if the floor cannot be set afterwards. Without a wish for a redundancy,
// the pool's counts.
void expect_min_copies(Client& client, std::optional<unsigned> replicas, RedundancyWish wish,
                       const std::string& pool = "default");

// These take the name of a VDI; without one they mean the cluster.
void set_min_copies(Client& client, const std::string& vdi, unsigned replicas);
void print_min_copies(const Options& options, Client& client, const std::string& vdi);

class MinCopies {
 public:
  MinCopies(Client& client, const std::string& vdi);

  bool is_set() const { return report_ && report_->own; }
  bool is_auto() const { return report_ && report_->automatic; }
  json as_json() const { return report_ ? json(report_->replicas) : json(); }
  std::string text() const;  // "2 copies", "5 strips (auto)"

 private:
  std::optional<client::MinCopiesReport> report_;  // empty: the node is of an older release
};

}  // namespace sd::dog
