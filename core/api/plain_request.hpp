// A request without fields.
#pragma once
#include <cstdint>

namespace sd::client {

template <std::uint32_t Number>
struct Plain {
  static constexpr std::uint32_t number = Number;
  static void fields(auto&, auto&&) {}
};

}  // namespace sd::client
