// A block device or a preallocated file that holds an extent store: one descriptor, opened exclusively and, where the
// file system allows it, with O_DIRECT. The kernel keeps the claim until the last write of a killed process has ended.
//
// Calls block. Errors that are strings are sentences for the user. After the setup any thread may use the image, but
// only one may use the label or let it grow.
#pragma once
#include <atomic>
#include <chrono>
#include <expected>
#include <memory>
#include <mutex>
#include <string>

#include "runtime/node/extent_label.hpp"
#include "runtime/node/file_cache.hpp"

namespace sd::runtime {

bool is_block_device(const std::string& path);

class ExtentImage {
 public:
  enum class Access : std::uint8_t { read, write };
  // Waits up to `timeout` for another user to close it. Continue with `load` or `format`.
  static std::expected<std::shared_ptr<ExtentImage>, std::string> open(const std::string& path, Access access,
                                                                       std::chrono::milliseconds timeout = {});

  // --- Setup

  // The first valid copy.
  std::expected<ExtentLabel, NoLabel> find_label() const;
  std::expected<void, std::string> load();
  // Destroys the contents. After a crash the image is either complete or has no label.
  std::expected<void, std::string> format(std::uint64_t journal_bytes, std::string wrapped_key);
  // Writes and syncs, one at a time, the copies that differ from `label`. Returns how many did.
  std::expected<unsigned, std::string> write_label(const ExtentLabel& label);
  // Gives the file `extents` the space that the image has gained. Returns false if there is none. After a crash each
  // label is the old one or the new one.
  std::expected<bool, std::string> grow();
  // In multiples of 4096, and not decrypted. Short at the end of the image; nothing after an error.
  std::optional<std::string> read(Region range) const;
  // The start of this file was never written.
  bool is_blank(FileKind kind) const;

  // --- Use

  const std::string& path() const { return path_; }
  const ExtentLabel& label() const { return label_; }
  std::optional<Region> region(FileKind kind) const;  // as the label has it, for any thread
  int fd() const { return file_.fd; }
  std::uint64_t size() const;
  bool is_device() const { return device_; }
  bool is_direct() const { return direct_; }
  // Of the address and length of each buffer; a power of two, at most 4096.
  std::size_t alignment() const { return alignment_; }
  // The device was removed, or the file was deleted, replaced or truncated.
  bool is_gone() const;

  // These return 0 or an errno value. The kernel reports a lost write to one sync only, whichever region it was in. So
  // syncs run one at a time, and all fail once one has.
  int sync();
  // A new open file, or -1. The kernel reports a lost write to each open file, so its syncs need no lock.
  int open_for_syncs() const;
  // The result of a sync of such a file.
  int note_sync(int error);
  int discard(Region range);
  bool can_discard() const { return discards_; }

  // False for a device without a volatile cache, where a direct write is durable when it completes.
  // Each call reads the setting, since an operator can change it.
  bool needs_sync();

 private:
  int claim(Access access);
  void set_label(ExtentLabel label);
  std::expected<void, std::string> write(Region range, std::string_view start = {});
  std::expected<void, std::string> commit();
  Region tail_of(const ExtentLabel& label) const;

  std::string path_;
  OpenFile file_, cache_setting_;
  ExtentLabel label_;
  std::atomic<std::uint64_t> journal_bytes_{0}, extent_bytes_{0};  // of label_
  bool device_ = false, direct_ = false;
  std::size_t alignment_ = 1;
  std::atomic<bool> discards_{false};
  std::mutex sync_mutex_;
  std::atomic<int> sync_error_{0};
  std::atomic<bool> writes_through_{false};  // so far
};

}  // namespace sd::runtime
