// Which of some thousand consecutive objects of a disk each member has: one question to each, answered from memory.
//
// It lives within one generation. A member that cannot tell, or whose release does not know the question, has none.
#pragma once
#include <map>

#include "core/peer/inventory.hpp"
#include "core/replication/context.hpp"

namespace sd::volume_detail {

class Inventory {
 public:
  // Asks all who are up, about the objects from this index on.
  Inventory(replication::Context& context, std::uint32_t first);
  ~Inventory() { context_.ops.erase(op_); }
  Inventory(const Inventory&) = delete;
  Inventory& operator=(const Inventory&) = delete;

  void ask();  // again, those who have not answered
  void on_reply(NodeId from, const peer::ObjectReply& reply);

  bool complete() const { return op_ == 0; }
  bool covers(std::uint32_t index) const { return index >= first_ && index - first_ < peer::inventory_objects; }
  bool all_have(const ActingSet& members, std::uint32_t index) const;

 private:
  replication::Context& context_;
  const std::uint32_t first_;
  std::uint64_t op_ = 0;
  std::map<NodeId, std::string> bits_;
};

}  // namespace sd::volume_detail
