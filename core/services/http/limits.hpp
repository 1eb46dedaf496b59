// Limits on documents from outside, and the stack that they protect.
#pragma once
#include <cstddef>

namespace sd::http {

inline constexpr std::size_t fiber_stack_size = 256u << 10;  // each request is parsed and served on such a stack

// Of JSON arrays and objects, and of XML elements. Copying, comparing and printing a tree recurse once per level.
inline constexpr std::size_t max_document_depth = 32;
// Values in one JSON document. The tree of "[[],[],...]" takes 20 times the memory of its text.
inline constexpr std::size_t max_json_values = 100'000;

}  // namespace sd::http
