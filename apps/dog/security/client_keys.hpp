// Which keys the attached NBD clients have authenticated with.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "apps/dog/commands.hpp"

namespace sd::dog {

class ClientKeys {
 public:
  // Asks every node that is up.
  ClientKeys(const Options& options, Client& client);

  // The key's name; empty if the client has none. Nothing if it is unknown, as with nodes of older releases.
  std::optional<std::string> of(const DiskUsers::User& user) const;

 private:
  std::map<std::pair<std::string, std::uint64_t>, std::string> keys_;  // by node address and connection
};

// Throws if requiring keys would disconnect an attached client, or if a node cannot rule that out.
void expect_no_keyless_clients(const Options& options, Client& client);

}  // namespace sd::dog
