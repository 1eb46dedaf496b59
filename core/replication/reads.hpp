// Reads from their sending to their end: of one copy, of strips, and of what a write to strips must know first.
//
// - An answer counts only if it is at least of the version that was acknowledged when the read began, and
//   shows no write that is still under way.
// - Members that are known to be slow are asked last.
// - After an error the next member is asked. When all have failed, damage is repaired once; then the read fails.
// - A read that is asked for again goes back in line under a new number, so that no late answer is taken for it.
#pragma once
#include "core/replication/writes.hpp"

namespace sd::replication {

class Reads {
 public:
  using Request = peer::ObjectRequest;
  using Reply = peer::ObjectReply;

  Reads(Context& context, Queues& queues, Writes& writes) : context_(context), queues_(queues), writes_(writes) {}

  // As coded::plan. A read decodes rather than wait for a slow member, if enough other strips are left.
  std::unique_ptr<CodedIo> plan(const Object& object, Op& op, bool empty) const;
  // Of a read whose turn has come.
  void start(Object& object, std::uint64_t id);
  // Of a write to strips, or a verification: reads what it must know of them, and hands it to Writes.
  void prepare_write(Object& object, std::uint64_t id);
  void on_reply(std::uint64_t id, Op& op, NodeId from, Reply&& reply);
  // It has waited for long enough: another member may be quicker.
  void retry(std::uint64_t id);
  // These put operations in line again, in front.
  void put_back(std::uint64_t id, Op& op);
  void put_in_front(Object& object, const OpIds& ids);
  void unprepare(Object& object);

 private:
  NodeId reader_for(const Object& object, const Op& op) const;
  bool is_overtaken(const Op& read, Version shown) const;
  void read_failed(Object& object, std::uint64_t id, Op& op);
  void requeue_read(std::uint64_t id, Op& op);
  void on_read_data(std::uint64_t id, Op& op, Payload&& payload);
  void ask_to_repair(const Object& object, NodeId member, const Op& op);
  void end_read(Object& object, std::uint64_t id);
  void send_parts(const Object& object, std::uint64_t id, Op& op);
  void on_part(std::uint64_t id, Op& op, NodeId from, Reply&& reply);
  void requeue_part(std::uint64_t id, Op& op, bool at_once = true);
  void retry_parts(std::uint64_t id, Op& op);
  void write_failed(Object& object, std::uint64_t id, Op& op);

  Context& context_;
  Queues& queues_;
  Writes& writes_;
};

}  // namespace sd::replication
