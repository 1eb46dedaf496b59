// What an owner knows of the requests that one other gateway has forwarded to it. A change is begun once, however often
// its message comes. It lives as long as the owner's process, while that gateway is a member.
#pragma once
#include <algorithm>
#include <cstdint>
#include <map>

#include "core/base/ids.hpp"
#include "core/base/recent_writes.hpp"
#include "core/base/status.hpp"
#include "core/base/time.hpp"

namespace sd {

class Forwarder {
 public:
  // As many as an honest gateway has under way, and those that are answered while one of them takes long. One that has
  // more asks again until the oldest are over; from one that never says so nothing more is taken.
  static constexpr std::size_t max_known = 1u << 18;

  struct Known {
    enum class Stage : std::uint8_t { to_begin, under_way, answered };
    Stage stage = Stage::to_begin;
    bool interrupted = false;    // a volume gave it back, perhaps carried out
    Status status = Status::ok;  // the answer
    Oid object = {};             // the first that an answered change has touched
  };

  // A message has come; its sender waits for nothing before `oldest`. Null: it is to be ignored.
  Known* on_request(Time now, std::uint64_t number, std::uint64_t oldest) {
    last_request_ = now;
    if (number < oldest_) return nullptr;
    oldest_ = std::max(oldest_, oldest);
    known_.erase(known_.begin(), known_.lower_bound(oldest_));
    return known_.size() < max_known || known_.contains(number) ? &known_[number] : nullptr;
  }

  // What changes nothing may be done again, and what was refused may come again when this node owns the disk.
  void on_answer(std::uint64_t number, Status status, bool changes, bool interrupted, Oid object) {
    const auto at = known_.find(number);
    if (at == known_.end()) return;
    const bool comes_again = status == Status::stale || status == Status::away;
    if (changes)
      at->second = {comes_again ? Known::Stage::to_begin : Known::Stage::answered, interrupted, status, object};
    else
      known_.erase(at);
  }

  // Whether the gateway may still retry a write that the replicas no longer remember, because max_recent later ones
  // to the same object have been answered. A new owner would have to fail it. A silent gateway retries nothing.
  bool may_outrun_replicas(Time now, Vid vid) const {
    if (known_.size() < max_recent || now - last_request_ > seconds(5)) return false;
    std::map<Oid, std::size_t> writes;
    return std::ranges::any_of(known_, [&](const auto& entry) {
      const Known& known = entry.second;
      return known.stage == Known::Stage::answered && known.object.vid() == vid && ++writes[known.object] >= max_recent;
    });
  }

 private:
  Time last_request_ = 0;
  std::uint64_t oldest_ = 0;
  std::map<std::uint64_t, Known> known_;
};

}  // namespace sd
