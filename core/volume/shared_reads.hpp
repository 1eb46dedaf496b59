// Reads of data objects of which an ancestor has all or some (docs/design/snapshots.md): the disk's own object is asked
// for what the disk has written, and the ancestor for the rest.
#pragma once
#include <set>

#include "core/replication/object_log.hpp"
#include "core/volume/ancestors.hpp"
#include "core/volume/index.hpp"
#include "core/volume/own_blocks.hpp"
#include "core/volume/probe.hpp"
#include "core/volume/requests.hpp"
#include "core/volume/shortcuts.hpp"

namespace sd::volume_detail {

class SharedReads {
 public:
  // Operations are admitted anew by `waiters` when more is known.
  SharedReads(replication::Context& context, replication::ObjectLog& objects, Ancestors& ancestors, Index& index,
              Requests& requests, Index::Waiters& waiters)
      : context_(context),
        objects_(objects),
        ancestors_(ancestors),
        index_(index),
        requests_(requests),
        waiters_(waiters),
        shortcuts_(ancestors) {}

  // `shared`: the pieces that it touches and that the disk's object lacks.
  void start(std::uint64_t id, replication::Op& op, Pieces shared);
  void on_ancestors_data(std::uint64_t id, Vid from, Status status, Payload&& payload);
  void on_span(const Ancestors::Question& question, Status status, const Payload& payload);
  // An operation of this purpose asks which blocks the disk's object holds.
  void ask(std::uint32_t index, replication::Op::Cause::Purpose purpose, std::uint64_t io = 0);
  void on_own_blocks(std::uint32_t index, Status status, const Payload& map);
  void on_block_map(std::uint64_t id, Status status, Payload&& map);
  void on_layer(std::uint32_t index, Status status, const Payload& layer);
  // The allocated blocks of the VDI's own object. Null if they are unknown: the operation is admitted again later.
  // Outside of `exact` they may include unsure blocks.
  const Blocks* own_blocks_or_wait(std::uint32_t index, std::uint64_t id, const Blocks& exact);
  Blocks bound_of_own_blocks(std::uint32_t index, bool upper) const;  // from what is known now
  void on_probed(const replication::Op::Cause& cause, Status status, const Probed& probed);
  // A read of the VDI's own object has succeeded. True if it starts again, because the blocks may be holes by now.
  bool repeats(std::uint64_t id);
  void on_generation() { own_blocks_.on_generation(); }
  void on_peered(std::uint32_t index) { own_blocks_.on_peered(index); }
  void forget(std::uint32_t index) { own_blocks_.forget(index); }
  void on_ancestors_revised() {
    for (const std::uint64_t id : shortcuts_.restart()) waiters_.admit(id);
  }
  // A client's operation, or a write of a copy, has ended.
  void on_ended(const replication::Op& op, Status status);
  void trim();
  void clear();

 private:
  struct Run {
    std::uint32_t offset = 0, length = 0;
    std::optional<Vid> holder;  // nothing: the VDI itself
  };

  void read_ancestor(std::uint64_t id, const replication::Op& op, Vid holder);
  bool is_still_shared(const replication::Op& op) const;
  void add_own_map(std::uint64_t id, replication::Op& op, const Payload& theirs);
  void on_unknown(std::uint64_t id, Status status);
  Run span_of(std::uint32_t index, std::span<const Run> runs) const;
  void read_runs(std::uint64_t id, std::uint32_t index, std::span<const Run> runs);

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Ancestors& ancestors_;
  Index& index_;
  Requests& requests_;
  Index::Waiters& waiters_;
  OwnBlocks own_blocks_;
  Shortcuts shortcuts_;
  SlotTable<std::vector<std::uint64_t>> spans_;  // the reads that each one serves
  std::set<std::uint32_t> damaged_spans_;        // data objects
};

}  // namespace sd::volume_detail
