// The bodies of one catalog's objects on its data VDIs.
#pragma once
#include <set>

#include "runtime/services/host/charge.hpp"
#include "runtime/services/host/data_vdi.hpp"
#include "runtime/services/objects/store.hpp"

namespace sd::http {

using services::Fiber;
class ObjectStore;

// Memory of one request: so many transfers to or from a data VDI are in flight.
inline constexpr std::size_t transfer_size = 1u << 20, transfers = 4;
inline constexpr std::size_t max_inline = 64u << 10;  // bodies up to this length are stored in the catalog

// Slots that are freed with this object, unless a row may name them.
struct Reservation {
  explicit Reservation(std::shared_ptr<services::DataVdi> on) : vdi(std::move(on)) {}
  Reservation(const Reservation&) = delete;
  ~Reservation() {
    for (const services::Run& run : runs) vdi->retire(run);
  }
  std::shared_ptr<services::DataVdi> vdi;
  std::vector<services::Run> runs;
};

// The bytes of all buckets with one data VDI, as their own quotas count them.
struct DiskUsage {
  std::shared_ptr<services::Charge> charge;
  std::uint64_t stored = 0;  // too high after deletions, until it is measured again
  std::uint64_t claimed = 0;
  std::uint64_t total() const { return stored + claimed; }
};

// Bytes of a pool's quota that a request holds until its row is committed.
struct Claim {
  explicit Claim(std::shared_ptr<DiskUsage> of) : usage(std::move(of)) {}
  Claim(const Claim&) = delete;
  ~Claim() {
    if (usage) usage->claimed -= bytes;
  }
  void keep() {
    if (!usage) return;
    usage->stored += bytes;
    usage->claimed -= std::exchange(bytes, 0);
  }
  std::shared_ptr<DiskUsage> usage;  // null if the bucket's data VDI is gone
  std::uint64_t bytes = 0;
};

// A body that is stored but has no row yet.
struct Incoming {
  Body body;
  std::vector<std::shared_ptr<Reservation>> reservations;
  std::vector<std::shared_ptr<Claim>> claims;
  void keep() const {
    for (const auto& claim : claims) claim->keep();
    for (const auto& reservation : reservations) reservation->runs.clear();
  }
};

// Functions that take a fiber throw Unavailable.
class Bodies {
 public:
  explicit Bodies(ObjectStore& store) : store_(store) {}

  // Attaches the catalog's data VDIs. The error is a sentence.
  std::expected<void, std::string> start(Fiber& fiber);
  bool lost() const;
  void stop();
  // If damage hid which slots are in use and has ended, stops; the next holder then reclaims the unused ones.
  void restart_if_repaired(Fiber& fiber);
  // Prepares for buckets with this "disk" setting, which names a VDI of the wanted redundancy.
  bool use_disk(Fiber& fiber, const std::string& setting, bool is_new = false);
  // Likewise for a setting from choose_pool(), which it completes. Hold lock_disks() until the bucket has its row.
  std::string use_pool_disk(Fiber& fiber, const std::string& wish);
  [[nodiscard]] auto lock_disks(Fiber& fiber) { return disks_mutex_.lock(fiber); }
  // Deletes the data VDIs outside the default pool that no bucket uses, so that their pools can be deleted.
  void delete_unused_disks(Fiber& fiber);
  void on_bucket_removed(Fiber& fiber);

  // Throws Status::forbidden if the quota of the bucket's pool does not allow the bytes.
  std::shared_ptr<Claim> claim(Fiber& fiber, const Bucket& bucket, std::uint64_t bytes);
  void update_charges(Fiber& fiber);

  using Source = std::function<std::size_t(std::span<std::byte>)>;  // fills some of the span; 0 is the end
  // Stores a body durably for a bucket of this catalog.
  Incoming receive(Fiber& fiber, const Bucket& bucket, const Source& source, std::optional<std::uint64_t> length);
  // After the commit that freed them.
  void free(const store::FreedList& list);

  // Keeps the bytes of a content in place. Take it right after the lookup, before the fiber waits again.
  using Pin = std::vector<std::shared_ptr<void>>;
  Pin pin(std::int64_t content);
  // Null if the catalog does not know the slot's VDI.
  services::DataVdi* vdi_of(std::uint64_t slot) const;

 private:
  struct Disk {
    std::string setting;
    std::shared_ptr<services::DataVdi> vdi;
    bool allocates;  // false if its high-water mark is unreadable
    std::shared_ptr<DiskUsage> usage;
  };
  services::Cluster::Result<void> create(Fiber& fiber, const std::string& setting);
  std::expected<std::unique_ptr<services::Vdi>, std::string> attach(Fiber& fiber, const std::string& setting);
  void add(Fiber& fiber, std::uint64_t number, const std::string& setting, std::unique_ptr<services::Vdi> vdi);
  std::uint64_t disk_for(const Bucket& bucket) const;
  services::Run take(Fiber& fiber, std::uint64_t disk, std::uint64_t count);
  void extend(Fiber& fiber, Claim& claimed, std::uint64_t bytes);
  bool measure(Fiber& fiber);
  void scan_disks(Fiber& fiber);
  bool delete_if_unused(Fiber& fiber, const std::string& setting);

  ObjectStore& store_;
  std::map<std::uint64_t, Disk> disks_;  // by number
  std::set<std::string> attaching_;
  bool stopped_ = false;
  Time rescan_at_ = never;
  Time measure_at_ = 0, scan_at_ = 0;
  services::Mutex disks_mutex_;
};

// The VDI that has the bucket's bodies. Objects of buckets with the same one can share a body.
std::string data_vdi_of(const Bucket& bucket);
std::string data_vdi_name(services::CatalogId catalog, const std::string& setting);

}  // namespace sd::http
