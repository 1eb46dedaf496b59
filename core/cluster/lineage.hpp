// The parts of which commands about VDIs are made. A command first makes all its checks, and then takes its steps.
#pragma once
#include <expected>
#include <span>

#include "core/cluster/state.hpp"

namespace sd::cluster {

// --- Checks

// What a command adds to the bounded tables.
struct TableSpace {
  std::size_t entries = 0, access_lists = 0, attributes = 0, trash_items = 0;
};
Objection table_objection(const State& state, const TableSpace& needed);
Objection level_objection(const State& state, Level level = protection_level);  // formatted, and at that level
Objection new_name_objection(const State& state, const std::string& name);
// Services and dog manage such VDIs by themselves.
Objection hidden_name_objection(const std::string& name);
Objection freeze_objection(const Vdi& vdi);
Objection lock_objection(const Vdi& vdi);
// The VDI or snapshot is protected, in the trash, read-only, or needed by a mirror.
Objection change_objection(const State& state, const Vdi& vdi, Change change);
// As change_objection. `keeps`: the former state goes to the trash.
Objection rollback_objection(const State& state, const Vdi& vdi, const Vdi& snapshot, bool keeps);
// For copy_to_trash. Adds to `needed`, which the caller checks.
Objection keep_objection(const State& state, const Vdi& vdi, std::uint32_t keep_s, TableSpace& needed);
Objection no_such_vdi(const std::string& name);
Objection no_such_group(const std::string& name);

std::vector<Vid> snapshots_of(const State& state, const std::string& name);

// --- Steps. They check nothing. An entry must not be frozen at the log index at which it was created.

Vdi& entry_named(State& state, const std::string& name);  // it exists
// A new VDI or snapshot gets State::identity. A command that makes several calls this before each of them.
void next_identity(State& state);
// `vdi` becomes the snapshot, hidden if the tag is empty. Returns the entry as which the VDI continues.
Vdi& freeze(State& state, std::uint64_t index, Vdi& vdi, const std::string& tag);
// Freezes the VDIs as one crash-consistent cut, and returns the snapshots. Calls next_identity.
std::vector<DiskId> cut_together(State& state, std::uint64_t index, std::span<const Vdi* const> vdis,
                                 const std::string& tag);
// With the source's access list. A source that is no snapshot is frozen.
Vdi& add_clone(State& state, std::uint64_t index, Vdi& source, const std::string& name, const Pool* pool = nullptr);
// The pool and redundancy of a clone in `pool`, which may be null. Must succeed before add_clone is given a pool.
std::expected<Vdi, Status> clone_storage(const State& state, const Vdi& source, const Pool* pool);
// Returns the VDI's new entry.
Vdi& roll_back(State& state, std::uint64_t index, Vdi& vdi, const Vdi& snapshot);
// Of a VDI without its snapshots, or of a snapshot.
void discard(State& state, std::uint64_t index, Vdi& vdi);
void discard_with_snapshots(State& state, std::uint64_t index, const std::string& name);
void rename_entry(State& state, Vdi& entry, const std::string& name);
// Of a VDI, its snapshots, and what refers to it.
void rename_vdi(State& state, Vdi& vdi, const std::string& name);
// Updates groups and schedules. With an empty `to` the VDI is gone.
void rename_references(State& state, const std::string& from, const std::string& to);
// Clones the VDI into the trash, with its attributes. This freezes its entry. Calls next_identity.
TrashItem& copy_to_trash(State& state, std::uint64_t index, const std::string& name, std::uint32_t keep_s);

}  // namespace sd::cluster
