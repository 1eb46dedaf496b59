// A store of contents. Each is there once, however often it was put there; saves of disks are made of them.
//
//   archive        "sheepdog archive 1", and the archive's own id
//   contents/ab/   contents by their SHA-256, in hexadecimal. Each file is a zstd frame with a checksum (RFC 8878), so
//                  `zstd -t` can test it. A skippable frame before it has the hash of other contents: then the rest is
//                  the exclusive or with those, since disks change in place, and little of an object at a time.
//   saves/NAME     the hash of the contents that say what was saved
//   new/, locks/   temporary files of the storage (archive_storage.hpp)
//
// A save is there when its file is; all that it needs was durable before. One process writes at a time, while others
// read.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/limits.hpp"
#include "runtime/backup/archive_storage.hpp"
#include "runtime/backup/file_io.hpp"

namespace sd::backup {

// Where bytes are. Zeros alone are nowhere, and have no hash.
struct Content {
  using Hash = ContentHash;
  Hash hash{};
  Hash base{};  // those from which the stored ones differ; zeros: they are stored as they are
  bool exists() const { return hash != Hash{}; }
  friend bool operator==(const Content&, const Content&) = default;
};
std::string to_text(const Content& content);
std::optional<Content> content_from(std::string_view text);

// Each function throws a CommandError if the archive is damaged or its storage fails.
class Archive {
 public:
  using Purpose = ArchivePurpose;
  // `level`: of zstd.
  explicit Archive(std::unique_ptr<ArchiveStorage> storage, int level = 1)
      : storage_(std::move(storage)), level_(level) {}
  Archive(const std::string& path, Purpose purpose, int level = 1);  // in a directory

  const std::string& id() const { return storage_->id(); }  // eight digits
  // The latest is the last one, unless somebody has touched the files.
  std::vector<std::string> saves() const { return storage_->saves(); }
  bool has(const std::string& save) const { return storage_->read_save(save).has_value(); }
  Content description(const std::string& save) const;

  static constexpr std::size_t max_content_bytes = 256u << 20;
  // The same bytes that were put there. More than `max_bytes` counts as damage.
  std::string get(const Content& content, std::size_t max_bytes = limits::object_size) const;
  // At most max_content_bytes. `like`: contents that may differ little. Several threads may call it at the same time.
  Content put(std::string_view bytes, const Content& like = {});
  // Whether the files of contents from an earlier save still exist. The first call lists the archive.
  bool still_has(const Content& content);
  std::uint64_t added() const { return added_; }  // bytes that this object has put on the disk
  // All that was put stays, and `save` is described by `description`.
  void keep(const std::string& save, const Content& description);

  void remove(const std::string& save) { storage_->remove_save(save); }
  // All contents but those whose hashes are in `needed`, which is in order. Returns how many bytes that gives back.
  std::uint64_t remove_others(const std::vector<Content::Hash>& needed) {
    return storage_->remove_contents_except(needed);
  }

 private:
  std::string load(const Content::Hash& hash, std::size_t max_bytes, bool may_have_base) const;
  std::optional<Content> find(const Content::Hash& hash, bool may_have_base = true) const;
  std::string compressed(std::string_view bytes, const Content::Hash& base) const;

  const std::unique_ptr<ArchiveStorage> storage_;
  const int level_;
  std::array<std::mutex, 256> putting_;  // by the first byte of the hash, so that equal contents are written once
  std::atomic<std::uint64_t> added_ = 0;
  std::optional<std::vector<std::uint64_t>> listed_;  // the first 8 bytes of each hash, sorted
};

// As wide as an offset.
inline constexpr std::uint64_t object_size = limits::object_size;

}  // namespace sd::backup
