// The bytes of a backup: zstd frames, each with a checksum (RFC 8878): `zstd -t` can test it and `zstd -d` show it.
// Inside:
//
//   "sheepdog backup 2\n"   a line of JSON (backup_header.hpp)   records and checkpoints   an end record
//   record:     u64 offset, u32 length, u8 kind (1 data follow, 2 zeros), the data   little-endian, offsets ascending
//   checkpoint: u64 0, u32 0, u8 3, the writer's running digest
//   end:        u64 number of records, u32 0, u8 0, the content digest, u32 CRC-32C of all bytes before it
//
// A full backup has one record for each object that is not all zeros. An incremental backup has the blocks that differ.
// The content digest (content_digest.hpp) covers the whole VDI as it must be after the restore, in both kinds.
//
// The first frame ends after the line of JSON. The others end with a checkpoint after the last record of an object. So
// a truncated backup is good up to the end of some frame, and can be resumed there.
//
// Version 1 is still read. It has no checkpoints, and its end record has neither digest nor CRC.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/backup/content_digest.hpp"

namespace sd::backup {

struct BackupRecord {
  std::uint64_t offset = 0;
  std::uint32_t length = 0;  // within one object
  std::string data;          // empty: zeros
};

// The end of a frame.
struct BackupPlace {
  std::uint64_t bytes = 0, records = 0;  // of the backup before it
  std::uint64_t offset = 0;              // of the first object of the disk that may be missing
  std::uint32_t crc = 0;
  ContentDigest digest;  // from the checkpoint
};

class BackupWriter {
 public:
  // `about`: one line. `from`: the file holds that much already.
  BackupWriter(int fd, int level, std::string_view about, const BackupPlace& from);
  ~BackupWriter();
  void data(std::uint64_t offset, std::string_view data);
  void zeros(std::uint64_t offset, std::uint64_t length);
  void end_of_object(const ContentDigest& running);
  void finish(const ContentDigest& contents);
  std::uint64_t written() const { return written_; }  // bytes, compressed

 private:
  struct Zstd;
  void record(std::uint64_t offset, std::uint32_t length, std::uint8_t kind);
  void put(std::string_view bytes, bool last = false);
  int fd_;
  std::unique_ptr<Zstd> zstd_;
  std::uint64_t records_ = 0, written_ = 0;
  std::uint64_t in_frame_ = 0;  // bytes, not compressed
  std::uint32_t crc_ = 0;
};

// Throws CommandError when the stream is damaged, cut off or no backup.
class BackupReader {
 public:
  explicit BackupReader(int fd);
  ~BackupReader();
  const std::string& about() const { return about_; }
  std::optional<BackupRecord> next();  // nothing: that was all, and all of it was whole
  void expect_end();                   // after the last record: throws if more follows, such as a second backup
  bool has_digest() const { return has_digest_; }          // false for version 1
  const ContentDigest& digest() const { return digest_; }  // valid after the last record
  // All records before it were handed out, and their checksums were right.
  const BackupPlace& verified() const { return verified_; }

 private:
  struct Zstd;
  std::string take(std::size_t bytes);
  std::string line();
  void read_end(std::uint64_t records);
  void fill();
  int fd_;
  std::unique_ptr<Zstd> zstd_;
  std::string ready_;  // decompressed ...
  std::size_t used_ = 0;
  std::string about_;
  std::uint64_t records_ = 0, end_ = 0, consumed_ = 0;
  std::uint32_t crc_ = 0;
  bool has_digest_ = false;
  ContentDigest digest_;  // of the last checkpoint, or of the end record
  BackupPlace verified_;
  bool over_ = false;  // the frame is complete, and its checksum right
};

}  // namespace sd::backup
