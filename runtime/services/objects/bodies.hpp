// The bodies of one catalog's objects on its data VDIs.
#pragma once
#include <set>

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

// A body that is stored but has no row yet.
struct Incoming {
  Body body;
  std::vector<std::shared_ptr<Reservation>> reservations;
  void keep() const {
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
  bool use_disk(Fiber& fiber, const std::string& setting);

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
  };
  std::expected<std::unique_ptr<services::Vdi>, std::string> attach(Fiber& fiber, const std::string& setting);
  void add(Fiber& fiber, std::uint64_t number, const std::string& setting, std::unique_ptr<services::Vdi> vdi);
  std::uint64_t disk_for(const Bucket& bucket) const;
  services::Run take(Fiber& fiber, std::uint64_t disk, std::uint64_t count);

  ObjectStore& store_;
  std::map<std::uint64_t, Disk> disks_;  // by number
  std::set<std::string> attaching_;
  bool stopped_ = false;
  Time rescan_at_ = never;
};

// The VDI that has the bucket's bodies. Objects of buckets with the same one can share a body.
std::string data_vdi_of(const Bucket& bucket);

}  // namespace sd::http
