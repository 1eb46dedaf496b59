#include "runtime/node/drive.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "runtime/node/block_devices.hpp"
#include "runtime/node/drive_check.hpp"
#include "runtime/node/extent_device.hpp"
#include "runtime/node/extent_directory.hpp"
#include "runtime/node/file_system.hpp"

namespace sd::runtime {

namespace {

bool gets_extents(const std::string& directory, const DriveOptions& options) {
  return layout_of(directory) == StoreLayout::extent ||
         (options.layout == StoreLayout::extent && !has_identity(directory));
}

// Repairs the label, and lets it name the space that the image has gained.
std::expected<void, std::string> update_label(ExtentImage& image, const Log& log) {
  const auto written = image.write_label(image.label());
  if (!written) return std::unexpected(written.error());
  if (*written > 0) log.warning(fmt::format("one copy of the label of {} was damaged and is repaired", image.path()));
  return take_new_space(image, log);
}

std::expected<Drive, std::string> open_device_or_directory(const std::string& path, const DriveOptions& options,
                                                           const Log& log) {
  if (names_device(path)) {
    auto drive = open_extent_device(path, options, log);
    if (drive)
      if (auto ok = update_label(*drive->image, log); !ok) return std::unexpected(ok.error());
    return drive;
  }
  auto directory = DataDirectory::open(path, "", log, options.timeout);
  if (!directory) return std::unexpected(std::move(directory.error()));
  const std::string &top = directory->path(), &journal = directory->journal_path();
  if (options.wipe)
    if (auto ok = wipe_extent_directory(top); !ok) return std::unexpected(ok.error());
  if (auto ok = check_identity(top, journal); !ok) return std::unexpected(ok.error());
  auto key = open_data_key(top, journal, options.disk_key);
  if (!key) return std::unexpected(std::move(key.error()));
  if (auto ok = prepare_file_systems(top, journal, log); !ok) return std::unexpected(ok.error());
  auto image = open_store(top, journal, options, log);
  if (!image) return std::unexpected(std::move(image.error()));
  return Drive{std::make_shared<DataDirectory>(std::move(*directory)), std::move(*key), std::move(*image)};
}

}  // namespace

std::expected<void, std::string> take_new_space(ExtentImage& image, const Log& log) {
  const std::uint64_t before = image.label().image_bytes();
  const auto grown = image.grow();
  if (!grown) return std::unexpected(grown.error());
  if (*grown)
    log.info(
        fmt::format("{} has grown from {} to {} MiB", image.path(), before >> 20, image.label().image_bytes() >> 20));
  return {};
}

bool names_device(const std::string& path) {
  std::error_code error;
  return is_block_device(path) ||
         (path.starts_with("/dev/") && !path.starts_with("/dev/shm/") && !std::filesystem::exists(path, error));
}

std::expected<DriveOptions, std::string> plug_options(const std::string& path, const client::DriveSetup& setup,
                                                      DriveOptions options) {
  const bool device = names_device(path);
  if (device || layout_of(path) == StoreLayout::extent) options.layout = StoreLayout::extent;
  if (!setup.store.empty()) options.layout = parse_layout(setup.store);
  if (!setup.store.empty() && !options.layout) return std::unexpected("the store must be plain, tree or extent");
  const bool extents = options.layout == StoreLayout::extent;
  if (device && !extents) return std::unexpected("a device can only hold an extent store");
  if (setup.size != 0) {
    if (device || !extents) return std::unexpected("--store-size is only for an extent store in a directory");
    if (setup.size < min_image_bytes || setup.size > max_image_bytes)
      return std::unexpected("the size of an extent store must be between 128 MiB and 1 PiB");
    options.image_bytes = setup.size;
  }
  options.takes_whole = setup.size == 0;
  options.wipe = setup.wipe;
  options.occasion = setup.salvage ? DriveOptions::Occasion::salvage : DriveOptions::Occasion::plug;
  if (setup.salvage && !device && !has_identity(path)) return std::unexpected(path + " holds no store");
  options.timeout = std::chrono::seconds(1);  // a drive that was just unplugged may not be closed yet
  return options;
}

std::expected<std::shared_ptr<ExtentImage>, std::string> open_store(const std::string& directory,
                                                                    const std::string& journal_directory,
                                                                    const DriveOptions& options, const Log& log) {
  const bool extents = gets_extents(directory, options);
  const bool other_kind = options.layout && extents != (options.layout == StoreLayout::extent);
  if (other_kind)
    log.warning(fmt::format("{} keeps its {} store: a drive is converted to {} by plug and drain (docs/stores.md)",
                            directory, layout_name(layout_of(directory)), layout_name(*options.layout)));
  if (!extents) {
    if (auto ok = arrange(directory, other_kind ? std::nullopt : options.layout); !ok)
      return std::unexpected(ok.error());
    return nullptr;
  }
  if (journal_directory != directory + "/journal")
    return std::unexpected("an extent store holds its own journal: start without --journal");
  auto image = open_extent_directory(directory, options, log);
  if (image)
    if (auto ok = update_label(**image, log); !ok) return std::unexpected(ok.error());
  return image;
}

std::expected<Drive, std::string> open_data_drive(const std::string& path, const DriveOptions& options,
                                                  const Log& log) {
  auto drive = open_device_or_directory(path, options, log);
  if (!drive) return drive;
  drive->real_path = real_path_of(path);
  drive->serial = serial_of(path);
  drive->attachment = attachment_of(path);
  drive->state = DriveCheck(drive->path(), *drive).run(log);
  return drive;
}

std::optional<std::uint64_t> image_size_of(const std::string& path, const DriveOptions& options) {
  const bool device = names_device(path);
  if (!device && !gets_extents(path, options)) return std::nullopt;
  OpenFile file;
  file.fd = ::open((device ? path : image_path(path)).c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file.fd < 0 && !device) return new_image_size(path, options);
  return file.fd < 0 ? 0 : static_cast<std::uint64_t>(std::max<off_t>(::lseek(file.fd, 0, SEEK_END), 0));
}

}  // namespace sd::runtime
