// Rules for the blocks that replicas return.
//
// - A read or fetch returns the contents of the version that it names.
// - A block is damaged only if a fault has hit it there, or too few of the sources of a pull had it intact.
// - A repair asks no other replica if all its damaged blocks are recorded as lost.
//
// A block that was repaired may be damaged again without a cause.
#pragma once
#include <set>

#include "sim/replicas/contents.hpp"
#include "sim/replicas/model.hpp"

namespace sd::sim::replicas {

class BlockRules {
 public:
  BlockRules(Context& context, Model& model, const Contents& contents)
      : context_(context), model_(model), contents_(contents), objects_(context.plan.objects) {}

  // A fault has hit the block with this tag.
  void on_damage(Vid vid, NodeId node, std::uint32_t block, std::uint64_t tag);
  void on_sent(NodeId to, const Request& request);  // by the owner, once the model knows
  void on_arrived(const Arrival& arrival);
  void on_fetch(NodeId by, const Request& fetch) { held(fetch.vid, by).fetched_at = arrivals_; }
  void on_fetched(NodeId puller, const Reply& reply);
  std::string_view check(const Arrival& arrival, const Reply& reply);

 private:
  // A fetch that has found no damaged block with a checksum.
  struct Hopeless {
    std::uint64_t at = 0;  // the last arrival before its reply
    Version version;
  };
  struct Held {
    std::set<std::pair<std::uint32_t, std::uint64_t>> damaged;  // blocks and their tags
    std::vector<Request> pulls;                                 // of one generation
    std::uint32_t missed = 0;                                   // a bit for each block that some source could not read
    std::uint64_t changed_at = 0;                               // the first arrival that finds the copy as it is
    std::uint64_t fetched_at = 0;  // the last arrival before the node has asked another one
    std::array<Hopeless, used_chunks> hopeless{};
  };

  Held& held(Vid vid, NodeId node) { return objects_[vid - 1][node - 1]; }
  [[nodiscard]] std::pair<std::uint32_t, std::uint64_t> key(Vid vid, Version version, NodeId node,
                                                            std::uint32_t block) const;
  bool has_enough_sources(const Request& pull, std::uint32_t block);
  void excuse_pulls(Vid vid, NodeId puller);
  std::string_view check_read(const Arrival& arrival, const Reply& reply) const;
  std::string_view check_fetch(const Arrival& arrival, const Reply& reply);

  Context& context_;
  Model& model_;
  const Contents& contents_;
  std::vector<std::array<Held, max_nodes>> objects_;
  std::uint64_t arrivals_ = 0;
};

}  // namespace sd::sim::replicas
