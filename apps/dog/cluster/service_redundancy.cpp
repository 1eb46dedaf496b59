#include "apps/dog/cluster/service_redundancy.hpp"

#include <fmt/format.h>

#include "apps/dog/cluster/pools.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/name_list.hpp"

namespace sd::dog {

// Returns the VDIs whose conversion has begun, and adds the others to `failed`.
static NameList convert_weaker(Client& client, const std::string& pool, Redundancy wanted, bool only_internal,
                               NameList& failed) {
  const std::uint8_t copies = wanted.coded() ? 0 : wanted.size();
  NameList raised;
  for (const client::VdiEntry& vdi : all_vdis(client)) {
    const bool converts = vdi.next_copies != 0 && !vdi.returning;
    const Redundancy has =
        converts ? redundancy_of(vdi.next_copies, vdi.next_policy) : redundancy_of(vdi.copies, vdi.policy);
    const bool is_internal = client::follows_pool(vdi.name);
    const bool is_meant = is_internal || (!only_internal && !vdi.snapshot && !vdi.name.starts_with('.'));
    if (vdi.deleting || !is_meant || has.parity >= wanted.parity) continue;
    try {
      if (details_of(client, vdi.name).pool != pool) continue;
      client.call(client::VdiAlterCopy{vdi.name, copies, wanted.policy()});
      raised.add(vdi.name);
    } catch (const CommandError& error) {
      failed.add(vdi.name);
      fmt::print(stderr, "warning: {}VDI '{}' keeps {}: {}\n", is_internal ? "internal " : "",
                 client::printable(vdi.name), to_string(has), client::printable(error.what()));
    }
  }
  return raised;
}

void raise_redundancy(const Options& options, Client& client, const std::string& pool) {
  const Redundancy wanted = usual_redundancy(pool_named(client, pool));
  NameList failed;
  const NameList raised = convert_weaker(client, pool, wanted, false, failed);
  if (!options.json)
    fmt::print(
        "Converting {} to {}{}\n", raised.counted("VDI", "VDIs"), to_string(wanted),
        raised.count() == 0 ? "." : ": " + client::printable(raised.text()) + ". `dog vdi list` shows the progress.");
  if (failed.count() > 0) throw CommandError(exit_code::failed, "not converted: " + failed.text());
}

void raise_service_redundancy(const Options& options, Client& client, const std::string& pool) {
  const Redundancy wanted = usual_redundancy(pool_named(client, pool));
  NameList failed;
  const NameList raised = convert_weaker(client, pool, wanted, true, failed);
  if (raised.count() > 0 && !options.json)
    fmt::print("Converting {} of S3 or NFS to {}: {}. `dog vdi list --all` shows the progress.\n",
               raised.counted("internal VDI", "internal VDIs"), to_string(wanted), client::printable(raised.text()));
}

}  // namespace sd::dog
