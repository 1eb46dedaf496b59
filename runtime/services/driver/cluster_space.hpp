// What NodeCluster::space remembers of the nodes' drives.
#pragma once
#include <functional>
#include <memory>

#include "core/base/time.hpp"
#include "core/space/pool_space.hpp"
#include "runtime/client/client_connection.hpp"

namespace sd::services {

struct SpaceSurvey {
  using Keys = std::function<std::shared_ptr<const secure::Keys>()>;  // for other nodes; null if they need none

  Keys keys;
  client::NodeSpaces nodes{};  // a node that does not reply keeps its last figures
  Time due = 0;                // `never` while a survey runs
};

}  // namespace sd::services
