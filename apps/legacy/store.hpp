// The objects of one node, as the old release would have found them after replaying its journal. The replay happens
// in memory, for one object at a time.
#pragma once
#include <array>
#include <bitset>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <vector>

#include "apps/legacy/file.hpp"
#include "apps/legacy/journal.hpp"
#include "apps/legacy/metadata.hpp"

namespace sd::legacy {

// One node's copy of an object.
struct Copy {
  Metadata metadata;
  bool maybe_outdated = false;                            // a damaged slot may have described a newer version
  std::array<std::uint64_t, object_blocks> in_journal{};  // file offset of each block's latest record; 0: none
};

class Store {
 public:
  enum class JournalStatus : std::uint8_t {
    intact,
    damaged,  // acknowledged writes are missing
    absent,
    foreign,  // the objects were written with another journal; this one is ignored
  };

  // `journal_directory`: empty unless the node ran with -j. Throws Error.
  Store(std::filesystem::path directory, const std::filesystem::path& journal_directory);

  JournalStatus journal_status() const { return status_; }
  std::uint64_t journal_id() const { return journal_.id; }  // 0: none
  // The objects in [first, end) that have a file or a journal record, ascending.
  std::span<const ObjectId> objects(ObjectId first, ObjectId end) const;
  std::optional<Copy> find(ObjectId object) const;
  // Reads the `wanted` blocks of `copy` into `out`, which starts at block `first`. Clears the bit of each block that
  // matches its checksum in `expected`; the others are left as zeros.
  void read(ObjectId object, const Copy& copy, const Metadata& expected, std::bitset<object_blocks>& wanted,
            std::uint32_t first, std::span<char> out) const;

 private:
  File open(const char* folder, ObjectId object) const;
  void list(const char* folder);
  JournalStatus check_journal(bool is_external) const;
  void apply(ObjectId object, const Record& record, Copy& copy) const;

  std::filesystem::path directory_;
  File journal_file_;
  Journal journal_;
  JournalStatus status_ = JournalStatus::absent;
  std::vector<ObjectId> objects_;
};

}  // namespace sd::legacy
