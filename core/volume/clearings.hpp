// Before an object's first entry in the index: members may hold an object of that name which no index names, because
// the power failed before its entry was durable. It must be gone for good before the entry may be: a later loss of
// power could keep the entry and lose the first write, and what guests have seen as zeros would come back.
//
//   asking -> (somebody holds one) -> securing -> removing -> flushing -> done
//          -> (nobody does) --------------------------------------------> done
//
// Securing flushes the index. An entry that was cleared must not come back in a power loss once the object is gone from
// some nodes: too few strips could be left to decode it.
#pragma once
#include <map>
#include <utility>
#include <vector>

#include "core/replication/context.hpp"

namespace sd::volume_detail {

class Clearings {
 public:
  explicit Clearings(replication::Context& context) : context_(context) {}

  // Of the data object. True if there is nothing to wait for: nobody can hold it.
  // `frees`: the object is being removed, so copies that former holders keep should go too.
  // `round`: no later write of the object has a lower one.
  // `note`: of the object that is to be made; the copies that it wants are set aside first.
  bool start(std::uint32_t index, bool frees, std::uint32_t round, std::string note = {});
  // True if the clearing of op.cause.entry is done.
  bool on_reply(std::uint64_t id, replication::Op& op, NodeId from, const peer::ObjectReply& reply);
  void send(std::uint64_t id, replication::Op& op);
  // A new generation: others may hold it, and some that were asked may be gone. All that were under way are stopped,
  // and have to be started anew.
  std::vector<std::uint32_t> stop_all();
  void clear() { clearings_.clear(); }

 private:
  enum class Stage : std::uint8_t { setting_aside, asking, securing, removing, flushing };
  struct Clearing {
    bool frees = false;
    std::uint32_t round = 0;
    Stage stage = Stage::asking;
    std::vector<std::pair<NodeId, Version>> holders;
    std::string note;
  };

  replication::Context& context_;
  std::map<std::uint32_t, Clearing> clearings_;  // by data object
};

}  // namespace sd::volume_detail
