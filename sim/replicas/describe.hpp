// Messages as the trace shows them.
#pragma once
#include "sim/replicas/context.hpp"

namespace sd::sim::replicas {

std::string text_of(const Request& request);
std::string text_of(const Reply& reply);

}  // namespace sd::sim::replicas
