#include "runtime/services/driver/service_thread.hpp"

#include <fmt/format.h>
#include <openssl/rand.h>

#include <boost/asio/post.hpp>

#include "core/base/assert.hpp"
#include "runtime/client/disk_client.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/services/catalog/disk_device.hpp"
#include "runtime/services/env/thread_worker.hpp"

namespace sd::services {

namespace asio = boost::asio;

namespace {

struct NbdVdi final : Vdi {
  NbdVdi(asio::io_context& io, BufferPool& pool, runtime::DiskClientOptions options)
      : disk(io.get_executor(), pool, std::move(options)) {}

  void read(std::uint64_t offset, std::uint32_t length, std::move_only_function<void(Data)> done) override {
    disk.read(offset, length, std::move(done));
  }
  void write(std::uint64_t offset, Slice data, Done done) override { disk.write(offset, std::move(data), wrap(done)); }
  void trim(std::uint64_t offset, std::uint32_t length, Done done) override { disk.trim(offset, length, wrap(done)); }
  void flush(Done done) override { disk.flush(wrap(done)); }

  // A node refuses the changes of an attachment whose lock has ended as read-only.
  static Done wrap(Done& done) {
    return [then = std::move(done)](Status status) mutable {
      then(status == Status::read_only || status == Status::not_found ? Status::unavailable : status);
    };
  }

  runtime::DiskClient disk;
};

}  // namespace

ServiceThread::ServiceThread(ServiceKind kind, ServiceAddresses addresses, runtime::Log log, runtime::Inspector node)
    : addresses_(std::move(addresses)),
      log_(std::move(log)),
      node_(std::move(node)),
      cluster_(*this, addresses_.client, [this] { return node_.trust().takes_plain ? nullptr : node_.trust().keys; }),
      relay_(
          io_, pool_, [this] { return tls_policy(); },
          [this](std::string_view secret) { return host_.is_current(secret); }, [this] { return tenure(); }),
      admin_(io_, relay_),
      host_(*this, std::move(kind), to_string(addresses_.advertised)) {}

Listener& ServiceThread::make_listener(ListenerOptions options) {
  options.policy = [this] { return tls_policy(); };
  options.tenure = [this] { return tenure(); };
  options.on_refused = [this](const std::string& peer, std::string_view why) { on_refused(peer, why); };
  return listener_.emplace(io_, std::move(options));
}

void ServiceThread::start() {
  thread_ = std::thread([this] { io_.run(); });
}

void ServiceThread::stop() {
  if (!thread_.joinable()) return;
  asio::post(io_, [this] {
    stopping_ = true;
    listener_.reset();
    relay_.stop();
    for (asio::steady_timer& timer : timers_) timer.cancel();
    for (const auto& [key, cancel] : attaching_) cancel();
  });
  thread_.join();
}

TlsPolicy ServiceThread::tls_policy() {
  runtime::Trust trust = node_.trust();
  return {.keys = std::move(trust.keys), .plain_nodes = trust.takes_plain};
}

void ServiceThread::on_refused(const std::string& peer, std::string_view why) {
  log_.warning(fmt::format("{}: refused a connection from {}: {}", host_.kind().name, peer, why));
}

void ServiceThread::handle(http::Exchange& exchange) {
  exchange.request.path == http::admin_path ? serve_admin(exchange, host_, tls_policy()) : exchange.respond(404, {});
}

Time ServiceThread::now() const { return runtime::steady_now(); }

Time ServiceThread::wall_time() const {
  return static_cast<Time>(std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count());
}

std::uint64_t ServiceThread::random() {
  std::uint64_t number = 0;
  SD_ASSERT(RAND_bytes(reinterpret_cast<unsigned char*>(&number), sizeof number) == 1, "the system has random numbers");
  return number;
}

void ServiceThread::spawn(std::move_only_function<void(Fiber&)> body) {
  start_fiber(io_, [run = std::move(body)](const Yield& yield) mutable {
    AsioFiber fiber(yield);
    run(fiber);
  });
}

void ServiceThread::after(Time delay, std::move_only_function<void()> job) {
  const auto timer = timers_.emplace(timers_.end(), io_, std::chrono::nanoseconds(stopping_ ? 0 : delay));
  timer->async_wait([this, timer, run = std::move(job)](const boost::system::error_code&) mutable {
    timers_.erase(timer);
    run();
  });
}

std::shared_ptr<Worker> ServiceThread::make_worker() { return make_thread_worker(); }

Cluster::Result<std::unique_ptr<Vdi>> ServiceThread::attach(Fiber& fiber, const std::string& name, Access access) {
  const Cluster::Failure stopped{.text = "the node is stopping"};
  if (stopping_) return std::unexpected(stopped);
  runtime::DiskClientOptions options{
      .export_name = access == Access::exclusive ? catalog::exclusive_export(name) : name,
      .reconnect = false,
      .max_in_flight = 128,
      .patience = std::chrono::seconds(30)};
  for (const std::string& text : addresses_.gateways)
    if (auto gateway = runtime::parse_gateway(text)) options.gateways.push_back(std::move(*gateway));
  auto vdi = std::make_unique<NbdVdi>(io_, pool_, std::move(options));
  attaching_[&vdi] = [&vdi] { vdi.reset(); };
  const auto opened = fiber.wait_for<runtime::DiskClient::Opened>([&](auto done) { vdi->disk.open(std::move(done)); });
  attaching_.erase(&vdi);
  if (!vdi) return std::unexpected(stopped);
  if (!opened) return std::unexpected(Cluster::Failure{opened.error().status, opened.error().text});
  return vdi;
}

std::expected<std::unique_ptr<catalog::BlockDevice>, Status> ServiceThread::attach_device(
    const std::string& name, const std::function<bool()>& cancelled) {
  return catalog::DiskDevice::open(catalog::exclusive_export(name), addresses_.gateways,
                                   [&] { return stopping_ || cancelled(); });
}

std::expected<Json, CallError> ServiceThread::call(Fiber& fiber, const Holder& holder, const Json& request,
                                                   Time timeout) {
  return fiber.wait_for<std::expected<Json, CallError>>([&](auto done) {
    start_fiber(
        io_, [&, reply = std::move(done)](const Yield& yield) { reply(admin_.call(holder, request, timeout, yield)); });
  });
}

}  // namespace sd::services
