// Serves a peer::TrialRequest: writes its payload to a scratch file on each drive, syncs and removes the file, and
// replies with the payload and the time that this took. Requests that arrive during a run share its result.
#pragma once
#include <span>
#include <vector>

#include "core/api/node_status.hpp"
#include "core/file_io/disk.hpp"
#include "core/peer/outbox.hpp"

namespace sd {

class DriveTrial {
 public:
  static constexpr std::uint64_t disk_tag = 0x06ull << 56;
  // A drive that takes longer is reported as failed, so that the sender can tell it from a cut link.
  static constexpr Time timeout = seconds(2);

  explicit DriveTrial(peer::Outbox& outbox) : outbox_(outbox) {}

  void on_request(Time now, NodeId from, peer::TrialRequest&& request, std::span<const DiskStatus> drives,
                  std::vector<DiskOp>& out);
  void on_disk(Time now, const DiskDone& done, std::vector<DiskOp>& out);
  bool running() const { return !busy_.empty(); }
  // While it is running.
  void tick(Time now, std::span<const DiskStatus> drives);

 private:
  struct Requester {
    NodeId id = 0;
    Time since = 0;
    peer::TrialRequest request;
  };
  void reply(Time now, Requester& requester, bool ok);
  void finish(Time now);

  peer::Outbox& outbox_;
  std::vector<Requester> requesters_;
  std::vector<DiskStatus> busy_;  // drives with an operation in flight
  std::string worst_;             // the drive that failed, or else the one that finished last
  bool failed_ = false;
};

}  // namespace sd
