// The index of a disk at its owner: which of its objects exist, and which it shares with ancestors. Reads and writes
// the blocks of which object_map.hpp keeps what is known.
//
// An entry is written on all members, and written before the first write of its object is sent: whoever takes over
// finds whatever may have been seen. An object that was shared is copied before that (copy_up.hpp).
#pragma once
#include "core/replication/object_log.hpp"
#include "core/volume/ancestors.hpp"
#include "core/volume/clearings.hpp"
#include "core/volume/copy_up.hpp"
#include "core/volume/footprint_keeper.hpp"
#include "core/volume/object_map.hpp"

namespace sd::volume_detail {

class Index final : private CopyUps::Host {
 public:
  // What operations and requests that wait for the index are told.
  class Waiters {
   public:
    // The operation finds now whether its object exists.
    virtual void admit(std::uint64_t op) = 0;
    virtual void answer_map(std::uint64_t io) = 0;
    virtual void fail_map(std::uint64_t io, Status status) = 0;
    // Everything acknowledged is to be made durable; then on_flushed of the copies.
    virtual void flush_copy(std::uint32_t index) = 0;
    // Which blocks the disk's own object holds is to be found out; then on_looked of the copies.
    virtual void look(std::uint32_t index) = 0;
    virtual void dropped(std::uint64_t io, Status status) = 0;
    virtual void removed(std::uint32_t index, Status status) = 0;
    virtual void amended(std::uint64_t asker, Status status) = 0;
    // A drop has stopped the object's recovery, and may yet fail.
    virtual void interrupted_recovery(Oid oid) = 0;

   protected:
    ~Waiters() = default;
  };

  Index(replication::Context& context, replication::ObjectLog& objects, Ancestors& ancestors, Waiters& waiters)
      : context_(context),
        objects_(objects),
        ancestors_(ancestors),
        waiters_(waiters),
        clearings_(context),
        footprint_(context, objects),
        copies_(context, objects, ancestors, *this) {}

  const ObjectMap& map() const { return map_; }
  // Of the disk itself, not of an ancestor.
  bool has_own(std::uint32_t index) const {
    const ObjectMap::Object object = map_.object(index);
    return object.owner == context_.vid && !object.lost;
  }
  bool is_lost(std::uint32_t index) const { return map_.object(index).lost; }
  // The VDI's own index has a tombstone there.
  bool is_trimmed(std::uint32_t index) const { return map_.object(index) == ObjectMap::tombstone_of(context_.vid); }
  IndexEntry entry(std::uint32_t index) const { return ObjectMap::entry_of(map_.object(index), context_.vid); }
  // The index names no object, but one was lost or may have been. A trim has to leave a trace there.
  bool may_have_lost(std::uint32_t index) const { return is_lost(index) || map_.object(index).awaited != no_node; }
  // No piece of the object may be copied: that would hide a loss, or what a returning node can fill.
  bool is_in_doubt(std::uint32_t index) const override;
  // None is copied for a guest: the object is in doubt, or may be at any time.
  bool keeps_sharing(std::uint32_t index) const;
  // Prepares a write or trim in missing pieces to do without a copy, if the object keeps sharing.
  void avoid_copy(replication::Op& op) const;
  // For a write that is about to run: marks its blocks of zeros in the object's note, if a rebuilt index needs that.
  void pin_zeros(replication::Op& op) const;
  // Of the range within this object: the pieces that are an ancestor's, who is source().
  Pieces shared(std::uint32_t index, std::uint32_t offset, std::uint32_t length) const;
  Vid source(std::uint32_t index) const;
  // Blocks that the disk has written are its own, also in pieces that are shared (own_blocks.hpp).
  // Owners of earlier releases do not ask.
  bool takes_blocks() const { return context_.takes_blocks(); }
  // The write may go to the disk's own object, though that lacks some of these pieces. If it has partial
  // blocks there, it must be widened first (partial_writes.hpp).
  bool may_write(const replication::Op& op) const;
  // Likewise, or it may have one soon.
  bool may_have_own(std::uint32_t index) const { return has_own(index) || copies_.may_exist(index); }
  // The page is loaded, and the disk neither has nor may soon have any object of it; nor has an ancestor.
  bool has_none_in(std::uint32_t page) const {
    return map_.empty(page) &&
           !copies_.has_any(page * ObjectMap::page_entries, (page + 1) * std::uint64_t{ObjectMap::page_entries});
  }
  // Nothing was ever written to the index object that has this entry. False if that is not known.
  bool is_blank(std::uint32_t index) const;
  // Its members are losing the object, one by one: a peering would bring it back.
  bool drops(std::uint32_t index) const { return dropping_.contains(index); }
  // True if the object is being dropped: the operation is admitted again afterwards.
  bool holds_back(std::uint32_t index, std::uint64_t op);
  FootprintKeeper& footprint() { return footprint_; }
  const FootprintKeeper& footprint() const { return footprint_; }
  CopyUps& copies() { return copies_; }
  const CopyUps& copies() const { return copies_; }
  bool wants_pages() const { return !map_.unknown_pages().empty(); }
  // Entries of which nobody knows whether they were written, since that failed; or objects that should be filled.
  bool wants_entries() const { return copies_.any_uncertain() || copies_.any_deep() || !failed_drops_.empty(); }
  void enter_again();
  void drop_again();
  // True if the page is in memory; if not, it is being read now.
  bool load(std::uint32_t page);
  // Likewise, but only marks it: load_wanted() reads it.
  bool want(std::uint32_t page) { return map_.want(page); }
  void load_wanted();
  void forget(std::uint32_t page) { map_.forget(page); }  // it will be read again
  void wait(std::uint32_t page, std::uint64_t op) { map_.wait(page, op); }
  void wait_for_map(std::uint32_t page, std::uint64_t io) { map_.wait_for_map(page, io); }
  // The operation is admitted again when the entry is set.
  void write_entry(std::uint32_t index, std::uint64_t op);
  // The object of this number is removed, after its entry; then Waiters::dropped.
  void drop(std::uint32_t index, std::uint64_t io);
  // Likewise, and its entry says that it is lost.
  void lose(std::uint32_t index, std::uint64_t io) {
    begin_drop(index, {Drop::Of::lost, io, ObjectMap::lost_of(context_.vid)});
  }
  // Likewise for an empty object, whose entry becomes a tombstone; then Waiters::removed.
  void remove(std::uint32_t index);
  // Likewise for an object that was never written. It reads as before, and no entry names it.
  void take_back(std::uint32_t index);
  // Removes the copies of an object whose entry is a tombstone already, unless the object is in use.
  void remove_leftover(std::uint32_t index);
  // Replaces the entry, and leaves the replicas alone; then Waiters::amended.
  void amend(std::uint32_t index, const IndexEntry& entry, std::uint64_t asker);
  // Operations of the index have ended.
  bool on_page(std::uint32_t page, Status status, const Payload& block);  // false: the page is unusable
  bool on_ancestors_page(std::uint32_t page, Status status, const Payload& owners);
  void on_entry_written(std::uint32_t index, Status status);
  void on_entry_dropped(std::uint32_t index, Status status);
  void on_clear_reply(std::uint64_t id, replication::Op& op, NodeId from, const peer::ObjectReply& reply);
  void repeat_clear(std::uint64_t id, replication::Op& op) { clearings_.send(id, op); }
  void on_generation();
  // The node may serve again: who waited for pages that are there.
  void on_serving();
  void trim();
  void clear();

