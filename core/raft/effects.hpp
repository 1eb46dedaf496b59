// What a Raft node may do, and what it says is to be done.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/time.hpp"
#include "core/file_io/disk.hpp"
#include "core/raft/message.hpp"

namespace sd::raft {

struct Options {
  NodeId id = 0;
  std::uint64_t group = 0;  // 0: not known yet (see adopt_group); what is stored wins
  Time election_timeout_min = milliseconds(500);
  Time election_timeout_max = milliseconds(1000);
  Time heartbeat = milliseconds(100);
  std::size_t max_append_entries = 256;
  std::size_t max_append_bytes = 256u << 10;  // of one message; a single larger entry still goes
  std::size_t max_inflight = 8;               // appends under way to one peer
  std::size_t max_uncommitted = 4096;         // entries; more proposals are refused
  std::size_t max_uncommitted_bytes = 32u << 20;
  std::size_t snapshot_threshold = 1000;  // entries; see wants_compaction()
  std::size_t snapshot_chunk = max_snapshot_chunk;
  // Whether the state machine can apply a command, or start from a snapshot. A node neither proposes nor stores what it
  // could not apply: stored, it would end the node at every start. Without these everything counts as readable.
  std::function<bool(std::string_view)> readable_command = {};
  std::function<bool(std::string_view)> readable_snapshot = {};
};

// Messages that no node of the group can have sent; see refusal.hpp. Nothing of them was taken over.
struct Refusals {
  std::uint64_t count = 0;
  NodeId last_from = 0;
  std::string_view last_reason;
};

struct Effects {
  std::vector<std::pair<NodeId, Message>> messages;
  // Replaces the state machine, before `committed` is applied. At open this is the stored snapshot.
  std::optional<std::string> install_snapshot;
  // In order; each exactly once per run of the process, no-ops and configurations included.
  std::vector<Entry> committed;
  std::vector<DiskOp> disk;

  void clear() {
    messages.clear();
    install_snapshot.reset();
    committed.clear();
    disk.clear();
  }
};

}  // namespace sd::raft
