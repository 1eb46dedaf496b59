#include "runtime/services/catalog/seat.hpp"

#include <fmt/format.h>
#include <sys/random.h>

#include <array>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <thread>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "runtime/services/catalog/disk_device.hpp"

namespace sd::catalog {

namespace {

constexpr std::uint64_t disk_size = 16ull << 40;
constexpr std::uint64_t holder_magic = 0x31307265646c6f68ull;  // "holder01"
constexpr std::size_t max_address = 256;
constexpr auto look_interval = std::chrono::milliseconds(500), watch_interval = std::chrono::milliseconds(50);

std::string fresh_secret() {
  std::array<unsigned char, 16> bytes{};
  if (::getrandom(bytes.data(), bytes.size(), 0) != static_cast<ssize_t>(bytes.size())) return {};
  std::string text;
  for (const unsigned char b : bytes) text += fmt::format("{:02x}", b);
  return text;
}

}  // namespace

std::string encode_holder(const Holder& holder) {
  std::string record;
  Writer out(record);
  out.u64(holder_magic);
  out.string(std::string_view(holder.address).substr(0, max_address));
  out.string(holder.secret);
  out.u32(crc32c(record.data(), record.size()));
  record.resize(block_size);
  return record;
}

Holder decode_holder(std::span<const std::byte> block) {
  Reader in(block);
  const bool known = in.u64() == holder_magic;
  Holder holder{in.string(max_address), in.string(max_address)};
  const std::size_t end = in.position();
  return known && in.u32() == crc32c(block.first(end)) && !in.failed() ? holder : Holder();
}

struct Seat::Impl {
  SeatOptions options;
  mutable std::mutex mutex;  // of what follows
  std::condition_variable changed;
  Role role;
  bool stopping = false, look = false;
  std::string told;  // the last line for the log: it is not repeated

  std::string secret;  // of this node, while it holds
  std::thread thread;

  void run();
  bool prepare();
  std::shared_ptr<Catalog> take();
  void find_holder();
  void hold(std::shared_ptr<Catalog> catalog);
  void set(Role now) {
    const std::lock_guard lock(mutex);
    role = std::move(now);
  }
  void tell(const std::string& line) {
    {
      const std::lock_guard lock(mutex);
      if (line == told) return;
      told = line;
    }
    if (options.log) options.log(line);
  }
  // False: it is time to stop.
  bool pause(std::chrono::milliseconds time) {
    std::unique_lock lock(mutex);
    changed.wait_for(lock, time, [&] { return stopping || look; });
    look = false;
    return !stopping;
  }
};

bool Seat::Impl::prepare() {
  auto made = ensure_disk(options.client, options.disk, disk_size);
  for (const std::string& disk : options.disks)
    if (made) made = ensure_disk(options.client, disk, data_disk_size);
  if (!made) tell(fmt::format("cannot create VDI {}: {}", options.disk, made.error()));
  return made.has_value();
}

std::shared_ptr<Catalog> Seat::Impl::take() {
  auto device = DiskDevice::open(exclusive_export(options.disk), options.gateways, [this] {
    const std::lock_guard lock(mutex);
    return stopping;
  });
  if (!device) return nullptr;
  // Once this check has passed, the previous holder cannot renew its lease. The extra tenth allows for clock drift.
  if ((*device)->check_attached() != Status::ok) return nullptr;
  std::this_thread::sleep_for(std::chrono::nanoseconds(lease_time + lease_time / 10));
  secret = fresh_secret();
  const std::string record = encode_holder({options.address, secret});
  const BlockDevice::Piece piece{holder_offset, std::as_bytes(std::span(record))};
  if ((*device)->write({&piece, 1}) != Status::ok || (*device)->flush() != Status::ok) return nullptr;
  auto opened = Catalog::open(std::move(*device), options.schema, options.catalog);
  if (opened) return std::move(*opened);
  tell(fmt::format("{}: {}", options.disk, opened.error()));
  return nullptr;
}

void Seat::Impl::find_holder() {
  const auto record = peek(options.client, options.disk, holder_offset, block_size);
  if (!record) return set({});
  Holder holder = decode_holder(std::as_bytes(std::span(*record)));
  if (holder.address.empty() || holder.address == options.address) return set({});  // this node's former incarnation
  tell(fmt::format("{} is served by {}", options.disk, holder.address));
  set({nullptr, std::move(holder.address), std::move(holder.secret)});
}

void Seat::Impl::hold(std::shared_ptr<Catalog> catalog) {
  tell(fmt::format("{} is served by this node", options.disk));
  set({catalog, {}, secret});
  std::unique_lock lock(mutex);
  while (!stopping && !catalog->lost()) changed.wait_for(lock, watch_interval);
  role = {};
  lock.unlock();
  if (catalog->lost()) tell(fmt::format("{} is no longer served by this node", options.disk));
  catalog->close();  // also if requests still know it
}

void Seat::Impl::run() {
  while (!prepare())
    if (!pause(look_interval)) return;
  do {
    // Waits in line for the disk as long as another node holds it; requests are passed on to that one meanwhile.
    auto taken = std::async(std::launch::async, [this] { return take(); });
    do find_holder();
    while (taken.wait_for(look_interval) != std::future_status::ready);
    if (auto catalog = taken.get()) hold(std::move(catalog));
  } while (pause(look_interval));
}

Seat::Seat(SeatOptions options) : impl_(std::make_unique<Impl>()) {
  impl_->options = std::move(options);
  impl_->thread = std::thread([this] { impl_->run(); });
}

Seat::~Seat() {
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->stopping = true;
  }
  impl_->changed.notify_all();
  impl_->thread.join();
}

Seat::Role Seat::role() const {
  const std::lock_guard lock(impl_->mutex);
  return impl_->role.catalog && impl_->role.catalog->lost() ? Role() : impl_->role;
}

void Seat::look_again() {
  const std::lock_guard lock(impl_->mutex);
  impl_->look = true;
  impl_->changed.notify_all();
}

}  // namespace sd::catalog
