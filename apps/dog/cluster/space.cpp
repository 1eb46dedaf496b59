#include "apps/dog/cluster/space.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/api/size_text.hpp"
#include "core/space/shared_space.hpp"
#include "runtime/client/node_survey.hpp"

namespace sd::dog {

namespace {

client::UsageSurvey survey_for_dog(const Options& options, std::span<const client::NodeEntry> nodes,
                                   const client::UsageQuery& query) {
  return runtime::survey_nodes(nodes, query, {impatient(options).timeout_s * 1000, keys_of(options)});
}

json bytes_or_null(std::optional<std::uint64_t> bytes) { return bytes ? json(*bytes) : json(); }

const char* why_no_figures(client::UsageSurvey::Node::State state) {
  using State = client::UsageSurvey::Node::State;
  switch (state) {
    case State::counted: break;
    case State::lost_drive: return "has lost a drive";
    case State::counting: return "is still counting its objects after a start";
    case State::silent: return "does not reply";
    case State::down: return "is down";
  }
  return nullptr;
}

}  // namespace

client::SpaceAccount used_space(const Options& options, Client& client, std::span<const client::VdiEntry> vdis) {
  client::SpaceAccount account{client::Lineage(whole_tree(client)), {}};
  const auto wait_ms = static_cast<std::uint32_t>(std::min(options.timeout_s, 15)) * 1000;
  account.survey =
      survey_for_dog(options, cluster_report(client).nodes, {account.lineage.chains(vdis), false, wait_ms});
  return account;
}

std::vector<std::optional<std::uint64_t>> shared_space(const Options& options, const client::SpaceAccount& account,
                                                       std::span<const client::VdiEntry> vdis) {
  std::vector<client::VdiEntry> children;
  std::ranges::copy_if(vdis, std::back_inserter(children),
                       [&](const auto& vdi) { return account.lineage.parent(vdi.vid) != 0; });
  std::vector<std::optional<std::uint64_t>> shared(vdis.size(), 0);
  if (children.empty()) return shared;
  std::vector<client::NodeEntry> nodes;
  for (const auto& node : account.survey.nodes) nodes.emplace_back(node.entry).up = node.gives_figures();
  const client::SpaceAccount by_object{account.lineage,
                                       survey_for_dog(options, nodes, {account.lineage.chains(children), true})};
  const Options briefly = impatient(options);
  Client client(briefly);
  bool replies = true;
  for (std::size_t i = 0; i < vdis.size(); ++i) {
    if (account.lineage.parent(vdis[i].vid) == 0) continue;
    shared[i].reset();
    try {
      const auto sources = [&](std::uint64_t first, std::uint32_t count) {
        return sources_of(client, vdis[i].name, first, count);
      };
      if (replies) shared[i] = client::shared_bytes(by_object, vdis[i], sources);
    } catch (const CommandError& error) {
      replies = error.code == exit_code::missing;  // one timeout is enough for a thousand VDIs
    }
  }
  return shared;
}

void add_used(json& out, const client::VdiSpace& space) {
  out["used"] = bytes_or_null(space.if_complete(space.used));
  out["used_at_least"] = space.used;
  out["used_estimated"] = space.estimated;
}

void add_stored(json& out, const client::VdiSpace& space) {
  out["used_by_deleted"] = bytes_or_null(space.if_complete(space.inherited));
  out["used_on_nodes"] = bytes_or_null(space.if_complete(space.stored));
  out["metadata_on_nodes"] = bytes_or_null(space.if_complete(space.metadata));
}

std::string used_text(const client::VdiSpace& space) {
  using client::format_size;
  if (!space.complete) return "unknown, at least " + format_size(space.used);
  std::string text = fmt::format("{}, {} on the nodes", format_size(space.used), format_size(space.stored));
  if (space.metadata > 0) text += fmt::format(" plus {} of metadata", format_size(space.metadata));
  if (space.inherited > 0)
    text += fmt::format("; includes {} of deleted or implicit snapshots", format_size(space.inherited));
  return text;
}

void explain_space(Client& client, const client::SpaceAccount& account, std::span<const client::VdiEntry> vdis,
                   bool stored) {
  client::VdiSpace all;
  for (const client::VdiEntry& vdi : vdis) all += account.of(vdi);
  std::fflush(stdout);
  if (account.survey.whole_objects && !vdis.empty())
    fmt::print(stderr, "dog: a node runs an older release, so space is counted in whole objects of 4 MiB\n");
  if (all.complete && !all.estimated && !stored) return;
  for (const auto& node : account.survey.nodes) {
    const char* why = why_no_figures(node.state);
    if (!why || node.entry.vnodes == 0 || (all.complete && (node.gives_figures() || !node.entry.placed))) continue;
    const std::string address = client.names().text(node.entry);
    if (all.complete)
      fmt::print(stderr, "dog: node {} {}; its share of the space is estimated from the other nodes\n", address, why);
    else
      fmt::print(stderr, "dog: node {} {}; the space of VDIs that may have no other copy is unknown\n", address, why);
  }
}

ClusterSpace::ClusterSpace(const Options& options, Client& client, const client::ClusterReport& report) {
  if (!report.formatted) return;
  vdis_ = list_vdis(client).vdis;
  account_ = used_space(options, client, {});
  for (const client::VdiEntry& vdi : vdis_) sum_ += account_.of(vdi);
}

const client::UsageSurvey::Node* ClusterSpace::counted(std::uint64_t node) const {
  const auto& nodes = account_.survey.nodes;
  const auto at = std::ranges::find(nodes, node, [](const auto& each) { return each.entry.id; });
  return at != nodes.end() && at->gives_figures() && !account_.survey.whole_objects ? &*at : nullptr;
}

std::optional<std::uint64_t> ClusterSpace::stored_on(std::uint64_t node) const {
  const auto* found = counted(node);
  return found ? std::optional(found->stored) : std::nullopt;
}

std::optional<std::uint64_t> ClusterSpace::stored() const {
  return sum_.if_complete(sum_.stored + account_.awaiting_removal());
}

client::VdiSpace ClusterSpace::used_in(const client::PoolEntry& pool) const {
  if (account_.survey.whole_objects) return sum_;  // such a cluster has one pool
  client::VdiSpace space;
  if (const auto at = account_.survey.pools.find(pool.id); at != account_.survey.pools.end())
    space = {.used = at->second.used,
             .stored = at->second.stored,
             .metadata = at->second.metadata,
             .estimated = at->second.estimated};
  space.complete = std::ranges::all_of(vdis_, [&](const client::VdiEntry& vdi) {
    const auto& in = vdi.status.details;
    return (in.pool != pool.name && in.next_pool != pool.name && in.shared_pool != pool.name) ||
           account_.of(vdi).complete;
  });
  return space;
}

void ClusterSpace::describe(json& out) const {
  add_used(out, sum_);
  add_stored(out, sum_);
  out["awaiting_removal"] = account_.awaiting_removal();
}

void ClusterSpace::describe(json& out, std::uint64_t node) const {
  const auto* found = counted(node);
  out["stored"] = found ? json(found->stored) : json();
  out["metadata"] = found ? json(found->metadata) : json();
}

void ClusterSpace::print_summary(Client& client, std::uint64_t provisioned) const {
  fmt::print("VDIs have {} provisioned, before redundancy. Used: {}.\n", client::format_size(provisioned),
             used_text(sum_));
  if (const std::uint64_t bytes = account_.awaiting_removal(); bytes > 0)
    fmt::print("Deleted VDIs and snapshots still take {}, which the nodes are freeing.\n", client::format_size(bytes));
  explain_space(client, account_, vdis_, true);
}

void show_space(const Options& options, Client& client, const std::string& name, bool all) {
  using client::format_size;
  auto vdis = name.empty() ? all_vdis(client) : std::vector{find_vdi(client, name)};
  const auto account = used_space(options, client, std::span(vdis).first(name.empty() ? 0 : 1));
  const auto is_omitted = [&](const auto& vdi) { return name.empty() && !all && client::is_hidden_name(vdi.name); };
  client::VdiSpace omitted;
  for (const client::VdiEntry& vdi : vdis)
    if (is_omitted(vdi)) omitted += account.of(vdi);
  std::erase_if(vdis, is_omitted);
  const auto shared = shared_space(options, account, vdis);
  json out = json::array();
  using Align = Table::Align;
  Table table(
      {{"NAME"}, {"SIZE", Align::right}, {"USED", Align::right}, {"SHARED", Align::right}, {"RAW USED", Align::right}});
  const auto cell = [](const client::VdiSpace& space, std::uint64_t bytes) {
    return known_size_cell(space.if_complete(bytes));
  };
  std::uint64_t size = 0;
  client::VdiSpace sum;
  for (std::size_t i = 0; i < vdis.size(); ++i) {
    const client::VdiEntry& vdi = vdis[i];
    const client::VdiSpace space = account.of(vdi);
    size += vdi.size;
    sum += space;
    out.push_back({{"name", vdi.name}, {"size", vdi.size}});
    add_used(out.back(), space);
    out.back()["shared"] = bytes_or_null(shared[i]);
    add_stored(out.back(), space);
    table.add({{vdi.name},
               size_cell(vdi.size),
               cell(space, space.used),
               known_size_cell(shared[i]),
               cell(space, space.stored)});
  }
  if (vdis.size() > 1) table.add({{"all"}, size_cell(size), cell(sum, sum.used), {""}, cell(sum, sum.stored)});
  if (options.json) return fmt::print("{}\n", out.dump(2));
  print(options, table);
  if (options.output != "plain" && sum.complete) {
    if (sum.metadata > 0) fmt::print("Metadata takes another {} on the nodes.\n", format_size(sum.metadata));
    if (sum.inherited > 0)
      fmt::print("USED includes {} that deleted or implicit snapshots keep for sharing.\n", format_size(sum.inherited));
    if (omitted.stored > 0)
      fmt::print("Hidden VDIs, such as those of mirrors and the trash, take another {}; see --all.\n",
                 format_size(omitted.stored));
  }
  explain_space(client, account, vdis, true);
}

}  // namespace sd::dog
