// What a save in an archive says: which disks and snapshots there were, and where the data of each object are.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "runtime/backup/archive.hpp"
#include "runtime/backup/vdi_settings.hpp"

namespace sd::backup {

// An object of 4 MB that was written to.
struct SavedObject {
  std::uint64_t index = 0;
  // Identifies the data without reading them, together with the size of the disk (cluster::same_view): the identity of
  // the source. A frozen entry never changes, and no other frozen entry has that identity. 0: not known.
  std::uint64_t source = 0;
  Content content;  // without zeros at its end
};
using Page = std::vector<SavedObject>;  // by index
std::vector<Content> contents_of(const Page& page);

struct SavedDisk {
  static constexpr std::uint64_t page_objects = client::max_mapped_objects;

  std::string name;  // "disk", or "disk@monday" of a snapshot
  std::uint64_t size = 0;
  std::uint8_t copies = 0, policy = 0;
  std::uint64_t objects = 0;  // that hold data
  std::string base;           // one that comes before it in the save and shares data with it; empty: none
  std::map<std::string, std::string> attributes;
  std::optional<std::vector<client::GrantEntry>> clients;  // who may use it; none: it has no list
  std::map<std::uint64_t, Content> pages;                  // of its objects; empty ones are left out
  VdiSettings settings{};
  std::string snapshot{};      // the bound name of what was saved, if that stays in the cluster
  std::uint64_t revision = 0;  // VdiEntry::revision of that

  std::string disk() const { return name.substr(0, name.find('@')); }
  std::string tag() const { return name.size() == disk().size() ? "" : name.substr(disk().size() + 1); }
  std::uint64_t page_count() const;
};

// Brings chains of differences, and pages with the sizes of files: docs/design/backups.md.
inline constexpr Level archive_chains_level = 5;

struct Save {
  std::int64_t time = 0;         // seconds since 1970
  std::string cluster;           // its id
  std::uint64_t added = 0;       // bytes that the save has put on the disk
  std::vector<SavedDisk> disks;  // each one after its base
  // False for saves by versions that compared sources without sizes: their contents may not be what the sources say.
  bool exact_sources = true;
  std::string run;  // identifies the schedule and its run within the cluster; empty: saved by hand
};

// Those that read throw a CommandError if it makes no sense.
Content write_save(Archive& archive, const Save& save);
Save read_save(const Archive& archive, const std::string& name);
// Without `chains`, it has the format of level 4.
Content write_page(Archive& archive, const Page& page, const Content& like, bool chains);
Page read_page(const Archive& archive, const SavedDisk& disk, std::uint64_t number);

// The parsers behind the two.
Save parse_save(std::string_view text, const std::string& name);
Page parse_page(std::string_view bytes, const SavedDisk& disk, std::uint64_t number);

}  // namespace sd::backup
