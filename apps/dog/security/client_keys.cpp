#include "apps/dog/security/client_keys.hpp"

#include <fmt/format.h>

#include "core/api/printable_text.hpp"

namespace sd::dog {

ClientKeys::ClientKeys(const Options& options, Client& client) {
  for (auto& answer : ask_all_nodes<client::UserKeyList>(options, cluster_report(client), client::DiskUserKeys{}))
    if (answer.report)
      for (client::UserKey& user : answer.report->users) keys_[{answer.node.address, user.id}] = std::move(user.key);
}

std::optional<std::string> ClientKeys::of(const DiskUsers::User& user) const {
  const auto at = keys_.find({user.node, user.user.id});
  return at == keys_.end() ? std::nullopt : std::optional(at->second);
}

void expect_no_keyless_clients(const Options& options, Client& client) {
  const DiskUsers found = users_of_disks(options, client);
  const ClientKeys keys(options, client);
  std::string lines;
  for (const DiskUsers::User& user : found.users)
    if (const auto key = keys.of(user); !key || key->empty())
      lines += fmt::format("\n  {}: {}{}", client::printable(user.user.disk), client::printable(user_text(user)),
                           key ? "" : " (the node does not report keys)");
  for (const std::string& node : found.silent) lines += "\n  node " + node + " does not reply; its clients are unknown";
  if (lines.empty()) return;
  throw CommandError(exit_code::in_use, "clients without a key would be disconnected:" + lines +
                                            "\nReconnect them with a key first, or pass --force");
}

}  // namespace sd::dog
