// State::encode in steps, each for a part of the VDI table. The state must not change meanwhile.
#pragma once
#include <string>

#include "core/cluster/state.hpp"

namespace sd::cluster {

class StateEncoder {
 public:
  explicit StateEncoder(const State& state);  // at tagged_level or above
  // Encodes at most so many entries. True when it has done all; then `take` may be called, once.
  bool step(std::size_t entries);
  std::string take() { return std::move(bytes_); }

 private:
  const State& state_;
  std::string bytes_, after_table_;
  std::uint32_t table_field_ = 0;
  Vid next_ = 0;
};

}  // namespace sd::cluster
