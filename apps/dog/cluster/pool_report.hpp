// How pools and their space are shown, by `dog pool list`, `dog pool info` and `dog cluster df`.
#pragma once
#include <string>
#include <vector>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/cluster/space.hpp"

namespace sd::dog {

struct PoolFigures {
  client::PoolEntry pool;
  client::PoolSpace space;  // with the pool's default redundancy
  client::VdiSpace used;
};

// Of all pools, the default pool first.
std::vector<PoolFigures> pool_figures(Client& client, const client::NodeSpaces& nodes, const ClusterSpace& space);

json pool_settings_json(const client::PoolEntry& pool);
json pools_json(const std::vector<PoolFigures>& pools);
void print_pools(const Options& options, const std::vector<PoolFigures>& pools);

void list_pools(const Options& options, Client& client);
void show_pool(const Options& options, Client& client, const std::string& name);

}  // namespace sd::dog
