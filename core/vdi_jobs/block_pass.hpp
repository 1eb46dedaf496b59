// One pass over a deleted snapshot (a hidden entry) that frees what no VDI or snapshot reads any more.
//
// For each window of objects: list -> look (the entry's layers) -> survey (the descendants' layers) -> survey again,
// with a flush -> free (trim blocks, drop objects). None of these steps needs free space.
//
// A block that a descendant covers durably stays covered, and a hidden entry gets no new children. So a block that no
// descendant sees is never seen again, and freeing it late or twice is harmless. A drop relies on what the object
// covered when the pass looked, so a hidden entry must never come to cover more: its ancestors would count on that.
//
// Holes and tombstones hide nothing if no ancestor has the object. A hidden ancestor may have dropped it without a
// flush, so before anything is freed each of them must confirm durably that it has none.
//
// With erasure coding, a row whose blocks are split between two entries has parity in both. If exactly one VDI or
// snapshot reads from the entry, another round moves the rest of those rows there, 4 MB at a time, and frees them. It
// copies in proportion to what was overwritten and frees more than it takes, so it may use the drives' reserve.
//
// With one such reader the pass then measures the entries below the hidden one. If those are at least half as large, a
// last round moves all the rest in the same steps, and frees it. So in a run of hidden entries each is over twice as
// large as all later ones together, which bounds their number, and a block moves only into a much larger entry, which
// bounds how often it is copied.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "core/cluster/placement.hpp"
#include "core/cluster/state.hpp"
#include "core/volume/io.hpp"
#include "core/volume/layer.hpp"

namespace sd {

class BlockPass {
 public:
  using Requests = std::vector<std::pair<std::uint64_t, IoRequest>>;  // each with the number of its reply
  // Kept from one pass to the next.
  struct Memory {
    // Blocks that the strips report as held although they are zeros, such as those of a strip that is away.
    struct Zeros {
      Blocks freed;
      Blocks unmoved;  // the descendant has read them, but cannot own a block of zeros
    };
    BufferPool* pool = nullptr;                     // null: nothing is moved
    const cluster::Placement* placement = nullptr;  // set with `pool`
    std::uint64_t last_number = 0;
    std::uint64_t generation = 0;          // of `zeros`: a restart or a rebuilt strip may allocate the blocks again
    std::map<std::uint32_t, Zeros> zeros;  // by object
  };

  BlockPass(const cluster::State& state, const cluster::Vdi& hidden, Memory& memory)
      : state_(state), vid_(hidden.vid), coded_(hidden.policy != 0), memory_(memory) {}

  // The entry must exist during these calls.
  void begin(Requests& out);
  void on_reply(std::uint64_t number, Status status, const Payload& payload, Requests& out);
  // Each step of a merge waits for this call, so that the stores have returned the space that the step before freed.
  void tick(Requests& out);

  bool done() const { return step_ == Step::done; }
  bool freed() const { return freed_; }
  bool deferred() const { return deferred_; }  // some blocks can move when nodes or space have returned
  bool left_nothing() const { return !failed_ && kept_ == 0; }  // the entry can be released

 private:
  enum class Round : std::uint8_t { trim, rows, measure, merge };
  enum class Step : std::uint8_t { list, list_parent, look, confirm_bases, survey, free, adopt, measure, done };
  struct Object {
    bool listed = false;   // the entry has it; after a loss, it may get others back during the pass
    bool has_base = true;  // an ancestor may have it too, so its holes hide data
    bool offered = false;  // to the descendant
    Layer layer;
    Blocks seen;     // of those that matter, by any VDI or snapshot
    Blocks below;    // held by any descendant
    Blocks between;  // held by a hidden descendant, and not covered by the reader
    // Round::rows. Only ever shrinks, so that a guest that keeps writing cannot hold the pass in one window.
    Blocks to_move = ~Blocks{};
    std::optional<Status> adopted;  // the reply to this step's offer

    Blocks matters() const { return has_base ? layer.covered() : layer.held; }
  };
  // The children of a hidden entry that are still to be asked, last first, and for each object of the window the blocks
  // that reach them.
  struct Visit {
    std::vector<cluster::DiskId> children;
    std::vector<Blocks> open;
  };
  struct Sent {
    cluster::DiskId entry;
    IoRequest request;
  };

  const cluster::Vdi& entry() const { return *state_.find(vid_); }
  const cluster::Vdi* find(const cluster::DiskId& id) const;
  std::vector<cluster::DiskId> only_path() const;
  IoRequest& send(const cluster::Vdi& to, IoRequest::Kind kind, std::uint64_t first, std::uint64_t count);
  void pump(Requests& out);
  void take(const Sent& sent, Status status, const Payload& payload);
  void advance();

  void begin_round(Round round);
  void end_round();
  void list();
  void on_listed(const IoRequest& request, const Payload& payload);
  void next_window();
  void give_up_window(Status status);
  bool confirm_bases();
  void begin_survey(bool durable);
  void visit_children(Vid parent, std::vector<Blocks>&& open);
  void visit_next();
  void on_visited(const cluster::Vdi& heir, const std::vector<Layer>& layers);
  void on_looked(std::uint32_t index, const Layer& layer);
  Memory::Zeros* zeros_of(std::uint32_t index);
  void end_survey();
  void punch(std::uint32_t index, Object& object);
  Blocks blocks_in_split_rows(std::uint32_t index, const Object& object) const;
  Layer selection(std::uint32_t index, const Object& object) const;
  bool keeps_redundancy(std::uint32_t index) const;
  bool defer_risky_moves();
  bool offer();
  void review_moves();
  void end_window();

  const cluster::State& state_;
  const Vid vid_;
  const bool coded_;
  Memory& memory_;
  Round round_ = Round::trim;
  Step step_ = Step::list;
  std::deque<Sent> unsent_;
  std::map<std::uint64_t, Sent> in_flight_;  // by number
  Status status_ = Status::ok;               // the first failure of this step

  std::uint64_t next_batch_ = 0;          // the first object that is not listed yet
  std::map<std::uint32_t, bool> listed_;  // objects of the batch that are still to do, with Object::has_base
  std::uint64_t singly_until_ = 0;        // windows before this object have one object, to get past a damaged one
  std::uint32_t first_ = 0;               // of the window
  std::vector<Object> window_;
  std::vector<Visit> visits_;     // a stack
  bool visited_sees_ = false;     // the descendant that is being asked had readers at that time
  bool bases_confirmed_ = false;  // of this window
  bool durable_ = false;          // this survey flushes the descendants

  std::vector<cluster::DiskId> path_;  // from the only child to the only descendant with readers; empty: no merge
  std::uint64_t kept_ = 0;             // blocks that the entry keeps, at least one for each object
  std::uint64_t below_ = 0;            // blocks of the entries on path_
  std::uint32_t stalls_ = 0;           // consecutive steps of Round::rows that have moved nothing
  bool has_split_rows_ = false;
  bool freed_ = false, failed_ = false, deferred_ = false;
};

}  // namespace sd
