#include "runtime/bucket/archive_bucket.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <map>

#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

constexpr std::size_t max_listed_saves = 100'000;
constexpr std::size_t max_listed_contents = 1u << 28;  // a petabyte
constexpr std::size_t max_garbage = 1u << 21;          // 64 MB of hashes; the next deletion frees the rest
constexpr std::size_t parallel_deletes = 8;

class ArchiveBucket final : public ArchiveStorage {
 public:
  ArchiveBucket(const BucketAccess& access, ArchivePurpose purpose);

  const std::string& id() const override { return id_; }
  std::vector<std::string> saves() override;
  std::int64_t save_time(const std::string& name) override { return save_times_[name]; }
  std::optional<std::string> read_save(const std::string& name) override {
    if (name.empty() || name.contains('/')) return std::nullopt;
    return client_.get("saves/" + name, max_line_file_bytes);
  }
  void commit_save(const std::string& name, std::string_view line) override;
  void remove_save(const std::string& name) override;

  std::optional<std::string> read_content(const ContentHash& hash, std::size_t max_bytes) override {
    if (lock_) lock_->expect_held();  // a writer without its lease would work in vain
    return client_.get(content_path(hash), max_bytes);
  }
  void write_content(const ContentHash& hash, std::string_view file) override { client_.put(content_path(hash), file); }
  bool can_create() const override { return lock_->has_conditional_writes(); }
  bool create_content(const ContentHash& hash, std::string_view file) override {
    return client_.create(content_path(hash), file) == S3Client::Created::yes;
  }
  void list_contents(const ContentVisitor& visit) override;
  std::uint64_t remove_contents_except(const std::vector<ContentKey>& needed) override;

 private:
  bool read_id();
  void expect_empty();
  void lock(const BucketAccess& access, ArchivePurpose purpose);
  S3Fence* fence() { return lock_ ? lock_->fence() : nullptr; }

  S3Client client_;
  std::unique_ptr<BucketLock> lock_;  // null for reading
  std::string id_;
  std::map<std::string, std::int64_t> save_times_;
};

ArchiveBucket::ArchiveBucket(const BucketAccess& access, ArchivePurpose purpose)
    : client_(access.url, access.credentials,
              access.transport ? access.transport
                               : curl_transport(access.url.timeout_s, access.credentials.ca_file, access.exits_soon),
              access.cancel, access.reread_credentials) {
  const bool exists = read_id();
  if (!exists && purpose != ArchivePurpose::saving)
    throw CommandError(exit_code::missing, fmt::format("there is no archive in {}", access.url.text()));
  if (purpose == ArchivePurpose::reading) return;
  if (!exists) expect_empty();
  lock(access, purpose);
  if (exists || read_id()) return;
  const std::string header = new_archive_header();
  client_.put("archive", header, fence());
  id_ = archive_id(header, {});
}

void ArchiveBucket::lock(const BucketAccess& access, ArchivePurpose purpose) try {
  if (purpose == ArchivePurpose::removing && access.without_lock)
    BucketLock::expect_no_writer(client_);
  else
    lock_ = std::make_unique<BucketLock>(client_, access.notice);
} catch (const CommandError& error) {
  if (error.code != exit_code::full || purpose != ArchivePurpose::removing) throw;
  throw CommandError(error.code, fmt::format("{}, so it takes no lock; pause all schedules and saves that use this "
                                             "archive, then pass --without-lock",
                                             error.what()));
}

bool ArchiveBucket::read_id() {
  const auto header = client_.get("archive", max_line_file_bytes);
  if (header) id_ = archive_id(*header, client_.url().text() + "archive");
  return header.has_value();
}

// Another writer may be creating the archive at the same time.
void ArchiveBucket::expect_empty() {
  client_.list("", max_listed_saves, [&](const S3Object& object) {
    if (!object.key.starts_with("locks/") && id_.empty() && !read_id())
      throw CommandError(exit_code::failed,
                         fmt::format("{} is not empty and is not an archive; give a new prefix", client_.url().text()));
  });
}

std::vector<std::string> ArchiveBucket::saves() {
  std::vector<S3Object> objects;
  client_.list("saves/", max_listed_saves, [&](const S3Object& object) { objects.push_back(object); });
  std::ranges::stable_sort(objects, {}, &S3Object::modified);
  std::vector<std::string> names;
  for (S3Object& object : objects) {
    save_times_[object.key] = object.modified;
    if (!object.key.contains('/')) names.push_back(std::move(object.key));
  }
  return names;
}

void ArchiveBucket::commit_save(const std::string& name, std::string_view line) try {
  client_.put("saves/" + name, line, fence());
} catch (const CommandError& error) {
  if (lock_->fence()->unanswered == 0) throw;
  throw CommandError(error.code, fmt::format("{}; the save is either complete or absent", error.what()));
}

void ArchiveBucket::remove_save(const std::string& name) {
  client_.remove("saves/" + name, fence());
  if (read_save(name))
    throw CommandError(exit_code::failed, fmt::format("the endpoint still has the save '{}' after deleting it", name));
}

void ArchiveBucket::list_contents(const ContentVisitor& visit) {
  client_.list("contents/", max_listed_contents, [&](const S3Object& object) {
    const auto hash = hash_from(object.key.substr(object.key.find('/') + 1));
    if (hash && content_path(*hash) == "contents/" + object.key) visit(*hash, {object.size, object.modified});
  });
}

std::uint64_t ArchiveBucket::remove_contents_except(const std::vector<ContentKey>& needed) {
  std::vector<ContentHash> garbage;
  std::uint64_t bytes = 0;
  list_contents([&](const ContentHash& hash, const StoredFile& file) {
    if (garbage.size() == max_garbage || std::ranges::binary_search(needed, key_of(hash))) return;
    garbage.push_back(hash);
    bytes += file.bytes;
  });
  // Not DeleteObjects: its body could arrive after the lease has ended, and some servers lack it.
  std::atomic<std::size_t> next = 0;
  const auto work = [&] {
    try {
      for (std::size_t i = next++; i < garbage.size(); i = next++) client_.remove(content_path(garbage[i]), fence());
    } catch (...) {
      next = garbage.size();
      throw;
    }
  };
  std::vector<std::future<void>> workers(std::min(parallel_deletes, garbage.size()));
  for (auto& worker : workers) worker = std::async(std::launch::async, work);
  for (auto& worker : workers) worker.get();
  return bytes;
}

}  // namespace

std::unique_ptr<ArchiveStorage> open_archive_bucket(const BucketAccess& access, ArchivePurpose purpose) {
  return std::make_unique<ArchiveBucket>(access, purpose);
}

}  // namespace sd::backup
