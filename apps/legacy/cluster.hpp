// A stopped cluster of release 1739b1e, put together from its data directories. volume.hpp reads its VDIs.
//
// The state comes from the most up-to-date Raft log. If the directories include a majority of that log's voters, it
// has every committed entry. Its uncommitted tail is applied too, as it would be if that node were elected, but not
// a deletion that provably never committed: the operator was not told that it succeeded.
#pragma once
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "apps/legacy/identity.hpp"
#include "apps/legacy/raft_log.hpp"
#include "apps/legacy/ring.hpp"
#include "apps/legacy/state.hpp"
#include "apps/legacy/store.hpp"

namespace sd::legacy {

struct Directory {
  std::filesystem::path data;
  std::filesystem::path journal;  // empty unless the node ran with -j
};

struct Node {
  std::string path;
  File lock;  // keeps the old node from starting
  Identity identity;
  std::optional<RaftLog> log;  // none: damaged
  Store store;
  bool outdated = false;  // the directory is a copy from before the node's last start
};

class Cluster {
 public:
  // Throws Error if a node is running, or if the directories are not those of one cluster of that release.
  // `allow_missing`: go on without a majority of the voters, or without the journal of a storage node.
  Cluster(std::span<const Directory> directories, bool allow_missing);

  std::uint64_t id() const { return id_; }
  const State& state() const { return state_; }
  const std::map<NodeId, Node>& nodes() const { return nodes_; }
  const std::vector<std::string>& warnings() const { return warnings_; }
  // The nodes that received every write to the object that was acknowledged in state().epochs[epoch].
  std::vector<Epoch::Node> acting(std::size_t epoch, ObjectId object, std::size_t copies) const;
  std::string describe(const std::set<NodeId>& ids) const;  // their addresses and ids

 private:
  const RaftLog& open_nodes(std::span<const Directory> directories);
  void replay(const RaftLog& log);
  void check_voters(const RaftLog& log, bool allow_missing);
  void check_node(Node& node, bool allow_missing);
  bool stores_data(NodeId id) const;

  std::uint64_t id_ = 0;
  std::map<NodeId, Node> nodes_;
  State state_;
  std::vector<std::shared_ptr<const Ring>> rings_;  // by epoch
  std::vector<std::string> warnings_;
};

}  // namespace sd::legacy
