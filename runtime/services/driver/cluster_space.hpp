// What NodeCluster::space remembers of the nodes' drives.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "core/base/time.hpp"
#include "core/client/writable_space.hpp"
#include "runtime/client/client_connection.hpp"

namespace sd::services {

struct SpaceSurvey {
  struct Node {
    client::NodeRoom room;
    std::uint64_t total = 0;
  };
  using Keys = std::function<std::shared_ptr<const secure::Keys>()>;  // for other nodes; null if they need none

  Keys keys;
  std::map<std::uint64_t, Node> nodes{};  // by id; a node that does not reply keeps its last figures
  Time due = 0;                           // `never` while a survey runs
};

}  // namespace sd::services
