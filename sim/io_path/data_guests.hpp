// The guests of the small data plane (sim/io_path/data_plane.hpp): what they ask for, and what answers they may get.
#pragma once
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/base/random.hpp"
#include "core/volume/io.hpp"
#include "sim/checkers/device_model.hpp"

namespace sd::sim {

class DataGuests {
 public:
  // Why a guest may see an error.
  struct Excuses {
    bool no_room = false;
    bool lost_blocks = false;  // blocks are damaged, and members with good ones may be away
    bool forgotten = false;    // members remember few writes
    bool damage = false;       // a check may count damaged blocks
    bool locks = false;        // others attach the disk exclusively
  };
  // `objects`: the data objects that are used, in order; `ends`: their last blocks too; `wide`: places in several
  // strips of an erasure-coded object, and whole stripes.
  DataGuests(Vid vid, std::uint64_t seed, std::vector<std::uint32_t> objects, std::uint64_t disk_objects, bool ends,
             bool wide, const Excuses& excuses, BufferPool& pool);

  struct Asked {
    std::uint64_t ticket = 0;
    IoRequest request;
    std::string text;
  };
  // A new request, which enters at that node.
  Asked ask(NodeId gateway);
  // A read, write or zero of these sectors.
  Asked ask(NodeId gateway, IoRequest::Kind kind, std::uint64_t first, std::uint32_t count) {
    return begin(gateway, kind, {first, count}, false);
  }
  // A read of everything that may have been written, piece by piece.
  std::vector<Asked> ask_all(NodeId gateway);
  Asked ask_flush(NodeId gateway);
  // The disk's lock (cluster::DiskLock::index) as the gateway knew it when it was asked; `exclusive`: the client holds
  // it, or believes so. Once a request that was made under a later lock is answered, it cannot happen any more.
  void made_under(std::uint64_t ticket, std::uint64_t lock_index, bool exclusive);
  // An answer; empty, or what is wrong with it. `waited`: somebody may have waited for a member in vain.
  std::string answer(const IoDone& done, bool waited);

  // The gateway's process is gone, and with it whoever asked there. `owned_since`: log index of the last change of
  // owner that the gateway can know; `locked_since`: likewise of the disk's lock.
  void gateway_died(NodeId gateway, std::uint64_t owned_since, std::uint64_t locked_since);
  // A node serves the disk that owns it since that log index: what was asked for by somebody who was gone before that
  // change of owner cannot happen any more.
  void served(std::uint64_t owned_since);
  void all_lost_power() { model_.power_lost(); }
  void members_lost_power() { model_.members_lost_power(); }
  // Whoever asked is gone: 0, or the ticket of a request to abandon at the gateway.
  std::uint64_t hang_up(NodeId gateway, std::uint64_t owned_since, std::uint64_t locked_since);

  std::size_t waiting() const { return pending_.size(); }
  std::string waiting_text() const;
  const std::vector<std::uint32_t>& objects() const { return objects_; }
  std::uint64_t answers() const { return answers_; }
  std::uint64_t refusals() const { return refusals_; }
  const DeviceModel& model() const { return model_; }
  // In bytes of an object: what of it guests use.
  std::vector<std::pair<std::uint32_t, std::uint32_t>> used_ranges() const;

 private:
  struct Area {
    std::uint64_t first = 0;
    std::uint32_t count = 0;
  };
  struct Pending {
    NodeId gateway = 0;
    IoRequest::Kind kind{};
    std::vector<OpId> ops;  // one; of a map: one for each area
    // of a map: the bit of each area, and its sectors; of the blocks of an object: where the area begins in it,
    // likewise
    std::vector<std::pair<std::uint32_t, std::uint32_t>> bits;
    std::string text;
    std::uint64_t lock_index = 0;
    bool exclusive = false;
  };
  void give_up(const Pending& pending, std::uint64_t owned_since, std::uint64_t locked_since);
  void fence_before(std::uint64_t lock_index);
  Asked begin(NodeId gateway, IoRequest::Kind kind, Area area, bool fua);
  Asked begin_map(NodeId gateway);
  Asked begin_check(NodeId gateway);
  Area some_area();
  std::vector<Area> areas_of(std::uint32_t object) const;
  std::string judge_error(const Pending& pending, Status status, bool waited);
  void end(const Pending& pending, const IoDone& done);
  std::string judge_check(const IoDone& done) const;

  Vid vid_;
  Random random_;
  std::vector<std::uint32_t> objects_;
  std::uint64_t disk_objects_;
  bool ends_;
  bool wide_;
  Excuses excuses_;
  BufferPool& pool_;
  DeviceModel model_;
  std::map<std::uint64_t, Pending> pending_;       // by ticket
  std::multimap<std::uint64_t, OpId> left_;        // by the change of owner that their gateways knew
  std::multimap<std::uint64_t, OpId> locked_out_;  // likewise, of the lock
  std::uint64_t fenced_before_ = 0;
  std::uint64_t last_ticket_ = 0;
  std::uint64_t answers_ = 0, refusals_ = 0;
};

}  // namespace sd::sim
