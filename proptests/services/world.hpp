// The simulated cluster: its VDIs, their locks, the processes of its nodes, and the faults that are in force.
#pragma once
#include <array>

#include "core/base/service_names.hpp"
#include "proptests/services/volume.hpp"
#include "runtime/services/host/host.hpp"

namespace sd::servicesim {

using services::CatalogId;
using services::Json;
class Attachment;
class Process;

struct StoredVdi {
  std::string name;
  Volume volume;
  Attachment* lock = nullptr;
  std::vector<Latch> awaiting_lock{};
  std::uint64_t charged = 0;
};

// What a request needs of the cluster, and so which faults may fail it.
struct Needs {
  std::optional<CatalogId> catalog{};  // besides the first; nothing: any
  bool space = false;
  const std::set<std::uint32_t>* contents = nullptr;  // the IDs of the data that it may touch (content.hpp)
};

class World {
 public:
  World(Scheduler& scheduler, services::ServiceKind service);
  ~World();

  // --- Nodes
  void start(std::size_t node);
  Process& any_node(Fiber& fiber);  // waits until one is running and not isolated
  // The process that would accept a connection from `from` for that holder, or null.
  Process* connect(const Process& from, const services::Holder& holder) const;
  // Runs `body` on a process and waits until it ends. False if the process crashed: its results must be discarded.
  bool run_on(Fiber& fiber, Process& process, const std::function<void(Fiber&)>& body);
  Json admin(Fiber& fiber, CatalogId catalog, const Json& request);       // as `dog` sends it
  Json must_admin(Fiber& fiber, CatalogId catalog, const Json& request);  // retries while a fault explains the failure
  Time latency();

  // --- VDIs
  std::shared_ptr<StoredVdi> find(const std::string& name) const;
  StoredVdi& create(const std::string& name, Volume volume);  // unless it exists
  void remove(const std::string& name);
  void end_attachments(const Process* of = nullptr);  // null: of all
  CatalogId catalogs() const;
  std::optional<CatalogId> catalog_on(const std::string& vdi) const;
  // The most that the VDI may be charged. All VDIs share one quota.
  std::optional<std::uint64_t> limit_of(const StoredVdi& vdi) const;
  // Sets the quota, and waits until the holders have returned what they do not use.
  void set_quota(Fiber& fiber, std::uint64_t bytes);
  void replace_holders(Fiber& fiber);  // and forgets the charges, as a restore does

  // --- Which errors are allowed
  void disturb(Time duration = 0);  // any request may fail until shortly after that
  void on_io_status(const std::string& vdi, Status status);
  // An outage explains only an error after which the client retries.
  bool explains_error(Time begin, const Needs& needs, bool retryable = true) const;
  void await_calm(Fiber& fiber);
  // A service may drop what is not durable when a lock changes, or when damage keeps it from saving.
  Time lossless_since() const;

  Scheduler& sim;
  const services::ServiceKind kind;
  BufferPool pool;
  Level level = services::services_level;
  std::map<std::string, std::shared_ptr<StoredVdi>> vdis;  // a snapshot is NAME@TAG
  std::vector<std::shared_ptr<Attachment>> attachments;    // that have not ended
  std::vector<Process*> nodes;                             // the latest process of each

  std::uint64_t quota = 0;     // 0: none
  Time quota_taken_until = 0;  // by other VDIs of the pool
  Time full_until = 0, calls_fail_until = 0;
  bool reports_full = true;                     // false: one drive is full, which the total does not show
  std::map<std::uint32_t, Time> damaged_until;  // by content ID
  Time lock_changed = 0;                        // when a lock was last granted or ended
  std::function<void()> invite_power_cut;      // for a client that has just put something at risk; empty if not enabled
  std::function<void(Attachment&)> on_change;  // a write, trim or flush took effect, and its reply is not yet sent

 private:
  std::vector<std::unique_ptr<Process>> processes_;
  Time usual_latency_;
  std::uint64_t slow_one_in_;
  Time disturbed_until_ = 0;
  std::array<Time, services::max_catalogs> unreadable_until_{};
};

}  // namespace sd::servicesim
