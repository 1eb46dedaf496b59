// Has some nodes set aside their outdated copies of an object, and reads all their remains of it into memory.
//
//   setting aside -> querying -> listing -> fetching, one chunk of all remains at a time
//
// It is valid for one generation.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "core/replication/context.hpp"
#include "core/volume/salvage.hpp"

namespace sd::volume_detail {

class RemainsReader {
 public:
  // `asker` becomes Op::Cause::io of its operations. `nodes` is not empty.
  RemainsReader(replication::Context& context, std::uint64_t asker, Oid oid, LossNote note, ActingSet nodes);
  ~RemainsReader() { context_.ops.erase(op_); }
  RemainsReader(const RemainsReader&) = delete;
  RemainsReader& operator=(const RemainsReader&) = delete;
  RemainsReader(RemainsReader&&) = delete;
  RemainsReader& operator=(RemainsReader&&) = delete;

  // True: it has ended.
  bool on_reply(NodeId from, const peer::ObjectReply& reply);
  void repeat();

  [[nodiscard]] bool failed() const { return failed_; }  // some remains may be missing
  // None if they are those that the note was last filled from.
  [[nodiscard]] const std::vector<Remains>& remains() const { return remains_; }
  [[nodiscard]] std::uint64_t hash() const { return hash_; }  // see LossNote::filled_from

 private:
  enum class Step : std::uint8_t { setting_aside, querying, listing, fetching };

  bool next_step();
  bool ask_lane();
  void ask(ActingSet nodes);
  Remains* current_of(NodeId node);
  bool take(NodeId from, const peer::ObjectReply& reply);

  replication::Context& context_;
  std::uint64_t asker_;
  Oid oid_;
  LossNote note_;
  ActingSet nodes_;
  Step step_ = Step::setting_aside;
  std::uint64_t op_ = 0;
  std::uint32_t chunk_ = 0;                     // that is being fetched
  std::size_t lane_ = 0;                        // of each node's remains, this one is being read
  std::map<NodeId, std::uint8_t> next_strips_;  // of the nodes that may have further remains
  std::vector<Remains> remains_;
  std::uint64_t hash_ = 0;
  bool failed_ = false;
};

}  // namespace sd::volume_detail
