#include "proptests/services/world.hpp"

#include <algorithm>

#include "proptests/services/attachment.hpp"
#include "proptests/services/process.hpp"

namespace sd::servicesim {

namespace {
// A request waits for a takeover, so a fault excuses only those that begin before the nodes have noticed it.
constexpr Time notice_time = milliseconds(500);
constexpr Time reopen_time = services::Election::failure_delay + seconds(1);
constexpr Time space_lag = seconds(3);  // until a service has seen that there is free space again
}  // namespace

World::World(Scheduler& scheduler, services::ServiceKind service)
    : sim(scheduler),
      kind(std::move(service)),
      nodes(1 + sim.below(4)),
      usual_latency_(microseconds(100) << sim.below(5)),
      slow_one_in_(std::uint64_t{16} << sim.below(8)) {}

World::~World() = default;

void World::start(std::size_t node) {
  nodes[node] = processes_.emplace_back(std::make_unique<Process>(*this, node)).get();
}

Process& World::any_node(Fiber& fiber) {
  for (;; sim.sleep(fiber, milliseconds(20)))
    if (Process* process = sim.pick(nodes); !process->stopping() && !process->isolated()) return *process;
}

Process* World::connect(const Process& from, const services::Holder& holder) const {
  if (from.crashed() || from.isolated()) return nullptr;
  for (Process* to : nodes)
    if (to->host.address() == holder.address && !to->stopping() && !to->isolated()) return to;
  return nullptr;
}

bool World::run_on(Fiber& fiber, Process& process, const std::function<void(Fiber&)>& body) {
  sim.sleep(fiber, latency());
  if (process.stopping()) return false;
  const Latch done;
  process.spawn([&](Fiber& there) {
    body(there);
    done.open();
  });
  done.wait(fiber);
  sim.sleep(fiber, latency());
  return !process.crashed();
}

Json World::admin(Fiber& fiber, CatalogId catalog, const Json& request) {
  Process& process = any_node(fiber);
  Json reply;
  if (!run_on(fiber, process, [&](Fiber& there) { reply = process.host.call(there, catalog, request); }))
    reply = services::failure(503, "the node stopped");
  sim.trace("admin {} on catalog {} -> {}", request.dump(), catalog, reply.dump());
  return reply;
}

Json World::must_admin(Fiber& fiber, CatalogId catalog, const Json& request) {
  for (;; sim.sleep(fiber, milliseconds(300))) {
    const Time begin = sim.now();
    Json reply = admin(fiber, catalog, request);
    const int status = services::status_of(reply);
    if (status == 200) return reply;
    if (status < 500 || !explains_error(begin, {.space = true}))
      sim.fail("no fault explains the reply to {}: {}", request.dump(), reply.dump());
  }
}

Time World::latency() { return 1000 + sim.below(sim.one_in(slow_one_in_) ? milliseconds(60) : usual_latency_); }

std::shared_ptr<StoredVdi> World::find(const std::string& name) const {
  const auto at = vdis.find(name);
  return at == vdis.end() ? nullptr : at->second;
}

StoredVdi& World::create(const std::string& name, Volume volume) {
  return *vdis.emplace(name, std::make_shared<StoredVdi>(StoredVdi{name, std::move(volume)})).first->second;
}

void World::remove(const std::string& name) {
  for (const auto& attachment : std::vector(attachments))
    if (attachment->vdi->name == name) attachment->end();
  vdis.erase(name);
}

void World::end_attachments(const Process* of) {
  for (const auto& attachment : std::vector(attachments))
    if (!of || &attachment->process == of) attachment->lose();
}

CatalogId World::catalogs() const {
  CatalogId count = 1;
  while (find(services::catalog_vdi(kind.prefix, count))) ++count;
  return count;
}

std::optional<CatalogId> World::catalog_on(const std::string& vdi) const {
  for (CatalogId catalog = 0; catalog < services::max_catalogs; ++catalog)
    if (vdi == services::catalog_vdi(kind.prefix, catalog)) return catalog;
  return std::nullopt;
}

std::optional<std::uint64_t> World::limit_of(const StoredVdi& vdi) const {
  if (sim.now() < quota_taken_until) return 0;
  if (quota == 0) return std::nullopt;
  std::uint64_t others = 0;
  for (const auto& [name, other] : vdis) others += other.get() == &vdi ? 0 : other->charged;
  return quota - std::min(quota, others);
}

void World::set_quota(Fiber& fiber, std::uint64_t bytes) {
  quota = bytes;
  sim.sleep(fiber, seconds(15));
}

void World::replace_holders(Fiber& fiber) {
  disturb(seconds(3));
  end_attachments();
  for (const auto& [name, vdi] : vdis) vdi->charged = 0;
  await_calm(fiber);
}

void World::disturb(Time duration) {
  disturbed_until_ = std::max(disturbed_until_, sim.now() + duration + notice_time);
}

void World::on_io_status(const std::string& vdi, Status status) {
  if (status == Status::no_space) sim.reach("write refused for space");
  if (status != Status::io_error) return;
  const auto catalog = catalog_on(vdi);
  sim.reach(catalog ? "damaged catalog read" : "damaged data read");
  if (catalog) unreadable_until_[*catalog] = sim.now() + reopen_time;
}

bool World::explains_error(Time begin, const Needs& needs, bool retryable) const {
  if (retryable && begin <= disturbed_until_) return true;
  if (needs.space && full_until != 0 && begin <= full_until + space_lag) return true;
  for (CatalogId catalog = 0; catalog < services::max_catalogs; ++catalog)
    if (begin <= unreadable_until_[catalog] && (catalog == 0 || needs.catalog.value_or(catalog) == catalog))
      return true;
  return needs.contents && std::ranges::any_of(damaged_until, [&](const auto& damage) {
           return begin <= damage.second && needs.contents->contains(damage.first);
         });
}

Time World::lossless_since() const { return std::max(lock_changed, std::ranges::max(unreadable_until_)); }

void World::await_calm(Fiber& fiber) {
  while (explains_error(sim.now(), {.space = true})) sim.sleep(fiber, milliseconds(100));
}

}  // namespace sd::servicesim
