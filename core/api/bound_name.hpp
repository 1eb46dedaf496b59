// A name that is valid only while it belongs to one particular VDI.
//
// A name can pass to another VDI between two requests. A client that must not follow it sends NAME?id=IDENTITY in
// place of NAME, where IDENTITY is VdiEntry::taken. The request then fails with no_vdi instead of reaching the other
// VDI. Nodes of older releases reply no_vdi to every bound name.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "core/cluster/state.hpp"

namespace sd::client {

std::string bound_name(std::string_view name, std::uint64_t identity);

// The VDI or snapshot that a plain or bound name refers to; null if there is none.
const cluster::Vdi* find_by_name(const cluster::State& state, std::string_view name);

}  // namespace sd::client
