#include "runtime/services/gateway/object_server.hpp"

#include <fmt/format.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <future>
#include <thread>

#include "core/services/http/disks.hpp"
#include "runtime/services/catalog/seat.hpp"
#include "runtime/services/gateway/admin.hpp"
#include "runtime/services/http/server.hpp"
#include "runtime/services/swift/swift.hpp"

namespace sd::http {

namespace asio = boost::asio;

namespace {

constexpr auto expiry_interval = std::chrono::seconds(5);
constexpr std::size_t expired_at_once = 1000;

// Deletes what has expired, as its owner would, but without leaving a marker.
store::FreedList remove_expired(catalog::Database& db) {
  store::FreedList freed;
  for (const auto& [id, object] : store::expired_objects(db, wall_clock(), expired_at_once)) {
    Bucket bucket;
    bucket.id = id;
    (void)store::delete_object(db, bucket, object.key, object.version, {}, {}, wall_clock(), freed);
  }
  return freed;
}

}  // namespace

struct ObjectServer::Impl final : Application {
  Impl(ObjectServerOptions o, runtime::Log l, runtime::Inspector n)
      : options(std::move(o)), log(std::move(l)), node(std::move(n)) {}

  Place place() override;
  void look_again() override { seat->look_again(); }
  bool confirm_here(Exchange& exchange) override;
  Door door() override;
  void on_refused(const std::string& peer, std::string_view why) override {
    log.warning(fmt::format("the S3 gateway refused a connection from {}: {}", peer, why));
  }
  void handle(Exchange& exchange) override;
  void renew_certificate();
  void attach(const std::shared_ptr<catalog::Catalog>& catalog);
  void attach_disks(const std::shared_ptr<catalog::Catalog>& catalog, const std::vector<store::DiskInUse>& uses);
  std::shared_ptr<DataDisk> open_disk(const std::shared_ptr<catalog::Catalog>& catalog, const std::string& name,
                                      DataDisk::Done done);
  void expire_later();

  ObjectServerOptions options;
  runtime::Log log;
  runtime::Inspector node;
  std::optional<runtime::Log> access_log;
  BufferPool pool{32u << 20};
  asio::io_context io{1};
  asio::steady_timer expiry{io};
  std::unique_ptr<catalog::Seat> seat;
  std::unique_ptr<Server> server;
  std::shared_ptr<ObjectStore> store;
  bool attaching = false;
  std::future<void> ended;
  std::thread thread;
};

Application::Place ObjectServer::Impl::place() {
  const catalog::Seat::Role role = seat->role();
  if (store && store->catalog() != role.catalog) store.reset();
  if (role.catalog && !store && !attaching) attach(role.catalog);
  return {role.catalog && store, role.holder, role.secret};
}

// Buckets, users and keys are cached, and another node may have changed them if this one has lost the catalog.
bool ObjectServer::Impl::confirm_here(Exchange& exchange) {
  const auto catalog = store->catalog();
  if (catalog->has_lease()) return true;
  Status status = Status::ok;
  exchange.await([&](Exchange::Resume resume) {
    catalog->confirm([&status, resume = std::move(resume)](Status result) {
      status = result;
      resume();
    });
  });
  return status == Status::ok;
}

Application::Door ObjectServer::Impl::door() {
  runtime::Trust trust = node.trust();
  return {options.certificate, std::move(trust.keys), options.plain_clients && !trust.secure, trust.takes_plain};
}

void ObjectServer::Impl::renew_certificate() {
  if (!options.certificate || !options.certificate->files_changed()) return;
  auto loaded = secure::Keys::load_open(options.certificate_file, options.key_file);
  if (!loaded)
    return log.warning(
        fmt::format("cannot load the S3 gateway's new certificate: {}; the old one stays in use", loaded.error()));
  log.info("the S3 gateway reloaded its certificate");
  options.certificate = std::move(*loaded);
  node.set_http_certificate(options.certificate);
}

// The catalog is here; its data disks have to be, too, before anything is served.
void ObjectServer::Impl::attach(const std::shared_ptr<catalog::Catalog>& catalog) {
  attaching = true;
  auto uses = std::make_shared<std::vector<store::DiskInUse>>();
  catalog->submit([uses](catalog::Database& db) { *uses = store::disks_in_use(db); },
                  [this, catalog, uses](Status result) {
                    asio::post(io, [this, catalog, uses, result] {
                      if (result == Status::ok)
                        attach_disks(catalog, *uses);
                      else
                        attaching = false;
                    });
                  });
}

void ObjectServer::Impl::attach_disks(const std::shared_ptr<catalog::Catalog>& catalog,
                                      const std::vector<store::DiskInUse>& uses) {
  struct Attaching {
    std::vector<store::DiskInUse> uses;
    std::vector<std::shared_ptr<DataDisk>> disks;  // none: one of them failed
    std::size_t left;
  };
  const auto state = std::make_shared<Attaching>(uses, std::vector<std::shared_ptr<DataDisk>>{}, uses.size());
  for (const store::DiskInUse& use : uses)
    state->disks.push_back(open_disk(catalog, use.name, [this, catalog, state](Status status) {
      if (state->disks.empty()) return;
      if (status != Status::ok) {
        attaching = false;
        state->disks.clear();
      } else if (--state->left == 0) {
        attaching = false;
        store = std::make_shared<ObjectStore>(
            catalog,
            [this, catalog](const std::string& name, DataDisk::Done done) {
              return open_disk(catalog, name, std::move(done));
            },
            pool);
        for (std::size_t i = 0; i < state->disks.size(); ++i)
          store->add_disk(std::move(state->disks[i]), state->uses[i]);
      }
    }));
}

// `done` is told once. What is lost later takes the catalog along: what requests have stored there and not committed is
// gone, and the catalog must not hear of it any more.
std::shared_ptr<DataDisk> ObjectServer::Impl::open_disk(const std::shared_ptr<catalog::Catalog>& catalog,
                                                        const std::string& name, DataDisk::Done done) {
  const std::string full = name.empty() ? data_disk : name;
  return DataDisk::open(io, pool, full, options.gateways,
                        [this, catalog, full, done = std::move(done), opened = false](Status status) mutable {
                          if (status != Status::ok)
                            log.warning(fmt::format("the S3 gateway cannot use VDI {}: {}", full, to_string(status)));
                          if (!std::exchange(opened, true)) return done(status);
                          if (store && store->catalog() == catalog) store.reset();
                          catalog->close();
                        });
}

void ObjectServer::Impl::expire_later() {
  expiry.expires_after(expiry_interval);
  expiry.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    expire_later();
    renew_certificate();
    if (!store) return;
    auto freed = std::make_shared<store::FreedList>();
    store->catalog()->submit([freed](catalog::Database& db) { *freed = remove_expired(db); },
                             [this, freed, kept = store](Status status) {
                               if (status == Status::ok && !freed->empty())
                                 asio::post(io, [freed, kept] { kept->free(*freed); });
                             });
  });
}

