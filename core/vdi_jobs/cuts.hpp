// An owner's part in taking snapshots. The log has frozen the entry that was the disk, and the disk goes on as a child
// of it. What is under way was asked for before that:
//
//   draining (writes of the disk wait) -> flushing (its flushes do) -> sealing (the log is told) -> over
//
// So the snapshot holds every write that was answered before it was asked for, and none that began afterwards. And of
// two writes one of which began when the other was answered, it never holds the later one alone.
//
// An unsealed snapshot can stop its whole VDI. So one whose flush has failed for 30 s is *overdue*: it is sealed
// anyway, as Vdi::unflushed. Each of its owners retries the flush, and the flushes of its descendants wait for that.
#pragma once
#include <functional>
#include <map>

#include "core/base/time.hpp"
#include "core/cluster/state.hpp"
#include "core/volume/io.hpp"

namespace sd {

// The disk is what its clients know as the disk that this snapshot was taken of; a clone of it is not.
inline bool goes_on_from(const cluster::Vdi& disk, const cluster::Vdi& snapshot) {
  return disk.parent == snapshot.vid && disk.created_index == snapshot.frozen && disk.known_as < snapshot.known_as;
}

// The reply is about one entry. The next entry of the same VDI, after a snapshot, would give another.
inline bool describes_entry(IoRequest::Kind kind) {
  return kind == IoRequest::Kind::owners || kind == IoRequest::Kind::layers || kind == IoRequest::Kind::pages ||
         kind == IoRequest::Kind::losses;
}

class Cuts {
 public:
  // What is to be done about a snapshot that this node owns and that is not sealed, or not flushed.
  struct Next {
    bool released = false;  // requests that were held may go on
    bool flush = false;     // -> on_flushed
    bool seal = false;
    bool overdue = false;  // the seal is without a flush
  };
  // `changing`: writes of it are under way. Call it whenever that may have changed.
  Next advance(Time now, Vid snapshot, bool changing);
  // True if the snapshot has just become overdue.
  bool on_flushed(Time now, Vid snapshot, bool ok);
  // Whether such a request has to wait, of the disk that goes on.
  bool holds(Vid snapshot, IoRequest::Kind kind) const;
  // Forgets all others.
  void keep(const std::function<bool(Vid)>& wanted);
  Time next_deadline() const;

 private:
  enum class Stage : std::uint8_t { draining, flushing, sealing };
  struct Cut {
    Stage stage = Stage::draining;
    bool under_way = false;  // the flush
    bool told = false;       // those that were held
    bool overdue = false;
    Time next = 0;  // when to flush or to tell the log again
    Time flushing_since = 0;
  };
  std::map<Vid, Cut> cuts_;
};

}  // namespace sd
