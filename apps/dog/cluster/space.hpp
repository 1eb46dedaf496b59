// Allocated space, for the commands that show it; and `dog vdi du`.
#pragma once
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "apps/dog/commands.hpp"
#include "core/space/space_account.hpp"

namespace sd::dog {

// Covers at least `vdis`, or the whole cluster if that is empty.
client::SpaceAccount used_space(const Options& options, Client& client, std::span<const client::VdiEntry> vdis);
// See client::shared_bytes. Only a VDI's owner knows what it shares, so there is no figure if that does not reply soon.
std::vector<std::optional<std::uint64_t>> shared_space(const Options& options, const client::SpaceAccount& account,
                                                       std::span<const client::VdiEntry> vdis);

// An incomplete figure is null or "-".
void add_used(json& out, const client::VdiSpace& space);
void add_stored(json& out, const client::VdiSpace& space);
inline Table::Cell used_cell(const client::VdiSpace& space) { return known_size_cell(space.if_complete(space.used)); }
std::string used_text(const client::VdiSpace& space);  // for `vdi info`
// Says on standard error why figures of these VDIs are missing or estimated. `stored`: raw space was shown too.
void explain_space(Client& client, const client::SpaceAccount& account, std::span<const client::VdiEntry> vdis,
                   bool stored);

// What `dog cluster df` shows besides the space of the nodes' file systems.
class ClusterSpace {
 public:
  ClusterSpace(const Options& options, Client& client, const client::ClusterReport& report);

  // Data and parity blocks: on one node, and on all with the estimate for those that give no figures.
  std::optional<std::uint64_t> stored_on(std::uint64_t node) const;
  std::optional<std::uint64_t> stored() const;
  const client::VdiSpace& used() const { return sum_; }
  client::VdiSpace used_in(const client::PoolEntry& pool) const;
  void describe(json& out) const;
  void describe(json& out, std::uint64_t node) const;
  void print_summary(Client& client, std::uint64_t provisioned) const;

 private:
  const client::UsageSurvey::Node* counted(std::uint64_t node) const;

  std::vector<client::VdiEntry> vdis_;
  client::SpaceAccount account_;
  client::VdiSpace sum_;
};

// An empty name stands for all VDIs, with `all` also the hidden ones.
void show_space(const Options& options, Client& client, const std::string& name, bool all);

}  // namespace sd::dog
