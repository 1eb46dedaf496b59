// A node's side of VDI locks (docs/locks.md): takes them for its clients' connections, and reports to the cluster log
// when those connections end.
//
// Commands for the log can be lost or arrive late. So nothing here waits for an outcome: the cluster state is compared
// with the connections that exist, and the commands that would make them agree are proposed until they do.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "core/front/export_name.hpp"
#include "core/front/front.hpp"

namespace sd::front {

class Locks {
 public:
  explicit Locks(Host& host) : host_(host) {}

  struct Verdict {
    enum class Kind : std::uint8_t {
      granted,
      pending,  // the log was asked
      held,     // by somebody else, who may release it
      refused,  // waiting does not help
    };
    Kind kind = Kind::granted;
    std::uint64_t lock = 0;  // granted: IoRequest::lock
    std::string why = {};    // held, refused: for the client
  };
  // Whether the connection may attach this writable VDI. Call it again while the verdict is `pending` or `held`.
  Verdict acquire(Time now, StreamId stream, const cluster::Vdi& vdi, const ExportName& name);
  // The connection was refused, and may ask for another VDI.
  void cancel(StreamId stream) { claims_.erase(stream); }
  // `orderly`: the client said that it disconnects.
  void on_closed(StreamId stream, bool orderly);
  void tick(Time now);

  // The node is stopping cleanly: the unnamed locks of its clients are to be reserved.
  void stop(Time now);
  // The log has all that it needs to know from this node.
  bool settled() const;

 private:
  struct Claim {
    enum class Stage : std::uint8_t { asking, attached, lost, disconnected };
    Vid vid = 0;
    std::uint64_t known_as = 0;
    bool named = false;
    Stage stage = Stage::asking;
    std::uint64_t lock = 0;  // once attached
    Time ask_again_at = 0;
    std::uint64_t asked_under = 0;  // DiskLock::index when the log was last asked
  };

  Verdict acquire_named(Time now, StreamId stream, const cluster::Vdi& vdi, std::string_view holder);
  Verdict grant(StreamId stream, const cluster::Vdi& vdi, bool named);
  Verdict ask(Time now, StreamId stream, const cluster::Vdi& vdi, bool named, cluster::CommandBody command);
  Claim& claim_on(StreamId stream, const cluster::Vdi& vdi, bool named);
  const Claim* find(std::uint64_t stream, const cluster::Vdi& vdi, bool named) const;
  cluster::HolderConnection connection(StreamId stream) const;
  bool reserves(const cluster::Vdi& vdi) const;
  std::vector<cluster::CommandBody> commands_due(const cluster::Vdi& vdi) const;
  void report(const cluster::Vdi& vdi);

  Host& host_;
  // A closed connection stays here for as long as the cluster state lists it.
  std::map<StreamId, Claim> claims_;
  bool stopping_ = false;
  Time report_at_ = 0;
};

}  // namespace sd::front
