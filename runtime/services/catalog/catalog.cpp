#include "runtime/services/catalog/catalog.hpp"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "runtime/os/clock.hpp"

namespace sd::catalog {

namespace {

// An idle holder renews its lease this often, only to notice a loss and step down.
constexpr auto idle_check_interval = std::chrono::seconds(1);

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

struct Catalog::Impl {
  std::unique_ptr<BlockDevice> device;
  std::unique_ptr<Vfs> vfs;
  std::unique_ptr<Database> database;
  CatalogOptions options;

  std::mutex mutex;  // of what follows
  std::condition_variable changed;
  std::deque<Job> waiting;
  bool stopping = false;

  std::atomic<bool> lost = false;
  std::atomic<Time> lease_end = 0;
  std::thread thread;  // last: it uses all the others

  void run();
  void renew_lease();
  void carry_out(std::vector<Job>& batch);
};

void Catalog::Impl::run() {
  std::vector<Job> batch;
  for (;;) {
    {
      std::unique_lock lock(mutex);
      changed.wait_for(lock, idle_check_interval, [&] { return stopping || !waiting.empty(); });
      if (stopping && waiting.empty()) break;
      while (!waiting.empty() && batch.size() < options.max_batch) {
        batch.push_back(std::move(waiting.front()));
        waiting.pop_front();
      }
    }
    renew_lease();
    if (lost)
      for (Job& job : batch) job.status = Status::unavailable;
    else if (!batch.empty())
      carry_out(batch);
    for (Job& job : batch) job.done(job.status);
    batch.clear();
  }
  database.reset();  // it may have to write
  vfs.reset();
  device.reset();  // who else wants it may have it now
}

void Catalog::Impl::renew_lease() {
  const Time now = runtime::steady_now();
  if (lost || now < lease_end) return;
  if (device->check_attached() == Status::ok)
    lease_end = now + lease_time;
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

std::expected<std::unique_ptr<Catalog>, std::string> Catalog::open(std::unique_ptr<BlockDevice> device, Work schema,
                                                                   const CatalogOptions& options) {
  auto impl = std::make_unique<Impl>();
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
  impl->thread = std::thread([state = impl.get()] { state->run(); });
  return std::unique_ptr<Catalog>(new Catalog(std::move(impl)));
}

Catalog::Catalog(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Catalog::~Catalog() { close(); }

void Catalog::close() {
  {
    const std::lock_guard lock(impl_->mutex);
    if (std::exchange(impl_->stopping, true)) return;
  }
  impl_->changed.notify_one();
  impl_->thread.join();
  impl_->lost = true;
}

void Catalog::submit(Work work, Done done, When when) {
  {
    const std::lock_guard lock(impl_->mutex);
    if (!impl_->stopping && impl_->waiting.size() < impl_->options.max_waiting) {
      impl_->waiting.push_back({std::move(work), std::move(done), when});
      if (impl_->waiting.size() == 1) impl_->changed.notify_one();
      return;
    }
  }
  done(lost() ? Status::unavailable : Status::busy);
}

bool Catalog::lost() const { return impl_->lost; }

bool Catalog::has_lease() const { return !lost() && runtime::steady_now() < impl_->lease_end; }

void Catalog::confirm(Done done) {
  // Other work of the same transaction may run out of space; the lease was renewed before that.
  submit([](Database&) {},
         [done = std::move(done)](Status status) mutable { done(status == Status::no_space ? Status::ok : status); },
         When::stored);
}

}  // namespace sd::catalog
