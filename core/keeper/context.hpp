// What the keepers of one shard share.
#pragma once
#include <cstddef>
#include <vector>

#include "core/base/log_line.hpp"
#include "core/base/slot_table.hpp"
#include "core/base/time.hpp"
#include "core/cluster/state.hpp"
#include "core/volume/io.hpp"

namespace sd::keeper {

class VdiKeeper;

// The gateway and the cluster log. No call calls back into a keeper.
class Host {
 public:
  // The result goes to Keepers::on_done, also that of an abandoned request.
  virtual void send(std::uint64_t id, IoRequest&& io) = 0;
  virtual void abandon(std::uint64_t id) = 0;
  virtual void suggest(cluster::CommandBody command) = 0;  // may get lost
  // The VDI's clients belong to this shard of the node.
  virtual bool is_here(const cluster::Vdi& vdi) = 0;

 protected:
  ~Host() = default;
};

struct Limits {
  std::size_t bytes = 128U << 20;  // of all VDIs; one gets half
  Time keep = seconds(5);          // then a write is flushed; an idle keeper resigns after at least as long
  Time shared = seconds(30);       // a recalled keeper does not apply again for so long
};

struct Effects {
  std::vector<IoDone> done;  // replies other than through Keepers::on_done
  std::vector<LogLine> log;
};

struct Request {
  enum class Purpose : std::uint8_t { client, early_flush, recall, replay };
  Purpose purpose = Purpose::client;
  bool started = false, abandoned = false;
  bool awaits_alarm = false;  // the owner knows of an alarm that this node's log does not have yet
  std::uint64_t ticket = 0;   // of a client's
  VdiKeeper* vdi = nullptr;   // null: it only passes through
  Time since = 0;
  std::uint64_t started_at = 0;  // log index
  std::uint64_t mark = 0;        // of a flush: KeptWrites::mark
  IoRequest io;
};

struct Context {
  const NodeId self;
  const Incarnation incarnation;
  const cluster::State& state;
  const Limits limits;
  Host& host;
  Effects& out;
  SlotTable<Request> requests = {};
  std::size_t bytes = 0;    // that are kept, or will be when the changes in flight succeed
  std::size_t keeping = 0;  // VDIs with a part of that
  bool stopping = false;
  Time now = 0;
};

}  // namespace sd::keeper
