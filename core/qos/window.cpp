#include "core/qos/window.hpp"

#include <algorithm>

namespace sd::qos {

namespace {
constexpr std::uint64_t round_samples = 16;
constexpr Time target_percent = 150;  // of the probed latency
}  // namespace

std::uint64_t Window::size(std::uint64_t floor) const { return probing_ ? 1 : std::max(size_, floor); }

void Window::on_done(Time now, Time started, std::uint64_t load) {
  if (started < round_began_) return;
  latency_sum_ += now - std::min(now, started);
  if (++samples_ < std::max(round_samples, 2 * size(1))) return;
  const Time mean = std::max<Time>(latency_sum_ / samples_, 1);
  if (probing_) {
    probes_ = {mean, probes_[0], probes_[1]};
  } else if (const Time unloaded = std::ranges::min(probes_); unloaded != never) {
    const Time target = unloaded * target_percent / 100;
    const std::uint64_t fitting = size_ * target / mean;
    if (mean > target)
      size_ = std::max(fitting, (size_ + 1) / 2);
    else if (size_ <= load)
      size_ = std::clamp(fitting, size_ + 1, size_ + 1 + size_ / 4);
  }
  end_round(now);
  // The first probes may have measured the backlog from before the pacing.
  if (probes_.back() == never) probe(now);
}

void Window::probe(Time now) {
  if (probing_ || now < next_probe_) return;
  end_round(now);
  probing_ = true;
}

void Window::on_stall(Time now, std::uint64_t in_flight) {
  size_ = std::max(size_, 2 * in_flight);
  end_round(now);
}

void Window::end_round(Time now) {
  const Time took = samples_ >= round_samples ? latency_sum_ : now - std::min(now, round_began_);
  if (probing_) next_probe_ = now + (probes_.back() == never ? 2 : 9) * took;
  probing_ = false;
  round_began_ = now;
  latency_sum_ = samples_ = 0;
}

}  // namespace sd::qos
