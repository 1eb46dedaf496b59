#include "runtime/services/objects/data_disk.hpp"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <utility>

#include "runtime/client/disk_client.hpp"
#include "runtime/services/catalog/disk_device.hpp"

namespace sd::http {

namespace {

constexpr std::uint64_t longest_trim = 256 * slot_size;

}  // namespace

struct DataDisk::Impl : std::enable_shared_from_this<Impl> {
  Impl(boost::asio::io_context& io, BufferPool& pool, runtime::DiskClientOptions options)
      : client(io.get_executor(), pool, std::move(options)) {}

  // The connection has ended, and the attachment with it.
  Status seen(Status status) {
    if (status == Status::unavailable && opened) std::exchange(opened, {})(status);
    return status;
  }
  void flush_next() {
    if (flushing || waiting.empty()) return;
    flushing = true;
    client.flush([self = shared_from_this(), served = std::exchange(waiting, {})](Status status) mutable {
      self->flushing = false;
      self->seen(status);
      for (Done& done : served) done(status);
      self->flush_next();
    });
  }
  void trim(Run run, Done done) {
    const std::uint64_t bytes = std::min(run.count * slot_size, longest_trim);
    client.trim(run.first * slot_size, static_cast<std::uint32_t>(bytes),
                [self = shared_from_this(), run, bytes, done = std::move(done)](Status status) mutable {
                  const std::uint64_t slots = bytes / slot_size;
                  self->seen(status);
                  if (status != Status::ok || slots == run.count) return done(status);
                  self->trim({run.first + slots, run.count - slots}, std::move(done));
                });
  }

  runtime::DiskClient client;
  Done opened;
  std::vector<Done> waiting;  // for the next flush
  bool flushing = false;
};

DataDisk::DataDisk(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
DataDisk::~DataDisk() = default;

std::shared_ptr<DataDisk> DataDisk::open(boost::asio::io_context& io, BufferPool& pool, const std::string& name,
                                         const std::vector<std::string>& gateways, Done opened) {
  std::vector<runtime::Gateway> list;
  for (const std::string& text : gateways)
    if (auto gateway = runtime::parse_gateway(text)) list.push_back(std::move(*gateway));
  auto impl = std::make_shared<Impl>(io, pool,
                                     runtime::DiskClientOptions{.export_name = catalog::exclusive_export(name),
                                                                .gateways = std::move(list),
                                                                .reconnect = false,
                                                                .patience = std::chrono::seconds(30)});
  impl->opened = std::move(opened);
  impl->client.open([impl](const runtime::DiskClient::Opened& result) {
    if (impl->opened) impl->opened(result ? Status::ok : result.error().status);
  });
  return std::shared_ptr<DataDisk>(new DataDisk(std::move(impl)));
}

void DataDisk::read(std::uint64_t offset, std::uint32_t length, Data done) {
  impl_->client.read(offset, length, [impl = impl_, done = std::move(done)](runtime::DiskClient::Data data) mutable {
    impl->seen(data ? Status::ok : data.error());
    done(std::move(data));
  });
}
void DataDisk::write(std::uint64_t offset, Slice data, Done done) {
  impl_->client.write(offset, std::move(data),
                      [impl = impl_, done = std::move(done)](Status status) mutable { done(impl->seen(status)); });
}
void DataDisk::flush(Done done) {
  impl_->waiting.push_back(std::move(done));
  impl_->flush_next();
}
void DataDisk::trim(const Run& run, Done done) { impl_->trim(run, std::move(done)); }

}  // namespace sd::http
