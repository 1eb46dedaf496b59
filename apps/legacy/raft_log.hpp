// The files raft/log.0 and raft/log.1. Each is a sequence of checksummed frames: the first holds the whole state, the
// others hold changes. The complete file with the higher number is the log. It does not record the commit index.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/legacy/format.hpp"

namespace sd::legacy {

// The old release rewrote a file at twice the size of its snapshot, which has at most 256 MiB.
inline constexpr std::uint64_t max_raft_file_bytes = 640u << 20;

struct RaftLog {
  struct Entry {
    std::uint64_t term = 0;
    std::string command;         // empty: not a command
    std::vector<NodeId> voters;  // empty: not a configuration change
  };

  std::uint64_t group = 0;  // identifies the cluster; 0: the node never joined one
  std::uint64_t snapshot_index = 0, snapshot_term = 0;
  std::vector<NodeId> snapshot_voters;
  std::string snapshot;
  std::vector<Entry> entries;  // from snapshot_index + 1

  std::uint64_t last_index() const { return snapshot_index + entries.size(); }
  // Term and index of the last entry. Of two logs, Raft prefers the one with the greater pair.
  std::pair<std::uint64_t, std::uint64_t> position() const;
  bool holds(std::uint64_t index, std::uint64_t term) const;
  const std::vector<NodeId>& voters() const;  // of the latest configuration
};

// A torn last frame is dropped. Returns nothing if the log is damaged in a way that a crash does not explain.
std::optional<RaftLog> parse_raft_log(const std::array<std::string_view, 2>& files);

}  // namespace sd::legacy
