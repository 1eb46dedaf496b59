// The writes of one file that no fsync has covered. A connection tracks its own writes: if they are lost, its
// flush fails. But a file gets a new connection when it grows or has been idle, and fsync must cover the earlier ones.
#pragma once
#include <algorithm>
#include <cstdint>
#include <utility>

namespace sd::sheepfs {

class UnsyncedWrites {
 public:
  // `losses`: client::VdiEntry::write_losses from before the connection. `busy`: the old one has requests in flight.
  void on_new_connection(std::uint64_t losses, bool busy) {
    if (changes_ == synced_ && !busy) losses_ = losses;
    inherited_ = changes_;
  }
  void on_changed(bool on_current_connection) {
    ++changes_;
    if (!on_current_connection) inherited_ = changes_;
  }

  std::uint64_t mark() const { return changes_; }  // before a flush
  bool spans_connections() const { return synced_ < inherited_; }
  // False if writes may be lost. If they span connections, `losses` must date from after the flush.
  bool on_flushed(std::uint64_t mark, std::uint64_t losses) {
    reported_ = spans_connections() && losses != losses_;
    if (!reported_) synced_ = std::max(synced_, mark);
    return !reported_;
  }
  void on_flush_failed() { reported_ = true; }

  // The file is closed. As on a local file system, an error that fsync has reported does not concern later users.
  bool forget_reported_loss() {
    if (reported_) synced_ = changes_;
    return std::exchange(reported_, false);
  }

 private:
  std::uint64_t changes_ = 0, synced_ = 0, inherited_ = 0;  // counts
  std::uint64_t losses_ = 0;                                // from before the oldest unsynced write
  bool reported_ = false;
};

}  // namespace sd::sheepfs
