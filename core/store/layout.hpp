// Where a store keeps blocks and metadata: in two files per object (file_layout.hpp), or in extents of one file
// (extent_layout.hpp). The defaults here suit a layout that leaves allocation and caching to a file system.
#pragma once
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "core/store/context.hpp"
#include "core/store/extent/direct_data.hpp"
#include "core/store/object.hpp"

namespace sd::store_detail {

class Checkpoint;
class WriteBack;

enum class Admission : std::uint8_t {
  ok,
  later,  // a drive operation in flight will make room
  after_checkpoint,
  after_settling,   // pending updates hold the space that this one needs
  no_space,         // for new blocks or objects
  no_space_at_all,  // although the update needs neither
};

class Layout {
 public:
  virtual ~Layout() = default;

  // --- Opening

  // Reads what replay builds on. For a new store it fills in `super` instead. May change `super` until opened().
  virtual void open(journal::Super& /*super*/, bool /*is_new*/) {}
  virtual bool opened() const { return true; }
  // Before replay, for each direct record in the journal.
  virtual void reserve(const DirectData&) {}
  // The stored metadata of the object includes this batch.
  virtual bool covers(const Object& o, std::uint64_t sequence) const = 0;
  virtual void end_replay() {}

  // --- Metadata. One of these two sets `o.loaded`; reads carry Tag::load and the object's id.

  virtual void load(Object& o, bool replaying) = 0;
  virtual void on_load(Object& o, DiskDone&& done, bool replaying) = 0;

  // --- Reads. An address counts blocks.

  virtual FileId data_file(ObjectKey key) const = 0;
  virtual std::uint64_t offset_of(std::uint64_t address) const { return address * limits::block_size; }
  // As ExtentMap::find, for allocated blocks. One without an address is lost.
  virtual extent::Range find(const Object&, std::uint32_t first, std::uint32_t count) const { return {first, count}; }
  // The blocks, if they are in memory. May shorten `range`, also if they are not.
  virtual Slice peek(const Object&, extent::Range& /*range*/, bool /*use_cache*/) { return {}; }
  virtual void cache(std::uint64_t /*address*/, const Slice& /*verified*/) {}

  // --- Updates

  // `blocks`: the payload of the records that `op` becomes.
  virtual Admission admit(const Object&, const Op&, std::size_t /*blocks*/) { return Admission::ok; }
  // May start to write the data of the next record to new space. Returns the payload of the direct record then.
  virtual Slice write_direct(Object&, const journal::Record&, std::span<const Slice> /*data*/) { return {}; }
  // As records take effect, also in replay:
  virtual void map(Object&, std::uint32_t /*first*/, std::uint32_t /*count*/) {}  // journaled blocks need a place
  virtual void map_direct(Object&, std::uint32_t /*first*/, const DirectData&) {}
  virtual void unmap(Object&, std::uint32_t /*first*/, std::uint32_t /*count*/) {}
  virtual void reset(Object&) {}                            // it is removed or created
  virtual void changed(Object&, const journal::Record&) {}  // after the record's effect
  virtual void forget_pending(const DirectData&) {}         // settled or dropped

  // --- Write-back

  virtual void freeze(Object&) {}
  // The frozen overlay may be written now, with Tag::apply. `o.frozen.ops` counts the WriteBack::on_apply to come.
  virtual void write_back(Object& o) = 0;
  virtual void on_written(std::uint32_t low, std::uint32_t middle, const DiskDone& done, WriteBack& round) = 0;
  virtual bool wants_checkpoint() const { return false; }
  // `changed` are as the batches up to `through` left them.
  virtual std::unique_ptr<Checkpoint> begin_checkpoint(std::uint64_t through, const journal::Point& tail,
                                                       std::vector<Object*> changed) = 0;
  virtual void end_checkpoint() {}

  // --- Its own work, and its figures

  virtual void on_disk(Tag, std::uint32_t /*low*/, DiskDone&&) {}
  virtual void tick() {}
  virtual Time next_deadline() const { return never; }
  virtual std::uint64_t space_left() const { return UINT64_MAX; }
  virtual void describe(StoreStats&) const {}
  virtual std::string_view check_space() const { return {}; }
};

}  // namespace sd::store_detail
