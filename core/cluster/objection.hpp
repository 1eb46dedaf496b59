// Why a command cannot be applied. One function decides that, both before the proposal and in the log.
#pragma once
#include <string>
#include <string_view>

#include "core/base/status.hpp"

namespace sd::cluster {

struct Objection {
  Status status = Status::ok;
  std::string text = {};  // for the operator
  explicit operator bool() const { return status != Status::ok; }
};

inline std::string in_quotes(std::string_view name) { return "'" + std::string(name) + "'"; }

// Of a VDI or snapshot: see change_objection.
enum class Change : std::uint8_t { remove, rename, grow, shrink, roll_back };

}  // namespace sd::cluster
