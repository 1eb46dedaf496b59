// Writes of a part of a block in a missing piece. The rest of the block may be an ancestor's, so the owner reads the
// block, as a client would, and widens the write to whole blocks. That needs no copy, flush or index entry.
//
// No other change of those blocks may take effect between the read and the write. Changes that are already queued at
// the object end first, and later ones wait until the widened write is queued.
#pragma once
#include <array>
#include <map>
#include <vector>

#include "core/base/block_set.hpp"
#include "core/volume/index.hpp"

namespace sd::volume_detail {

class PartialWrites {
 public:
  PartialWrites(replication::Context& context, replication::ObjectLog& objects, const Index& index,
                Index::Waiters& waiters)
      : context_(context), objects_(objects), index_(index), waiters_(waiters) {}

  // True if the operation has to wait. It is admitted again later.
  bool holds_back(std::uint64_t id, const replication::Op& op);
  // For a write that Index::may_write. False if it needs no widening.
  bool begin(std::uint64_t id, const replication::Op& op);
  // `is_own`: the block was the VDI's own.
  void on_edge(const replication::Op::Cause& cause, Status status, const Payload& block, bool is_own);
  // Continues with the writes that waited for earlier changes.
  void advance();
  void clear() { writes_.clear(); }

 private:
  struct Write {
    std::uint32_t begin = 0;  // with `end`, the widened range
    std::uint32_t end = 0;
    std::uint32_t reads = 0;       // in flight; 0 while earlier changes are awaited
    std::uint64_t generation = 0;  // in which they began
    Status status = Status::ok;
    std::array<Slice, 2> edges;  // the first and the last block, if they were read
    Blocks cut;                  // those blocks
    Blocks inherited;            // of `cut`: read from an ancestor
    std::vector<std::uint64_t> held;

    [[nodiscard]] bool is_changed_by(const replication::Op& op) const;
  };
  using Key = std::pair<std::uint32_t, std::uint64_t>;  // the data object and the operation

  void read_edges(Key key);
  void send(std::uint64_t id, const Write& write);
  void keep_marks(replication::Op& op, const Write& write, const Slice& data) const;

  replication::Context& context_;
  replication::ObjectLog& objects_;
  const Index& index_;
  Index::Waiters& waiters_;
  std::map<Key, Write> writes_;
};

}  // namespace sd::volume_detail
