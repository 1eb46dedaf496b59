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

// --- mirror_damage.cpp

// For a cut that is being taken: what its transfer is to verify.
MirrorSpan begin_verification(const State& state, Mirror& mirror);
// The peer has confirmed the cut.
void end_verification(const State& state, Mirror& mirror, const MirrorCut& cut);
std::vector<std::string> damaged_members(const Mirror& mirror);

// --- mirror_seeds.cpp

// At the primary, for a VDI of the cut without a base: a VDI that shares data with it and that the peer has, or gets
// earlier in that transfer. Empty if there is none.
std::string similar_vdi(const State& state, const Mirror& mirror, const std::string& vdi, std::uint64_t serial);
// Another mirror is making the first copy of data that this one's first copy can then share.
bool waits_for_seed(const State& state, const Mirror& mirror, std::uint64_t serial);

// --- mirror_transfer.cpp

Objection transfer_ended();
void end_transfer(State& state, std::uint64_t index, Mirror& mirror);  // deletes its staging VDIs

}  // namespace sd::cluster
