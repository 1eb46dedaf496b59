// Words of other versions of `dog` that this one does not have: what does the same here, or why nothing does.
#pragma once
#include <span>
#include <string>
#include <string_view>

namespace sd::dog {

// `command`: as far as it was understood, like "dog vdi create"; `rest`: what was not. Empty: nothing is known of that.
std::string_view why_absent(std::string_view command, std::span<const std::string> rest);

}  // namespace sd::dog
