// What shard 0 of a node and the stores of its other shards say to each other. They share nothing but payload.
//
// A driver carries each direction in order, and loses nothing while the process lives. Both are bounded by the calls
// that may be under way (StoreOptions::max_queued_ops).
#pragma once
#include <optional>
#include <variant>

#include "core/store/store.hpp"

namespace sd {

// From RemoteStore to StoreLoop.
struct LoopOrder {
  struct Open {
    StoreOptions options;
    std::uint64_t random_seed = 0;
  };
  struct Call {
    StoreCall call;
    std::uint64_t opened = 0;  // of the view that its sender went by
  };
  struct GiveUpSync {
    ObjectKey key;
  };
  struct Space {
    std::uint64_t free = 0, total = 0, inodes = 0;
  };
  struct Grow {
    std::uint64_t extent_bytes = 0;
    bool may_move_log = false;
  };
  struct StartCensus {};
  struct AcceptLoss {};
  struct Close {};  // the last one; nothing is answered any more

  std::uint8_t loop = 0;  // from 1
  std::uint8_t disk = 0;
  std::variant<Close, Open, Call, GiveUpSync, Space, Grow, StartCensus, AcceptLoss> what;
};

// A store as it was at one moment.
struct StoreView {
  bool ready = false, failed = false;
  std::uint64_t opened = 0;  // how often it has become ready
  std::uint64_t space_left = UINT64_MAX;
  StoreStats stats;
};

// From StoreLoop to RemoteStore.
struct LoopReport {
  struct Answer {
    StoreDone done;
    std::optional<bool> stored;  // the call's object, afterwards; nothing: the store cannot tell now
    Allocation allocation;       // likewise
  };
  using Contents = std::vector<ObjectKey>;  // all that it holds, just before a view says that it is ready
  // Of all that it holds: after Contents, and before a view says that the census has ended. Or of the objects
  // that direct calls have changed.
  using Allocations = std::vector<AllocatedObject>;
  using Gone = ObjectKey;  // it was removed, and only a direct call had kept it in the store
  using Notice = std::string;

  std::uint8_t disk = 0;
  std::variant<StoreView, Answer, Contents, Allocations, Gone, Notice> what;
};

}  // namespace sd
