// Writes from their sending until every acting member holds them; those to strips until they are settled.
//
// - Each write names the version before its own, so a member holds a prefix of the object's history.
// - Writes end in the order of their versions.
// - A member that refuses a write, or lacks one that was acknowledged, has the object peered anew.
// - So has a write to strips for which some members have had no room for long: it must not keep that of the others.
#pragma once
#include "core/replication/object.hpp"
#include "core/replication/resend_backoff.hpp"
#include "core/replication/settling.hpp"
#include "core/replication/write_window.hpp"

namespace sd::replication {

class Writes {
 public:
  using Request = peer::ObjectRequest;
  using Reply = peer::ObjectReply;

  Writes(Context& context, Queues& queues) : context_(context), queues_(queues) {}

  // The newest version that every acting member of a ready object holds.
  Version acknowledged_version(const Object& object) const {
    return object.writes.empty() ? object.version : context_.ops.find(object.writes.front())->previous;
  }
  // Of a write whose turn has come: it gets the next version.
  void start(Object& object, std::uint64_t id);
  void on_reply(std::uint64_t id, Op& op, NodeId from, const Reply& reply);
  // Sends again what has had no answer for long.
  void repeat(const Object& object);
  // True: the next write to these strips has to wait for a flush, which is then due at once.
  bool too_much_unsettled(const Object& object);
  // True: the next write to these strips has to wait for the window; the object is pumped when its turn has come.
  bool waits_for_window(const Object& object, const Op& op);
  // It has left the object's line.
  void enter_window(const Object& object, const Op& op) { window_.on_begun(window_bytes(object, op)); }
  // What the operations of a ready object that have left its line take of the window.
  std::uint64_t window_bytes(const Object& object) const;
  // Sends again what members had no room for. `under_way`: the window_bytes of all ready objects.
  void tick(std::uint64_t under_way);
  // A flush of all members begins, and ends: what was acknowledged before may be settled then.
  void begin_settling(std::uint64_t flush);
  void end_settling(std::uint64_t flush);
  void on_settle_reply(std::uint64_t id, Op& op, NodeId from, const Reply& reply);
  // Members that did not say that they settled are told again.
  void repeat_settling(Op& op);
  Settling& settling() { return settling_; }
  const Settling& settling() const { return settling_; }

 private:
  static std::uint64_t window_bytes(const Object& object, const Op& op);
  void fill_window();
  void on_no_room(Object& object);
  bool needs_fragments(const Object& object, const Op& op) const;
  void note_unsettled(const Op& op);
  void send(const Object& object, std::uint64_t id, const Op& op, NodeId member);
  void fill_fragment(const Object& object, const Op& op, NodeId member, Request& request) const;
  void on_acknowledged(Object& object, std::uint64_t id, NodeId from);
  void on_gap(Object& object, std::uint64_t id, NodeId from);
  void on_refused_write(Object& object, std::uint64_t id, Op& op, const Reply& reply);
  void start_settling(Object& object);
  void send_refused();
  void send_settling(const Object& object, NodeId member);

  Context& context_;
  Queues& queues_;
  Settling settling_;
  WriteWindow window_;
  Time paused_until_ = 0;  // no write to strips begins before
  ResendBackoff backoff_;
};

}  // namespace sd::replication
