// Whether a write needs space at members that are short of it.
//
// A write that one member refuses and others take leaves that member behind, and it has no room to catch up. So the
// owner refuses such a write itself, before anybody has changed. A write over blocks that are allocated needs no space,
// and a guest must be able to make it: its file system cannot even delete a file without. So the owner asks the full
// members which blocks of the object they hold, and remembers that until something is trimmed.
//
// A write with Op::uses_reserve moves data in order to free space, so it goes to full members too. The owner asks all
// members first whether half of their reserve is left, because their stores refuse writes not far below that.
//
// Nothing here decides what is safe: a member still refuses what it cannot take.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "core/replication/context.hpp"

namespace sd::replication {

// Of one object that is ready.
class Room {
 public:
  enum class Verdict : std::uint8_t { go, wait, refuse };

  // Of the write, trim or verification that is next in line. It may ask the members; then the answer is `wait`.
  Verdict judge(Context& context, Object& object, const Op& op);
  // True if it was the last answer: what waits may be judged again.
  bool on_reply(Context& context, Op& question, NodeId from, const peer::ObjectReply& reply);
  void repeat(Context& context, Op& question) const;
  void forget(Context& context);

 private:
  Verdict judge_move(Context& context, Object& object, const Op& write);
  void ask(Context& context, Object& object, bool for_reserve);
  bool holds(const Object& object, NodeId member, const Op& write) const;

  std::uint64_t question_ = 0;            // the operation that asks; 0: none
  std::map<NodeId, std::string> blocks_;  // of each member's copy or strip: a bit for each, set if it is allocated
  std::optional<bool> has_reserve_;       // all members have half of it left; nothing: they were not asked
};

}  // namespace sd::replication
