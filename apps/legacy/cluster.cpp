#include "apps/legacy/cluster.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace sd::legacy {

namespace {

template <typename... Values>
Error refusal(fmt::format_string<Values...> text, Values&&... values) {
  return {Error::Kind::refused, fmt::format(text, std::forward<Values>(values)...)};
}

std::optional<RaftLog> read_raft_log(const std::filesystem::path& directory) {
  const File first(directory / "raft/log.0"), second(directory / "raft/log.1");
  if (std::max(first.size(), second.size()) > max_raft_file_bytes) return {};
  return parse_raft_log({first.read(0, first.size()), second.read(0, second.size())});
}

Node open_node(const Directory& directory) {
  const std::string path = directory.data;
  const File file(directory.data / "node");
  if (!file.exists()) throw refusal("{} is not a data directory: it has no file 'node'", path);
  const std::string bytes = file.read(0, identity_file_bytes);
  if (is_newer_identity(bytes))
    throw refusal("{} was written by a newer release than 1739b1e and needs no migration; start sheep on it", path);
  File lock(directory.data / "lock");
  if (!lock.lock())
    throw Error(Error::Kind::in_use, fmt::format("{} is in use by a running node; stop the old cluster first", path));
  auto identity = parse_identity(bytes);
  if (!identity) throw refusal("{}/node is damaged or not of release 1739b1e; leave this directory out", path);
  return {path, std::move(lock), std::move(*identity), read_raft_log(directory.data),
          Store(directory.data, directory.journal)};
}

bool replaces(const RaftLog& log, const RaftLog& other) {
  const auto state = parse_snapshot(log.snapshot);
  return state && state->replaced_group == other.group;
}

void expect_same_cluster(const std::string& path, const RaftLog& log, const std::string& other_path,
                         const RaftLog& other) {
  if (log.group == other.group) return;
  if (replaces(log, other) || replaces(other, log))
    throw refusal(
        "{} was excluded from the cluster by `dog cluster recover force`; leave this directory out. For data that only "
        "excluded nodes hold, migrate their directories separately with --prefix",
        replaces(log, other) ? other_path : path);
  throw refusal("{} and {} belong to different clusters; migrate one cluster at a time", other_path, path);
}

}  // namespace

Cluster::Cluster(std::span<const Directory> directories, bool allow_missing) {
  const RaftLog& log = open_nodes(directories);
  id_ = log.group;
  replay(log);
  for (auto& [id, node] : nodes_) check_node(node, allow_missing);
  check_voters(log, allow_missing);
  std::set<NodeId> absent;
  for (const auto& [id, member] : state_.members)
    if (stores_data(id) && !nodes_.contains(id)) absent.insert(id);
  if (!absent.empty()) warnings_.push_back("no directory was given for these storage nodes: " + describe(absent));
  for (const Epoch& epoch : state_.epochs) {
    const auto same = std::ranges::find_if(rings_, [&](const auto& ring) { return ring->fits(epoch.nodes); });
    rings_.push_back(same != rings_.end() ? *same : std::make_shared<const Ring>(epoch.nodes));
  }
}

// Returns the most up-to-date log. The snapshots of the others are not kept.
const RaftLog& Cluster::open_nodes(std::span<const Directory> directories) {
  RaftLog* newest = nullptr;
  std::string newest_path;
  for (const Directory& directory : directories) {
    Node opened = open_node(directory);
    for (const auto& [id, other] : nodes_) {
      if (id == opened.identity.id)
        throw refusal("{} and {} are the same node; give only its latest directory", other.path, opened.path);
      if (opened.store.journal_id() != 0 && opened.store.journal_id() == other.store.journal_id())
        throw refusal("{} and {} were given the same journal; check --journal", other.path, opened.path);
    }
    const NodeId id = opened.identity.id;
    Node& node = nodes_.emplace(id, std::move(opened)).first->second;
    if (!node.log || node.log->last_index() == 0) continue;
    RaftLog* log = &*node.log;
    if (newest) expect_same_cluster(node.path, *log, newest_path, *newest);
    if (!newest || log->position() > newest->position()) {
      std::swap(newest, log);
      newest_path = node.path;
    }
    if (log) std::string().swap(log->snapshot);
  }
  if (!newest) throw refusal("none of the directories has a readable Raft log; add the directories of other nodes");
  return *newest;
}

