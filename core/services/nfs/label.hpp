// What the data disk of a file system says of it: written by whoever makes the file system, read by whoever serves it.
// So a file system is made, listed and deleted by the means for disks.
//
// Of a file system NAME the disk .fs.NAME has the label in block 0, and in block 1 how much is used, which the server
// writes now and then. Contents are on .fs..data.NAME, which the server attaches exclusively.
//
// Blocks 2 and 3 are the mailbox of earlier releases: a higher number in block 2 asks for a check, and block 3 has the
// reply. It is used when dog or the holder has no admin channel.
//
// A snapshot NAME@TAG has such a disk too, .fs..snapshot.NAME+TAG. Its first request means: take it. Its contents are
// on .fs..data.NAME@TAG.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/service_names.hpp"
#include "core/services/nfs/export.hpp"

namespace sd::nfs {

inline constexpr std::string_view disk_prefix = ".fs.", catalog_disk = ".fs..catalog";
inline constexpr std::size_t label_size = 4096;
inline constexpr std::uint64_t label_disk_size = 4u << 20;
// 1 PiB. What is not written takes no space, but a recovery goes through the index of the disk and of each snapshot.
inline constexpr std::uint64_t data_disk_size = 1ull << 50;
inline constexpr std::size_t max_filesystem_name = 64, max_networks = 64;
inline constexpr std::size_t max_snapshots = 64;  // of one file system: the server reads each label every second
inline constexpr std::size_t used_offset = label_size, request_offset = 2 * label_size, answer_offset = 3 * label_size,
                             blocks_size = 4 * label_size;
inline constexpr std::uint64_t snapshot_request = 1;

struct Label {
  std::uint64_t id = 0;     // drawn at random: a name may be used again
  std::uint64_t quota = 0;  // bytes; 0: none
  bool read_only = false, squash_root = true;
  std::vector<Network> clients;
  services::CatalogId catalog = services::first_catalog;  // with any other, only the low 24 bits of `id` are stored
  friend bool operator==(const Label&, const Label&) = default;
};
struct Used {
  std::uint64_t bytes = 0, files = 0;
  std::uint64_t pending = 0;  // objects of deleted data that are not trimmed yet
  friend bool operator==(const Used&, const Used&) = default;
};
// Ties a file system to its rows. The copy beside the label replaces a row that a salvage has dropped.
struct Anchor {
  std::uint32_t number = 0;
  std::uint64_t root = 0, mark = 0;  // an inode; the allocator's high-water mark
  friend bool operator==(const Anchor&, const Anchor&) = default;
};

struct Answer {
  std::uint64_t request = 0;
  std::vector<std::string> problems;  // for people; what a block cannot hold is cut off
};
struct Blocks {  // all that the disk says
  Label label;
  Used used;
  std::uint64_t request = 0;
  Answer answer;
  Anchor anchor{};
};

// One block. Decoding gives nothing if it is not whole, or none at all.
std::string encode(const Label& label);
std::optional<Label> decode_label(std::span<const std::byte> block);
std::string encode(const Used& used, const Anchor& anchor = {});
std::string encode_request(std::uint64_t number);
std::string encode(const Answer& answer);
// Of `blocks_size` bytes. Nothing without a label; other blocks that are not whole count as never written.
std::optional<Blocks> decode_blocks(std::span<const std::byte> bytes);

inline bool is_snapshot(std::string_view name) { return name.contains('@'); }
inline std::string origin_of(std::string_view name) { return std::string(name.substr(0, name.find('@'))); }
// A snapshot is open to those to whom its file system is open now, and only for reading.
Label snapshot_label(Label origin, std::uint64_t id);

// Why a file system cannot be called so, as a sentence without its end; empty if it can.
std::string filesystem_name_problem(std::string_view name);
std::string disk_of(std::string_view name);
// The reverse. Nothing if that is no disk of a label.
std::optional<std::string> filesystem_on(std::string_view disk);
inline std::string data_disk_of(std::string_view name) { return ".fs..data." + std::string(name); }

}  // namespace sd::nfs
