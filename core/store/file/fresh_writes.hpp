// Large writes to what was never written, written once: straight to the object's file, and then a record with their
// checksums instead of the data.
//
// The write is acknowledged when that record is in the journal, so it survives the death of the process. After a loss
// of power the record may be there and the data not. Replay therefore reads again what records name, unless a later
// batch says that it was synced, and ends the journal before the first batch whose data are not there. Nobody was
// promised more: a flush syncs the files before the journal (placed_files.hpp).
//
// Two things could go wrong, and keep a write from this way:
// - Replay does old records again. None may be there that makes a hole in this object's files, or removes them.
// - A file without metadata means that metadata were lost. That of a new object may be there before any record of it.
//   So the journal must have said before, durably, that there may be such files: each record that creates an object by
//   a large write says how many of the next numbers do not exist. Who writes a disk from its beginning to its end thus
//   prepares the way. A checkpoint forgets what was said, and begins when no such file is under way.
#pragma once
#include <vector>

#include "core/store/changes.hpp"
#include "core/store/file/placer.hpp"
#include "core/store/journal_writer.hpp"
#include "core/store/object_cache.hpp"

namespace sd::store_detail {

class FreshWrites {
 public:
  FreshWrites(Context& context, ObjectCache& cache, JournalWriter& journal, Placer& placer)
      : context_(context), cache_(cache), journal_(journal), placer_(placer) {}

  bool may_write(const Object& o, const Op& op) const;
  // The object is busy until the data are in its file. Past the page cache that includes the device's time, which a
  // client with a single request under way would lose: so `uncached` counts only if `others_wait` in the store.
  void write(Object& o, const Op& op, bool others_wait);
  // The payload of the record that follows: one block.
  Slice checksums(const Op& op) const;
  // What a record of the pending batch, which creates this object by a large write, is to say of the next ones.
  std::uint16_t announce(ObjectKey key);

  // Nothing is under way that needs what was announced; new files wait from now on until the checkpoint has begun.
  bool ready_for_checkpoint();
  void checkpoint_begins();

 private:
  struct Announced {
    journal::Followers objects;
    std::uint64_t sequence;  // of the batch that says so
  };
  bool is_announced(ObjectKey key) const;

  Context& context_;
  ObjectCache& cache_;
  JournalWriter& journal_;
  Placer& placer_;
  std::vector<Announced> announced_;
  std::vector<const Object*> begun_;  // whose first data are being written
  bool checkpoint_waits_ = false;
};

}  // namespace sd::store_detail