 private:
  struct Drop {
    enum class Of : std::uint8_t {
      unused,     // an object of a deleted snapshot, for request `asker`
      lost,       // see lose()
      empty,      // see remove()
      unwritten,  // see take_back()
      leftover,   // see remove_leftover()
      shared,     // an ancestor's object, which operation `asker` trims whole: there is only the entry to write
      amended,    // see amend()
    } of{};
    std::uint64_t asker = 0;            // 0: none
    ObjectMap::Object after{};          // the new entry
    std::vector<std::uint64_t> held{};  // operations
    bool interrupts_recovery = false;   // of the object
  };
  bool is_changing(std::uint32_t index) const { return copies_.has(index) || map_.is_writing(index) || drops(index); }
  void begin_drop(std::uint32_t index, const Drop& drop);
  void end_drop(std::uint32_t index, const Drop& drop, Status status);
  std::uint32_t trimmed_length(const replication::Op& op) const;
  Pieces pieces_needed(const replication::Op& op) const;
  bool can_go_around(replication::Op& op, const CopyUps::Gaps& gaps) const;
  bool may_meet_orphan(const replication::Op& op);
  void set_entry(std::uint32_t index);
  void write_to_index(std::uint32_t index, const ObjectMap::Object& object, replication::Op::Cause::Purpose purpose);
  void cleared(std::uint32_t index);
  void page_failed(std::uint32_t page, Status status);
  void page_loaded(std::uint32_t page, std::vector<ObjectMap::Object> objects);
  // CopyUps::Host
  void clear(std::uint32_t index) override;
  void look(std::uint32_t index) override;
  void flush(std::uint32_t index) override { waiters_.flush_copy(index); }
  void enter(std::uint32_t index, const ObjectMap::Object& object) override;
  void fail(std::uint32_t index, Status status) override;

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Ancestors& ancestors_;
  Waiters& waiters_;
  ObjectMap map_;
  std::map<std::uint32_t, std::vector<ObjectMap::Object>> half_loaded_;  // pages that wait for what ancestors have
  std::map<std::uint32_t, Drop> dropping_;
  std::map<std::uint32_t, Drop> failed_drops_;  // their entries may take effect all the same

  // Log indexes: of the last loss of unflushed writes at any node, and of the epoch in which that was looked up.
  std::uint64_t last_loss_ = 0, last_loss_as_of_ = 0;
  Time drop_again_at_ = 0;
  Clearings clearings_;
  FootprintKeeper footprint_;
  CopyUps copies_;
};

}  // namespace sd::volume_detail
