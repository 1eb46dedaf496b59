// What the bad node of a run says in place of what it should: well-formed lies.
//
// It stands between the node and its connections, reads each frame as a receiver would, and passes it on. Now and then
// it changes one: a field becomes a neighbour of what it was, or a number that was seen elsewhere; the payload becomes
// other bytes. Or it says something again that it once said, to whomever; or what a node may not say at all: that
// another one is to leave, that it speaks for another one, that a disk is too old. Or it says nothing. Lengths and
// checksums are always right, so only what a message means can give it away.
//
// In most runs Raft's own messages are true, but for whom they are from: see evil.hpp.
#pragma once
#include <array>
#include <deque>
#include <map>
#include <string>

#include "core/base/out_queue.hpp"
#include "core/node/node.hpp"
#include "core/peer/receiver.hpp"
#include "sim/decision_log.hpp"
#include "sim/faults/evil.hpp"

namespace sd::sim {

class Liar {
 public:
  Liar(const Evil& evil, Decisions& decisions, BufferPool& pool, const Node& node)
      : evil_(evil), decisions_(decisions), pool_(pool), node_(node) {}

  // What is on its way to the other end of the stream, given what should be.
  OutQueue& twist(StreamId stream, OutQueue& truth, Time now);
  void forget(StreamId stream) { lines_.erase(stream); }

 private:
  struct Line {
    explicit Line(BufferPool& pool) : heard(pool, {first_level, next_level}), said(pool) {}
    peer::Receiver heard;
    OutQueue said;
  };
  std::uint64_t choose(std::uint64_t bound) { return decisions_.choose(Site::evil, bound); }
  void say(Line& line, const peer::Message& message);
  void pass_on(Line& line, peer::Message&& message, Time now);
  void note(const peer::Message& message);
  bool change(peer::Message& message);
  void change_payload(peer::Message& message);
  void speak_for_another(peer::RaftFrame& frame);
  void lie_about_log(peer::RaftFrame& frame);
  peer::Message invent(Time now);
  std::string false_command();
  const cluster::Member* any_member();

  const Evil& evil_;
  Decisions& decisions_;
  BufferPool& pool_;
  const Node& node_;
  std::map<StreamId, Line> lines_;
  std::array<std::uint64_t, 64> numbers_{};  // seen in messages
  std::size_t next_number_ = 0;
  std::deque<peer::Message> said_;  // about objects, the last ones
};

}  // namespace sd::sim
