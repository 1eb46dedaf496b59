// A store of contents. Each is there once, however often it was put there; saves of disks are made of them.
//
//   archive        "sheepdog archive 1", and the archive's own id
//   contents/ab/   contents by their hash, in hexadecimal: whole, or as changes to other contents (content_file.hpp).
//                  `zstd -t` can test each file.
//   saves/NAME     the hash of the contents that say what was saved
//   new/, locks/   temporary files of the storage (archive_storage.hpp)
//
// A save is there when its file is; all that it needs was durable before. One process writes at a time, while others
// read.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/limits.hpp"
#include "runtime/backup/archive_storage.hpp"
#include "runtime/backup/content_file.hpp"
#include "runtime/backup/file_io.hpp"

namespace sd::backup {

// Where bytes are. Zeros alone are nowhere, and have no hash.
struct Content {
  using Hash = ContentHash;
  Hash hash{};
  Hash base{};  // those from which the stored ones differ; zeros: they are stored as they are
  static constexpr std::size_t max_deeper = 30;
  std::vector<ContentKey> deeper{};       // the base's base, and so on
  std::uint32_t stored_bytes = 0;         // of all these files; 0: unknown
  std::vector<ContentKey> files() const;  // its own first
  bool exists() const { return hash != Hash{}; }
  friend bool operator==(const Content&, const Content&) = default;
};
std::string to_text(const Content& content);
std::optional<Content> content_from(std::string_view text);

// Which contents of an earlier save are read, although their files are listed with the expected size.
struct Scrutiny {
  static constexpr std::int64_t default_period_s = 30 * 86'400;
  std::int64_t saved_at = INT64_MAX;  // files that changed after this ArchiveStorage::save_time
  // Each content is due at one moment of the period. These are the moments after `from_s`, up to `to_s`.
  std::int64_t from_s = 0, to_s = 0, period_s = default_period_s;
  bool is_due(ContentKey key) const;
};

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
  std::int64_t save_time(const std::string& save) const { return storage_->save_time(save); }
  bool has(const std::string& save) const { return storage_->read_save(save).has_value(); }
  Content description(const std::string& save) const;

  static constexpr std::size_t max_content_bytes = 256u << 20;
  static constexpr std::size_t max_base_bytes = 24u << 20;  // an object or a page
  // The same bytes that were put there. More than `max_bytes` counts as damage.
  std::string get(const Content& content, std::size_t max_bytes = limits::object_size) const;
  // At most max_content_bytes. `like`: contents that may differ little. Several threads may call it at the same time.
  // Without `chains`, the result needs at most two files, which is all that to_text and level 4 can describe.
  Content put(std::string_view bytes, const Content& like = {}, bool chains = false);
  // Stores the changes to an object of `length` bytes without reading it. `before` comes from this object. Nothing if
  // put() must store the object instead. Several threads may call these two at the same time.
  std::optional<Content> put_patch(const Content& before, Patch patch, std::size_t length);
  // Stores the object for which a damaged patch stood, which repairs the saves that use it.
  Content replace_patch(const Content::Hash& name, std::string_view bytes);
  // For contents from an earlier save: how each is stored now, or nothing if it is damaged. The first call lists the
  // archive.
  std::vector<std::optional<Content>> inspect(const std::vector<Content>& contents, const Scrutiny& scrutiny);
  // inspect() reads these contents whatever the listing says, and put() stores them whole.
  void distrust(const Content::Hash& hash);
  // Reads it, unless this object has done so.
  std::optional<Content> verify(const Content::Hash& hash, std::size_t max_bytes = max_base_bytes) const;
  std::uint64_t added() const { return added_; }  // bytes that this object has put on the disk
  // All that was put stays, and `save` is described by `description`.
  void keep(const std::string& save, const Content& description);

  void remove(const std::string& save) { storage_->remove_save(save); }
  // All contents but those in `needed`, which is in order. Returns how many bytes that gives back.
  std::uint64_t remove_others(const std::vector<ContentKey>& needed) {
    known_.clear();
    listed_.reset();
    return storage_->remove_contents_except(needed);
  }

 private:
  struct Link {
    Content::Hash hash{};
    std::uint32_t generation = 0;  // changes since whole contents
    std::size_t file_bytes = 0;
  };
  using Chain = std::vector<Link>;  // ends with whole contents
  struct Loaded {
    std::string bytes;
    Chain chain;
  };
  struct Listed {
    ContentKey key = 0;
    ArchiveStorage::StoredFile file;
  };

  std::string read_file(const Content::Hash& hash, std::size_t max_bytes) const;
  std::string resolve(const Content::Hash& hash, std::size_t max_bytes, Chain& chain, bool verifies) const;
  Loaded load(const Content::Hash& hash, std::size_t max_bytes) const;
  Content remember(const Chain& chain) const;
  std::optional<Chain> verified(const Content::Hash& hash, std::size_t max_bytes) const;
  std::optional<Content> find(const Content::Hash& hash, std::size_t max_bytes, bool chains) const;
  std::string compressed(std::string_view bytes) const;
  std::string difference(std::string_view bytes, const Content& like, bool chains, Chain& chain) const;
  const Listed* find_listed(ContentKey key) const;
  std::optional<Content> as_listed(Content content, const Scrutiny& scrutiny) const;

  const std::unique_ptr<ArchiveStorage> storage_;
  const int level_;
  std::array<std::mutex, 256> putting_;  // by the first byte of the hash, so that equal contents are written once
  std::atomic<std::uint64_t> added_ = 0;
  std::optional<std::vector<Listed>> listed_;  // sorted
  std::set<ContentKey> distrusted_;            // does not change while put() runs
  mutable std::mutex known_mutex_;
  mutable std::map<Content::Hash, Chain> known_;  // read or written by this object, recently
};

// As wide as an offset.
inline constexpr std::uint64_t object_size = limits::object_size;

}  // namespace sd::backup
