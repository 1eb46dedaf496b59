#include "apps/dog/cluster/service_redundancy.hpp"

#include <fmt/format.h>

#include "apps/dog/cluster/pools.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/name_list.hpp"

namespace sd::dog {

void raise_service_redundancy(const Options& options, Client& client, const std::string& pool) {
  const Redundancy wanted = usual_redundancy(pool_named(client, pool));
  const std::uint8_t copies = wanted.coded() ? 0 : wanted.size();
  NameList raised;
  for (const client::VdiEntry& vdi : all_vdis(client)) {
    const bool converts = vdi.next_copies != 0 && !vdi.returning;
    const Redundancy has =
        converts ? redundancy_of(vdi.next_copies, vdi.next_policy) : redundancy_of(vdi.copies, vdi.policy);
    if (vdi.deleting || !client::follows_pool(vdi.name) || has.parity >= wanted.parity) continue;
    try {
      if (details_of(client, vdi.name).pool != pool) continue;
      client.call(client::VdiAlterCopy{vdi.name, copies, wanted.policy()});
      raised.add(vdi.name);
    } catch (const CommandError& error) {
      fmt::print(stderr, "warning: internal VDI '{}' keeps {}: {}\n", client::printable(vdi.name), to_string(has),
                 client::printable(error.what()));
    }
  }
  if (raised.count() > 0 && !options.json)
    fmt::print("Converting {} of S3 or NFS to {}: {}. `dog vdi list --all` shows the progress.\n",
               raised.counted("internal VDI", "internal VDIs"), to_string(wanted), client::printable(raised.text()));
}

}  // namespace sd::dog
