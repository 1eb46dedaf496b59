// Measures allocated space over all nodes, so that the result does not depend on which of them are up.
//
// Dividing what the nodes store by the number of copies fails while a node is down, has missed writes, or holds copies
// that belong elsewhere. Instead each object is counted once. The client tells all nodes which of them give no figures.
// Of the rest, the object's first replica that has taken part in every write since the last clean epoch counts it; for
// an erasure code, each data strip counts itself if all strips are such. Every node can work this out from the cluster
// state, and replies with sums per VDI.
//
// Objects without such replicas are listed one by one and merged here (usage_merge.hpp). The nodes are read in step, so
// at most two pages of each are in memory.
#pragma once
#include <map>
#include <span>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/base/redundancy.hpp"

namespace sd::client {

// How a survey reaches the nodes. Its calls block.
class UsageSource {
 public:
  struct Question {
    std::size_t node = 0;  // position in the list given to survey_usage
    SdRequest request;
  };
  struct Reply {
    enum class Kind : std::uint8_t { silent, refused, data } kind = Kind::silent;
    Data data{};
  };
  virtual ~UsageSource() = default;
  // One reply for each question. No node is asked twice in one call.
  virtual std::vector<Reply> ask(std::span<const Question> questions) = 0;
  virtual void pause(std::uint32_t ms) = 0;
};

struct UsageQuery {
  std::vector<std::uint32_t> vids{};  // at least these entries; empty: all
  bool per_object = false;            // fill UsageSurvey::Entry::objects
  // The longest wait for the census of restarted nodes. After a second it goes on only while their pace will do.
  std::uint32_t census_wait_ms = 1000;
};

struct UsageSurvey {
  static constexpr std::size_t max_objects = 1u << 23;

  struct Node {
    // silent: it does not reply, or lags behind the others. counting: its census runs.
    enum class State : std::uint8_t { counted, lost_drive, counting, silent, down };
    NodeEntry entry;
    State state = State::counted;
    std::uint64_t stored = 0, metadata = 0;  // bytes
    bool gives_figures() const { return state <= State::lost_drive; }
  };
  struct Object {
    std::uint32_t index = 0, blocks = 0;
  };
  // Bytes; `stored` and `metadata` include the estimate for nodes that give no figures.
  struct Entry {
    std::uint64_t used = 0, stored = 0, metadata = 0;
    bool estimated = false;
    std::vector<Object> objects{};  // by index
    std::uint64_t replicas = 0;     // instead of all the above, if `whole_objects`
  };

  std::vector<Node> nodes;
  std::map<std::uint32_t, Entry> entries;         // by vid
  std::map<std::uint8_t, Entry> pools;            // sums by pool id; empty if `whole_objects`
  ZoneLoss loss;                                  // the worst of all pools
  std::vector<ZoneLoss> pool_losses;              // by pool id
  std::map<std::uint32_t, std::uint8_t> pool_of;  // by vid, of the entries that are known to be in one pool
  bool whole_objects = false;                     // some node is of release 4e04082, which counts every object as 4 MB
  bool has_objects = false;                       // they were asked for, and there are at most max_objects

  // False if objects with this redundancy may exist only on nodes that give no figures.
  bool covers(Redundancy redundancy, std::uint32_t vid = 0) const {
    const auto at = pool_of.find(vid);
    return covers_pool(redundancy, at == pool_of.end() ? SIZE_MAX : at->second);
  }
  bool covers_pool(Redundancy redundancy, std::size_t pool) const {
    const ZoneLoss& worst = pool < pool_losses.size() ? pool_losses[pool] : loss;
    return worst.missing <= redundancy.parity && worst.intact >= redundancy.data;
  }
};

// `nodes`: all members of the cluster.
UsageSurvey survey_usage(std::span<const NodeEntry> nodes, const UsageQuery& query, UsageSource& source);

}  // namespace sd::client
