// What an owner knows of the requests that one other gateway has forwarded to it. A change is begun once, however often
// its message comes. It lives as long as the owner's process, while that gateway is a member.
#pragma once
#include <algorithm>
#include <cstdint>
#include <map>

#include "core/base/status.hpp"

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
  };

  // A message has come; its sender waits for nothing before `oldest`. Null: it is to be ignored.
  Known* on_request(std::uint64_t number, std::uint64_t oldest) {
    if (number < oldest_) return nullptr;
    oldest_ = std::max(oldest_, oldest);
    known_.erase(known_.begin(), known_.lower_bound(oldest_));
    return known_.size() < max_known || known_.contains(number) ? &known_[number] : nullptr;
  }

  // What changes nothing may be done again, and what was refused may come again when this node owns the disk.
  void on_answer(std::uint64_t number, Status status, bool changes, bool interrupted) {
    const auto at = known_.find(number);
    if (at == known_.end()) return;
    if (changes)
      at->second = {status == Status::stale ? Known::Stage::to_begin : Known::Stage::answered, interrupted, status};
    else
      known_.erase(at);
  }

 private:
  std::uint64_t oldest_ = 0;
  std::map<std::uint64_t, Known> known_;
};

}  // namespace sd