void Cluster::replay(const RaftLog& log) {
  if (log.snapshot_index > 0) {
    auto snapshot = parse_snapshot(log.snapshot);
    if (!snapshot) throw refusal("the Raft snapshot is not of release 1739b1e");
    state_ = std::move(*snapshot);
  }
  std::uint64_t index = log.snapshot_index;
  for (const RaftLog::Entry& entry : log.entries) {
    ++index;
    const auto lacks_entry = [&](NodeId voter) {
      const auto node = nodes_.find(voter);
      if (node == nodes_.end()) return false;
      const auto& other = node->second.log;
      return other && other->last_index() > 0 && !other->holds(index, entry.term);
    };
    if (deletes_data(entry.command) &&
        2 * static_cast<std::size_t>(std::ranges::count_if(log.voters(), lacks_entry)) > log.voters().size()) {
      warnings_.emplace_back("the old cluster never committed its last deletion or format; it is ignored");
      return;
    }
    if (!entry.command.empty() && !apply_command(state_, index, entry.command))
      throw refusal("entry {} of the Raft log is not of release 1739b1e", index);
  }
}

void Cluster::check_node(Node& node, bool allow_missing) {
  const NodeId id = node.identity.id;
  const auto member = state_.members.find(id);
  const bool has_log = node.log && node.log->last_index() > 0;
  if (member == state_.members.end()) {
    if (!has_log && !node.store.objects(0, UINT64_MAX).empty())
      throw refusal("{} is not a member of this cluster; leave this directory out", node.path);
    return;
  }
  if (!has_log) warnings_.push_back(fmt::format("the Raft log in {} is damaged; its objects are used", node.path));
  node.outdated = !node.identity.includes(member->second.incarnation);
  if (node.outdated)
    warnings_.push_back(fmt::format("{} is an outdated copy: the node was started again after it was made", node.path));

  const auto status = node.store.journal_status();
  if (status == Store::JournalStatus::intact || !stores_data(id)) return;
  const std::string problem = fmt::format("the journal of {} {}", node.path,
                                          status == Store::JournalStatus::damaged  ? "is damaged"
                                          : status == Store::JournalStatus::absent ? "is missing"
                                                                                   : "does not match its objects");
  if (status != Store::JournalStatus::damaged && !allow_missing)
    throw refusal(
        "{}. If the node ran with -j, pass --journal {}=JOURNAL_DIR. If the journal is lost, pass "
        "--allow-missing-nodes",
        problem, node.path);
  warnings_.push_back(problem + "; the node's latest writes are taken from other nodes where possible");
}

void Cluster::check_voters(const RaftLog& log, bool allow_missing) {
  std::set<NodeId> missing;
  for (const NodeId voter : log.voters()) {
    const auto node = nodes_.find(voter);
    const RaftLog* own = node != nodes_.end() && node->second.log ? &*node->second.log : nullptr;
    if (!own || own->last_index() == 0 || node->second.outdated) missing.insert(voter);
  }
  if (2 * missing.size() < log.voters().size()) return;
  const std::string problem =
      "too few directories to be sure of the latest VDI list and data: these voters are missing, outdated or have a "
      "damaged Raft log: " +
      describe(missing);
  if (!allow_missing)
    throw refusal("{}. Add their directories, or accept the risk with --allow-missing-nodes", problem);
  warnings_.push_back(problem);
}

bool Cluster::stores_data(NodeId id) const {
  return std::ranges::any_of(state_.epochs, [&](const Epoch& epoch) {
    return std::ranges::any_of(epoch.nodes, [&](const Epoch::Node& node) { return node.id == id && node.up; });
  });
}

std::vector<Epoch::Node> Cluster::acting(std::size_t epoch, ObjectId object, std::size_t copies) const {
  std::vector<Epoch::Node> found;
  for (const std::size_t position : rings_[epoch]->locate(object, copies))
    if (const Epoch::Node& node = state_.epochs[epoch].nodes[position]; node.up) found.push_back(node);
  return found;
}

std::string Cluster::describe(const std::set<NodeId>& ids) const {
  std::string text;
  for (const NodeId id : ids) {
    const auto member = state_.members.find(id);
    text += fmt::format("{}{} (node {:016x})", text.empty() ? "" : ", ",
                        member == state_.members.end() ? "unknown address" : member->second.address, id);
  }
  return text;
}

}  // namespace sd::legacy
