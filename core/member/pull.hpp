// Making this member's copy of an object equal to another's, the source's, at a named version.
//
//   looking -> asking (what differs) -> marking (the object is no copy from now on) -> copying -> ending
//
// A copy that may have every acknowledged write must not depend on its source. Its chunks are fetched before the mark
// (staging), and from the mark on the pull finishes in any generation. It ends with a flush, or a later power loss
// could keep the mark alone. Any complete copy may be the last durable one, so the source flushes before one is
// overwritten.
//
// Only chunks that changed since the version held here are copied; of those, only the blocks that differ (delta.hpp).
// Blocks that are damaged at the source are searched for elsewhere; what nobody has is known to be lost.
#pragma once
#include <string_view>
#include <vector>

#include "core/member/copying.hpp"
#include "core/member/delta.hpp"

namespace sd::member_detail {

class Pull final : public Copying {
 public:
  using Copying::Copying;
  ~Pull() override { context_.staged_pulls -= stages_ ? 1 : 0; }

  Next start() override;
  Next on_store(StoreDone&& done) override;
  Next on_look(const Look& look, StoreDone&& done) override;
  Next on_reply(NodeId from, Reply&& reply) override;
  Next on_differences(NodeId from, Reply&& reply) override;
  Next go_on() override { return more(); }
  bool holds_requests() const override { return stages_ && step_ > Step::staging; }
  std::string_view check_state() const override;

 private:
  enum class Step : std::uint8_t { mapping, looking, asking, staging, marking, announcing, copying, ending, syncing };
  static constexpr std::size_t chunks_at_once = 8;
  static constexpr std::uint32_t max_staged_pulls = 64;  // of a node: 256 MB
  struct Chunk {
    std::uint32_t number = 0;
    Version version;
    std::uint16_t allocated = 0;
    Slice data;
    LostBlocks lost;
  };

  bool waits_for_members() const override { return step_ == Step::asking || fetches(); }
  void ask_again() override;
  bool marked() const override { return step_ >= Step::announcing; }
  bool fetches() const { return step_ == (stages_ ? Step::staging : Step::copying); }
  bool has_taken_writes_since(Version version) const;
  Next look();
  Next on_looked(const StoreDone& done);
  Next on_marked(Status status);
  Next on_ended(const StoreDone& done);
  Next on_chunk(std::uint32_t chunk, Reply&& reply);
  Next on_damaged_chunk(Reply&& reply);
  Next advance_search();
  Next more();
  void ask_differences();
  void ask_chunk(std::uint32_t chunk);
  void put(Chunk&& chunk);
  void put_found(Damage&& damage);
  std::uint32_t fetching() const;

  Step step_ = Step::mapping;
  std::uint64_t chunks_left_ = 0;             // yet to ask for
  std::uint64_t asked_[chunks_at_once] = {};  // chunk + 1 of each fetch under way, by place
  Version base_;
  ObjectInfo result_;
  RecentWrites recent_;
  std::string note_;
  bool with_delta_ = false;  // what is held already is worth a look
  DeltaChunks held_;         // of chunks asked for
  bool overwrites_whole_ = false;
  bool stages_ = false;
  std::vector<Chunk> staged_;
};

}  // namespace sd::member_detail
