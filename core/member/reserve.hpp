// The free space that copies leave to guests' writes, and the objects that this node lacks because of it.
//
// A pull claims the space that it may need before it stores anything, so that many pulls in flight do not all count on
// the same free bytes.
//
// The table of missing objects describes the current epoch and is not stored: a restart begins a new epoch, whose
// recovery scan fills it again. It has at most one entry for each object that the ring assigns to this node.
#pragma once
#include <map>
#include <vector>

#include "core/cluster/state.hpp"
#include "core/drives/disks.hpp"
#include "core/peer/message.hpp"

namespace sd::member_detail {

class Reserve {
 public:
  explicit Reserve(const Disks& store) : store_(store) {}

  void keep_free(std::uint64_t bytes) { kept_free_ = bytes; }
  std::uint64_t kept_free() const { return kept_free_; }
  // Whether a copy may allocate so many bytes now. A copy that allocates nothing always may.
  bool fits(std::uint64_t bytes) const { return bytes == 0 || store_.space_left() >= kept_free_ + claimed_ + bytes; }
  void claim(std::uint64_t bytes) { claimed_ += bytes; }
  void release(std::uint64_t bytes) { claimed_ -= bytes; }

  // A pull of the object has failed for lack of space.
  void on_no_space(Oid oid) { missing_.try_emplace(oid); }
  // This `exclude` request has succeeded.
  void on_excluded(const peer::ObjectRequest& request);
  // The object is complete, or is not needed any more.
  void forget(Oid oid) { missing_.erase(oid); }
  // Forgets past epochs and deleted VDIs.
  void follow(const cluster::State& state);

  bool is_excluded(Oid oid) const;
  // True for a pull or write that the owner sent before it excluded this replica. Such a request would replace the
  // marker by a complete copy that lacks all later writes.
  bool fences(const peer::ObjectRequest& request) const;
  // Likewise for a removal, which would leave a replica that seems to know that nothing was written. The store removes
  // an incomplete copy at any version. Only the removal of the whole object, in a later round, passes.
  bool fences_removal(const peer::ObjectRequest& request) const;
  std::size_t missing() const { return missing_.size(); }
  // Whether some of them count as clean, so that no recovery would copy them.
  bool misses_clean_object(const cluster::State& state, bool in_clean_pool);
  // The first `most` VDIs that have missing objects.
  std::vector<Vid> vdis(std::size_t most) const;
  // Objects are missing, and there is still no space for them.
  bool needs_room() const { return !missing_.empty() && !fits(limits::object_size); }

 private:
  struct Exclusion {
    std::uint64_t generation = 0;  // 0: not excluded
    Version version;
  };
  using Table = std::map<Oid, Exclusion>;
  Table::const_iterator next_vdi(Table::const_iterator at) const;

  const Disks& store_;
  std::uint64_t kept_free_ = 0, claimed_ = 0;
  std::uint64_t epoch_index_ = 0;  // the log index of the epoch that `missing_` describes
  Table missing_;
  Oid next_look_;
};

}  // namespace sd::member_detail
