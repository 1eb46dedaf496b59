// Reads the cluster log in another node's data directory, which is attached as a drive. It changes nothing there.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "core/control/log_copy.hpp"
#include "core/raft/raft_log.hpp"

namespace sd {

class ForeignLog {
 public:
  // `tag_space`: the top byte of its operations' tags. The other bytes are never all zero.
  ForeignLog(BufferPool& pool, NodeId owner, std::uint8_t drive, std::uint64_t tag_space, std::vector<DiskOp>& out);

  void on_disk(Time now, DiskDone&& done, std::vector<DiskOp>& out);
  [[nodiscard]] bool has_ended() const { return in_flight_ == 0; }
  // Once, after the end. Its last entries may not be committed. Nothing if the log is absent or damaged.
  std::optional<control::LogCopy> take();

 private:
  void submit(std::vector<DiskOp>&& ops, std::vector<DiskOp>& out);

  raft::RaftLog log_;
  std::uint8_t drive_;
  std::uint64_t tag_space_;
  std::size_t in_flight_ = 0;
};

}  // namespace sd
