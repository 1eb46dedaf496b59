// Labels enter the log when a cluster reaches format level 4, by `dog cluster format` or `dog upgrade finalize`. Until
// then no node knows the labels of the others, so `dog` checks them.
#pragma once
#include "apps/dog/client.hpp"
#include "apps/dog/node/node_names.hpp"

namespace sd::dog {

class FirstLabels {
 public:
  // Throws if two nodes want the same name.
  FirstLabels(const Options& options, Client& client);

  // Throws unless the default pool could be changed in this way after a format. If the request has no redundancy, the
  // result has one copy for each failure domain, at most `most_copies`.
  client::PoolSet plan_default_pool(client::PoolSet request, unsigned most_copies) const;
  // Notes on standard error which labels the default pool ignores.
  void note_unused(const client::PoolSet& request) const;
  // After the level has risen. It only warns if that takes too long.
  void wait_until_recorded(const Options& options, Client& client) const;

 private:
  client::ClusterReport cluster_;
  NodeNames names_;
};

}  // namespace sd::dog
