#include "runtime/services/catalog/catalog.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "core/base/sim_bug.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/services/env/thread_worker.hpp"

namespace sd::catalog {

namespace {

struct Job {
  Catalog::Work work;
  Catalog::Done done;
  Catalog::When when;
  Status status = Status::ok;
};

bool concerns_one(Status status) {
  return status == Status::exists || status == Status::invalid || status == Status::not_found ||
         status == Status::not_supported;
}

}  // namespace

struct Catalog::Impl : std::enable_shared_from_this<Impl> {
  std::shared_ptr<BlockDevice> device;
  std::unique_ptr<Vfs> vfs;
  std::unique_ptr<Database> database;
  CatalogOptions options;
  services::Worker* worker = nullptr;  // a job must not own its worker

  std::mutex mutex;  // of what follows
  std::deque<Job> waiting;
  bool stopping = false, running = false;
  std::uint64_t pause = 0;

  std::atomic<bool> lost = false;
  std::atomic<Time> lease_end = 0;
  std::atomic<std::uint64_t> operations = 0;

  // With the mutex held.
  void wake() {
    if (!std::exchange(running, true)) worker->post([self = shared_from_this()] { self->run(); });
  }
  void run();
  void renew_lease();
  void carry_out(std::vector<Job>& batch);
};

void Catalog::Impl::run() {
  for (std::vector<Job> batch;; batch.clear()) {
    {
      const std::lock_guard lock(mutex);
      if (stopping && waiting.empty()) break;
      running = pause == 0 && !waiting.empty();
      if (!running) return;
      while (!waiting.empty() && batch.size() < options.max_batch) {
        batch.push_back(std::move(waiting.front()));
        waiting.pop_front();
      }
    }
    operations += batch.size();
    renew_lease();
    if (lost)
      for (Job& job : batch) job.status = Status::unavailable;
    else
      carry_out(batch);
    for (Job& job : batch) job.done(job.status);
  }
  lost = true;
  database.reset();  // it may have to write
  vfs.reset();
  device.reset();  // who else wants it may have it now
}

void Catalog::Impl::renew_lease() {
  const Time now = options.clock();
  if (lost || now < lease_end) return;
  if (device->check_attached() == Status::ok)
    lease_end = SD_BUG(stale_holder_replies) ? never : now + lease_time;
  else
    lost = true;
}

// Runs everything in one transaction. What fails for reasons of its own is undone alone.
void Catalog::Impl::carry_out(std::vector<Job>& batch) {
  Database& db = *database;
  const bool durable = std::ranges::find(batch, Catalog::When::durable, &Job::when) != batch.end();
  vfs->flush_commits(durable);
  db.run("BEGIN");
  for (Job& job : batch) {
    db.run("SAVEPOINT work");
    job.work(db);
    if (!db.failed()) {
      db.run("RELEASE work");
    } else if (concerns_one(db.failure())) {
      job.status = db.failure();
      db.forgive();
      db.run("ROLLBACK TO work");
      db.run("RELEASE work");
    }
    if (db.failed()) break;
  }
  db.run("COMMIT");
  if (!db.failed()) {
    if (!durable || vfs->flush() == Status::ok) return;  // of what was only stored before
    lost = true;
    for (Job& job : batch) job.status = Status::unavailable;
    return;
  }
  // Without space nothing was sent, and the database goes on. Otherwise only the disk knows whether the transaction is
  // on it, and the database has to be opened anew.
  const Status failure = db.failure() == Status::no_space ? Status::no_space : Status::unavailable;
  db.forgive();
  if (db.in_transaction()) db.run("ROLLBACK");
  if (db.failed() || failure != Status::no_space) lost = true;
  db.forgive();
  for (Job& job : batch) job.status = failure;
}

std::expected<std::unique_ptr<Catalog>, std::string> Catalog::open(std::shared_ptr<BlockDevice> device, Work schema,
                                                                   const CatalogOptions& options) {
  auto impl = std::make_shared<Impl>();
  impl->device = std::move(device);
  impl->options = options;
  auto vfs = Vfs::open(*impl->device);
  if (!vfs) return std::unexpected(std::move(vfs.error()));
  impl->vfs = std::move(*vfs);
  auto database = Database::open(*impl->vfs, options.cache_bytes);
  if (!database) return std::unexpected(std::move(database.error()));
  impl->database = std::move(*database);
  Database& db = *impl->database;
  db.run("BEGIN");
  schema(db);
  db.run("COMMIT");
  if (db.failed()) return std::unexpected("cannot initialize the catalog database: " + db.failure_text());
  auto worker = options.worker ? std::move(impl->options.worker) : services::make_thread_worker();
  impl->worker = worker.get();
  if (!options.clock) impl->options.clock = runtime::steady_now;
  return std::unique_ptr<Catalog>(new Catalog(std::move(worker), std::move(impl)));
}

Catalog::Catalog(std::shared_ptr<services::Worker> worker, std::shared_ptr<Impl> impl)
    : worker_(std::move(worker)), impl_(std::move(impl)) {}

Catalog::~Catalog() { close(); }

void Catalog::close() {
  const std::lock_guard lock(impl_->mutex);
  impl_->stopping = true;
  impl_->pause = 0;
  impl_->wake();
}

void Catalog::submit(Work work, Done done, When when) {
  std::unique_lock lock(impl_->mutex);
  if (!impl_->stopping && impl_->waiting.size() < impl_->options.max_waiting) {
    impl_->waiting.push_back({std::move(work), std::move(done), when});
    return impl_->wake();
  }
  const Status refusal = impl_->stopping ? Status::unavailable : Status::busy;
  lock.unlock();
  done(refusal);
}

void Catalog::pause(std::uint64_t token, Done done) {
  const std::lock_guard lock(impl_->mutex);
  const bool possible = !impl_->stopping && impl_->pause == 0;
  if (possible) impl_->pause = token;
  worker_->post([possible, paused = std::move(done)]() mutable { paused(possible ? Status::ok : Status::busy); });
}

bool Catalog::resume(std::uint64_t token) {
  const std::lock_guard lock(impl_->mutex);
  if (token == 0 || impl_->pause != token) return false;
  impl_->pause = 0;
  impl_->wake();
  return true;
}

std::uint64_t Catalog::operations() const { return impl_->operations; }

bool Catalog::lost() const { return impl_->lost; }

bool Catalog::has_lease() const { return !lost() && impl_->options.clock() < impl_->lease_end; }

void Catalog::confirm(Done done) {
  // Other work of the same transaction may run out of space; the lease was renewed before that.
  submit([](Database&) {},
         [done = std::move(done)](Status status) mutable { done(status == Status::no_space ? Status::ok : status); },
         When::stored);
}

}  // namespace sd::catalog
