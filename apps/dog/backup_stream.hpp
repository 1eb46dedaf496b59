// The bytes of a backup: zstd frames, each with a checksum (RFC 8878): `zstd -t` can test it and `zstd -d` show it.
// Inside:
//
//   "sheepdog backup 1\n"   a line of JSON about the disk   records   an end record
//   record: u64 offset, u32 length, u8 kind (1 data follow, 2 zeros), the data       little-endian, offsets ascending
//   end:    u64 number of records, u32 0, u8 0
//
// A full backup leaves out what is zeros; one of changes names zeros.
//
// The first frame ends behind the line of JSON. The others end behind the last record of an object. So a backup that
// was cut off is good up to the end of some frame, and can be continued there.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace sd::dog {

struct BackupRecord {
  std::uint64_t offset = 0;
  std::uint32_t length = 0;  // at most one object
  std::string data;          // empty: zeros
};

// The end of a frame.
struct BackupPlace {
  std::uint64_t bytes = 0, records = 0;  // of the backup before it
  std::uint64_t offset = 0;              // of the first object of the disk that may be missing
};

class BackupWriter {
 public:
  // `about`: one line. `from`: the file holds that much already.
  BackupWriter(int fd, int level, std::string_view about, const BackupPlace& from);
  ~BackupWriter();
  void data(std::uint64_t offset, std::string_view data);
  void zeros(std::uint64_t offset, std::uint64_t length);
  void end_of_object();
  void finish();
  std::uint64_t written() const { return written_; }  // bytes, compressed

 private:
  struct Zstd;
  void record(std::uint64_t offset, std::uint32_t length, std::uint8_t kind);
  void put(std::string_view bytes, bool last = false);
  int fd_;
  std::unique_ptr<Zstd> zstd_;
  std::uint64_t records_ = 0, written_ = 0;
  std::uint64_t in_frame_ = 0;  // bytes, not compressed
};

// Throws CommandError when the stream is damaged, cut off or no backup.
class BackupReader {
 public:
  explicit BackupReader(int fd);
  ~BackupReader();
  const std::string& about() const { return about_; }
  std::optional<BackupRecord> next();  // nothing: that was all, and all of it was whole
  void expect_end();                   // after the last record: throws if more follows, such as a second backup
  // All records before it were handed out, and their checksums were right.
  const BackupPlace& verified() const { return verified_; }

 private:
  struct Zstd;
  std::string take(std::size_t bytes);
  std::string line();
  void fill();
  int fd_;
  std::unique_ptr<Zstd> zstd_;
  std::string ready_;  // decompressed ...
  std::size_t used_ = 0;
  std::string about_;
  std::uint64_t records_ = 0, end_ = 0, consumed_ = 0;
  BackupPlace verified_;
  bool over_ = false;  // the frame is complete, and its checksum right
};

}  // namespace sd::dog
