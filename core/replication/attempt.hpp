// Who may have carried out a write before it reached the volume that has it now. The owner's Gateway knows.
#pragma once
#include <cstdint>

namespace sd::replication {

enum class Attempt : std::uint8_t {
  first,       // nobody
  first_here,  // an earlier owner, or an earlier process of this one
  any,         // those, or this owner itself
};

}  // namespace sd::replication
