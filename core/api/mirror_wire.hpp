// The records that mirror agents and nodes exchange inside requests and replies, encoded as in core/base/fields.hpp.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/fields.hpp"
#include "core/cluster/mirrors.hpp"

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
  static void fields(auto& s, auto& f) { f(s.snapshot, s.base, s.base_size); }
};
struct MirrorPlan {
  cluster::MirrorManifest manifest;  // serial 0: there is nothing to send now
  std::vector<MirrorSource> sources;
  static void fields(auto& p, auto& f) {
    f(p.manifest);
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

struct MirrorExtent {
  static constexpr std::size_t packed_size = 9;
  std::uint32_t offset = 0, length = 0;  // bytes in the object
  bool zeros = false;
  static void fields(auto& e, auto& f) { f(e.offset, e.length, e.zeros); }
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
std::string mirror_digest(std::string_view bytes);

}  // namespace sd::client
