#include "apps/dog/vdi/commands_limit.hpp"

#include <fmt/format.h>

#include <memory>
#include <optional>

#include "apps/dog/vdi/limits_text.hpp"
#include "core/api/printable_text.hpp"
#include "core/cluster/io_limits_rates.hpp"
#include "runtime/backup/transfer.hpp"

namespace sd::dog {

namespace {

struct LimitArguments {
  std::string name;
  // Empty: unchanged. 0: removed.
  std::optional<std::uint64_t> iops, bandwidth, burst_iops, burst_bandwidth;
  std::optional<std::uint32_t> burst_s;
  bool clear = false;

  bool changes() const { return clear || iops || bandwidth || burst_iops || burst_bandwidth || burst_s; }
};

// A burst goes with its sustained rate.
cluster::IoLimits changed_limits(cluster::IoLimits limits, const LimitArguments& given) {
  if (given.clear) limits = {};
  limits.iops = given.iops.value_or(limits.iops);
  limits.bandwidth = given.bandwidth.value_or(limits.bandwidth);
  limits.burst_iops = given.burst_iops.value_or(limits.iops == 0 ? 0 : limits.burst_iops);
  limits.burst_bandwidth = given.burst_bandwidth.value_or(limits.bandwidth == 0 ? 0 : limits.burst_bandwidth);
  if (limits.burst_iops == 0 && limits.burst_bandwidth == 0)
    limits.burst_s = 0;
  else if (limits.burst_s == 0)
    limits.burst_s = default_burst_s;
  limits.burst_s = given.burst_s.value_or(limits.burst_s);
  return limits;
}

void limit_vdi(const Options& options, Client& client, const LimitArguments& arguments) {
  cluster::IoLimits limits = details_of(client, arguments.name).limits;
  if (arguments.changes()) {
    const std::string present = limits == cluster::IoLimits{} ? "" : ". Its present limits: " + limits_text(limits);
    limits = changed_limits(limits, arguments);
    if (const cluster::Objection no = cluster::objection(limits))
      throw CommandError(exit_code::usage, no.text + present);
    client.call(client::VdiSet{arguments.name, {.limits = limits}});
  }
  const std::string name = client::printable(arguments.name);
  if (options.json)
    fmt::print("{}\n", json({{"name", arguments.name}, {"limits", limits_json(limits)}}).dump(2));
  else if (limits == cluster::IoLimits{})
    fmt::print("VDI '{}' has no limits.\n", name);
  else
    fmt::print("VDI '{}' is limited to {}.\n", name, limits_text(limits));
}

}  // namespace

Options allowing_for_limits(Options options, const std::string& name) {
  Client client(options);
  const cluster::IoLimits set = details_of(client, name).limits;
  const cluster::IoWork in_flight{Workers::count, Workers::count * limits::object_size};
  options.timeout_s += static_cast<int>(2 * cluster::time_for(set, in_flight) / seconds(1));  // a guest may get half
  return options;
}

void add_limit_command(CLI::App& vdi, const Options& options, Client& client) {
  auto arguments = std::make_shared<LimitArguments>();
  auto* command = add_vdi_command(vdi, "limit", "Show or set the IOPS and bandwidth limits of a VDI", arguments->name);
  command->footer(examples({{"dog vdi limit vm1 --iops 500 --bandwidth 100M", "for all its clients together"},
                            {"dog vdi limit vm1 --burst-iops 2000", "allow more for 10 s; other limits stay"},
                            {"dog vdi limit vm1 --bandwidth none", "remove one limit"},
                            {"dog vdi limit vm1 --clear", "remove all limits"}}));
  const auto rate = [&](const std::string& option, std::optional<std::uint64_t>& value, const char* help) {
    const bool is_size = option.ends_with("bandwidth");
    const auto read = [option, is_size, &value](const std::string& text) {
      value = limit_argument(option, text, is_size);
    };
    command->add_option_function<std::string>(option, read, help)->type_name(is_size ? "SIZE" : "IOPS");
  };
  rate("--iops", arguments->iops, "Requests per second, or none");
  rate("--bandwidth", arguments->bandwidth, "Bytes read and written per second, such as 100M, or none");
  rate("--burst-iops", arguments->burst_iops, "Requests per second during a burst, or none");
  rate("--burst-bandwidth", arguments->burst_bandwidth, "Bytes per second during a burst, or none");
  command->add_option("--burst-seconds", arguments->burst_s, "Length of a burst at its full rate (default: 10)")
      ->type_name("SECONDS")
      ->check(CLI::Range(1, 3600).description(""));
  command->add_flag("--clear", arguments->clear, "Remove all limits that this command does not set");
  command->callback([&options, &client, arguments] { limit_vdi(options, client, *arguments); });
}

}  // namespace sd::dog
