// The owner's pass over the objects that the log's record of an entry covers (docs/design/loss-record.md).
//
// It examines a few objects at a time (examination.hpp), flushes, and proposes what is left as the new record. It keeps
// nothing that the log and the objects lack, so any pass may be abandoned.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "core/volume/examination.hpp"
#include "core/volume/recovery.hpp"
#include "core/volume/replica_lists.hpp"
#include "core/volume/requests.hpp"

namespace sd::volume_detail {

class LossAudit {
 public:
  LossAudit(const AuditParts& parts, Requests& requests, DiskRecovery::Flusher& flusher)
      : parts_(parts), requests_(requests), flusher_(flusher) {
    on_state();
  }

  void on_state() { has_record_ = parts_.context.recorder.record() != nullptr; }
  // A client has changed the object, or some object, which may end a loss.
  void on_change(std::uint32_t index) {
    if (has_record_ && covers(index)) on_change();
  }
  void on_change() { is_stale_ = has_record_; }

  [[nodiscard]] bool is_due(Time now) const;
  void begin();
  [[nodiscard]] bool runs() const { return pass_ != nullptr; }
  // Call after each input, when no caller holds a reference to an object. Returns the result when the pass ends.
  std::optional<cluster::ReviseLoss> advance();
  // Its operations at the objects still end, and may still take effect.
  void abandon();

  void on_done(std::uint64_t serial, Status status, Payload&& payload);
  void on_request_ended(std::uint64_t io, bool ok);
  // For operations of the kind `remains`.
  void on_remains(replication::Op& op, NodeId from, peer::ObjectReply&& reply);
  void repeat_remains(const replication::Op& op);
  // Null unless this operation of the kind `inventory` is the audit's.
  ReplicaLists* lists_of(std::uint64_t op);

 private:
  struct Done {
    std::uint64_t serial = 0;
    Status status = Status::ok;
    Payload payload;
  };
  // An earlier copy of the index object that the pass is in.
  struct ReturnedIndex {
    std::optional<std::uint32_t> number;
    std::uint64_t serial = 0;  // not 0: it is being looked for
    bool is_peered = false;
    LossNote note = {};
    std::unique_ptr<RemainsReader> reader = {};
  };
  struct Pass {
    cluster::LossRecord record;  // when it began
    cluster::ObjectRanges objects;
    cluster::ReviseLoss result;
    Time began = 0;
    bool reads_damaged = false;
    std::uint64_t next = 0;
    std::unique_ptr<ReplicaLists> copies, remains;
    ReturnedIndex index;
    std::map<std::uint64_t, Examination> examinations;  // by serial
    std::deque<Done> done;
    std::uint64_t flush = 0;
    std::optional<bool> flushed;
  };

  [[nodiscard]] bool covers(std::uint32_t index) const;
  void take(const Done& done);
  bool examine_next();
  bool has_lists(Oid oid);
  bool has_returned_index(std::uint32_t number);
  void on_index_step(Status status);
  [[nodiscard]] std::optional<IndexEntry> entry_in(const LossNote& note, std::span<const Remains> copies,
                                                   std::uint32_t index, bool needs_witness) const;
  [[nodiscard]] std::optional<IndexEntry> returned_entry(std::uint32_t index) const;
  void add_returned_trims(Examination::Task& task) const;
  void count(std::uint32_t index, const Examination::Result& result);
  std::optional<cluster::ReviseLoss> conclude();
  RemainsReader* reader_of(std::uint64_t serial);

  AuditParts parts_;
  Requests& requests_;
  DiskRecovery::Flusher& flusher_;
  std::unique_ptr<Pass> pass_;
  std::uint64_t last_serial_ = 0;
  bool has_record_ = false;
  bool is_stale_ = false;         // the record may count too much
  std::uint64_t changed_at_ = 0;  // log index at which a pass last changed what the entry reads as; 0: never
  std::uint64_t ended_in_ = 0;    // the generation of the last pass
  std::uint64_t ended_as_of_ = 0;
  Time retry_at_ = 0;    // of a pass that is due
  Time recount_at_ = 0;  // of one that only follows clients' writes
  Time reread_at_ = 0;   // of damaged blocks, which a drive may read again
  Time pause_ = 0;       // grows while passes achieve nothing
};

}  // namespace sd::volume_detail
