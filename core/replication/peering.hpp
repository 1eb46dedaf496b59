// One attempt to find out which copy of an object counts, and to make the others equal to it.
//
//   querying -> (dropping -> settling ->) pulling -> (excluding ->) establishing -> (flushing ->) ready
//
// Dropping and settling are for the strips of erasure-coded objects: those that hold the winner, or can go back to it,
// forget what is newer, and when all have the winner for good they make it their own.
//
// Born when the members are asked, dead when the object is ready or when the attempt is given up; the next one is a new
// object. The members of every epoch that may still matter are asked for their version, which also fences older
// generations. The verdict (verdict.hpp) says which copy wins; the acting members that lack it pull it; and the
// decision is written down, as a version of this generation, unless every member that could ever object has agreed: one
// that was away may hold a history of its own with a version above the winner's, which must not win later over what was
// seen.
//
// After a declared loss, the stages of peering_loss.cpp follow the verdict.
//
// A replica that has no space for its copy is *excluded*: it durably marks what it holds as incomplete and leaves
// Object::acting, and the others serve reads and writes. The object stays in the shortfall (shortfall.hpp) until a
// later attempt has made the copy and flushed it. That attempt, or any other that finds the object redundant, also
// removes misplaced copies from nodes that need their space. These stages are in peering_space.cpp. Below reserve_level
// no replica is excluded from writes: the others serve reads only.
#pragma once
#include <vector>

#include "core/replication/context.hpp"
#include "core/replication/earlier_writes.hpp"
#include "core/replication/index_rebuild.hpp"
#include "core/replication/verdict.hpp"

namespace sd::replication {

class Peering {
 public:
  // What the attempt has come to, after an answer.
  struct Next {
    enum class Kind : std::uint8_t {
      go_on,       // more answers are to come
      ready,       // all acting members hold winner()
      again,       // given up; to be tried again later
      fail,        // likewise, and what waits for the object fails with `status`
      reads_only,  // likewise, and Object::doubts names who may be read from meanwhile
    };
    Kind kind = Kind::go_on;
    Status status = Status::ok;
  };

  // Asks the members of object.acting, and all others that may hold it.
  Peering(Context& context, Object& object);
  ~Peering();
  Peering(const Peering&) = delete;
  Peering& operator=(const Peering&) = delete;

  // Answers to the operation under way.
  Next on_reply(Op& op, NodeId from, peer::ObjectReply&& reply);
  // Asks again those that have not answered. A pull is not repeated: see stalled().
  void repeat(Op& op);
  // A pull makes no progress: it is to be given up.
  bool stalled() const;
  // A client wants an object that recovery is copying at its leisure.
  void hurry();
  // LossRecorder has woken the object.
  Next on_recorded();

  std::uint64_t op() const { return op_; }
  // What the members were made equal to, or the version that this was given.
  Version winner() const { return winner_; }
  bool blank() const { return blank_; }                // the winner is known to hold nothing but zeros
  bool may_be_empty() const { return may_be_empty_; }  // likewise, or pending writes of strips may make it so
  // The version that it had: tells which writes it includes.
  Version adopted() const { return adopted_; }
  // Of an erasure-coded object: which strip each acting member holds now, and the version behind which none can go.
  const std::vector<std::uint8_t>& strips() const { return strips_; }
  Version settled() const;
  HeldWrites held_writes() const;
  std::span<const Origin> records() const;                 // of the winner, oldest first
  bool leaves_surplus() const { return leaves_surplus_; }  // see Object::has_surplus
  const LossNote& note() const { return note_; }

 private:
  enum class Stage : std::uint8_t {
    querying,
    rebuilding,
    recording,
    setting_aside,
    dropping,
    settling,
    pulling,
    securing,
    excluding,
    establishing,
    flushing
  };
  struct Answer {
    NodeId from = 0;
    peer::ObjectReply reply;
  };

