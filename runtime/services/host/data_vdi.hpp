// A service's attached data VDI with its Extents. It trims retired slots in the background and merges flushes.
#pragma once
#include "core/services/host/extents.hpp"
#include "runtime/services/env/environment.hpp"

namespace sd::services {

// When to read damaged slot rows again. These scans take a small share of the catalog's time.
inline Time next_rescan(Time began, Time ended) { return ended + std::min(10 * (ended - began), seconds(20)); }

// Owned by a shared_ptr. Requests behave as those of Vdi.
class DataVdi : public std::enable_shared_from_this<DataVdi> {
 public:
  // Makes a high-water mark durable in the catalog. It must never lower the stored one.
  using SaveMark = std::function<Status(Fiber&, std::uint64_t mark)>;
  static std::shared_ptr<DataVdi> make(Environment& env, std::unique_ptr<Vdi> vdi, Extents extents);

  void read(std::uint64_t offset, std::uint32_t length, std::move_only_function<void(Vdi::Data)> done);
  void write(std::uint64_t offset, Slice data, Vdi::Done done);
  void trim(std::uint64_t offset, std::uint32_t length, Vdi::Done done);
  Status flush(Fiber& fiber);

  // Slots that read as zeros and may be written at once.
  std::expected<Run, Status> take(Fiber& fiber, std::uint64_t count, const SaveMark& save);
  void give_back(Run unwritten) { extents_.give_back(unwritten); }
  void retire(Run run, std::optional<Extents::Owner> owner = std::nullopt);
  // Pins the owner until the result and its copies are gone.
  std::shared_ptr<void> pin(Extents::Owner owner);
  std::uint64_t pending_slots() const { return extents_.pending(); }

  bool lost() const { return !vdi_; }
  void detach() { vdi_.reset(); }

 private:
  DataVdi(Environment& env, std::unique_ptr<Vdi> vdi, Extents extents);
  Vdi::Done watched(Vdi::Done done);
  void refuse(Vdi::Done done);
  void flush_next();
  void start_trims();
  bool trim_some(Fiber& fiber);

  Environment& env_;
  std::unique_ptr<Vdi> vdi_;
  Extents extents_;
  std::uint64_t saved_mark_;
  std::vector<Vdi::Done> awaiting_flush_;
  bool flushing_ = false, trimming_ = false;
};

}  // namespace sd::services
