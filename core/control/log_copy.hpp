// The format of the copy of the cluster log that a node keeps on each data drive: docs/design/state-copy.md.
//
// A copy is a sequence of segments, each padded to whole blocks. Little-endian: magic, length and CRC-32C of the body.
// The body has the CopyHeader; in the first segment the index and bytes of the log's snapshot; then the entries that
// follow, each as a string, which is empty unless it is a command.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/cluster/state.hpp"
#include "core/raft/raft.hpp"

namespace sd::control {

// What the node's identity said about its own storage.
struct StorageFacts {
  Incarnation incarnation = 0;
  bool has_lost_writes = false;
  bool is_on_drives = false;          // no drive is missing, and the data directory stores no objects
  std::vector<std::uint64_t> drives;  // ids of the data drives in use
  friend bool operator==(const StorageFacts&, const StorageFacts&) = default;
};

struct CopyHeader {
  std::uint64_t index = 0, term = 0;  // of the last entry
  std::uint64_t group = 0, cluster = 0;
  std::vector<NodeId> voters;
  StorageFacts storage;
  std::uint64_t serial = 0;  // grows within an incarnation

  [[nodiscard]] bool is_newer_than(const CopyHeader& other) const;
};

// The entries after `after` up to header.index. With `after` 0 it is a first segment, and begins with the snapshot.
std::string encode_segment(const CopyHeader& header, const raft::Raft& log, std::uint64_t after);

struct LogCopy {
  CopyHeader header;  // of the last intact segment
  std::uint64_t snapshot_index = 0;
  std::string snapshot;
  std::vector<std::string> entries;

  // Up to the first segment that is torn or damaged. Nothing if that is the first.
  static std::optional<LogCopy> decode(std::string_view bytes);
  // Nothing if this program cannot read it.
  [[nodiscard]] std::optional<cluster::State> replay(const Levels& can) const;
};

}  // namespace sd::control
