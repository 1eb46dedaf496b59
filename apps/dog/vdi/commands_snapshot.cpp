#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>

#include <thread>
#include <vector>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/protection/protection.hpp"
#include "apps/dog/vdi/internal_guard.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/cluster/time_text.hpp"
#include "runtime/backup/changes.hpp"

namespace sd::dog {

namespace {

using client::VdiTreeNode;
struct SnapshotArguments {
  std::string name, other, tag, pool;
  bool force = false, dry_run = false;
  bool only_if_changed = false;
  std::vector<std::string> more;
  TrashChoice trash;
  std::vector<std::string> all() const {
    std::vector names{name};
    names.insert(names.end(), more.begin(), more.end());
    return names;
  }
  // Without -s, a single VDI may be given as NAME@TAG.
  SnapshotArguments with_tag() const {
    SnapshotArguments split = *this;
    if (!tag.empty()) return split;
    const std::size_t at = name.find('@');
    if (at == std::string::npos || !more.empty())
      throw CommandError(exit_code::usage,
                         "--snapshot is required, or one NAME@TAG; `dog vdi tree` lists the snapshots");
    split.name = name.substr(0, at);
    split.tag = name.substr(at + 1);
    expect_tag(split.tag);
    return split;
  }
};

void print_made(const Options& options, Client& client, const std::string& name, const std::string& text) {
  if (!options.json) {
    fmt::print("{}\n", text);
    return;
  }
  const auto vdi = find_changed(client, name, "the command succeeded");
  fmt::print("{}\n", json({{"name", vdi.name}, {"vid", vdi.vid}, {"size", vdi.size}}).dump(2));
}

// The last snapshot of the VDI if it has the VDI's contents; else empty. The last one is the nearest ancestor, or the
// newest if a change of redundancy has left the VDI without one. System snapshots are temporary and do not count.
std::string same_as_now(const Options& options, Client& client, const std::string& disk) {
  const std::vector<VdiTreeNode> nodes = vdi_tree(client);
  const auto now = std::ranges::find(nodes, disk, &VdiTreeNode::name);
  if (now == nodes.end()) return {};
  std::vector<VdiTreeNode> candidates = ancestors_of(nodes, now->vid);
  candidates.insert(candidates.end(), nodes.rbegin(), nodes.rend());
  const auto last = std::ranges::find_if(candidates, [&](const VdiTreeNode& node) {
    return node.name.starts_with(disk + "@") && !node.name.starts_with(disk + "@.");
  });
  if (last == candidates.end()) return {};
  return same_contents(context_of(options), {disk, now->size}, {last->name, last->size}) ? last->name : "";
}

void snapshot(const Options& options, Client& client, const SnapshotArguments& arguments) {
  if (!arguments.more.empty()) return snapshot_together(options, client, arguments.all(), arguments.tag);
  expect_tag(arguments.tag);
  if (const std::string same = arguments.only_if_changed ? same_as_now(options, client, arguments.name) : "";
      !same.empty()) {
    print_made(options, client, same, fmt::format("Nothing has changed since '{}'; no snapshot was taken.", same));
    return;
  }
  const std::string name = take_snapshot(client, arguments.name, arguments.tag).name;
  print_made(options, client, name, fmt::format("Created snapshot '{}'.", name));
}

// Until the source's owner has made the cut, it may put later writes of the source into the clone too.
void await_cut(Client& client, const std::string& name) try {
  while (details_of(client, name).awaits_cut) std::this_thread::sleep_for(std::chrono::milliseconds(10));
} catch (const CommandError& error) {
  if (error.code != exit_code::missing) throw;  // the clone was made, and somebody has renamed or deleted it since
}

void clone(const Options& options, Client& client, const SnapshotArguments& arguments) {
  expect_name(arguments.other);
  const std::string source = arguments.name + (arguments.tag.empty() ? "" : "@" + arguments.tag);
  const auto source_pool = arguments.pool.empty() ? "" : details_of(client, source).pool;
  if (arguments.pool == source_pool) {
    client.call(client::VdiClone{source, arguments.other});
  } else {
    client.call(client::VdiClone{source, arguments.other, arguments.pool});
    note_shared_pools(options, client, {arguments.other});
  }
  await_cut(client, arguments.other);
  print_made(options, client, arguments.other, fmt::format("Created VDI '{}' from '{}'.", arguments.other, source));
}

void rollback(const Options& options, Client& client, const SnapshotArguments& arguments) {
  if (!arguments.more.empty())
    return roll_back_together(options, client, {arguments.all(), arguments.tag, arguments.force}, arguments.trash,
                              arguments.dry_run);
  const std::uint32_t keep_s = arguments.trash.keep_s(client, arguments.name);
  const auto snapshot = find_vdi(client, arguments.name + "@" + arguments.tag);
  expect_not_internal(client, arguments.name, arguments.force);
  if (!arguments.force) expect_unused(options, client, arguments.name);
  if (arguments.dry_run)
    return print_made(options, client, arguments.name,
                      fmt::format("VDI '{}' would lose all writes since the snapshot '{}'.",
                                  find_vdi(client, arguments.name).name, arguments.tag));
  const std::uint64_t size = find_vdi(client, arguments.name).size;
  if (arguments.trash.is_explicit())
    client.call(client::GroupRollback{{arguments.name}, arguments.tag, arguments.force, keep_s});
  else
    call_destructive(client, client::VdiRollback{arguments.name, arguments.tag}, arguments.force,
                     client::VdiRollback{arguments.name, arguments.tag, true});
  print_made(options, client, arguments.name,
             fmt::format("VDI '{}' was rolled back to '{}@{}'{}. Its clients must reconnect.{}", arguments.name,
                         arguments.name, arguments.tag,
                         size == snapshot.size ? "" : ", and to its size of " + client::format_size(snapshot.size),
                         trash_note("the discarded data", keep_s)));
  note_shared_pools(options, client, {arguments.name});
}

void rename(const Options& options, Client& client, const SnapshotArguments& arguments) {
  expect_name(arguments.other);
  expect_not_internal(client, arguments.name, true);
  client.call(client::VdiRename{arguments.name, arguments.other});
  print_made(options, client, arguments.other,
             fmt::format("Renamed VDI '{}' to '{}'.", arguments.name, arguments.other));
}

std::string label(const VdiTreeNode& node) {
  return node.name.empty() ? "(shared base)"
                           : fmt::format("{}  {}", client::printable(node.name), client::format_size(node.size));
}

// Only what has to do with the disk of that name. Without one, all but the disks of the system, as in `vdi list`.
std::vector<VdiTreeNode> related(std::vector<VdiTreeNode> nodes, const std::string& name) {
  if (name.empty()) {
    // Those that others are based on stay, without a name.
    std::map<std::uint32_t, std::uint32_t> unseen;  // with their parents
    for (const VdiTreeNode& node : nodes) unseen[node.vid] = node.parent;
    for (VdiTreeNode& node : nodes) {
      if (node.name.starts_with('.')) node.name.clear();
      if (node.name.empty()) continue;
      for (auto at = unseen.extract(node.vid); at;) at = unseen.extract(at.mapped());
    }
    std::erase_if(nodes, [&](const VdiTreeNode& node) { return unseen.contains(node.vid); });
    return nodes;
  }
  std::map<std::uint32_t, const VdiTreeNode*> by_vid;
  for (const VdiTreeNode& node : nodes) by_vid[node.vid] = &node;
  const auto root = [&](const VdiTreeNode& node) {
    const VdiTreeNode* at = &node;
    for (auto up = by_vid.find(at->parent); up != by_vid.end(); up = by_vid.find(at->parent)) at = up->second;
    return at->vid;
  };
  const auto wanted = std::ranges::find(nodes, name, &VdiTreeNode::name);
  if (wanted == nodes.end())
    throw CommandError(exit_code::missing, fmt::format("VDI '{}' not found; see `dog vdi list`", name));
  std::vector<VdiTreeNode> found;
  std::ranges::copy_if(nodes, std::back_inserter(found), [&](const auto& node) { return root(node) == root(*wanted); });
  return found;
}

json as_json(const std::vector<VdiTreeNode>& nodes, const client::VdiListing& listing) {
  std::map<Vid, std::uint64_t> created_s;
  for (const auto& vdi : listing.vdis) created_s[vdi.vid] = vdi.status.details.created_s;
  json out = json::array();
  for (const VdiTreeNode& node : nodes)
    out.push_back({{"vid", node.vid},
                   {"parent", node.parent == 0 ? json() : json(node.parent)},
                   {"name", node.name.empty() ? json() : json(node.name)},
                   {"size", node.size},
                   {"snapshot", node.snapshot},
                   {"created", time_json(created_s[node.vid])}});
  return out;
}

void tree(const Options& options, Client& client, const SnapshotArguments& arguments) {
  const auto nodes = related(vdi_tree(client), arguments.name);
  if (options.json) {
    fmt::print("{}\n", as_json(nodes, list_vdis(client)).dump(2));
    return;
  }
  std::multimap<std::uint32_t, const VdiTreeNode*> children;
  for (const VdiTreeNode& node : nodes) children.emplace(node.parent, &node);
  // Chains may be long: no recursion. A disk's only child stands below it, without a step to the right.
  struct Line {
    const VdiTreeNode* node;
    std::string before, branch;
  };
  std::vector<Line> left;
  const auto push = [&](std::uint32_t parent, const std::string& before) {
    const auto [begin, end] = children.equal_range(parent);
    const auto count = std::distance(begin, end);
    std::vector<Line> lines;
    for (auto at = begin; at != end; ++at) {
      const bool last = std::next(at) == end;
      if (parent == 0)
        lines.push_back({at->second, "", ""});
      else
        lines.push_back({at->second, before, count == 1 ? "|- " : last ? "`- " : "|- "});
    }
    left.insert(left.end(), lines.rbegin(), lines.rend());
  };
  push(0, "");
  while (!left.empty()) {
    const Line line = left.back();
    left.pop_back();
    fmt::print("{}{}{}\n", line.before, line.branch, label(*line.node));
    const bool alone = children.count(line.node->parent) == 1;
    push(line.node->vid, line.branch.empty() ? ""
                         : alone             ? line.before
                                             : line.before + (line.branch[0] == '`' ? "   " : "|  "));
  }
}

std::string quoted_for_dot(const std::string& text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return out + "\"";
}

void graph(Client& client, const SnapshotArguments& arguments) {
  fmt::print("digraph vdis {{\n  rankdir=LR;\n");
  for (const VdiTreeNode& node : related(vdi_tree(client), arguments.name)) {
    fmt::print("  v{:06x} [label={}, shape={}];\n", node.vid, quoted_for_dot(label(node)),
               node.snapshot ? "box" : "ellipse");
    if (node.parent != 0) fmt::print("  v{:06x} -> v{:06x};\n", node.parent, node.vid);
  }
  fmt::print("}}\n");
}

}  // namespace

std::vector<VdiTreeNode> ancestors_of(const std::vector<VdiTreeNode>& tree, std::uint32_t vid) {
  std::map<std::uint32_t, const VdiTreeNode*> left;
  for (const VdiTreeNode& node : tree) left[node.vid] = &node;
  std::vector<VdiTreeNode> found;
  for (auto at = left.extract(vid); at; at = left.extract(at.mapped()->parent))
    if (at.key() != vid) found.push_back(*at.mapped());
  return found;
}

std::string entry_name(const VdiTreeNode& node) {
  return node.name.empty() ? fmt::format("(deleted {:06x})", node.vid) : node.name;
}

void add_snapshot_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.get_subcommand("vdi");
  auto arguments = std::make_shared<SnapshotArguments>();
  const auto command = [&](const char* name, const char* what) {
    return add_vdi_command(*vdi, name, what, arguments->name);
  };
  const auto tag = [&](CLI::App* sub) {
    sub->add_option("-s,--snapshot", arguments->tag, "Snapshot tag; same as NAME@TAG")->type_name("TAG");
  };

