// Makes the entries of a lost or doubted index object from the nodes' lists of objects (docs/design/lost-data.md).
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/base/index_entry.hpp"
#include "core/replication/context.hpp"
#include "core/replication/verdict.hpp"

namespace sd::replication {

// Works in steps of bounded cost, each with one request to some nodes.
class IndexRebuild {
 public:
  // `older`: the index is only doubted, and this node has the copy to continue from; 0 if that is blank.
  IndexRebuild(const Context& context, Oid index_object, std::optional<NodeId> older = {});

  // Begins the next step, and returns the nodes to ask: none if the rebuild is complete or blocked.
  ActingSet next_step();
  peer::ObjectRequest request_for(NodeId node, std::uint64_t id) const;
  // False: ask again.
  bool on_reply(NodeId from, const peer::ObjectReply& reply);

  bool is_blocked() const { return blocked_; }  // by a node that is away and may have an object
  const std::string& entries() const { return entries_; }
  const cluster::LossRanges& losses() const { return losses_; }  // of those entries

 private:
  Oid oid() const { return Oid::data(context_.vid, static_cast<std::uint32_t>(next_)); }
  ActingSet begin_listing();
  void end_probe();
  ActingSet begin_query();
  std::uint32_t shared_pieces() const;
  bool needs_strip_maps() const;
  std::optional<IndexEntry> older_entry() const;
  bool is_leftover(NodeId node, Oid object, Version version) const;
  bool was_trimmed() const;
  bool forgets_loss(const std::optional<IndexEntry>& older) const;
  Question question_of_lists() const;
  void add_own(const std::optional<IndexEntry>& older);
  void add_unlisted(const std::optional<IndexEntry>& older, bool has_strips);
  void add(IndexEntry entry);
  void note_pieces(std::string_view strip_blocks);

  const Context& context_;
  std::uint64_t next_, end_;  // data objects
  std::uint64_t listed_end_;
  cluster::ObjectRanges possible_;  // unless they are listed, other objects were never written
  bool probing_ = false;            // the list is of the rest, in which none is possible
  std::optional<NodeId> older_;
  bool reading_ = false;           // the step reads the older index from `next_` to `listed_end_`
  std::uint64_t older_begin_ = 0;  // the data object with which `older_entries_` begins
  std::string older_entries_;      // empty: they cannot be read
  Version older_version_;
  cluster::LossRanges losses_;
  std::map<Oid, std::vector<peer::StripAt>> listed_;
  std::map<Oid, Version> newest_;         // of those copies
  std::map<Oid, ActingSet> unversioned_;  // of those, the ones whose version is not known yet
  bool querying_ = false;                 // the step asks for those of `next_`
  std::set<Oid> in_place_;                // of those, the ones with a copy that is no leftover
  std::map<NodeId, Answer> unlisted_;     // what each node would reply about an object that it has not listed
  bool mapping_ = false;                  // the step asks for the blocks of the strips of `next_`
  std::uint32_t present_ = 0;             // the pieces in which they have some
  bool blocked_ = false;
  std::string entries_;
};

}  // namespace sd::replication
