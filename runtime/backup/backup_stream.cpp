#include "runtime/backup/backup_stream.hpp"

#include <fmt/format.h>
#include <unistd.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <cerrno>
#include <cstring>
#include <vector>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/limits.hpp"
#include "runtime/backup/backup_header.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/backup/file_io.hpp"

namespace sd::backup {

namespace {
constexpr std::string_view backup_magic = "sheepdog backup 2\n", version_1_magic = "sheepdog backup 1\n";
constexpr std::string_view no_backup = "it is not a dog backup";
constexpr std::size_t record_bytes = 13;
constexpr int max_window_log = 27;                // 128 MiB: the most memory that a frame may demand
constexpr std::uint64_t frame_bytes = 16u << 20;  // twice the window of the highest level
enum RecordKind : std::uint8_t { end = 0, data_follow = 1, zeros_only = 2, checkpoint = 3 };

CommandError damaged(std::string_view why) {
  return {exit_code::failed, fmt::format("the backup cannot be used: {}", why)};
}
}  // namespace

// --- Writing

struct BackupWriter::Zstd {
  ZSTD_CCtx* context = ZSTD_createCCtx();
  std::vector<char> out = std::vector<char>(ZSTD_CStreamOutSize());
  ~Zstd() { ZSTD_freeCCtx(context); }
};

BackupWriter::BackupWriter(int fd, int level, std::string_view about, const BackupPlace& from)
    : fd_(fd), zstd_(std::make_unique<Zstd>()), records_(from.records), written_(from.bytes), crc_(from.crc) {
  ZSTD_CCtx_setParameter(zstd_->context, ZSTD_c_compressionLevel, level);
  ZSTD_CCtx_setParameter(zstd_->context, ZSTD_c_checksumFlag, 1);
  if (from.bytes > 0) return;
  put(backup_magic);
  put(about);
  put("\n", true);
}

BackupWriter::~BackupWriter() = default;

void BackupWriter::put(std::string_view bytes, bool last) {
  in_frame_ = last ? 0 : in_frame_ + bytes.size();
  crc_ = crc32c(bytes.data(), bytes.size(), crc_);
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  for (std::size_t left = 1; in.pos < in.size || (last && left > 0);) {
    ZSTD_outBuffer out{zstd_->out.data(), zstd_->out.size(), 0};
    left = ZSTD_compressStream2(zstd_->context, &out, &in, last ? ZSTD_e_end : ZSTD_e_continue);
    if (ZSTD_isError(left) != 0) throw CommandError(exit_code::system, "zstd compression failed");
    written_ += out.pos;
    write_fully(fd_, {zstd_->out.data(), out.pos});
  }
}

void BackupWriter::record(std::uint64_t offset, std::uint32_t length, std::uint8_t kind) {
  std::string bytes;
  Writer writer(bytes);
  writer.u64(offset);
  writer.u32(length);
  writer.u8(kind);
  put(bytes);
  if (kind != checkpoint) ++records_;
}

void BackupWriter::data(std::uint64_t offset, std::string_view data) {
  record(offset, static_cast<std::uint32_t>(data.size()), data_follow);
  put(data);
}

void BackupWriter::zeros(std::uint64_t offset, std::uint64_t length) {
  for (std::uint64_t end = offset + length; offset < end; offset += step(offset, end))
    record(offset, static_cast<std::uint32_t>(step(offset, end)), zeros_only);
}

void BackupWriter::end_of_object(const ContentDigest& running) {
  if (in_frame_ < frame_bytes) return;
  record(0, 0, checkpoint);
  put(running.bytes(), true);
}

void BackupWriter::finish(const ContentDigest& contents) {
  record(records_, 0, RecordKind::end);
  put(contents.bytes());
  std::string crc;
  Writer(crc).u32(crc_);
  put(crc, true);
}

// --- Reading

struct BackupReader::Zstd {
  ZSTD_DCtx* context = ZSTD_createDCtx();
  std::vector<char> bytes = std::vector<char>(1u << 20);
  ZSTD_inBuffer in{bytes.data(), 0, 0};
  ~Zstd() { ZSTD_freeDCtx(context); }
};

BackupReader::BackupReader(int fd) : fd_(fd), zstd_(std::make_unique<Zstd>()) {
  ZSTD_DCtx_setParameter(zstd_->context, ZSTD_d_windowLogMax, max_window_log);
  const std::string magic = take(backup_magic.size());
  has_digest_ = magic == backup_magic;
  if (!has_digest_ && magic != version_1_magic)
    throw damaged(magic.starts_with("sheepdog backup ") ? "a newer version of dog wrote it" : no_backup);
  about_ = line();
}

BackupReader::~BackupReader() = default;

// More bytes into `ready_`, up to the end of a frame at most.
void BackupReader::fill() {
  ready_.erase(0, std::exchange(used_, 0));
  ZSTD_inBuffer& in = zstd_->in;
  if (in.pos == in.size) {
    in.size = read_fully(fd_, zstd_->bytes.data(), zstd_->bytes.size());
    in.pos = 0;
    if (in.size == 0) throw damaged("it is truncated");
  }
  const std::size_t have = ready_.size(), before = in.pos;
  ready_.resize(have + ZSTD_DStreamOutSize());
  ZSTD_outBuffer out{ready_.data() + have, ready_.size() - have, 0};
  const std::size_t left = ZSTD_decompressStream(zstd_->context, &out, &in);
  ready_.resize(have + out.pos);
  if (ZSTD_isError(left) != 0)
    throw damaged(ZSTD_getErrorCode(left) == ZSTD_error_prefix_unknown && consumed_ == 0 ? no_backup
                                                                                         : ZSTD_getErrorName(left));
  over_ = left == 0;
  consumed_ += in.pos - before;
}

std::string BackupReader::take(std::size_t bytes) {
  while (ready_.size() - used_ < bytes) fill();
  std::string taken = ready_.substr(used_, bytes);
  used_ += bytes;
  crc_ = crc32c(taken.data(), taken.size(), crc_);
  return taken;
}

std::string BackupReader::line() {
  std::string text;
  for (std::string c = take(1); c != "\n"; c = take(1)) {
    text += c;
    if (text.size() > max_backup_header_bytes) throw damaged("its header is too long");
  }
  return text;
}

void BackupReader::read_end(std::uint64_t records) {
  if (has_digest_) {
    digest_ = ContentDigest::from_bytes(take(ContentDigest::size));
    const std::uint32_t expected = crc_;
    if (Reader(take(sizeof expected)).u32() != expected) throw damaged("checksum mismatch");
  }
  while (!over_ && used_ == ready_.size()) fill();  // the frame's checksum comes last
  if (records != records_ || used_ != ready_.size()) throw damaged("records are missing");
}

std::optional<BackupRecord> BackupReader::next() {
  constexpr std::uint64_t object = limits::object_size;
  // A backup that was compressed again has frames that end anywhere. Only the writer's own are places to resume.
  for (bool resumable = !has_digest_ || records_ == 0;; resumable = true) {
    for (; used_ == ready_.size(); fill())
      if (over_ && resumable) verified_ = {consumed_, records_, (end_ + object - 1) / object * object, crc_, digest_};
    const std::string head = take(record_bytes);
    Reader reader(head);
    BackupRecord record;
    record.offset = reader.u64();
    record.length = reader.u32();
    const std::uint8_t kind = reader.u8();
    if (kind == RecordKind::end) {
      read_end(record.offset);
      return std::nullopt;
    }
    if (kind == checkpoint && has_digest_ && !resumable) {
      digest_ = ContentDigest::from_bytes(take(ContentDigest::size));
      continue;
    }
    const bool ordered = record.offset >= end_ && record.offset <= limits::max_vdi_size;
    if (kind > zeros_only || record.length == 0 || record.offset % object + record.length > object || !ordered)
      throw damaged("a record is invalid");
    if (kind == data_follow) record.data = take(record.length);
    end_ = record.offset + record.length;
    ++records_;
    return record;
  }
}

void BackupReader::expect_end() {
  char more = 0;
  if (zstd_->in.pos < zstd_->in.size || read_fully(fd_, &more, 1) > 0)
    throw damaged("it has trailing data; restore concatenated backups one at a time");
}

}  // namespace sd::backup
