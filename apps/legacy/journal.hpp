// The write-ahead journal of a node: two superblocks, then a circular area of batches. A batch is a header with
// records and block checksums, followed by the blocks. Each header names its position and links to the one before.
//
// Only the records are kept in memory; their blocks stay in the file.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "apps/legacy/file.hpp"
#include "apps/legacy/format.hpp"

namespace sd::legacy {

struct Record {
  enum class Kind : std::uint8_t {
    write,       // blocks [first, first + count) hold the payload
    zero,        // these blocks are unallocated
    begin_sync,  // recovery begins to overwrite the object
    chunk,       // from recovery: the blocks in `mask` hold the payload, the others are unallocated
    end_sync,    // recovery has finished; the payload is a metadata slot
    remove,
    repair,  // as write, without a new version
    lose,    // the blocks in `mask` have no good copy; the payload lists their checksums
  };
  Kind kind{};
  bool creates = false;  // the object did not exist before
  std::uint16_t first = 0, count = 0, mask = 0;
  Version version, previous;
  std::uint64_t batch = 0;          // sequence number
  std::uint64_t payload = 0;        // offset in the file
  std::vector<std::uint32_t> crcs;  // one for each block of the payload
};

struct Journal {
  std::uint64_t id = 0;
  std::uint64_t next_batch = 0;                     // the first that is not valid
  std::map<ObjectId, std::vector<Record>> records;  // since the last checkpoint, in order
  bool damaged = false;                             // `next_batch` had been synced, so acknowledged writes are missing
};

// Reads batches up to the first invalid one. Returns nothing if neither superblock is valid.
std::optional<Journal> scan_journal(const File& file);

}  // namespace sd::legacy
