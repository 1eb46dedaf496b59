// The job for ObjectRequest::Op::set_aside: see core/drives/set_aside.hpp. Other requests for the object wait.
#pragma once

#include <optional>

#include "core/drives/set_aside.hpp"
#include "core/member/copying.hpp"

namespace sd::member_detail {

class KeepRemains final : public Copying {
 public:
  using Copying::Copying;

  Next start() override;
  Next on_store(StoreDone&& done) override;
  Next on_look(const Look& /*look*/, StoreDone&& /*done*/) override { return {}; }
  Next on_reply(NodeId /*from*/, Reply&& /*reply*/) override { return {}; }
  Next go_on() override { return {}; }
  [[nodiscard]] bool holds_requests() const override { return true; }

 private:
  [[nodiscard]] bool waits_for_members() const override { return false; }
  void ask_again() override {}

  std::optional<disks::SetAside> work_;
};

// This node as the holder of remains: see RemainsNote.
NodeTag holder_tag(const Context& context);

}  // namespace sd::member_detail