void ObjectServer::Impl::handle(Exchange& exchange) {
  const auto begin = std::chrono::steady_clock::now();
  const Request& request = exchange.request;
  const auto serving = store;
  if (!serving) {
    exchange.respond(503, {{"content-type", "text/plain"}, {"retry-after", "1"}},
                     "No node is serving S3 and Swift at the moment. Retry, or run `dog cluster check`.\n");
  } else if (request.path == admin_path) {
    const std::string secret = seat->role().secret;
    // The secret alone will not do where there are keys: an admin whose key was revoked may remember it.
    const bool proved = request.via == Via::admin || node.trust().takes_plain;
    if (!proved || secret.empty() || !equal_secrets(request.headers.get("authorization"), "Bearer " + secret))
      exchange.respond(403, {}, {});
    else
      administrate(exchange, *serving);
  } else if (Swift::speaks(request)) {
    Swift(exchange, serving).serve();
  } else {
    S3(exchange, serving, options.s3).serve();
  }
  if (!access_log) return;
  const std::chrono::duration<double, std::milli> taken = std::chrono::steady_clock::now() - begin;
  access_log->debug(fmt::format("{} {} {}{}{} {} {} {:.1f} ms", request.peer, request.method, request.path,
                                request.query.empty() ? "" : "?", request.query, exchange.status(), exchange.sent(),
                                taken.count()));
}

ObjectServer::ObjectServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

// Every connection is closed, and the fibers end by themselves.
ObjectServer::~ObjectServer() {
  asio::post(impl_->io, [state = impl_.get()] {
    state->expiry.cancel();
    state->server.reset();
    if (state->store) state->store->end();
    state->store.reset();
  });
  if (impl_->ended.wait_for(std::chrono::seconds(2)) != std::future_status::ready) impl_->io.stop();
  impl_->thread.join();
  impl_->seat.reset();
}

std::expected<std::unique_ptr<ObjectServer>, std::string> ObjectServer::start(ObjectServerOptions options,
                                                                              runtime::Log log,
                                                                              runtime::Inspector node) {
  auto impl = std::make_unique<Impl>(std::move(options), std::move(log), std::move(node));
  if (!impl->options.access_log.empty()) {
    auto opened = runtime::Log::open(runtime::Log::Level::debug, impl->options.access_log);
    if (!opened) return std::unexpected(std::move(opened.error()));
    impl->access_log = std::move(*opened);
  }
  auto server = Server::listen(impl->io, impl->options.listen, *impl);
  if (!server) return std::unexpected(std::move(server.error()));
  impl->server = std::move(*server);
  if (impl->options.relay)
    if (auto ok = impl->server->listen_for_relays(*impl->options.relay); !ok)
      return std::unexpected(std::move(ok.error()));
  impl->seat = std::make_unique<catalog::Seat>(
      catalog::SeatOptions{.disk = catalog_disk,
                           .disks = {data_disk},
                           .gateways = impl->options.gateways,
                           .client = impl->options.client,
                           .address = to_string(impl->options.advertise),
                           .schema = store::schema,
                           .log = [own = impl->log](const std::string& line) { own.info("S3 gateway: " + line); },
                           .catalog = {}});
  impl->node.set_http_certificate(impl->options.certificate);
  impl->expire_later();
  std::promise<void> ended;
  impl->ended = ended.get_future();
  impl->thread = std::thread([state = impl.get(), done = std::move(ended)]() mutable {
    state->io.run();
    done.set_value();
  });
  return std::unique_ptr<ObjectServer>(new ObjectServer(std::move(impl)));
}

}  // namespace sd::http
