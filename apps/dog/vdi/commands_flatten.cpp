// `dog vdi flatten`: copies the data that a VDI shares with its ancestors, in steps from the end of the shared range.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/progress.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

namespace {

constexpr std::uint32_t flattened_per_step = 4;  // objects that hold data; guests' writes to them wait meanwhile

// How many objects before `end` the next step covers.
std::uint32_t flatten_step(Client& client, const std::string& name, std::uint64_t end) {
  const auto most = static_cast<std::uint32_t>(std::min<std::uint64_t>(end, client::max_flattened_objects));
  if (most == 0) return 1;
  const std::string bits = client.bytes(client.call_until_done(client::VdiMap{name, end - most, most}));
  if (bits.size() != (most + 7) / 8) return 1;
  std::uint32_t count = 0;
  for (std::uint32_t with_data = 0; count < most; ++count) {
    const std::uint32_t at = most - 1 - count;
    with_data += static_cast<unsigned char>(bits[at / 8]) >> (at % 8) & 1u;
    if (with_data > flattened_per_step) break;
  }
  return count;
}

// False if the VDI had no parent.
bool flatten_vdi(Client& client, const std::string& name) {
  const auto look = [&] { return client.report_until_done<client::FlattenReport>(client::VdiFlatten{name, 0}); };
  client::FlattenReport left = look();
  if (left.parent == 0) return false;
  Progress progress("Flattening " + client::printable(name), left.objects * limits::object_size);
  while (left.parent != 0) {
    client.call_until_done(client::VdiFlatten{name, flatten_step(client, name, left.objects)});
    const std::uint64_t before = std::exchange(left, look()).objects;
    if (left.objects > before)
      throw CommandError(exit_code::not_now,
                         fmt::format("VDI '{}' shares its data again because of a snapshot, clone or rollback; "
                                     "repeat the command to copy all of it again",
                                     name));
    progress.add((before - left.objects) * limits::object_size);
  }
  return true;
}

void flatten(const Options& options, Client& client, const std::string& name) try {
  const bool changed = flatten_vdi(client, name);
  if (options.json)
    fmt::print("{}\n", json({{"name", name}, {"changed", changed}}).dump(2));
  else if (changed)
    fmt::print("Flattened VDI '{}'. It shares no data any more.\n", name);
  else
    fmt::print("VDI '{}' shares no data; nothing was copied.\n", name);
} catch (const CommandError& error) {
  if (error.code != exit_code::full) throw;
  throw CommandError(exit_code::full,
                     fmt::format("not enough free space to flatten VDI '{}'; its contents are intact. Add or free "
                                 "space (see `dog cluster df`), then repeat the command to continue",
                                 name));
}

}  // namespace

void add_flatten_command(CLI::App& vdi, const Options& options, Client& client) {
  auto name = std::make_shared<std::string>();
  auto* command = add_vdi_command(vdi, "flatten", "Copy the data that a VDI shares, also while it is in use", *name);
  command->footer(examples({{"dog vdi flatten web1", "web1 no longer depends on its template or snapshots"}}));
  command->callback([&options, &client, name] { flatten(options, client, *name); });
}

}  // namespace sd::dog
