// The VDIs and cuts of a mirror: what its commands share, and what the client port derives from its record.
#pragma once
#include "core/cluster/state.hpp"

namespace sd::cluster {

// These return null if there is none.
const Mirror* find_mirror(const State& state, const std::string& name);
const MirrorCut* find_cut(const Mirror& mirror, std::uint64_t serial);
const MirrorCut* next_to_send(const Mirror& mirror);
const Vdi* snapshot_in_cut(const State& state, const std::string& vdi, std::uint64_t serial);

bool has_member(const Mirror& mirror, const std::string& vdi);
Objection no_such_mirror(const std::string& name);
Objection policy_objection(const MirrorPolicy& policy);
Objection member_names_objection(const std::vector<VdiName>& names);
// Those of the named group, if it exists, and otherwise those that `vdis` lists.
std::vector<VdiName> wanted_members(const State& state, const Group& vdis);
Objection members_objection(const State& state, const Mirror& mirror, const std::vector<VdiName>& names);
Objection cut_objection(const State& state, const Mirror& mirror);

// --- Steps. They check nothing.

// VDIs that leave lose the mirror's snapshots and become writable.
void set_members(State& state, std::uint64_t index, Mirror& mirror, const std::vector<VdiName>& names);
void take_cut(State& state, std::uint64_t index, Mirror& mirror);
void drop_cut(State& state, std::uint64_t index, Mirror& mirror, std::size_t position);
// A new cut is sent in place of the unsent ones. They stay, because the peer may have received one.
void supersede_cuts(Mirror& mirror);

// --- mirror_peer.cpp

MirrorView view_of(const State& state, const Mirror& mirror);
Objection key_objection(const Mirror& mirror, const std::string& key);
// Whether a command without objection would change anything. The others need not enter the log.
bool has_effect(const State& state, const GreetMirror& greet);
bool has_effect(const State& state, const ReportMirror& report);

// --- mirror_transfer.cpp

Objection transfer_ended();
void end_transfer(State& state, std::uint64_t index, Mirror& mirror);  // deletes its staging VDIs

}  // namespace sd::cluster
