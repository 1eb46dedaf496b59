// Where the files of an archive are kept: a directory (archive_directory.hpp) or a bucket (runtime/bucket). Both have
// the layout of archive.hpp, so a copy of one is valid as the other.
#pragma once
#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::backup {

using ContentHash = std::array<char, 32>;
// The first 8 bytes of a hash. A collision only keeps an unused file, or causes a needless verification.
using ContentKey = std::uint64_t;
ContentKey key_of(const ContentHash& hash);

enum class ArchivePurpose : std::uint8_t { reading, saving, removing };

// An open archive. Unless it is open for reading, it excludes all other writers. Failures are thrown as CommandError.
// Several threads may read and write contents at the same time, but only one may write a given hash.
class ArchiveStorage {
 public:
  virtual ~ArchiveStorage() = default;

  virtual const std::string& id() const = 0;

  // All saves, by modification time. Throws rather than return only some.
  virtual std::vector<std::string> saves() = 0;
  // When a save that saves() has returned was written, comparable with StoredFile::modified.
  virtual std::int64_t save_time(const std::string& name) = 0;
  // At most max_line_file_bytes of the file. Nothing if it does not exist.
  virtual std::optional<std::string> read_save(const std::string& name) = 0;
  // Makes all written contents durable, and then the save.
  virtual void commit_save(const std::string& name, std::string_view line) = 0;
  virtual void remove_save(const std::string& name) = 0;

  // The first `max_bytes` of the file. Nothing if it does not exist.
  virtual std::optional<std::string> read_content(const ContentHash& hash, std::size_t max_bytes) = 0;
  // Replaces an existing file.
  virtual void write_content(const ContentHash& hash, std::string_view file) = 0;
  // Whether create_content may be called.
  virtual bool can_create() const = 0;
  // Never replaces a file, however late it takes effect. False if the file exists.
  virtual bool create_content(const ContentHash& hash, std::string_view file) = 0;
  // Visits the committed contents.
  struct StoredFile {
    std::uint64_t bytes = 0;
    std::int64_t modified = 0;
  };
  using ContentVisitor = std::function<void(const ContentHash&, const StoredFile&)>;
  virtual void list_contents(const ContentVisitor& visit) = 0;
  // `needed` is sorted. Returns the bytes freed.
  virtual std::uint64_t remove_contents_except(const std::vector<ContentKey>& needed) = 0;
};

inline constexpr std::size_t max_line_file_bytes = 256;  // the file "archive", and those in saves/

std::string hash_text(const ContentHash& hash);
std::optional<ContentHash> hash_from(std::string_view text);
std::string content_path(const ContentHash& hash);  // "contents/ab/ab..."

// The file "archive", with a random id.
std::string new_archive_header();
// Throws if `header` is not such a file. `path` is for the message.
std::string archive_id(std::string_view header, const std::string& path);

}  // namespace sd::backup
