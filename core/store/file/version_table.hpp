// The version of every object, known without reading its metadata file, also after a restart.
//
// The recovery scan compares the versions of all objects, and a node that has just started would have to read one file
// for each. So every Entry keeps the version with which its object left memory, and each checkpoint appends the
// versions that changed to one file, before it moves the journal's tail. Replay then knows whatever is newer.
//
// The file is a cache. It consists of 4 KB blocks, each of which continues the CRC-32C of the one before:
//
//   u64 last batch that the checkpoint covers  u8 last block of that checkpoint  u16 count
//   count * (u64 object  u8 strip, plus 0x80 if it has no blocks  u64 generation  u64 sequence)  zeros  u32 CRC-32C
//
// It is used only if it belongs to this journal and has a complete checkpoint that reaches the journal's tail.
// Otherwise versions are read from the metadata again. When the file has doubled, it is rewritten from its start.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/store/context.hpp"
#include "core/store/object.hpp"

namespace sd::store_detail {

class JournalWriter;

class VersionTable {
 public:
  VersionTable(Context& context, std::map<ObjectKey, Entry>& entries,
               const std::vector<std::unique_ptr<Object>>& loaded)
      : context_(context), entries_(entries), loaded_(loaded) {}

  // Replies with the stored objects of the VDI of `call.key`, from that key on: data objects, then index objects,
  // `call.length` of them at most, each with all its strips. A version is that of a complete object with nothing
  // pending, and is in the journal, whose batches are written up to `completed`. {0, 0}: only a query can tell.
  // With `call.until`, the objects are those of any VDI up to that one.
  void list(const StoreCall& call, std::uint64_t completed);
  // The object leaves memory.
  void note(Object& o);
  void allow() { allowed_ = !context_.has_extents(); }

  // After replay. Call it again after each on_disk until it returns true. After `lost_updates` the file is ignored.
  bool load(const JournalWriter& journal, bool lost_updates);
  // A checkpoint begins, and the objects are as the batches up to `through` left them.
  void begin_save(std::uint64_t journal_id, std::uint64_t through);
  // Once those batches are durable. Call it again after each on_disk until it returns true.
  bool save();
  void on_disk(const DiskDone& done);

  // Versions that were read from metadata files need a checkpoint even if nothing is written. tick() returns true when
  // one becomes due.
  bool tick();
  Time deadline() const { return deadline_; }
  bool due() const { return due_; }

 private:
  enum class Step : std::uint8_t { evict, read, loaded, write, sync, sync_directory, remove, idle };

  bool large() const { return entries_.size() >= context_.options.version_table_objects; }
  void start(DiskOp&& op);
  void on_read(const DiskDone& done);
  bool take_block(std::span<const std::byte> block);
  void on_written(const DiskDone& done);
  void encode(const std::vector<ListedVersion>& records, std::uint64_t through);
  void discard();

  Context& context_;
  std::map<ObjectKey, Entry>& entries_;
  const std::vector<std::unique_ptr<Object>>& loaded_;
  Step step_ = Step::evict;
  bool in_flight_ = false;
  bool allowed_ = false;
  bool exists_ = false;   // the file may exist
  bool rewrite_ = false;  // `changed_` is not kept: the next checkpoint writes all versions
  std::set<ObjectKey> changed_;
  std::uint64_t end_ = 0;  // of the valid blocks
  std::uint32_t crc_ = 0;  // of the last of them
  Time deadline_ = never;
  bool due_ = false;
  // While loading: the last batch that was replayed, and the first batch after the newest complete checkpoint.
  std::uint64_t replayed_ = 0, reaches_ = 0;
  // While saving: the blocks that end at `end_`, and how many of their bytes are written.
  std::string blocks_;
  std::size_t written_ = 0;
};

}  // namespace sd::store_detail
