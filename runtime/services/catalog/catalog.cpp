#include "runtime/services/catalog/catalog.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "core/base/sim_bug.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/services/catalog/schema_copy.hpp"
#include "runtime/services/env/thread_worker.hpp"

namespace sd::catalog {

namespace {

struct Job {
  Catalog::Work work;
  Catalog::Done done;
  Catalog::When when;
  Status status = Status::ok;
};

constexpr Time idle_time = milliseconds(500);  // without a commit
constexpr Time longest_checkpoint_interval = seconds(30), retry_when_full = seconds(1);
constexpr PageNumber freed_pages_per_checkpoint = 1024;
constexpr std::uint64_t held_log_factor = 16;  // bounds the memory for logged pages, and the replay at a takeover

}  // namespace

struct Catalog::Impl : std::enable_shared_from_this<Impl> {
  std::shared_ptr<BlockDevice> device;
  std::unique_ptr<Vfs> vfs;
  std::unique_ptr<Database> database;
  CatalogOptions options;
  services::Worker* worker = nullptr;  // a job must not own its worker

  Time changed_at = 0, checkpointed_at = 0, retry_at = 0;
  bool rested = false;  // PageStore::rest has succeeded since the last change

  std::mutex mutex;  // of what follows
  std::deque<Job> waiting;
  bool stopping = false, running = false;
  std::uint64_t pause = 0;

  std::atomic<bool> lost = false;
  std::atomic<std::uint64_t> hold = 0;  // its token; cleared before each checkpoint
  std::atomic<Time> lease_end = 0;
  std::atomic<std::uint64_t> operations = 0;

