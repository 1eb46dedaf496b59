#include "core/background/scrub.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd {

namespace {
constexpr Time patience = seconds(60);  // an answer may be lost with a generation; the next pass comes by again
constexpr Time most_scrub_credit = milliseconds(200);  // makes up for the time between two calls
constexpr Time least_object_time = milliseconds(100);  // a nearly empty object still takes its seeks
constexpr Time longest_save_pause = seconds(600);
constexpr std::size_t scrub_looks = 64;
}  // namespace

std::optional<Oid> Scrub::next(Time now, const Circumstances& node, const Stored& stored,
                               const std::function<bool(Oid)>& wanted) {
  if (least_rate_ == 0 || now < next_at_) return {};
  if (under_way_) {
    if (now - object_began_ < patience) return {};
    under_way_.reset();
  }
  if (!in_pass_) {
    if (pass_began_ && now - *pass_began_ < node.period) return {};
    in_pass_ = true;
    resumed_ = position_.next != 0 && !SD_BUG(scrub_starts_over);
    if (!resumed_) position_ = {.began_s = node.wall_s};
    // The objects before the position were read when this process did not run yet.
    const std::uint64_t age_s = position_.began_s == 0 ? 0 : node.wall_s - std::min(node.wall_s, position_.began_s);
    pass_began_ = now - std::min(now, seconds(std::min<std::uint64_t>(age_s, UINT32_MAX)));
    if (resumed_ && position_.began_s == 0) pass_began_.reset();
    save_at_ = now + save_pause_;
  }
  const std::vector<Oid> objects = stored({position_.next}, scrub_looks);
  if (objects.empty()) end_pass();
  for (const Oid oid : objects) {
    position_.next = oid.value + 1;
    ++position_.passed;
    if (!wanted(oid)) continue;
    under_way_ = oid;
    next_at_ = std::max(next_at_, now - std::min(now, most_scrub_credit));
    object_began_ = now;
    object_time_ = node.period / 5 * 4 / std::max<std::uint64_t>(node.objects, 1);
    bytes_before_ = node.bytes_read;
    return oid;
  }
  return {};
}

void Scrub::end_pass() {
  passes_ += !resumed_;
  in_pass_ = false;
  position_ = {};
}

void Scrub::on_read(Status status, std::uint64_t bytes_read) {
  if (!under_way_) return;
  under_way_.reset();
  if (status == Status::ok || status == Status::damaged) ++objects_;
  next_at_ +=
      std::min(object_time_, std::max(least_object_time, (bytes_read - bytes_before_) * seconds(1) / least_rate_));
}

std::optional<cluster::ScrubPosition> Scrub::to_save(Time now, bool stopping) {
  cluster::ScrubPosition position = position_;
  if (under_way_) position = {under_way_->value, position.passed - 1, position.began_s};
  if (position == saved_ || (!stopping && in_pass_ && now < save_at_)) return {};
  save_pause_ = std::min(2 * save_pause_, longest_save_pause);
  save_at_ = now + save_pause_;
  return saved_ = position;
}

std::uint64_t Scrub::left(std::uint64_t stored) const {
  return in_pass_ ? stored - std::min(stored, position_.passed) + under_way_.has_value() : 0;
}

}  // namespace sd
