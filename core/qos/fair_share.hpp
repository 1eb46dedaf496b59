// Keeps a VDI with a deep queue from delaying a quiet one.
//
// Queues build in sockets, event loops, journals and drives, and most of these cannot be reordered. So the deep queue
// is kept out of them, at the node where it enters. A VDI's load is the number of pieces that its clients have asked
// this node for. While another VDI of its pool is active with a far lower load (quiet_board.hpp), it is paced: its
// requests are split into pieces, of which a window (window.hpp) is in flight. Otherwise requests are only counted.
#pragma once
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "core/base/slot_table.hpp"
#include "core/qos/quiet_board.hpp"
#include "core/qos/window.hpp"

namespace sd::qos {

class FairShare {
 public:
  // The smallest write that bypasses the journal, and that a clone takes without reading its parent.
  static constexpr std::uint64_t piece_bytes = limits::piece_size;

  // Without `paces`, quiet VDIs are still reported to the other nodes.
  FairShare(NodeId self, const cluster::State& state, bool paces, ShardIndex shard = 0)
      : state_(state), paces_(paces), board_(self, state, shard) {}

  // The ticket under which `io` goes to the gateway now. Or 0: `io` was taken, and comes out as pieces.
  std::uint64_t admit(Time now, std::uint64_t ticket, IoRequest& io, Effects& out);
  // For each reply of the gateway. True if `done` has become the reply to a whole request, with its first ticket.
  bool on_done(Time now, IoDone& done, Effects& out);
  // No more of the request starts. Returns the tickets under which the gateway may have it.
  std::vector<std::uint64_t> abandon(std::uint64_t ticket, Effects& out);
  void on_report(Time now, NodeId from, const peer::QuietVdis& report);
  // The VDI waits for its own limit, so it gains nothing if others yield.
  void on_limit_reached(Time now, std::uint64_t known_as);
  // About every 100 ms.
  void tick(Time now, Effects& out);

  bool is_pacing() const { return requests_.size() > 0; }
  std::uint64_t paced() const { return paced_; }  // requests, since the start
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  // One VDI at this node. It stays while it has a load.
  struct Flow {
    Vid vid = 0;
    std::uint32_t pool = 0;
    bool of_guest = false;                    // nothing yields to a backup, or to the catalog of a service
    std::uint64_t load = 0, in_flight = 0;    // pieces
    std::array<std::uint64_t, 4> peaks = {};  // of the load in the last ticks, newest first
    std::uint64_t quietest = 0;               // see QuietBoard::quietest_beside
    bool progressed = false;                  // since the last tick
    Time progressed_at = 0, at_limit_until = 0;
    std::optional<Window> window;     // while it is paced
    std::deque<std::uint64_t> queue;  // requests with pieces to start
  };
  struct Request {
    std::uint64_t ticket = 0;
    Flow* flow = nullptr;
    IoRequest rest;
    std::uint64_t unstarted = 0, in_flight = 0;  // pieces
    Status status = Status::ok;
    std::vector<Payload> data = {};  // of a read, by piece
  };
  // What the gateway has: a piece, or all of a request that is not paced.
  struct Started {
    std::uint64_t ticket = 0;
    Flow* flow = nullptr;
    std::uint64_t pieces = 0;
    Time at = 0;
    std::uint64_t request = 0;  // 0: not paced
    std::size_t index = 0;      // in Request::data
  };

  void look_up(std::uint64_t known_as, Flow& flow) const;
  Flow& flow_of(const IoRequest& io);
  bool must_yield(const Flow& flow) const;
  void start_pieces(Time now, Flow& flow, Effects& out);
  bool on_piece(const Started& piece, IoDone& done);
  static void fail(std::uint64_t id, Request& request, Status status);
  QuietBoard::ByPool quietest_flows(Time now) const;

  const cluster::State& state_;
  bool paces_;
  QuietBoard board_;
  std::map<std::uint64_t, Flow> flows_;  // by known_as
  SlotTable<Request> requests_;          // paced ones
  SlotTable<Started> started_;
  std::uint64_t paced_ = 0;
};

}  // namespace sd::qos
