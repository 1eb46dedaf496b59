// The first write to what a disk shares with an ancestor. The disk gets an object of its own, which lacks all but the
// pieces that are written to: these are copied first, and only then the write is carried out. The next write to a piece
// that is still missing does the same again.
//
//   waiting -> clearing, if the object is new -> copying, piece by piece -> flushing -> entering -> done
//           -> looking, if it is not ----------/                         a failure: (spoilt -> cleaning, if it is new)
//
// Most writes need no copy: blocks that are written whole are the disk's own at once (own_blocks.hpp). What is left are
// trims, objects that are to be whole and, with erasure coding, blocks of zeros.
//
// What is copied is what clients see there in any case, from the ancestor, who never changes. So whatever an attempt
// leaves behind does no harm. But the index says that a piece is missing until it is complete and durable at all
// members, for from then on what the object does not hold is zeros. What the disk has written itself must not be
// overwritten: nobody writes to the object meanwhile, and the members are asked what it is (looking).
//
// Whether an entry whose write failed is set nobody knows. The copy that it may name stays, and the entry is written
// again after a while, or when somebody wants the object.
//
// A deleted snapshot gets no new object from its ancestors. Its children drop their tombstones once nothing is behind
// them, so a late entry would bring trimmed data back.
//
// A new generation: others may be members now, and power may have taken what was not flushed. So copying begins anew.
// Not while the entry is being written: then all of it is durable, and is made redundant like all others. The sweep
// does not end before that entry is set, for after it collectors remove what is old and not named by the index.
#pragma once
#include <map>
#include <optional>

#include "core/replication/object_log.hpp"
#include "core/volume/ancestors.hpp"
#include "core/volume/probe.hpp"
#include "core/volume/substitute.hpp"

namespace sd::volume_detail {

class CopyUps {
 public:
  using Known = ObjectMap::Object;
  // What a copy has left to the ancestor, because it has no good copy of some blocks (docs/design/lost-data.md).
  struct Gaps {
    Blocks unreadable;
    Pieces pieces = 0;  // they stay missing, although all their other blocks were copied
  };
  // Does what is asked for, and says when it is done, perhaps at once.
  class Host {
   public:
    virtual void clear(std::uint32_t index) = 0;                       // -> on_cleared
    virtual void look(std::uint32_t index) = 0;                        // -> on_looked
    virtual void flush(std::uint32_t index) = 0;                       // -> on_flushed
    virtual void enter(std::uint32_t index, const Known& object) = 0;  // -> on_entered
    [[nodiscard]] virtual bool is_in_doubt(std::uint32_t index) const = 0;
    // What waited for the object fails; with `stale`, it starts again.
    virtual void fail(std::uint32_t index, Status status) = 0;

   protected:
    ~Host() = default;
  };

  CopyUps(replication::Context& context, replication::ObjectLog& objects, Ancestors& ancestors, Host& host)
      : context_(context), objects_(objects), ancestors_(ancestors), host_(host) {}

