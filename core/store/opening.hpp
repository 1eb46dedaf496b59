// Opening: find the objects, make a journal or replay the one that is there.
//
//   listing -> loading -> formatting ---------------------> noting ------------> done
//                      -> syncing -> scanning -> probing -> noting -> erasing -> done
//
// The journal, and each file that replay reads, is first synced and dropped from the page cache (sync_and_evict), so
// replay sees only durable data, even after a failed sync. Object data that an earlier incarnation did not sync are
// written and synced again, because their records lie behind the tail.
//
// Records that name data in object files count only if the data are there, see fresh_writes.hpp: before a batch with
// such records is replayed its data are synced and read, unless a later batch says that they had been synced. Before
// replay, or what follows it, changes such files the superblock says that they were right.
//
// If flushed updates turn out to be lost, the opening halts before it destroys the evidence: see StoreOptions::on_loss.
//
// One object for each opening.
#pragma once
#include "core/store/changes.hpp"
#include "core/store/journal_window.hpp"
#include "core/store/object_cache.hpp"
#include "core/store/write_back.hpp"

namespace sd::store_detail {

class Opening {
 public:
  // `earlier`: the superblock of the incarnation of the memory before this one, if there was one. `limit`: batches from
  // this one on were answered as failed, and are not to be replayed.
  Opening(Context& context, ObjectCache& cache, JournalWriter& journal, const PendingUpdates& pending, Changes& changes,
          WriteBack& write_back, const journal::Super& earlier, std::uint64_t limit)
      : context_(context),
        cache_(cache),
        journal_(journal),
        pending_(pending),
        changes_(changes),
        write_back_(write_back),
        limit_(limit),
        super_(earlier) {}

  void start();
  // Results with the tags from list_objects on.
  void on_disk(Tag tag, DiskDone&& done);
  // Does whatever the last input made possible.
  void advance();
  bool scanning() const { return stage_ == Stage::scanning; }
  bool done() const { return stage_ == Stage::done; }
  bool halted() const { return stage_ == Stage::halted; }
  void accept_loss();  // while halted
  // Not 0: updates were lost. The journal goes on after this batch, so its tail must pass it before it takes any.
  std::uint64_t skipped_through() const { return skipped_through_; }

 private:
  enum class Stage : std::uint8_t {
    listing,
    loading,
    formatting,
    syncing,
    scanning,
    probing,
    halted,
    noting,
    erasing,
    done
  };
  static constexpr std::uint64_t nowhere = UINT64_MAX;
  struct Listing {
    std::uint32_t answers = 0;  // still to come
    std::vector<FileId> objects;
    std::vector<FileId> metas;
    Slice super_blocks;
    unsigned failed_reads = 0;
  };
  struct Format {
    std::uint64_t offset = 0;
    int step = 0;
  };
  struct Scan {
    std::uint64_t position = 0;
    std::uint64_t sequence = 0;
    std::uint64_t link = 0;
    int place = 0;  // 0: looking right behind the last batch, 1: at the next lap's beginning
    // headers that claim to be the next batch and are not, by place
    std::uint64_t leftovers[2] = {nowhere, nowhere};
    std::uint64_t bytes = 0;  // replayed since the last round
  };
  enum class Look : std::uint8_t { reading, nothing, found };
  // Data in object files that the batch which was found names.
  struct Check {
    std::size_t record = 0;  // looked at now
    std::size_t payload_at = 0;
    bool in_flight = false;
    std::uint32_t block = 0;  // of the record
    unsigned failed_reads = 0;
    bool by_blocks = false;  // a larger read has failed
    bool synced = false;
    bool any = false;  // the data of some record were checked
  };
  // A batch that was read and is being replayed.
  struct Found {
    bool any = false;
    journal::Header header;
    journal::Batch batch;
    std::uint64_t link = 0;
    std::uint64_t end = 0;
    Slice payload;
  };
  struct Erase {
    std::uint32_t left = 0;
    bool synced = false;  // or being synced
  };
  struct Probe {
    std::uint64_t position = 0;
    std::uint64_t end = 0;
  };

  void on_listing(DiskDone&& done, Tag tag);
  void listed();
  void loaded();
  bool reserve_direct_data();
  bool each_direct_data(auto&& accept) const;
  DirectData checked_data() const;
  extent::Range checked_range() const;
  void begin_format();
  void format_step();
  void format_next(DiskOp&& op);
  bool fill_journal();
  void on_format(Status status);
  void on_open_sync(Status status);
  void begin_scan();
  void scan();
  bool replayed_enough();
  bool look_for_batch();
  template <typename Take>
  Look look(Scan& scan, bool with_payload, Take&& take);
  bool look_ahead();
  bool check_placed();
  void check(const journal::Record& record);
  void on_check(DiskDone&& done);
  bool note_checked();
  void write_note();
  void on_note(const DiskDone& done);
  bool follows(const Scan& scan, const journal::Header& header, std::uint64_t at, std::uint64_t room) const;
  void on_journal_evicted(Status status);
  void read_super_blocks();
  void on_window(DiskDone&& done);
  bool take_batch(const journal::Header& header, std::span<const std::byte> bytes);
  bool replay_batch();
  void replay_record(const journal::Record& record, const Slice& data);
  void replay_pending(Object& o, const journal::Record& record, const Slice& data);
  void check_pending();
  void note_lost_changes(Object& o, const journal::Record& record);
  void end_scan();
  bool erase_leftovers();
  void on_erase(Status status);
  void begin_probe();
  void probe();
  void extend_probe();
  void check_file_count();
  void on_loss(const std::string& what);
  bool is_later_batch(const journal::Header& header, std::span<const std::byte> bytes) const;
  void drop_or_report(ObjectKey key, const Entry& entry);
  void finish();

  Context& context_;
  ObjectCache& cache_;
  JournalWriter& journal_;
  const PendingUpdates& pending_;
  Changes& changes_;
  WriteBack& write_back_;
  std::uint64_t limit_;
  journal::Super super_;
  Stage stage_ = Stage::listing;
  Listing listing_;
  Format format_;
  JournalWindow window_{context_, journal_};
  Scan scan_;
  Found found_;
  bool is_new_ = false;
  bool lost_batches_ = false;
  std::uint64_t accounted_for_ = 0;  // objects that have a file, or whose removal is in the journal
  std::uint64_t skipped_through_ = 0;
  bool must_mirror_ = true;  // the other superblock may be older, or damaged
  std::optional<Scan> reserving_;
  Scan ahead_;
  bool looked_ahead_ = false;
  std::uint64_t placed_ = 0;  // what batches up to this one name is known to be durable
  Check check_;
  std::uint64_t checked_ = 0;                  // the last replayed batch whose data were looked at
  unsigned notes_left_ = 0;                    // superblocks to write
  std::vector<journal::Followers> announced_;  // may have files without any record
  std::uint32_t syncs_left_ = 0;
  Erase erase_;
  Probe probe_;
};

}  // namespace sd::store_detail
