// The JSON behind the views of the status page; runtime/services/monitor/page/api.js describes its keys. All of it
// comes from the last look, so a request never reaches the nodes. No reply grows with the number of VDIs.
#pragma once
#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string_view>

#include "core/services/monitor/cluster_story.hpp"

namespace sd::monitor {

struct VdiQuery {
  static constexpr std::size_t max_count = 100;
  std::string_view search{};        // a part of the name, ignoring ASCII case
  std::string_view pool{}, node{};  // the pool's name and the owner's id; empty: any
  std::string_view sort{};          // name, health, size, used, clients, iops or bandwidth; "-" in front reverses
  bool degraded = false;            // only those
  bool all = false;                 // also snapshots and hidden names
  std::size_t first = 0, count = max_count;
};

// `age_ms`: since the last look arrived.
nlohmann::ordered_json status_view(const Look& look, std::int64_t age_ms, std::int64_t interval_ms);
nlohmann::ordered_json operations_view(const Look& look);
nlohmann::ordered_json nodes_view(const ClusterStory& story);
nlohmann::ordered_json pools_view(const Look& look);  // null: unknown
nlohmann::ordered_json vdis_view(const ClusterStory& story, const VdiQuery& query);
// These return null if there is no such thing.
nlohmann::ordered_json node_view(const ClusterStory& story, std::string_view id);
nlohmann::ordered_json pool_view(const Look& look, std::string_view name);
nlohmann::ordered_json vdi_view(const ClusterStory& story, std::string_view name);

}  // namespace sd::monitor
