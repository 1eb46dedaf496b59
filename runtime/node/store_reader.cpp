#include "runtime/node/store_reader.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "runtime/node/extent_device.hpp"
#include "runtime/os/clock.hpp"

namespace sd::runtime {

namespace {

constexpr std::uint64_t reader_ticket = 1;

bool is_image_file(const std::filesystem::path& path) {
  std::error_code error;
  return path.filename() == "extents" && std::filesystem::is_regular_file(path, error);
}

std::expected<Drive, std::string> open_extents_to_read(const std::string& path, const std::string& disk_key) {
  const bool device = is_block_device(path);
  if (!device && !has_identity(path)) return std::unexpected("no node identity found in " + path);
  auto image = ExtentImage::open(device ? path : image_path(path), ExtentImage::Access::read, DriveOptions().timeout);
  if (!image) return std::unexpected(image.error());
  if (auto ok = (*image)->load(); !ok) return std::unexpected(ok.error());
  auto key = device ? open_device_key(**image, disk_key) : open_data_key(path, path + "/journal", disk_key);
  if (!key) return std::unexpected(key.error());
  return Drive{nullptr, std::move(*key), std::move(*image)};
}

std::expected<Drive, std::string> open_to_read(const std::string& path, const std::string& journal,
                                               const std::string& disk_key) {
  if (is_image_file(path)) return open_extents_to_read(std::filesystem::absolute(path).parent_path(), disk_key);
  if (is_extent_drive(path)) return open_extents_to_read(path, disk_key);
  // Opening would make what is missing, and list it as empty.
  if (std::error_code error; !std::filesystem::is_directory(path + "/obj", error))
    return std::unexpected(path + " is not a data directory of a node: obj/ is missing");
  if (!has_identity(path)) return std::unexpected("no node identity found in " + path);
  auto directory = DataDirectory::open(path, journal);
  if (!directory) return std::unexpected(directory.error());
  auto key = open_data_key(directory->path(), directory->journal_path(), disk_key);
  if (!key) return std::unexpected(key.error());
  if (auto ok = arrange(directory->path(), {}); !ok) return std::unexpected(ok.error());
  return Drive{std::make_shared<DataDirectory>(std::move(*directory)), std::move(*key), nullptr};
}

StoreOptions reader_options(const Drive& drive) {
  StoreOptions options;
  if (!drive.image) return options;
  options.journal_bytes = drive.image->label().sizes.journal_bytes;
  options.extent_bytes = drive.image->label().sizes.extent_bytes;
  options.preallocate_journal = false;
  return options;
}

}  // namespace

bool is_extent_drive(const std::string& path) {
  return is_block_device(path) || is_image_file(path) || layout_of(path) == StoreLayout::extent;
}

StoreReader::StoreReader(Drive drive) : drive_(std::move(drive)), store_(reader_options(drive_), pool_, 1) {}

std::expected<std::unique_ptr<StoreReader>, std::string> StoreReader::open(const std::string& path,
                                                                           const std::string& journal,
                                                                           const std::string& disk_key) {
  const auto drive = open_to_read(path, journal, disk_key);
  if (!drive) return std::unexpected(drive.error());
  auto reader = std::make_unique<StoreReader>(*drive);
  auto driver = DiskDriver::create(
      {.directory = drive->path(), .journal_directory = journal, .key = drive->key, .image = drive->image},
      reader->pool_, Log::none());
  if (!driver) return std::unexpected(driver.error());
  reader->driver_ = std::move(*driver);
  reader->store_.open(steady_now(), reader->effects_);
  reader->run();
  if (!reader->store_.ready() || reader->store_.failed())
    return std::unexpected("the store in " + path + " cannot be opened");
  return reader;
}

StoreDone StoreReader::query(ObjectKey key) {
  store_.query(steady_now(), reader_ticket, key, effects_);
  return run();
}

StoreDone StoreReader::read_chunk(ObjectKey key, std::uint32_t chunk) {
  store_.read_chunk(steady_now(), reader_ticket, key, chunk, effects_);
  return run();
}

// Until the store is idle. Returns its reply, if a call was made.
StoreDone StoreReader::run() {
  store_.flush_batch(steady_now(), effects_);
  while (!effects_.disk.empty())
    for (DiskOp& op : std::exchange(effects_.disk, {})) {
      DiskDone done = drive_.image ? perform_on_view(op) : perform(std::move(op));
      store_.on_disk(steady_now(), std::move(done), effects_);
    }
  for (const std::string& notice : std::exchange(effects_.notices, {})) fmt::print(stderr, "{}\n", notice);
  StoreDone reply;
  reply.status = Status::io_error;
  for (StoreDone& each : std::exchange(effects_.done, {}))
    if (each.ticket == reader_ticket) reply = std::move(each);
  return reply;
}

DiskDone StoreReader::perform(DiskOp op) {
  driver_->start(std::move(op));
  std::vector<DiskDone> done;
  for (driver_->poll(done, SIZE_MAX); done.empty(); driver_->poll(done, SIZE_MAX)) {
    pollfd wait{driver_->wait_fd(), POLLIN, 0};
    ::poll(&wait, 1, DiskDriver::starved_retry.count());
  }
  return std::move(done.front());
}

DiskDone StoreReader::perform_on_view(const DiskOp& op) {
  constexpr std::size_t block = limits::block_size;
  if (op.kind == DiskOp::Kind::read) {
    DiskDone done = perform(op);
    for (std::size_t at = 0; at < done.data.size(); at += block)
      if (const auto found = written_.find({op.file.kind, op.offset + at}); found != written_.end())
        std::ranges::copy(found->second.bytes(), done.data.mutable_data() + at);
    return done;
  }
  std::string bytes;
  for (const Slice& slice : op.slices) bytes += slice.text();
  for (std::size_t at = 0; at < bytes.size(); at += block)
    written_[{op.file.kind, op.offset + at}] = pool_.copy_of(std::string_view(bytes).substr(at, block));
  return {op.tag, op.kind, Status::ok, op.file.disk, {}, {}};
}

}  // namespace sd::runtime
