// What commands share about pools.
#pragma once
#include <string>
#include <vector>

#include "apps/dog/commands.hpp"
#include "core/space/pool_space.hpp"

namespace sd::dog {

void add_pool_commands(CLI::App& app, const Options& options, Client& client);

CLI::Option* add_pool_option(CLI::App* command, std::string& pool, const std::string& help);

// The default pool comes first. It is the only one below format level 4, and on nodes of an older release.
std::vector<client::PoolEntry> pools_of(Client& client);
// Throws if there is none, and names those that exist.
client::PoolEntry pool_named(Client& client, const std::string& name);
// Throws unless the cluster is at format level 4, or will be when it is formatted.
void expect_pools_level(Client& client);

inline Redundancy usual_redundancy(const client::PoolEntry& pool) { return redundancy_of(pool.copies, pool.policy); }
bool has_node(const client::PoolEntry& pool, NodeId node);
// Failure domains with a node that is up, other than `without`.
std::size_t domains_up(const client::PoolEntry& pool, NodeId without = 0);
std::string domains_text(const client::PoolEntry& pool, std::size_t count);  // "3 racks"

client::NodeSpaces node_spaces(const Options& options, const client::ClusterReport& cluster);

}  // namespace sd::dog
