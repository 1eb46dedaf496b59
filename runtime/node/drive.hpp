// Opens a drive of a node, which is a directory or a block device, and creates its store if it has none. A drive with
// a file store never becomes an extent store or the reverse. Every error is a sentence for the user.
#pragma once
#include <chrono>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/api/drive_setup.hpp"
#include "runtime/node/boot_mark.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/node/extent_image.hpp"
#include "runtime/node/file_system.hpp"

namespace sd::runtime {

struct DriveOptions {
  std::optional<StoreLayout> layout = {};    // of a directory; nothing: its own, or the cluster's
  std::uint64_t image_bytes = 0;             // of an extent store in a directory; 0: its own, or by the free space
  std::uint64_t journal_bytes = 256u << 20;  // of a new extent store
  std::string disk_key = {};                 // the key file; empty: no encryption
  enum class Occasion : std::uint8_t { first_start, restart, plug, salvage } occasion = Occasion::restart;
  bool wipe = false;                    // whatever the drive holds
  bool takes_whole = false;             // a new extent store in a directory fills a file system that holds nothing else
  std::uint32_t keep_free_percent = 0;  // of a file system, for others
  std::vector<std::string> wipe_ids = {};                       // only the contents that a refusal has named so
  std::chrono::milliseconds timeout = std::chrono::seconds(5);  // for another process to release the drive
};

// See DriveCheck.
struct DriveState {
  bool is_gone = false;
  std::optional<UsableSpace> space;  // nothing: not known this time
  StoreLayout layout = StoreLayout::plain;
  ExtentDrive extents;
};

inline constexpr const char* drive_does_not_respond = "it does not respond";

struct Drive {
  std::shared_ptr<DataDirectory> directory = {};  // null: a device
  std::shared_ptr<const secure::DataKey> key = {};
  std::shared_ptr<ExtentImage> image = {};  // null: a file store
  // As open_data_drive has found them.
  std::string real_path = {};
  Attachment attachment = 0;
  DriveState state = {};
  std::string serial = {};

  const std::string& path() const { return directory ? directory->path() : image->path(); }
};

// A block device, or the name of one that is missing.
bool names_device(const std::string& path);

// The node's options, changed as a request to plug `path` asks.
std::expected<DriveOptions, std::string> plug_options(const std::string& path, const client::DriveSetup& setup,
                                                      DriveOptions options);

std::expected<Drive, std::string> open_data_drive(const std::string& path, const DriveOptions& options, const Log& log);

// Prepares the store in a locked directory. Returns its image, or null for a file store.
std::expected<std::shared_ptr<ExtentImage>, std::string> open_store(const std::string& directory,
                                                                    const std::string& journal_directory,
                                                                    const DriveOptions& options, const Log& log);

// The size of the extent image that the drive has or would get. Nothing for a file store.
std::optional<std::uint64_t> image_size_of(const std::string& path, const DriveOptions& options);

// Lets the label name the space that the image has gained, if any.
std::expected<void, std::string> take_new_space(ExtentImage& image, const Log& log);

}  // namespace sd::runtime
