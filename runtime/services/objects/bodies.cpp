#include "runtime/services/objects/bodies.hpp"

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/sim_bug.hpp"
#include "core/services/http/disks.hpp"
#include "runtime/services/objects/bucket_pool.hpp"
#include "runtime/services/objects/object_store.hpp"
#include "runtime/services/objects/store_contents.hpp"

namespace sd::http {

using services::Run;
using services::slot_size;

namespace {

constexpr std::uint64_t unknown_length_slots = 16;  // taken at a time for a body of unknown length
constexpr Run all_slots{0, services::data_vdi_size / slot_size};
static_assert(slot_size % transfer_size == 0 && transfer_size % checksum_block == 0);

std::size_t fill(const Bodies::Source& source, std::span<std::byte> to) {
  std::size_t filled = 0;
  for (std::size_t n = 0; filled < to.size() && (n = source(to.subspan(filled))) > 0;) filled += n;
  return filled;
}

void add_checksums(Piece& piece, std::span<const std::byte> bytes) {
  for (std::size_t at = 0; at < bytes.size(); at += checksum_block)
    Writer(piece.checksums).u32(crc32c(bytes.subspan(at, std::min(checksum_block, bytes.size() - at))));
}

// Shared with the callbacks, which may outlive the fiber.
struct Writes {
  std::size_t in_flight = 0;
  Status status = Status::ok;
  services::Signal finished;

