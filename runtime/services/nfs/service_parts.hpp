// The insides of the service: what it keeps of files and disks, and how it waits for the catalog.
#pragma once
#include <map>
#include <utility>

#include "runtime/services/nfs/service.hpp"

namespace sd::nfs {

struct Service::File {
  Inode inode;
  std::optional<std::string> small;         // contents that are in the catalog; what is missing is zeros
  std::map<std::uint64_t, Extent> extents;  // by their first piece; else contents are in these objects
  // Objects hold zeros from here on; before it, behind the file's end, they may hold anything.
  std::uint64_t zeros_from = 0;
  std::multiset<std::uint64_t> write_ends;  // of the writes in flight

  bool dirty = false, small_dirty = false, outgrown = false;  // what the catalog does not know: see Written
  bool unflushed = false;                                     // the disk may lose what was written
  unsigned saving = 0, flushing = 0;                          // fibers that are about to change that
  bool gone = false;                                          // the catalog has cut it off, or released it
  bool busy = false;                                          // one fiber changes where its contents are
  services::Signal gate;                                      // cancelled when it is free again

  void free() {
    busy = false;
    gate.notify_all();
  }
  // The object of a piece; nothing: it reads as zeros.
  std::optional<std::uint64_t> object(std::uint64_t piece) const {
    auto at = extents.upper_bound(piece);
    if (at == extents.begin()) return std::nullopt;
    --at;
    if (piece >= at->second.piece + at->second.count) return std::nullopt;
    return at->second.object + (piece - at->second.piece);
  }
};

struct Service::Volume {
  Filesystem filesystem;
  std::unique_ptr<services::Vdi> disk;
  services::Vdi::Data read(std::uint64_t offset, std::uint32_t size, Fiber& fiber) const {
    if (!disk) return std::unexpected(Status::unavailable);
    return fiber.wait_for<services::Vdi::Data>([&](auto done) { disk->read(offset, size, std::move(done)); });
  }
  Status write(std::uint64_t offset, const Slice& data, Fiber& fiber, bool durably = false) const {
    const Status status = request(fiber, [&](auto done) { disk->write(offset, data, std::move(done)); });
    return status == Status::ok && durably ? flush(fiber) : status;
  }
  Status trim(std::uint64_t offset, std::uint32_t size, Fiber& fiber) const {
    return request(fiber, [&](auto done) { disk->trim(offset, size, std::move(done)); });
  }
  Status flush(Fiber& fiber) const {
    return request(fiber, [&](auto done) { disk->flush(std::move(done)); });
  }
  Status request(Fiber& fiber, auto start) const { return disk ? fiber.wait_for<Status>(start) : Status::unavailable; }

  Used told;  // as the disk has it for people to read
};

// Runs work(store) in a transaction on the catalog's thread, and returns what it returned once that is durable, or
// stored.
template <typename F>
auto Service::run(F work, Fiber& fiber, When when) {
  using Result = decltype(work(std::declval<DatabaseStore&>()));
  using Outcome = std::expected<Result, Error>;
  auto result = std::make_shared<std::optional<Result>>();
  const Status status = transact(
      [work = std::move(work), result, cluster = cluster_](catalog::Database& db) mutable {
        DatabaseStore store(db, cluster);
        result->emplace(work(store));
      },
      fiber, when);
  return status == Status::ok && *result ? Outcome(std::move(**result)) : Outcome(std::unexpected(error_of(status)));
}

template <typename F>
auto Service::run_and_save(F work, Fiber& fiber, When when) {
  struct Saved {
    FilePtr file;
    bool small, outgrown;
  };
  if (when == When::durable) stored_ = false;
  std::vector<Saved> saved;
  std::vector<Written> written;
  for (const FilePtr& file : std::exchange(dirty_, {})) {
    if (file->gone) continue;
    saved.push_back({file, file->small_dirty, file->outgrown});
    written.push_back({file->inode.id, file->inode.size, file->inode.modified,
                       file->small_dirty ? file->small : std::nullopt, file->outgrown});
    file->dirty = file->small_dirty = file->outgrown = false;
    ++file->saving;
  }
  auto result = run(
      [work = std::move(work), written = std::move(written)](DatabaseStore& store) mutable {
        for (const Written& one : written) store.keep(one);
        return work(store);
      },
      fiber, when);
  if (when == When::stored || !result) stored_ = true;
  for (const Saved& one : saved) {
    --one.file->saving;
    if (result) continue;  // else nothing of it is in the catalog
    one.file->small_dirty |= one.small && one.file->small;
    one.file->outgrown |= one.outgrown;
    mark_dirty(one.file);
  }
  return result;
}

}  // namespace sd::nfs
