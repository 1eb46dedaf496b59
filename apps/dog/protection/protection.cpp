#include "apps/dog/protection/protection.hpp"

#include <fmt/format.h>

#include "core/api/internal_vdis.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/shell_command.hpp"
#include "core/cluster/time_text.hpp"
#include "core/cluster/trash.hpp"

namespace sd::dog {

void expect_tag(const std::string& tag) {
  expect_name(tag);
  if (tag.starts_with('.'))
    throw CommandError(exit_code::usage, "tags that begin with a dot are reserved for internal use");
}

json time_json(std::uint64_t wall_s) { return wall_s == 0 ? json() : json(cluster::time_text(wall_s)); }

void print_result(const Options& options, const json& result, const std::string& line) {
  fmt::print("{}\n", options.json ? result.dump(2) : client::printable(line));
}

void TrashChoice::add_options(CLI::App& command) {
  command.add_flag("--trash", trash_, "Keep the data in the trash, for the cluster's retention time or else 7 days");
  command.add_option("--keep", keep_, "Keep the data in the trash for this long, such as 30d")->type_name("TIME");
  command.add_flag("--permanent", permanent_, "Bypass the trash")->excludes("--trash", "--keep");
}

std::uint32_t TrashChoice::keep_s(Client& client, const std::string& name) const {
  if (!keep_.empty()) {
    if (const std::uint32_t span_s = duration_argument(keep_); span_s != 0) return span_s;
    throw CommandError(exit_code::usage, "--keep 0 keeps nothing; to bypass the trash, pass --permanent");
  }
  if (permanent_ || (!trash_ && (name.contains('@') || client::is_hidden_name(name)))) return 0;
  const std::uint32_t usual_s = trash_retention_s(client);
  return usual_s == 0 && trash_ ? cluster::default_trash_keep_s : usual_s;
}

std::uint32_t trash_retention_s(Client& client) {
  try {
    return client.report<client::TrashPage>(client::TrashList{UINT64_MAX}).keep_s;
  } catch (const NotSupported&) {
    return 0;
  }
}

std::string trash_note(const char* what, std::uint32_t keep_s) {
  if (keep_s == 0) return {};
  return fmt::format(" The trash keeps {} for {}; see `dog trash list`.", what, cluster::duration_text(keep_s));
}

void note_shared_pools(const Options& options, Client& client, const std::vector<std::string>& vdis) {
  if (options.json) return;
  try {
    for (const std::string& name : vdis)
      if (const auto pool = details_of(client, name).shared_pool; !pool.empty())
        fmt::print(stderr, "note: unchanged data stays in pool '{}' until you run `{}`\n", client::printable(pool),
                   shell_command("dog vdi flatten", {name}));
  } catch (const CommandError&) {
    return;  // the command itself has succeeded
  }
}

}  // namespace sd::dog
