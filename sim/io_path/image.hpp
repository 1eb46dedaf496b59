// One VDI or snapshot as its guests see it. It sends their requests, and judges each reply by the DeviceModel.
//
// Only the sectors of the Layout ever hold data, and writes put zeros into all others. The model knows just these, so a
// request for a whole object costs it little.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

using Kind = IoRequest::Kind;
using Layout = std::vector<std::uint64_t>;  // the offsets of sectors in bytes, ascending

class Image {
 public:
  // Of a snapshot or clone of `origin`, which was just committed; or else of an empty VDI.
  Image(Context& context, Cluster& cluster, const Layout& layout, const cluster::Vdi& vdi, const Image* origin);
  Image(Image&&) = delete;  // its requests refer to it

  // `request` has its kind, range and flags. A write gets its payload here; with `zeros` it has nothing else.
  void submit(Host& at, IoRequest&& request, bool zeros = false);
  void follow_log();  // call it after each step
  void hang_up(Host& at);
  void on_stopped(const Host& at);
  // Unflushed writes may be gone. `all`: and no request in flight can take effect any more.
  void on_power_lost(bool all);

  const cluster::Vdi* vdi() const { return cluster_.state().known(known_as_); }  // null: it was deleted
  bool is_cut() const { return !origin_; }
  bool is_ready() const { return is_cut() && vdi(); }
  bool is_known_at(const Host& at) const;
  bool is_snapshot() const { return is_snapshot_; }
  std::size_t waiting() const { return pending_.size(); }
  Time waiting_since() const { return pending_.empty() ? never : pending_.begin()->second.began; }
  const DeviceModel& model() const { return *model_; }

  std::vector<std::pair<std::uint64_t, std::uint64_t>>
      slow_changes;                                       // their offsets and lengths; the caller takes them
  std::pair<std::uint64_t, std::uint64_t> failed_change;  // likewise, of the last one

 private:
  struct Pending {
    NodeId gateway = 0;
    IoRequest request;
    OpId op = 0;
    std::uint64_t lock_index = 0;  // under which it was made
    Time began = 0;
    bool is_fenced = false;  // when it began, the owner knew that its client had lost the lock
  };

  std::span<const std::uint64_t> sectors_of(const IoRequest& request) const;
  std::string text_of(const Pending& pending) const;
  void take_lock(const Host& at, Pending& pending);
  [[nodiscard]] bool owner_knows_end_of(std::uint64_t lock) const;
  void on_done(const IoDone& done);
  bool is_excused(const Pending& pending, Status status) const;
  void end_read(const Pending& pending, const Slice& data);
  void end_map(const Pending& pending, const Slice& bits);
  void end_check(const Slice& reply);
  void give_up(const Pending& pending, const cluster::State& state);
  void fence(std::multimap<std::uint64_t, OpId>& abandoned, std::uint64_t before);

  Context& context_;
  Cluster& cluster_;
  const Layout& layout_;
  const std::uint64_t known_as_;
  const bool is_snapshot_;
  const Image* origin_;  // until the cut is durable
  std::unique_ptr<DeviceModel> model_;
  std::map<std::uint64_t, Pending> pending_;  // by ticket
  std::map<NodeId, std::uint64_t> locks_;     // by which a client of each node believes to hold the VDI
  // Requests of clients that are gone, by the last change of owner, and of the lock, that their gateways could know.
  std::multimap<std::uint64_t, OpId> by_owner_, by_lock_;
  std::uint64_t fenced_lock_ = 0;
};

}  // namespace sd::sim::io_path