  // With the mutex held.
  void wake() {
    if (!std::exchange(running, true)) worker->post([self = shared_from_this()] { self->run(); });
  }
  bool has_background_work() const { return !lost && vfs->store().has_untrimmed(); }
  Status begin_hold(std::uint64_t token);
  void run();
  void renew_lease();
  Status execute(Work& work);
  void drop_transaction();
  void carry_out(std::vector<Job>& batch);
  void maintain();
};

void Catalog::Impl::run() {
  for (std::vector<Job> batch;; batch.clear()) {
    {
      const std::lock_guard lock(mutex);
      if (stopping && waiting.empty()) break;
      running = pause == 0 && (!waiting.empty() || has_background_work());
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
    if (!lost) maintain();
    for (Job& job : batch) job.done(job.status);
  }
  hold = 0;
  if (!lost.exchange(true) && !rested) vfs->store().rest();
  database.reset();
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

// Leaves the changes of successful work in the store's open transaction.
Status Catalog::Impl::execute(Work& work) {
  Database& db = *database;
  db.begin_work();
  const std::int64_t changes = db.changed_rows();
  work(db);
  const bool finished = !db.failed();
  db.run("COMMIT");
  const Status status = db.failure();
  if (status == Status::ok) return status;
  db.forgive();
  if (db.in_transaction()) db.run("ROLLBACK");
  if (db.failed() || vfs->store().has_transaction()) drop_transaction();
  // SQLite commits nothing once it has seen a corrupt page, but a check that forgave it has nothing to commit.
  return finished && status == Status::damaged && db.changed_rows() == changes ? Status::ok : status;
}

void Catalog::Impl::drop_transaction() {
  vfs->store().drop_transaction();
  database->reconnect();
  if (database->failed()) lost = true;
}

void Catalog::Impl::carry_out(std::vector<Job>& batch) {
  PageStore& store = vfs->store();
  const bool durable = std::ranges::find(batch, Catalog::When::durable, &Job::when) != batch.end();
  std::vector<Job*> uncommitted;  // work that has made or seen changes which are not in the log
  const auto commit = [&] {
    const Status status = store.commit(durable);
    if (status != Status::ok)
      for (Job* job : uncommitted) job->status = status;
    if (status == Status::no_space) drop_transaction();
    uncommitted.clear();
    return status;
  };
  for (Job& job : batch) {
    if (lost || store.lost()) break;
    job.status = execute(job.work);
    if (store.has_transaction() && !store.fits_in_log()) {
      job.status = commit();
      hold = 0;
      store.checkpoint();
    }
    if (store.has_transaction()) {
      job.status = store.accept(database->may_use_reserve());
      if (job.status == Status::no_space) drop_transaction();
      changed_at = options.clock();
      if (std::exchange(rested, false)) checkpointed_at = changed_at;
    }
    if (store.has_batch()) uncommitted.push_back(&job);
  }
  if (lost || commit() == Status::unavailable) {
    lost = true;
    for (Job& job : batch) job.status = Status::unavailable;
  }
}

void Catalog::Impl::maintain() {
  PageStore& store = vfs->store();
  const Time now = options.clock();
  if (store.log_frames() >= held_log_factor * options.checkpoint_frames) hold = 0;
  const bool idle = now - changed_at >= idle_time;
  // Random changes to a larger database hit the same page less often, so it takes a longer log to combine them.
  const auto longest_log =
      std::clamp<std::uint64_t>(store.header().used() / 4, options.checkpoint_frames, 4 * options.checkpoint_frames);
  const bool due = idle || store.log_frames() >= longest_log ||
                   store.freed_since_checkpoint() >= freed_pages_per_checkpoint ||
                   now - checkpointed_at >= longest_checkpoint_interval;
  if (due && hold == 0 && !rested && now >= retry_at) {
    const bool done = (idle ? store.rest() : store.checkpoint()) == Status::ok;
    rested = idle && done;
    checkpointed_at = now;
    if (!done) retry_at = now + retry_when_full;
  }
  if (store.has_untrimmed()) store.trim_some();
  if (store.lost()) lost = true;
}

Status Catalog::Impl::begin_hold(std::uint64_t token) {
  hold = 0;
  const Status status = lost ? Status::unavailable : vfs->store().rest();
  if (status == Status::ok) {
    hold = token;
    return status;
  }
  const std::lock_guard lock(mutex);
  pause = 0;
  wake();
  return status;
}

std::expected<std::unique_ptr<Catalog>, std::string> Catalog::open(std::shared_ptr<BlockDevice> device, Work schema,
                                                                   const CatalogOptions& options) {
  auto impl = std::make_shared<Impl>();
  impl->device = std::move(device);
  impl->options = options;
  if (!options.clock) impl->options.clock = runtime::steady_now;
  impl->changed_at = impl->checkpointed_at = impl->options.clock();
  auto vfs = Vfs::open(*impl->device, static_cast<std::uint64_t>(impl->changed_at));
  if (!vfs) return std::unexpected(std::move(vfs.error()));
  impl->vfs = std::move(*vfs);
  auto database = Database::open(*impl->vfs, options.cache_bytes);
  if (!database) return std::unexpected(std::move(database.error()));
  impl->database = std::move(*database);
  Database& db = *impl->database;
  db.run("BEGIN");
  schema(db);
  db.run("COMMIT");
  if (db.failure() == Status::damaged) return std::unexpected(needs_salvage("the database"));
  if (db.failed()) return std::unexpected("cannot initialize the catalog database: " + db.failure_text());
  if (PageStore& store = impl->vfs->store(); store.has_transaction()) {
    Status status = store.accept(true);
    if (status == Status::ok) status = store.commit(true);
    if (status != Status::ok)
      return std::unexpected("cannot initialize the catalog database: " + std::string(to_string(status)));
    store.rest();
  }
  update_schema_copy(db, *impl->device);
  auto worker = options.worker ? std::move(impl->options.worker) : services::make_thread_worker();
  impl->worker = worker.get();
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
  worker_->post([self = impl_, possible, token, paused = std::move(done)]() mutable {
    paused(possible ? self->begin_hold(token) : Status::busy);
  });
}

bool Catalog::resume(std::uint64_t token) {
  const std::lock_guard lock(impl_->mutex);
  if (token == 0 || impl_->pause != token) return false;
  impl_->pause = 0;
  impl_->wake();
  return true;
}

bool Catalog::release(std::uint64_t token) { return token != 0 && impl_->hold.compare_exchange_strong(token, 0); }

bool Catalog::is_held() const { return impl_->hold != 0; }

std::uint64_t Catalog::operations() const { return impl_->operations; }

bool Catalog::lost() const { return impl_->lost; }

bool Catalog::has_lease() const { return !lost() && impl_->options.clock() < impl_->lease_end; }

void Catalog::confirm(Done done) {
  // Other work of the same commit may run out of space; the lease was renewed before that.
  submit([](Database&) {},
         [done = std::move(done)](Status status) mutable { done(status == Status::no_space ? Status::ok : status); },
         When::stored);
}

}  // namespace sd::catalog
