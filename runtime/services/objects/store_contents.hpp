// The rows that say where bodies are stored.
#pragma once
#include "core/services/host/extents.hpp"
#include "runtime/services/objects/store.hpp"

namespace sd::http::store {

// Data VDI 0 has the cluster's redundancy and no row. A piece's slot number also says on which VDI it is.
inline constexpr std::uint64_t slots_of_disk = 1ull << 32, max_data_disks = 1000;

inline std::uint64_t slots_for(std::uint64_t bytes) { return (bytes + services::slot_size - 1) / services::slot_size; }
inline services::Run slots_of(const Piece& piece) { return {piece.slot % slots_of_disk, slots_for(piece.size)}; }

std::map<std::uint64_t, std::string> data_disks(Database& db);
// Its number. Nothing if there are too many.
std::optional<std::uint64_t> add_disk(Database& db, const std::string& name);
// The text with which this catalog ends the names of its pool data VDIs. It becomes `fresh` at the first call.
std::string disk_stamp(Database& db, const std::string& fresh);
bool is_own_disk(Database& db, const std::string& name);  // it has a row, or the stamp
// After a salvage: the VDI has no row, and neither has that of some bodies.
bool may_hold_unknown_bodies(Database& db, const std::string& name);
bool is_disk_used(Database& db, const std::string& name);  // by a bucket or a body
void remove_disk(Database& db, const std::string& name);   // always writes
// The bytes of objects and unfinished uploads, by Bucket::disk().
std::map<std::string, std::uint64_t> bytes_by_disk(Database& db);

// The durable state of a VDI's services::Extents.
std::vector<services::Run> used_slots(Database& db, std::uint64_t disk);
std::uint64_t slots_mark(Database& db, std::uint64_t disk);
void set_slots_mark(Database& db, std::uint64_t disk, std::uint64_t mark);

bool has_content(Database& db, std::int64_t content);
// As extents_of, but nothing if rows are missing.
std::optional<std::vector<Extent>> find_extents(Database& db, const Object& object, ByteRange range);

}  // namespace sd::http::store