  void wait_below(Fiber& fiber, std::size_t limit) {
    while (in_flight >= limit) finished.wait(fiber);
    if (status != Status::ok) throw Unavailable(status);
  }
};

}  // namespace

std::string data_vdi_name(services::CatalogId catalog, const std::string& setting) {
  const std::string_view in_first = setting.empty() ? data_disk : setting.c_str();
  return services::vdi_name(services::s3_prefix, catalog, in_first.substr(services::s3_prefix.size()));
}

std::string data_vdi_of(const Bucket& bucket) { return data_vdi_name(bucket.catalog, bucket.disk()); }

// --- Data VDIs

std::expected<void, std::string> Bodies::start(Fiber& fiber) {
  std::map<std::uint64_t, std::string> settings;
  if (!store_.readable(fiber, [&](catalog::Database& db) { settings = store::data_disks(db); })) rescan_at_ = 0;
  settings.emplace(0, "");
  for (const auto& [number, setting] : settings) {
    auto vdi = attach(fiber, setting);
    if (!vdi) return std::unexpected(vdi.error());
    add(fiber, number, setting, std::move(*vdi));
  }
  update_charges(fiber);
  return {};
}

services::Cluster::Result<void> Bodies::create(Fiber& fiber, const std::string& setting) {
  services::Cluster& cluster = store_.env().cluster();
  const std::string name = data_vdi_name(store_.id(), setting);
  if (const auto storage = storage_of(setting))
    return cluster.create_vdi_in(fiber, name, services::data_vdi_size, *storage);
  return cluster.create_vdi(fiber, name, services::data_vdi_size,
                            name == data_disk ? "" : data_vdi_name(services::first_catalog, setting));
}

std::expected<std::unique_ptr<services::Vdi>, std::string> Bodies::attach(Fiber& fiber, const std::string& setting) {
  if (const auto made = create(fiber, setting); !made) return std::unexpected(made.error().text);
  auto vdi = store_.env().attach(fiber, data_vdi_name(store_.id(), setting), services::Access::exclusive);
  if (!vdi) return std::unexpected(vdi.error().text);
  return std::move(*vdi);
}

// The rows are read after the attachment: a former holder must not trim by rows that have changed since.
void Bodies::add(Fiber& fiber, std::uint64_t number, const std::string& setting, std::unique_ptr<services::Vdi> vdi) {
  std::uint64_t mark = 0;
  std::vector<Run> used;
  const bool has_mark = store_.readable(fiber, [&](catalog::Database& db) { mark = store::slots_mark(db, number); });
  // If rows are unreadable, any slot may be in use.
  if (!store_.readable(fiber, [&](catalog::Database& db) { used = store::used_slots(db, number); })) {
    used = {{0, mark}};
    rescan_at_ = 0;
  }
  if (!has_mark) rescan_at_ = 0;
  if (stopped_) throw Unavailable(Status::unavailable);
  auto usage = std::make_shared<DiskUsage>();
  usage->charge = std::make_shared<services::Charge>(store_.host(), data_vdi_name(store_.id(), setting));
  disks_.emplace(number, Disk{setting, services::DataVdi::make(store_.env(), std::move(vdi), {all_slots, mark, used}),
                              has_mark, std::move(usage)});
}

bool Bodies::use_disk(Fiber& fiber, const std::string& setting, bool is_new) {
  // Under a new number, all its slots would count as free.
  if (!is_new && store_.env().cluster().has_vdi(fiber, data_vdi_name(store_.id(), setting)).value_or(true) &&
      store_.run(fiber, [&](catalog::Database& db) { return store::may_hold_unknown_bodies(db, setting); }))
    return false;
  if (std::ranges::any_of(disks_, [&](const auto& disk) { return disk.second.setting == setting; })) return true;
  if (!attaching_.insert(setting).second) return false;
  auto vdi = attach(fiber, setting);
  attaching_.erase(setting);
  if (!vdi) return false;
  // The row comes last: the next holder attaches every VDI that has one.
  const auto number = store_.run(fiber, [&](catalog::Database& db) { return store::add_disk(db, setting); });
  if (number) add(fiber, *number, setting, std::move(*vdi));
  return number.has_value();
}

bool Bodies::lost() const {
  return std::ranges::any_of(disks_, [](const auto& disk) { return disk.second.vdi->lost(); });
}

void Bodies::stop() {
  stopped_ = true;
  for (const auto& [number, disk] : disks_) disk.vdi->detach();
}

void Bodies::restart_if_repaired(Fiber& fiber) {
  const Time began = store_.env().now();
  if (began < rescan_at_) return;
  const bool repaired = store_.readable(fiber, [](catalog::Database& db) {
    auto settings = store::data_disks(db);
    settings.emplace(0, "");
    for (const auto& [number, setting] : settings) {
      store::slots_mark(db, number);
      store::used_slots(db, number);
    }
  });
  rescan_at_ = services::next_rescan(began, store_.env().now());
  if (repaired) stop();
}

services::DataVdi* Bodies::vdi_of(std::uint64_t slot) const {
  const auto at = disks_.find(slot / store::slots_of_disk);
  return at == disks_.end() ? nullptr : at->second.vdi.get();
}

// --- Slots

std::uint64_t Bodies::disk_for(const Bucket& bucket) const {
  for (const auto& [number, disk] : disks_)
    if (disk.setting == bucket.disk() && disk.allocates) return number;
  if (rescan_at_ == never && storage_of(bucket.disk())) throw s3::Error{"NoSuchBucket", {}};
  throw Unavailable(Status::damaged);
}

Run Bodies::take(Fiber& fiber, std::uint64_t disk, std::uint64_t count) {
  const auto run = disks_.at(disk).vdi->take(fiber, count, [&](Fiber& own, std::uint64_t mark) {
    return store_.submit(own, [&](catalog::Database& db) { store::set_slots_mark(db, disk, mark); });
  });
  if (!run) throw Unavailable(run.error());
  return *run;
}

void Bodies::free(const store::FreedList& list) {
  for (const auto& [content, piece] : list)
    if (services::DataVdi* vdi = vdi_of(piece.slot)) vdi->retire(store::slots_of(piece), content);
}

Bodies::Pin Bodies::pin(std::int64_t content) {
  Pin pins;
  for (const auto& [number, disk] : disks_) pins.push_back(disk.vdi->pin(content));
  return pins;
}

Incoming Bodies::receive(Fiber& fiber, const Bucket& bucket, const Source& source,
                         std::optional<std::uint64_t> length) {
  Incoming incoming;
  Body& body = incoming.body;
  Claim& claimed = *incoming.claims.emplace_back(claim(fiber, bucket, length.value_or(0)));
  Slice slice =
      store_.env().pool().allocate(std::min<std::uint64_t>(length.value_or(transfer_size), transfer_size - 1) + 1);
  std::size_t size = fill(source, {slice.mutable_data(), slice.size()});
  if (size <= max_inline) {
    extend(fiber, claimed, size);
    body.text.assign(reinterpret_cast<const char*>(slice.data()), size);
    body.size = size;
    return incoming;
  }
  const std::uint64_t disk = disk_for(bucket);
  const auto reserved = incoming.reservations.emplace_back(std::make_shared<Reservation>(disks_.at(disk).vdi));
  const auto writes = std::make_shared<Writes>();
  const bool with_checksums = store_.host().level() >= services::services_level;
  while (size > 0) {
    extend(fiber, claimed, body.size + size);
    if (body.pieces.empty() || body.pieces.back().size == reserved->runs.back().count * slot_size) {
      const std::uint64_t count = length > body.size ? store::slots_for(*length - body.size) : unknown_length_slots;
      reserved->runs.push_back(take(fiber, disk, count));
      body.pieces.push_back({disk * store::slots_of_disk + reserved->runs.back().first, 0});
    }
    slice.shrink(size);
    Piece& piece = body.pieces.back();
    if (with_checksums) add_checksums(piece, slice.bytes());
    ++writes->in_flight;
    reserved->vdi->write(reserved->runs.back().first * slot_size + piece.size, std::exchange(slice, {}),
                         [writes, reserved](Status status) {
                           --writes->in_flight;
                           if (status != Status::ok) writes->status = status;
                           writes->finished.notify_all();
                         });
    piece.size += size;
    body.size += size;
    if (size < transfer_size) break;
    writes->wait_below(fiber, transfers);
    slice = store_.env().pool().allocate(transfer_size);
    size = fill(source, {slice.mutable_data(), slice.size()});
  }
  writes->wait_below(fiber, 1);
  if (!SD_BUG(row_commits_before_data))
    if (const Status status = reserved->vdi->flush(fiber); status != Status::ok) throw Unavailable(status);
  Run& last = reserved->runs.back();
  const std::uint64_t used = store::slots_for(body.pieces.back().size);
  reserved->vdi->give_back({last.first + used, last.count - used});
  last.count = used;
  return incoming;
}

}  // namespace sd::http
