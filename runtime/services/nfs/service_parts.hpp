// The insides of the service: what it keeps of files and file systems, and how it waits for the catalog.
#pragma once
#include <utility>

#include "runtime/services/host/charge.hpp"
#include "runtime/services/host/data_vdi.hpp"
#include "runtime/services/nfs/service.hpp"

namespace sd::nfs {

struct Service::Volume {
  Filesystem filesystem;                    // `used.bytes` includes writes that the catalog has not got yet
  std::uint64_t reserved = 0;               // bytes that writes in flight will add
  std::optional<std::uint64_t> free;        // bytes that the pool can still take, once known
  std::optional<std::uint64_t> pool_limit;  // the most that the pool's quota lets it use
  std::shared_ptr<services::Charge> charge;
  std::shared_ptr<services::DataVdi> data;  // null while it is not attached
  Time measured_at = 0;                     // of `free`
  Time rescan_at = never;                   // set while damage hides which slots are in use
  bool attaching = false;
  std::string attach_problem;  // of the last attempt
  unsigned changing = 0;       // calls in flight that change it
  bool frozen = false;         // new changes wait for a snapshot
  services::Signal changed;    // when one of these waits may be over
};

struct Service::File : Contents {
  Inode inode;  // its id is 0 until it is loaded
  VolumePtr volume;
  std::shared_ptr<services::DataVdi> data;      // a hot file does not outlive the attachment
  std::uint64_t saved_used = 0;                 // `used` in its row
  std::uint64_t last_write = 0;                 // see Service::writes_
  std::uint64_t saves = 0, last_good_save = 0;  // numbered as they begin

  bool dirty = false;                                // it has changed since the last save began
  bool unflushed = false;                            // the VDI may lose what was written
  bool stale_tail = false;                           // its objects may hold anything beyond its size
  bool gone = false;                                 // it is no longer in `files_`
  bool busy = false;                                 // one fiber changes its layout; no read or write may begin
  unsigned transfers = 0, saving = 0, flushing = 0;  // in flight
  services::Signal gate;

  // A stable write can still be refused after it has raised `inode.size`. Clients see that size once it is durable.
  unsigned stable_writes = 0;       // in flight
  std::uint64_t accepted_size = 0;  // while there are some
  Inode visible() const {
    Inode result = inode;
    if (stable_writes > 0) result.size = std::min(inode.size, accepted_size);
    return result;
  }

  void await_unlocked(Fiber& fiber) {
    while (busy) gate.wait(fiber);
  }
  // Also waits for the reads, writes and saves in flight.
  void lock(Fiber& fiber) {
    await_unlocked(fiber);
    busy = true;
    while (transfers + saving > 0) gate.wait(fiber);
  }
  void unlock() {
    busy = false;
    gate.notify_all();
  }
  void count_space() {
    volume->filesystem.used.bytes += used() - inode.used;
    inode.used = used();
  }

  // Calls step(offset in the VDI, offset in the file, length) for each part of the range that has an object.
  template <typename Step>
  Error transfer(std::uint64_t offset, std::uint64_t end, Step step) {
    const auto pin = data->pin(inode.id);
    ++transfers;
    Error error = Error::ok;
    for (auto piece = map.next_piece(offset / piece_size); piece && *piece < pieces_of(end) && error == Error::ok;
         piece = map.next_piece(*piece + 1)) {
      const std::uint64_t at = std::max(offset, *piece * piece_size);
      const auto length = static_cast<std::uint32_t>(std::min(end, (*piece + 1) * piece_size) - at);
      error = error_of(step(map.object(*piece).value_or(0) * piece_size + at % piece_size, at, length));
    }
    if (--transfers == 0) gate.notify_all();
    return error;
  }
};

// Saves the files and runs work(store) in one transaction on the catalog's thread. Returns what the work returned.
template <typename Work>
auto Service::run(Fiber& fiber, When when, Work work, const std::vector<FilePtr>& files) {
  using Result = std::invoke_result_t<Work&, DatabaseStore&>;
  std::expected<Result, Error> result;
  const auto job = [&](DatabaseStore& store) {
    if constexpr (std::is_void_v<Result>)
      work(store);
    else
      result = work(store);
  };
  Status status = transact(fiber, when, files, job);
  // Work that only reads also fails if it shares a commit with work that lacks space.
  for (int retries = 4; retries > 0 && status == Status::no_space && when == When::stored && files.empty(); --retries)
    status = transact(fiber, when, files, job);
  if (status != Status::ok) result = std::unexpected(error_of(status));
  return result;
}

}  // namespace sd::nfs
