// The blocks of a cache (block_cache.hpp) in a file on a fast disk: place n is the n-th block of it.
//
// Nothing is believed of the file. It is never synced, means nothing after a restart, and each block is compared with a
// checksum that stays in memory. A read ends within about half a second, if without data: a cache that hangs must not
// hold up guests. After an error of its disk the file is not used any more.
#pragma once
#include <span>
#include <string>
#include <vector>

#include "core/base/payload.hpp"
#include "core/base/slot_table.hpp"
#include "core/base/time.hpp"
#include "core/file_io/disk.hpp"

namespace sd {

class CacheFile {
 public:
  static constexpr std::uint64_t disk_tag = 0x05ull << 56;  // in the top byte of its operations' tags

  struct Block {
    std::size_t place = 0;
    std::uint32_t crc = 0;
    std::uint32_t offset = 0, length = 0;  // the part of it that is wanted
  };
  struct Answer {
    Vid vid = 0;
    std::uint64_t read = 0;
    Payload data;  // empty: ask the members
  };
  struct Effects {
    std::vector<DiskOp> disk;
    std::vector<Answer> answers;
    std::vector<std::string> notices;
  };

  CacheFile(std::size_t places, BufferPool& pool) : pool_(pool), users_(places) {}

  // One block. False: not now; the place keeps what it has.
  bool write(std::size_t place, std::span<const std::byte> data);
  // The number that its answer will have; 0: not now.
  std::uint64_t read(Vid vid, std::span<const Block> blocks);
  void on_disk(DiskDone&& done);
  void tick(Time now);  // some times a second
  // For its owner to perform and to empty.
  Effects& effects() { return effects_; }

 private:
  static constexpr std::uint8_t being_written = UINT8_MAX;
  struct Transfer {
    Block block;
    std::uint64_t read = 0;  // 0: it is a write
    std::size_t part = 0;
    Time began = 0;
    bool under_way = false;
  };
  struct Read {
    Vid vid = 0;
    std::size_t left = 0;
    Payload data;
  };

  bool takes(std::size_t transfers) const;
  DiskOp& start(DiskOp::Kind kind, const Block& block, std::uint64_t read, std::size_t part);
  void answer(std::uint64_t read, bool whole);

  BufferPool& pool_;
  std::vector<std::uint8_t> users_;  // of each place: how many read it, or being_written
  std::vector<Transfer> transfers_;  // by tag
  std::vector<std::size_t> unused_;  // of those
  SlotTable<Read> reads_;
  Time now_ = 0;  // of the last tick
  bool stalled_ = false, failed_ = false;
  Effects effects_;
};

}  // namespace sd
