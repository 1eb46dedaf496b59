#include "runtime/node/extent_device.hpp"

#include <blkid/blkid.h>
#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <type_traits>

#include "core/base/limits.hpp"
#include "runtime/secure/disk_key.hpp"

namespace sd::runtime {

namespace {

using Occasion = DriveOptions::Occasion;

// What libblkid finds, as the end of a sentence about the device. Empty if it finds nothing.
std::string probe_signature(int fd) {
  const std::unique_ptr<std::remove_pointer_t<blkid_probe>, void (*)(blkid_probe)> probe(::blkid_new_probe(),
                                                                                         ::blkid_free_probe);
  if (!probe || ::blkid_probe_set_device(probe.get(), fd, 0, 0) != 0) return "cannot be examined";
  ::blkid_probe_set_superblocks_flags(probe.get(), BLKID_SUBLKS_TYPE | BLKID_SUBLKS_USAGE | BLKID_SUBLKS_BADCSUM);
  ::blkid_probe_enable_partitions(probe.get(), 1);
  ::blkid_probe_set_partitions_flags(probe.get(), BLKID_PARTS_FORCE_GPT);
  const int result = ::blkid_do_fullprobe(probe.get());
  const auto value = [&](const char* name) {
    const char* text = nullptr;
    return std::string(::blkid_probe_lookup_value(probe.get(), name, &text, nullptr) == 0 ? text : "");
  };
  if (const std::string type = value("TYPE"); !type.empty())
    return fmt::format("holds a {} ({})", value("USAGE") == "filesystem" ? "file system" : "signature", type);
  if (const std::string type = value("PTTYPE"); !type.empty()) return "holds a partition table (" + type + ")";
  return result < 0 ? "cannot be examined" : "";
}

// libblkid does not align its reads, so they go through the page cache, which is dropped before and after.
std::string signature_of(const ExtentImage& image) {
  const int fd = image.fd(), flags = ::fcntl(fd, F_GETFL);
  ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  ::fcntl(fd, F_SETFL, flags & ~O_DIRECT);
  std::string found = probe_signature(fd);
  ::fcntl(fd, F_SETFL, flags);
  ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  const auto label = image.find_label();
  const bool is_own = found.ends_with("(PMBR)") && (label || label.error() != NoLabel::absent);
  return is_own ? "" : found;
}

// They include every signature, and the labels and the identity of a store.
std::string ends_of(const ExtentImage& image) {
  const std::uint64_t tail = std::max(image.size(), image_tail_bytes) - image_tail_bytes;
  return image.read({0, ExtentLabel().region(FileKind::journal)->offset}).value_or("unreadable") +
         image.read({tail / limits::block_size * limits::block_size, image_tail_bytes}).value_or("unreadable");
}

// Names these contents at this path, so it matches neither another device nor the store that replaces them.
std::string wipe_id_of(const ExtentImage& image) {
  const std::string bytes = fmt::format("{} {} ", image.path(), image.size()) + ends_of(image);
  return fmt::format("{:016x}", fnv1a(bytes.data(), bytes.size()));
}

// True: it holds a store, now loaded, that may be this node's. False: it is unused. The error says what else it holds.
std::expected<bool, std::string> examine_device(ExtentImage& image, Occasion occasion) {
  const auto label = image.find_label();
  if (const std::string found = signature_of(image); !found.empty()) return std::unexpected(image.path() + " " + found);
  if (!label && label.error() == NoLabel::absent) {
    // The name in the configuration may have passed to another device, or both labels may be overwritten.
    if (occasion == Occasion::restart && ends_of(image).find_first_not_of('\0') != std::string::npos)
      return std::unexpected(image.path() + " holds unknown data");
    return false;
  }
  if (auto ok = image.load(); !ok) return std::unexpected(ok.error());
  if (image.is_blank(FileKind::identity)) {
    if (image.is_blank(FileKind::journal)) return false;
    return std::unexpected(image.path() + " holds an extent store that has lost its identity");
  }
  if (occasion == Occasion::first_start)
    return std::unexpected(image.path() +
                           " holds the store of another node, unless this node's data directory is not mounted or lost "
                           "(--rebuild-directory)");
  return true;
}

// The error tells the operator how to permit it.
std::expected<void, std::string> may_wipe(const ExtentImage& image, const DriveOptions& options) {
  if (options.wipe) return {};
  const auto label = image.find_label();
  const bool may_be_own = options.occasion == Occasion::restart && (label || label.error() != NoLabel::absent);
  if (may_be_own || options.occasion == Occasion::plug) return std::unexpected("run `dog node md plug --wipe`");
  const std::string id = wipe_id_of(image);
  if (std::ranges::count(options.wipe_ids, id) == 0) return std::unexpected("start with --wipe " + id);
  return {};
}

std::expected<void, std::string> format_device(ExtentImage& image, const DriveOptions& options) {
  if (options.disk_key.empty()) return image.format(options.journal_bytes, "");
  const auto key = secure::draw_data_key();
  if (!key) return std::unexpected(key.error());
  auto wrapped = secure::wrap_data_key(**key, options.disk_key);
  if (!wrapped) return std::unexpected(wrapped.error());
  return image.format(options.journal_bytes, std::move(*wrapped));
}

}  // namespace

std::expected<Drive, std::string> open_extent_device(const std::string& path, const DriveOptions& options,
                                                     const Log& log) {
  auto opened = ExtentImage::open(path, ExtentImage::Access::write, options.timeout);
  if (!opened) return std::unexpected(opened.error());
  ExtentImage& image = **opened;
  const auto has_store = examine_device(image, options.occasion);
  if (options.occasion == Occasion::salvage && !has_store.value_or(false))
    return std::unexpected(has_store ? path + " holds no store" : has_store.error());
  if (!has_store)
    if (auto ok = may_wipe(image, options); !ok)
      return std::unexpected(fmt::format("{}; to destroy its contents, {}", has_store.error(), ok.error()));
  if (options.wipe || !has_store.value_or(false)) {
    if (auto ok = format_device(image, options); !ok) return std::unexpected(ok.error());
    log.info(fmt::format("created an extent store of {} MiB on {}{}", image.size() >> 20, path,
                         has_store.value_or(true) ? ", which was wiped" : ""));
  }
  auto key = open_device_key(image, options.disk_key);
  if (!key) return std::unexpected(key.error());
  return Drive{nullptr, std::move(*key), std::move(*opened)};
}

std::expected<DeviceContents, std::string> contents_of_device(const std::string& path) {
  const auto opened = ExtentImage::open(path, ExtentImage::Access::read);
  if (!opened) return std::unexpected(opened.error());
  ExtentImage& image = **opened;
  if (image.size() < min_image_bytes)
    return std::unexpected(fmt::format("{} has {} MiB, and an extent store needs 128 MiB", path, image.size() >> 20));
  const auto has_store = examine_device(image, Occasion::restart);
  return DeviceContents{
      image.size(), !has_store   ? has_store.error()
                    : *has_store ? path + " holds the store of a node, whose data can be recovered (docs/disasters.md)"
                                 : ""};
}

std::expected<std::shared_ptr<const secure::DataKey>, std::string> open_device_key(const ExtentImage& image,
                                                                                   const std::string& disk_key) {
  const std::string& wrapped = image.label().wrapped_key;
  if (wrapped.empty() && disk_key.empty()) return nullptr;
  if (wrapped.empty()) return std::unexpected(image.path() + " is not encrypted and cannot be encrypted in place");
  if (disk_key.empty()) return std::unexpected(image.path() + " is encrypted: pass its key file with --disk-key");
  return secure::unwrap_data_key(wrapped, disk_key, image.path(), "the key in the label");
}

std::expected<void, std::string> change_device_key(const std::string& path, const std::string& old_key,
                                                   const std::string& new_key) {
  const auto opened = ExtentImage::open(path, ExtentImage::Access::write, DriveOptions().timeout);
  if (!opened) return std::unexpected(opened.error());
  ExtentImage& image = **opened;
  if (const std::string found = signature_of(image); !found.empty()) return std::unexpected(path + " " + found);
  if (auto ok = image.load(); !ok) return ok;
  const auto key = open_device_key(image, old_key);
  if (!key || !*key) return std::unexpected(key ? path + " is not encrypted" : key.error());
  auto wrapped = secure::wrap_data_key(**key, new_key);
  if (!wrapped) return std::unexpected(wrapped.error());
  if (auto ok =
          image.write_label({image.label().id, image.label().sizes, std::move(*wrapped), image.label().has_signature});
      !ok)
    return std::unexpected(ok.error() + "; keep both keys until a later change succeeds");
  return {};
}

}  // namespace sd::runtime
