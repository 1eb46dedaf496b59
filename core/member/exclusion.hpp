// Records durably that this replica has no complete copy of an object, so that the owner can write without it.
//
//   (looking -> marking), for each strip that is stored -> flushing
//
// The marker is the "incomplete" flag of an interrupted pull. It is flushed before the reply: a replica that came back
// from a power loss with its old copy would be trusted to have all flushed writes.
#pragma once
#include <vector>

#include "core/member/copying.hpp"

namespace sd::member_detail {

class Exclusion final : public Copying {
 public:
  using Copying::Copying;

  Next start() override;
  Next on_store(StoreDone&& done) override;
  Next on_look(const Look&, StoreDone&&) override { return {}; }
  Next on_reply(NodeId, Reply&&) override { return {}; }
  Next go_on() override { return {}; }

 private:
  enum class Step : std::uint8_t { looking, marking, flushing };

  bool waits_for_members() const override { return false; }
  void ask_again() override {}
  ObjectKey current() const { return {request_.oid, strips_.back()}; }
  Next look();
  Next on_looked(const StoreDone& done);

  Step step_ = Step::looking;
  std::vector<std::uint8_t> strips_;  // not marked yet; the last one is next
};

}  // namespace sd::member_detail