  // Somebody waits for pieces of the object, of which this is known; it shares some with an ancestor. Those that he
  // will set to zero whole (`zeros`) need not be copied. Begun by start_some(), so that many who come together are
  // served together; and so that no object is forgotten while somebody handles it.
  void want(std::uint32_t index, const Known& known, Pieces pieces, Pieces zeros);
  // A replica that no clearing reaches may hold the object, although no entry names it. want() outranks that copy.
  [[nodiscard]] bool may_have_leftover(std::uint32_t index) const;
  // Directly after want(): the copy also makes these pieces present, and takes these single blocks. False if it has
  // already begun.
  bool add(std::uint32_t index, Pieces pieces, const Blocks& blocks);
  // After add(): for the piece at `offset`.
  void offer(std::uint32_t index, std::uint32_t offset, const Substitute& substitute);
  // A trim waits for the copy: it takes no more than it must, and may use the drives' reserve. It can do without
  // the blocks that the trim covers.
  void set_for_trim(std::uint32_t index, const Blocks& covered);
  // After add(): the copy may use the drives' reserve, see Op::uses_reserve.
  void allow_reserve(std::uint32_t index) { copies_.at(index).uses_reserve = true; }
  bool may_use_reserve(std::uint32_t index) const;
  void start_some();
  // False: no copy is being made of this object.
  bool on_cleared(std::uint32_t index);
  // Which blocks the disk's object holds, with all that was written to it so far.
  void on_looked(std::uint32_t index, Status status, const Payload& maps);
  void on_probed(std::uint32_t index, Status status, const Probed& probed);
  void on_read(std::uint32_t index, std::uint32_t offset, Status status, const Payload& payload);
  void on_stored(std::uint32_t index, Status status);
  void on_flushed(std::uint32_t index, bool ok);
  void on_entered(std::uint32_t index, bool ok);
  // Counts the writes of entries that make pieces present, when they end.
  std::uint64_t completions() const { return completions_; }
  void on_generation();
  // An entry is to be written again, sooner or later; now, this one.
  bool any_uncertain() const;
  std::optional<std::uint32_t> due_entry() const;
  void enter_again(std::uint32_t index) { enter(index, copies_.at(index)); }
  // Since this copy began, the entry has been deleted, or has become a snapshot that the copy would change. After a
  // failed write, the index says whether the copy may be given up.
  [[nodiscard]] bool is_too_late(std::uint32_t index) const;
  // Those in which the copy hides the ancestors' data.
  [[nodiscard]] Pieces cleared_pieces(std::uint32_t index) const;
  void give_up(std::uint32_t index);
  // The object that is being entered, as it is then; nothing if none is.
  const Known* entering(std::uint32_t index) const;
  const Gaps& gaps(std::uint32_t index) const { return copies_.at(index).gaps; }  // also after it has failed
  // The disk has, or may have, an object of its own there, although the index does not say so yet.
  bool may_exist(std::uint32_t index) const;
  // Some such object was made in an earlier generation.
  bool any_old_unnamed() const;
  // The note with which a new object begins; an empty one for most.
  LossNote first_note(std::uint32_t index) const;
  // Something is being done about the object.
  bool has(std::uint32_t index) const { return copies_.contains(index); }
  bool any() const { return !copies_.empty(); }
  bool has_any(std::uint32_t first, std::uint64_t end) const {
    const auto at = copies_.lower_bound(first);
    return at != copies_.end() && at->first < end;
  }
  void clear() { copies_.clear(); }
  // An object that lacks something, behind so many others that reads of it are slow below layers_level: it should be
  // filled.
  bool any_deep() const { return !deep_.empty(); }
  std::optional<std::uint32_t> take_deep();

 private:
  enum class Stage : std::uint8_t {
    waiting,
    clearing,
    looking,
    copying,
    flushing,
    entering,
    uncertain,
    spoilt,
    cleaning,
  };
  struct Copy {
    Stage stage = Stage::waiting;
    bool wanted_by_some = false;  // somebody waits for it
    bool fresh = false;           // the index does not name the object yet
    bool renews = false;          // fresh, and the entry is a tombstone: there is nothing to copy
    bool lost = false;            // fresh, and the entry is a lost one
    NodeTag awaited = no_node;    // fresh: of the entry. If there is one, the object begins with a note
    bool only_inherits = false;   // fresh, and no loss is involved: it reads the same without the object
    bool for_trim = false;
    bool uses_reserve = false;
    Vid from = 0;                                // who has what is missing
    Known made;                                  // what the object will be
    Pieces wanted = 0;                           // to be copied
    Pieces zeros = 0;                            // to be all zeros, unless they are wanted
    Blocks singles;                              // to be copied, although their pieces stay missing
    Blocks left;                                 // to be copied, not begun yet
    OwnBlocks::Blocks own;                       // of the object: these are not copied over
    Blocks unsure;                               // of those
    std::uint64_t generation = 0;                // in which it is made
    Time enter_at = 0;                           // uncertain: when the entry is to be written again
    std::uint32_t parts = 0;                     // reads and writes under way, and whoever begins some
    bool marked = false;                         // see mark_copied
    bool stored = false;                         // something that has to be flushed
    Blocks trimmed;                              // by those who wait
    Gaps gaps;                                   // while copying, its pieces are read block by block
    std::map<std::uint32_t, Slice> substitutes;  // blocks, by offset
    Status status = Status::ok;
  };

  void start(std::uint32_t index, Copy& copy);
  void copy_pieces(std::uint32_t index, Copy& copy);
  void go_on(std::uint32_t index, Copy& copy);
  void store(std::uint32_t index, Copy& copy, std::uint32_t offset, Slice data);
  void on_unreadable(std::uint32_t index, Copy& copy, std::uint32_t offset);
  void renew(std::uint32_t index, Copy& copy);
  void mark_copied(std::uint32_t index, Copy& copy);
  void enter(std::uint32_t index, Copy& copy);
  void failed(std::uint32_t index, Copy& copy, Status status);
  void begin_anew(Copy& copy);
  bool outdated(const Copy& copy) const { return copy.generation != context_.generation; }
  Copy* find(std::uint32_t index, Stage stage);

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Ancestors& ancestors_;
  Host& host_;
  std::map<std::uint32_t, Copy> copies_;  // by data object
  bool look_ = false;                     // something may have to be started
  Time careful_until_ = 0;                // large copies go piece by piece
  std::uint64_t completions_ = 0;
  std::vector<std::uint32_t> deep_;
};

}  // namespace sd::volume_detail
