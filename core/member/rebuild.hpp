// Making this member's strip of an erasure-coded object from strips of others, all at a named version.
//
//   looking -> asking (what changed) -> marking (the strip is no good from now on) -> copying -> ending
//
// As a pull (pull.hpp), but each chunk comes from as many members as the object has data strips. A block that is
// damaged at one of them is made with the help of another, or taken from the older strip here. What too few have is
// lost, but not before they were asked some times: a disk that cannot read now may do so later, and a lost block has no
// checksum by which it could be repaired. A member that cannot be read is replaced by another.
#pragma once
#include <string_view>
#include <vector>

#include "core/ec/geometry.hpp"
#include "core/member/copying.hpp"
#include "core/member/strip_gather.hpp"

namespace sd::member_detail {

class Rebuild final : public Copying {
 public:
  Rebuild(Context& context, std::uint64_t id, NodeId from, Request&& request);

  Next start() override;
  Next on_store(StoreDone&& done) override;
  Next on_look(const Look& look, StoreDone&& done) override;
  Next on_reply(NodeId from, Reply&& reply) override;
  Next on_differences(NodeId from, Reply&& reply) override;
  Next go_on() override { return more(); }
  std::string_view check_state() const override;

 private:
  enum class Step : std::uint8_t { mapping, looking, asking, marking, announcing, copying, ending, removing };
  static constexpr std::size_t chunks_at_once = 4;
  struct Chunk {
    std::uint32_t number = 0;
    StripGather gather;
    std::vector<peer::StripAt> waiting_for;
    unsigned tries = 0;
    enum class Own : std::uint8_t { unread, reading, read } own = Own::unread;  // what this member held of it
  };

  bool waits_for_members() const override { return step_ == Step::asking || step_ == Step::copying; }
  void ask_again() override;
  bool marked() const override { return step_ >= Step::announcing && step_ != Step::removing; }
  Next look();
  Next on_looked(const StoreDone& done);
  Next on_marked(Status status);
  Next on_ended(const StoreDone& done);
  void remove_other_strips(bool waits);
  Next finish(const ObjectInfo& info);
  Next on_chunk(Chunk& chunk, const peer::StripAt& source, const Reply& reply);
  Next more();
  void ask_for(Chunk& chunk, const peer::StripAt& source);
  bool ask_another(Chunk& chunk);
  void put_complete();
  bool read_own(Chunk& chunk);
  void set_aside(peer::StripAt source);
  bool try_again(Chunk& chunk);
  void put(Chunk& chunk);
  std::uint64_t all_chunks() const;

  ec::Codec code_;
  Step step_ = Step::mapping;
  bool has_only_pending_ = false;           // of the strip that is replaced
  std::vector<peer::StripAt> sources_;      // those that are asked, then those that may take their place
  std::vector<peer::StripAt> set_aside_;    // sources that have failed
  std::vector<peer::StripAt> waiting_for_;  // of asking
  std::uint64_t chunks_left_ = 0;           // yet to ask for
  std::vector<Chunk> chunks_;               // asked for
  Version base_;
  ObjectInfo ended_as_;
  RecentWrites recent_;
  std::string note_;
};

}  // namespace sd::member_detail
