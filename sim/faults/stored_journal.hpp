// The journal on a simulated drive, for faults that aim at it.
#pragma once
#include "core/store/journal.hpp"
#include "sim/machines/disk.hpp"

namespace sd::sim {

struct StoredJournal {
  struct Batch {
    std::uint64_t offset = 0;  // in the file
    journal::Header header;
    journal::Batch contents;  // without the payload
  };

  StoredJournal(const SimDisk& disk, std::uint8_t drive);
  // The offsets of both superblocks, and of each block of the batches that a later one calls durable. Damage to other
  // batches cannot be told from a torn write.
  std::vector<std::uint64_t> confirmed_blocks() const;
  // Whether replay would leave this block of an object's file with another checksum.
  bool replaces(ObjectKey key, std::uint64_t block, std::uint32_t crc) const;

  FileId file;
  journal::Super super;        // zeros if there is none
  std::vector<Batch> batches;  // from the tail on
};

}  // namespace sd::sim
