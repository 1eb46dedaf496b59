// The records that mirror agents and nodes exchange inside requests and replies, encoded as in core/base/fields.hpp.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/fields.hpp"
#include "core/cluster/mirrors.hpp"
#include "core/volume/layer.hpp"

namespace sd::client {

struct MirrorJob {
  cluster::MirrorView view;
  cluster::MirrorRemote remote;
  std::uint64_t serial = 0;  // of the cut to send; 0: only make contact
  static void fields(auto& j, auto& f) { f(j.view, j.remote, j.serial); }
};
struct MirrorJobList {
  std::vector<MirrorJob> jobs;
  static void fields(auto& l, auto& f) { f.list(l.jobs, cluster::max_mirrors); }
};

// The local snapshots of one VDI of a manifest, by Vdi::known_as.
struct MirrorSource {
  std::uint64_t snapshot = 0, base = 0, base_size = 0;
  cluster::VdiName like = {};  // see cluster::similar_vdi
  static void fields(auto& s, auto& f) { f(s.snapshot, s.base, s.base_size, s.like); }
};
struct MirrorPlan {
  cluster::MirrorManifest manifest;  // serial 0: there is nothing to send now
  std::vector<MirrorSource> sources;
  // The transfer also compares the first `max_verified` objects with data in this range, and those in `damage`.
  std::uint64_t verify_from = 0, verify_to = 0, max_verified = UINT64_MAX;
  cluster::MirrorDamage damage = {};
  static void fields(auto& p, auto& f) {
    f(p.manifest, p.verify_from, p.verify_to, p.max_verified, p.damage);
    f.list(p.sources, cluster::max_group_members);
    f.demand(p.sources.size() == p.manifest.vdis.size());
  }
};

struct MirrorTicket {
  std::uint64_t ticket = 0;
  std::uint64_t incremental = 0;  // a bit for each VDI whose staging VDI starts from the base
  cluster::MirrorProgress progress = {};
  static_assert(cluster::max_group_members <= 64);
  static void fields(auto& t, auto& f) { f(t.ticket, t.incremental, t.progress); }
};

// What a target at repairs_level adds to the ticket.
struct MirrorTarget {
  cluster::MirrorDamage damage;
  std::uint64_t seeded_until = 0;  // see cluster::MirrorTransfer
  static void fields(auto& t, auto& f) { f(t.damage, t.seeded_until); }
};

struct MirrorExtent {
  static constexpr std::size_t packed_size = 9;
  std::uint32_t offset = 0, length = 0;  // bytes in the object
  bool zeros = false;
  static void fields(auto& e, auto& f) { f(e.offset, e.length, e.zeros); }
};

// A bit for each block of an object. Missing bytes count as zeros.
inline constexpr std::size_t packed_blocks_size = limits::blocks_per_object / 8;
std::string pack_blocks(const Blocks& blocks);
Blocks unpack_blocks(std::string_view bytes);
// The byte ranges of these blocks within the first `length` bytes of an object.
std::vector<MirrorExtent> extents_of(const Blocks& blocks, std::uint64_t length);

// The blocks of one object that may differ, by the side on which they may hold data. On the other they are zeros.
struct ChangedObject {
  std::uint32_t index = 0;
  std::string in_cut, in_base;  // see pack_blocks
  static void fields(auto& c, auto& f) {
    f(c.index);
    f.text(c.in_cut, packed_blocks_size);
    f.text(c.in_base, packed_blocks_size);
  }
};
struct ChangePage {
  static constexpr std::size_t max_objects = 1024;
  std::uint64_t next = 0;              // the page is complete up to this object
  std::vector<ChangedObject> objects;  // ascending
  static void fields(auto& p, auto& f) {
    f(p.next);
    f.list(p.objects, max_objects);
  }
};

std::string pack(const auto& record) {
  std::string bytes;
  Writer writer(bytes);
  write_fields(writer, record);
  return bytes;
}

// Nothing if bytes are missing, left over or out of range.
template <typename Record>
std::optional<Record> unpack(std::string_view bytes) {
  Reader reader(bytes);
  Record record;
  read_fields(reader, record);
  if (!reader.complete()) return std::nullopt;
  return record;
}

// Where an object of a transfer lies. It must be below manifest.objects().
struct MirrorPlace {
  std::size_t vdi = 0;
  std::uint64_t index = 0;  // in that VDI
};
MirrorPlace place_in(const cluster::MirrorManifest& manifest, std::uint64_t object);

// 128 bits of XXH3. It detects lost and damaged writes; TLS protects against tampering.
inline constexpr std::size_t mirror_digest_size = 16;
std::string mirror_digest(std::string_view bytes);
std::uint64_t mirror_checksum(std::uint64_t object, std::uint8_t extents, std::string_view data);

}  // namespace sd::client