  auto* snapshot_command = command("snapshot", "Create a snapshot of one or more VDIs, also while they are in use");
  snapshot_command->footer(
      examples({{"dog vdi snapshot vm1 -s monday", "copies no data; read it at nbd://HOST:10809/vm1@monday"},
                {"dog vdi snapshot os data -s monday", "one crash-consistent cut across both"}}));
  auto* more =
      snapshot_command->add_option("more", arguments->more, "Other VDIs to include in the same cut")->type_name("NAME");
  tag(snapshot_command);
  snapshot_command
      ->add_flag("-R,--reduce-identical", arguments->only_if_changed,
                 "Skip the snapshot if nothing has changed since the last one")
      ->excludes(more);
  snapshot_command->callback([&options, &client, arguments] { snapshot(options, client, arguments->with_tag()); });

  auto* clone_command = command("clone", "Create a copy-on-write clone of a VDI or snapshot");
  clone_command->footer(examples({{"dog vdi clone debian@clean web1", "shares the snapshot's data until it is written"},
                                  {"dog vdi clone vm1 copy", "clone the current contents"}}));
  clone_command->add_option("new", arguments->other, "Name of the new VDI")->required()->type_name("NEW");
  clone_command->add_option("-s,--snapshot", arguments->tag, "Snapshot tag; same as NAME@TAG")->type_name("TAG");
  add_pool_option(clone_command, arguments->pool, "Pool for the data written to the clone; default: the source's");
  clone_command->callback([&options, &client, arguments] { clone(options, client, *arguments); });