  std::uint64_t begin(Op::Kind kind, ActingSet waiting_for);
  Next on_query_reply(Op& op, NodeId from, peer::ObjectReply&& reply);
  Next on_pull_reply(Op& op, NodeId from, peer::ObjectReply&& reply);
  Next on_settle_reply(Op& op, NodeId from, const peer::ObjectReply& reply);
  Next on_establish_reply(Op& op, NodeId from, const peer::ObjectReply& reply);
  peer::ObjectRequest request_for(NodeId member) const;
  std::uint8_t strip_for(NodeId member) const;
  peer::ObjectRequest query() const;
  Question question() const;
  Next decide();
  Next make_equal();
  Next wait_for_members(const char* why);
  Next settle(Stage stage);
  peer::ObjectRequest settling_request(NodeId member) const;
  bool agreed() const;
  Next lose();
  Next rebuild_index();
  Next continue_rebuild();
  Next fail_lost();

  void adopt_note(const Verdict& verdict);
  Blocks own_blocks() const;
  void doubt_winner(const Question& asked);
  Next note_lost(const Question& asked);
  Next begin_loss();
  Next record();
  Next set_aside();
  peer::ObjectRequest set_aside_request() const;
  Next on_set_aside_reply(Op& op, NodeId from, const peer::ObjectReply& reply);
  void keep_one_back();
  Next pull_kept_back();
  Next on_pulled();
  Next pull_or_establish();
  void pull(const ActingSet& laggards);
  peer::ObjectRequest pull_request(NodeId member) const;
  std::vector<NodeId> helpers_for(NodeId member) const;
  Next pull_failed(Status status);
  bool may_read_unrecorded() const;
  Next serve_reads_only();
  void tell_without_room(NodeId member);
  Next establish();
  peer::ObjectRequest establishing_write(NodeId member) const;
  Version established_version() const;
  bool needs_durable_decision() const;
  bool client_waits() const;
  bool holds_winner(NodeId member) const;
  Next on_no_space();
  Next exclude();
  Next wait_for_space();
  Next read_from_holders();
  peer::ObjectRequest exclusion_request(NodeId member) const;
  Next on_exclusion_reply(Op& op, NodeId from, const peer::ObjectReply& reply);
  bool may_remove_misplaced() const;
  void find_surplus();
  Next conclude(bool needs_flush);
  Next flush(Stage stage);
  peer::ObjectRequest flush_request() const;
  Next on_flush_reply(Op& op, NodeId from, const peer::ObjectReply& reply);

  Context& context_;
  Object& object_;
  const bool may_exclude_ = context_.state.level >= reserve_level;
  Stage stage_ = Stage::querying;
  std::uint64_t op_ = 0;         // the question under way
  std::vector<Answer> answers_;  // to the query
  // From the verdict:
  Version winner_;
  Version decided_;  // the winner, before the decision was written down as a version of its own
  Version adopted_;
  bool final_ = false;  // the decision need not be written down
  bool blank_ = false, may_be_empty_ = false;
  bool is_lost_ = false;  // the object was written, and cannot be made from the replies
  Payload contents_;      // of an index that is rebuilt
  std::unique_ptr<IndexRebuild> rebuild_;
  ActingSet laggards_;
  ActingSet holders_;                 // of strips
  std::vector<std::uint8_t> strips_;  // of object.acting
  // Of a loss:
  LossNote note_;
  bool is_note_new_ = false;  // it is not established yet
  cluster::LossRanges to_record_;
  std::uint64_t recording_since_ = 0;  // log index
  // Of pulling:
  NodeId source_ = 0;
  NodeId kept_back_ = 0;     // copies the winner after the other laggards
  ActingSet without_room_;   // their pulls have failed for lack of space
  ActingSet urged_;          // may use their reserve
  bool background_ = false;  // nobody waits for the object
  bool lossy_ = false;       // a new or repaired copy lacks blocks
  // Of misplaced copies:
  struct Release {  // frees space once the decision is durable
    NodeId replica;
    peer::ObjectRequest::Op op;
    std::uint8_t strip;
    Version version;
  };
  std::vector<Release> releases_;
  bool leaves_surplus_ = false;
};

}  // namespace sd::replication
