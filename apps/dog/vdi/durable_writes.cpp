#include "apps/dog/vdi/durable_writes.hpp"

#include <fmt/format.h>

#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/protection/protection.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

CLI::Option* add_durable_writes_option(CLI::App* command, std::optional<bool>& on, const std::string& whose) {
  return command
      ->add_option_function<std::string>(
          "--durable-writes", [&on](const std::string& word) { on = word == "on"; },
          "Make each write" + whose + " durable before its reply, which is slower")
      ->check(CLI::IsMember({"on", "off"}))
      ->type_name("WHETHER");
}

void expect_durable_writes(Client& client, std::optional<bool> on) {
  if (!on || !cluster_report(client).formatted) return;
  if (client.report<client::UpgradeReport>(client::UpgradeStatus{}).level < durable_writes_level)
    throw CommandError(exit_code::failed,
                       fmt::format("--durable-writes needs format level {}: upgrade all nodes, then run `dog upgrade "
                                   "finalize`",
                                   durable_writes_level));
}

std::string durable_writes_text(const client::VdiDetailsEntry& vdi) {
  if (vdi.durable_writes) return "on";
  return vdi.pool_durable_writes ? fmt::format("on (set for pool '{}')", client::printable(vdi.pool)) : "off";
}

void add_durable_writes(json& out, const client::VdiDetailsEntry& vdi) {
  out["durable_writes"] = vdi.durable_writes || vdi.pool_durable_writes;
  out["own_durable_writes"] = vdi.durable_writes;
}

void add_set_command(CLI::App& vdi, const Options& options, Client& client) {
  auto name = std::make_shared<std::string>();
  auto on = std::make_shared<std::optional<bool>>();
  auto* command = add_vdi_command(vdi, "set", "Change the settings of a VDI, also while it is in use", *name);
  command->footer(examples({{"dog vdi set db --durable-writes on", "no acknowledged write depends on a flush"}}));
  add_durable_writes_option(command, *on, "")->required();
  command->callback([&options, &client, name, on] {
    expect_durable_writes(client, *on);
    client.call(client::VdiSet{*name, {.durable_writes = *on}});
    const client::VdiDetailsEntry details = details_of(client, *name);
    json out = {{"name", *name}};
    add_durable_writes(out, details);
    print_result(options, out, fmt::format("Durable writes of VDI '{}' are {}.", *name, durable_writes_text(details)));
  });
}

}  // namespace sd::dog
