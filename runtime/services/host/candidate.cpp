#include "runtime/services/host/candidate.hpp"

#include <fmt/format.h>

#include "runtime/services/host/host.hpp"

namespace sd::services {

namespace {

constexpr Time watch_interval = milliseconds(50), maintain_interval = seconds(1);

Status confirm_lease(Fiber& fiber, catalog::Catalog& catalog) {
  return fiber.wait_for<Status>([&](auto done) { catalog.confirm(std::move(done)); });
}

}  // namespace

Candidate::Candidate(Host& host, CatalogId id)
    : host_(host), env_(host.env()), id_(id), vdi_(catalog_vdi(host.kind().prefix, id)) {}

void Candidate::set_goal(Election::Goal goal) {
  election_.set_goal(goal);
  wanted_ = goal == Election::Goal::hold;
  if (!wanted_ || std::exchange(running_, true)) return;
  if (!worker_) worker_ = env_.make_worker();
  env_.spawn([this](Fiber& fiber) { run(fiber); });
}

bool Candidate::lost() const { return (catalog_ && catalog_->lost()) || (service_ && service_->lost()); }

void Candidate::run(Fiber& fiber) {
  while (wanted_ || device_) {
    if (env_.stopping()) set_goal(Election::Goal::stop);
    if (lost()) election_.on_lost();
    election_.set_saving(catalog_ && catalog_->is_held());
    const Time now = env_.now();
    switch (election_.next(now)) {
      case Election::Action::wait: env_.sleep(fiber, std::min(watch_interval, election_.deadline() - now)); break;
      case Election::Action::lock: {
        const bool locked = lock(fiber);
        election_.on_locked(env_.now(), locked);
        break;
      }
      case Election::Action::open: {
        const auto opened = open(fiber);
        opened ? start_background() : on_open_failed(fiber, opened.error());
        election_.on_opened(env_.now(), opened.has_value());
        break;
      }
      case Election::Action::release: release(fiber); break;
    }
  }
  running_ = false;
}

bool Candidate::lock(Fiber& fiber) {
  device_ = worker_->run(fiber, [this]() -> std::shared_ptr<catalog::BlockDevice> {
    auto device = env_.attach_device(vdi_, [this] { return !wanted_; });
    // Once this check has passed, the previous holder cannot renew its lease.
    return device && (*device)->check_attached() == Status::ok ? std::move(*device) : nullptr;
  });
  // A restore takes the service offline and then waits for the locks, so this check must follow the lock.
  if (device_ && env_.cluster().has_vdi(fiber, offline_vdi(host_.kind().prefix)).value_or(true)) release(fiber);
  return device_ != nullptr;
}

std::expected<void, std::string> Candidate::open(Fiber& fiber) {
  const ServiceKind& kind = host_.kind();
  secret_ = env_.random_text(32);
  const std::string record = encode_holder({host_.address(), secret_});
  catalog::CatalogOptions options = kind.catalog;
  options.worker = worker_;
  options.clock = [&env = env_] { return env.now(); };
  auto opened = worker_->run(fiber, [&]() -> std::expected<std::unique_ptr<catalog::Catalog>, std::string> {
    const catalog::BlockDevice::Piece piece{holder_offset, std::as_bytes(std::span(record))};
    Status status = device_->write({&piece, 1});
    // The flush also covers the previous holder's last commits, on which this holder is about to act.
    if (status == Status::ok) status = device_->flush();
    if (status != Status::ok) return std::unexpected(fmt::format("cannot write to the VDI: {}", to_string(status)));
    return catalog::Catalog::open(device_, kind.schema, options);
  });
  host_.look_again();
  if (!opened) return std::unexpected(std::move(opened.error()));
  catalog_ = std::move(*opened);
  service_ = kind.make(host_, id_, catalog_);
  return service_->start(fiber);
}

// A node that still has the lock keeps it for a while, so that requests get the reason instead of a timeout.
void Candidate::on_open_failed(Fiber& fiber, const std::string& problem) {
  if (lost() || worker_->run(fiber, [this] { return device_->check_attached(); }) != Status::ok)
    return election_.on_lost();
  env_.warning(fmt::format("{}: cannot serve the catalog {}: {}", host_.kind().name, vdi_, problem));
  problem_ = fmt::format("the catalog {} cannot be served: {}; run `dog catalog check`", vdi_, problem);
}

void Candidate::start_background() {
  env_.info(fmt::format("{}: {} is served by this node", host_.kind().name, vdi_));
  env_.spawn([this, service = service_](Fiber& fiber) {
    while (env_.sleep(fiber, maintain_interval) && service == service_) service->maintain(fiber);
  });
  // An idle holder confirms its lease to notice a loss, and to let the catalog empty its log.
  env_.spawn([this, held = catalog_](Fiber& fiber) {
    while (env_.sleep(fiber, maintain_interval) && held == catalog_) confirm_lease(fiber, *held);
  });
}

void Candidate::release(Fiber& fiber) {
  if (service_ && problem_.empty())
    env_.info(fmt::format("{}: {} is no longer served by this node", host_.kind().name, vdi_));
  secret_.clear();
  problem_.clear();
  if (const auto service = std::exchange(service_, nullptr)) service->stop();
  if (const auto held = std::exchange(catalog_, nullptr)) held->close();
  auto device = std::exchange(device_, nullptr);
  worker_->run(fiber, [&] { return std::exchange(device, nullptr) != nullptr; });
  host_.look_again();
}

std::shared_ptr<Service> Candidate::admit(Fiber& fiber) {
  if (!election_.admits() || lost()) return nullptr;
  election_.on_request_begin();
  std::shared_ptr<Service> admitted(service_.get(), [this, kept = service_](Service*) { election_.on_request_end(); });
  const auto held = catalog_;
  return (held->has_lease() || confirm_lease(fiber, *held) == Status::ok) && held == catalog_ ? admitted : nullptr;
}

}  // namespace sd::services