  add_flatten_command(*vdi, options, client);
  add_loss_command(*vdi, options, client);

  auto* rollback_command = command("rollback", "Roll a VDI back to one of its snapshots");
  rollback_command->footer(
      examples({{"dog vdi rollback vm1 -s monday", "later writes are lost; all snapshots are kept"}}));
  rollback_command->add_option("more", arguments->more, "Other VDIs of the same cut; all are rolled back, or none")
      ->type_name("NAME");
  tag(rollback_command);
  arguments->trash.add_options(*rollback_command);
  rollback_command->add_flag("-f,--force", arguments->force,
                             "Proceed even if the VDI is locked or in use; its clients get I/O errors");
  rollback_command->add_flag("-n,--dry-run", arguments->dry_run, "Show what would be done, and change nothing");
  rollback_command->callback([&options, &client, arguments] { rollback(options, client, arguments->with_tag()); });

  auto* rename_command = command("rename", "Rename a VDI and its snapshots, also while it is in use")->alias("mv");
  rename_command->footer(examples({{"dog vdi rename vm1 archive", "connected clients are not affected"}}));
  rename_command->add_option("new", arguments->other, "New name")->required()->type_name("NEW");
  rename_command->callback([&options, &client, arguments] { rename(options, client, *arguments); });

  auto* tree_command = vdi->add_subcommand("tree", "Show VDIs, snapshots and clones as a tree");
  tree_command->footer(
      examples({{"dog vdi tree", "show all"}, {"dog vdi tree vm1", "only the tree that contains vm1"}}));
  tree_command->add_option("name", arguments->name, "Show only the tree that contains this VDI")->type_name("NAME");
  tree_command->callback([&options, &client, arguments] { tree(options, client, *arguments); });
  auto* graph_command = vdi->add_subcommand("graph", "Print the tree of VDIs, snapshots and clones for Graphviz");
  graph_command->footer(examples({{"dog vdi graph | dot -Tsvg > vdis.svg", "render it as an image"}}));
  graph_command->add_option("name", arguments->name, "Show only the tree that contains this VDI")->type_name("NAME");
  graph_command->callback(
      [&options, &client, arguments] { options.json ? tree(options, client, *arguments) : graph(client, *arguments); });
}

}  // namespace sd::dog
