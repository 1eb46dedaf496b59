// The space of a snapshot that was deleted while others shared its data (cluster::Vdi::hidden): its owner gives back
// what nobody sees any more, and in the end the entry. This class decides when a pass runs. From layers_level on the
// pass is a BlockPass. Below that level other nodes can report only whole objects, and a pass goes like this:
//
//   resting -> listing (objects that it has itself) -> asking (whose objects its heirs see) -> filling (the only heir
//           that sees an object gets the rest of it) -> flushing (the heirs) -> dropping -> listing the next ...
//   ... -> releasing, when a pass has found nothing that is shared
//
// Why nothing that is shared can go: an heir that has an object of its own, or of a nearer ancestor, keeps it for good,
// and nobody can become an heir of an entry that has no name. What an heir says is true of what its members hold in
// memory; it is flushed before anything is dropped, so that no loss of power can make it share the object again. An
// answer counts only if its heir is still what it was when it was asked: after a snapshot the disk's next entry
// answers, and one that is gone may have left children who were not asked.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/payload.hpp"
#include "core/base/time.hpp"
#include "core/cluster/state.hpp"
#include "core/vdi_jobs/block_pass.hpp"

namespace sd {

class Reclaim {
 public:
  struct Effects {
    // To disks, wherever their owners are; and, of kind drop or punch, to the volume of this one. Answered with the
    // number.
    BlockPass::Requests requests;
    bool release = false;  // the log is to be told
  };

  // Of a hidden entry that this node owns. For `pool` and `placement` see BlockPass::Memory.
  Reclaim(Time now, const cluster::Vdi& hidden, const cluster::State& state, BufferPool* pool = nullptr,
          const cluster::Placement* placement = nullptr);

  void tick(Time now, Effects& out);
  void on_answer(Time now, std::uint64_t number, Status status, const Payload& payload, Effects& out);
  // Nothing was left to give back when it looked last, and it need not look again before long.
  bool rests() const { return stage_ == Stage::resting && passes_ > 0; }
  bool is_of(const cluster::Vdi& hidden) const { return hidden.created_index == created_index_; }

 private:
  enum class Stage : std::uint8_t { resting, listing, asking, filling, flushing, dropping, releasing, by_blocks };
  // What heirs of it are asked for.
  struct Question {
    std::uint64_t number = 0;
    Vid whom = 0;
    bool sees = true;  // or may still write
    std::uint64_t known_as = 0;
  };

  const cluster::Vdi* entry() const;
  void ask(const cluster::Vdi& whom, IoRequest::Kind kind, std::uint64_t first, std::uint64_t count, Effects& out);
  void list(Time now, Effects& out);
  void fill_some(Effects& out);
  void enter(Time now, Stage stage, Effects& out);
  void rest(Time now);
  void end_pass(Time now);
  void end_block_pass(Time now);
  bool family_changed();

  const cluster::State& state_;
  const Vid vid_;
  const std::uint64_t created_index_;
  Stage stage_ = Stage::resting;
  Time next_;                                 // resting, releasing: when to go on
  Time pause_;                                // after this pass, if it finds nothing
  Time began_ = 0;                            // this pass, plus the time that it has idled or waited
  Time replied_at_ = 0;                       // to the BlockPass, last
  std::uint64_t family_ = 0, family_at_ = 0;  // a hash of the parent and the heirs, and the log index that it is of
  std::optional<BlockPass> pass_;
  BlockPass::Memory memory_;
  std::uint64_t passes_ = 0;
  std::uint64_t as_of_ = 0;       // the log index at which this pass began
  std::uint64_t generation_ = 0;  // in which the heirs were asked
  std::vector<Question> waiting_;
  std::uint64_t at_ = 0, count_ = 0;  // data objects being looked at
  std::vector<std::uint32_t> own_;    // of them, those that the entry has itself and nobody is known to see
  std::vector<std::pair<Vid, std::uint32_t>> to_fill_;  // heirs, and objects of theirs
  // Of the objects being looked at: how many heirs see each. An ancestor that has part of it counts as one.
  std::map<std::uint32_t, std::uint32_t> viewers_;
  bool shared_ = false;    // in this pass, one or more are
  bool dropped_ = false;   // likewise
  bool deferred_ = false;  // see BlockPass::deferred
  bool failed_ = false;    // of these objects: somebody gave no answer
};

}  // namespace sd
