#pragma once
#include <string_view>

namespace sd {

// The commit that the program was built from: "89c6f71e", "89c6f71e-modified", or "unknown" outside a checkout.
// The build writes the definition into the library source_commit.
std::string_view source_commit();

}  // namespace sd
