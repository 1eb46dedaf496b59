#include "core/control/joiner_watch.hpp"

#include "core/base/name_list.hpp"

namespace sd::control {

namespace joiner_watch {
constexpr Time reply_timeout = seconds(10), request_timeout = seconds(10), log_interval = seconds(60);
constexpr std::size_t max_watched = 32;
}  // namespace joiner_watch

bool JoinerWatch::on_request(Time now, const Endpoint& address, bool has_replied) {
  using namespace joiner_watch;
  std::erase_if(silent_, [&](const auto& each) {
    return now >= each.second.last + request_timeout || (has_replied && each.first == address);
  });
  if (has_replied || (silent_.size() >= max_watched && !silent_.contains(address))) return false;
  Requests& requests = silent_.try_emplace(address, now).first->second;
  requests.last = now;
  if (now < requests.first + reply_timeout || now < log_at_) return false;
  log_at_ = now + log_interval;
  return true;
}

std::string JoinerWatch::unreachable(Time now) const {
  using namespace joiner_watch;
  NameList ports;
  for (const auto& [address, requests] : silent_)
    if (requests.last >= requests.first + reply_timeout && now < requests.last + request_timeout)
      ports.add(to_string(Endpoint{address.address, static_cast<std::uint16_t>(address.port + 1)}));
  if (ports.count() == 0) return {};
  return ports.counted("node asks", "nodes ask") + " to join, but the leader cannot connect to the peer port " +
         ports.text() + "; open that port and the one below it in the firewall, and check --advertise";
}

}  // namespace sd::control
