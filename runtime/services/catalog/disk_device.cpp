#include "runtime/services/catalog/disk_device.hpp"

#include <algorithm>
#include <array>
#include <boost/asio/io_context.hpp>
#include <cstring>
#include <utility>

#include "runtime/client/disk_client.hpp"
#include "runtime/services/catalog/format.hpp"

namespace sd::catalog {

namespace {

constexpr std::uint64_t longest_trim = 1ull << 30;

}  // namespace

std::string exclusive_export(const std::string& disk) { return disk + "?exclusive"; }

struct DiskDevice::Impl {
  Impl(const std::string& name, std::vector<runtime::Gateway> gateways)
      : client(io.get_executor(), pool,
               {.export_name = name,
                .gateways = std::move(gateways),
                .reconnect = false,
                .patience = std::chrono::seconds(30)}) {}

  // Runs the loop until `left` answers have come.
  void wait(const std::size_t& left) {
    io.restart();
    while (left > 0) io.run_one();
  }

  Status write(std::span<const Piece> pieces, bool durably) {
    std::size_t left = pieces.size();
    Status status = Status::ok;
    const auto done = [&](Status result) {
      if (result != Status::ok) status = result;
      --left;
    };
    for (const Piece& piece : pieces) client.write(piece.offset, pool.copy_of(piece.bytes), done, durably);
    wait(left);
    return status;
  }

  BufferPool pool{4u << 20};  // outlives the loop, whose handlers hold slices
  boost::asio::io_context io;
  runtime::DiskClient client;
  std::size_t lease_block = 0;
};

DiskDevice::DiskDevice(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
DiskDevice::~DiskDevice() = default;

std::expected<std::unique_ptr<DiskDevice>, Status> DiskDevice::open(const std::string& export_name,
                                                                    const std::vector<std::string>& gateways,
                                                                    const std::function<bool()>& given_up) {
  std::vector<runtime::Gateway> list;
  for (const std::string& text : gateways)
    if (auto gateway = runtime::parse_gateway(text)) list.push_back(std::move(*gateway));
  if (list.empty()) return std::unexpected(Status::invalid);
  std::size_t left = 1;
  Status status = Status::ok;
  auto impl = std::make_unique<Impl>(export_name, std::move(list));
  impl->client.open([&](runtime::DiskClient::Opened opened) {
    if (!opened) status = opened.error().status;
    --left;
  });
  while (left > 0) {
    if (given_up()) return std::unexpected(Status::unavailable);
    impl->io.run_one_for(std::chrono::milliseconds(100));
  }
  if (status != Status::ok) return std::unexpected(status);
  return std::unique_ptr<DiskDevice>(new DiskDevice(std::move(impl)));
}

std::uint64_t DiskDevice::size() const { return impl_->client.info().size; }

Status DiskDevice::read(std::uint64_t offset, std::span<std::byte> to) {
  std::size_t left = 1;
  Status status = Status::ok;
  impl_->client.read(offset, static_cast<std::uint32_t>(to.size()), [&](runtime::DiskClient::Data data) {
    if (data)
      std::memcpy(to.data(), data->data(), to.size());
    else
      status = data.error();
    --left;
  });
  impl_->wait(left);
  return status;
}

Status DiskDevice::write(std::span<const Piece> pieces) { return impl_->write(pieces, false); }
Status DiskDevice::write_durably(std::span<const Piece> pieces) { return impl_->write(pieces, true); }

Status DiskDevice::flush() {
  std::size_t left = 1;
  Status status = Status::ok;
  impl_->client.flush([&](Status result) {
    status = result;
    --left;
  });
  impl_->wait(left);
  return status;
}

Status DiskDevice::trim(std::uint64_t offset, std::uint64_t length) {
  while (length > 0) {
    const auto n = static_cast<std::uint32_t>(std::min(length, longest_trim));
    std::size_t left = 1;
    Status status = Status::ok;
    impl_->client.trim(offset, n, [&](Status result) {
      status = result;
      --left;
    });
    impl_->wait(left);
    if (status != Status::ok) return status;
    offset += n;
    length -= n;
  }
  return Status::ok;
}

// The VDI's owner refuses a read that is made under a lock which has ended. An I/O error proves nothing, so after one
// the next block is tried.
Status DiskDevice::check_attached() {
  constexpr std::array<std::uint64_t, 4> offsets{0, holder_offset, log_offset, database_offset};
  Page block;
  for (std::size_t tries = 0; tries < offsets.size(); ++tries, ++impl_->lease_block)
    if (const Status status = read(offsets[impl_->lease_block % offsets.size()], block); !is_damage(status))
      return status;
  return Status::io_error;
}

}  // namespace sd::catalog
