// How a node becomes a member: it asks until the cluster state shows it. Whoever leads lets it in (see Leader).
#pragma once
#include "core/control/context.hpp"

namespace sd::control {

class Joining {
 public:
  explicit Joining(Context& context) : context_(context) {}

  // Asks, if it is time. The request to be given to this node's own leader, if it leads itself.
  std::optional<peer::JoinRequest> ask(Time now);
  // A member that stops asks to be taken out.
  void ask_to_leave(Time now);
  // Another node's request, while this one knows no leader.
  void connect_voters(peer::JoinRequest request);
  void hurry() { asked_ = 0; }

 private:
  peer::JoinRequest request() const;
  void watch_leader(Time now);
  void ask_around(const peer::JoinRequest& request);
  void greet_seeds(Time now);

  Context& context_;
  Time asked_ = 0;
  Time greet_at_ = 0;
  Time trust_state_at_ = 0;
  Time led_at_ = 0;       // when a leader was known last
  std::size_t next_ = 0;  // of those that may know who leads
};

}  // namespace sd::control
