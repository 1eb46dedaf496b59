#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <vector>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/cluster/space.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "apps/dog/protection/protection.hpp"
#include "apps/dog/vdi/commands_limit.hpp"
#include "apps/dog/vdi/commands_move.hpp"
#include "apps/dog/vdi/conversion.hpp"
#include "apps/dog/vdi/durable_writes.hpp"
#include "apps/dog/vdi/internal_guard.hpp"
#include "apps/dog/vdi/limits_text.hpp"
#include "apps/dog/vdi/min_copies.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/redundancy.hpp"
#include "core/cluster/time_text.hpp"
#include "core/cluster/vdi_name.hpp"
#include "core/ec/policy.hpp"
#include "core/health/loss_findings.hpp"
#include "runtime/backup/vdi_settings.hpp"

namespace sd::dog {

namespace {

struct VdiArguments {
  std::string name;
  std::string size;
  unsigned copies = 0;
  std::optional<unsigned> min_copies;
  std::optional<bool> durable_writes;
  std::string policy, pool = "default", only_pool;
  bool no_wait = false;
  bool allow_shrink = false;
  bool force = false, dry_run = false;
  bool all = false, names_only = false;
  std::string sort = "name";
};

unsigned percent_moved(const client::VdiEntry& vdi) {
  return vdi.objects == 0 ? 100 : static_cast<unsigned>(vdi.moved * 100 / vdi.objects);
}

Redundancy requested(const client::VdiEntry& vdi) { return redundancy_of(vdi.copies, vdi.policy); }

// The redundancy that a VDI really has: the weakest of anything that it reads from.
Redundancy effective(const client::VdiEntry& vdi) {
  return vdi.status.weak ? redundancy_of(vdi.status.weak->copies, vdi.status.weak->policy) : requested(vdi);
}

json as_json(const client::VdiEntry& vdi) {
  json out = {{"name", vdi.name},
              {"vid", vdi.vid},
              {"size", vdi.size},
              {"copies", effective(vdi).size()},
              {"policy", policy_json(effective(vdi).policy())},
              {"owner", vdi.owner_address.empty() ? json() : json(vdi.owner_address)},
              {"snapshot", vdi.snapshot},
              {"locked", vdi.lock != 0}};
  if (vdi.status.weak) out["requested"] = {{"copies", vdi.copies}, {"policy", policy_json(vdi.policy)}};
  if (is_changing(vdi))
    out["changing"] = {{"copies", vdi.next_copies},
                       {"policy", policy_json(vdi.next_policy)},
                       {"moved", vdi.moved},
                       {"objects", vdi.objects},
                       {"cancelled", vdi.returning}};
  return out;
}

// "3 copies", "1 copy (requested: 4:2)", or "3 copies -> 4:2 (40 %)"; after a cancel the arrow points back.
std::string redundancy_text(const client::VdiEntry& vdi) {
  const std::string now = to_string(effective(vdi));
  if (!is_changing(vdi))
    return vdi.status.weak ? fmt::format("{} (requested: {})", now, to_string(requested(vdi))) : now;
  return fmt::format("{} {} {} ({} %)", now, vdi.returning ? "<-" : "->",
                     to_string(redundancy_of(vdi.next_copies, vdi.next_policy)), percent_moved(vdi));
}

Table::Cell redundancy_cell(const client::VdiEntry& vdi) {
  const std::string text = redundancy_text(vdi);
  if (vdi.loss.any()) return {text + ", lost: " + to_string(vdi.loss), Tone::bad, text};
  if (!vdi.status.degraded) return {text};
  return {text + ", degraded: " + to_string(client::shortfall_of(*vdi.status.degraded)), Tone::warning, text};
}

void add_status(json& out, Client& client, const client::VdiListing& listing, const client::VdiEntry& vdi) {
  add_health(out, listing, vdi);
  out["loss"] = loss_json(vdi.loss);
  const client::VdiDetailsEntry& details = vdi.status.details;
  out["created"] = time_json(details.created_s);
  out["protected"] = details.is_protected;
  out["read_only"] = details.read_only || vdi.snapshot;
  out["pool"] = details.pool;
  out["moving_to"] = text_or_null(details.next_pool);
  out["shares_from"] = text_or_null(details.shared_pool);
  out["limits"] = limits_json(details.limits);
  add_durable_writes(out, details);
  out["owner_name"] = client.names().as_json(vdi.owner);
  out["pinned_to"] = text_or_null(vdi.status.pinned_to);
}

// "fast", or "default -> fast" during a move.
std::string pool_text(const client::VdiDetailsEntry& vdi) {
  return vdi.next_pool.empty() ? vdi.pool : vdi.pool + " -> " + vdi.next_pool;
}

// A fraction such as 2.2T is rounded up to whole sectors. A number of bytes is taken as it is.
std::uint64_t vdi_size_argument(const std::string& text) {
  const std::uint64_t size = size_argument(text, "size");
  if (size > limits::max_vdi_size) expect_disk_size(size);  // before a sum can overflow
  return text.contains('.') ? (size + limits::sector_size - 1) / limits::sector_size * limits::sector_size : size;
}

void create(const Options& options, Client& client, const VdiArguments& arguments) {
  expect_name(arguments.name);
  const std::uint64_t size = vdi_size_argument(arguments.size);
  expect_disk_size(size);
  const RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  expect_min_copies(client, arguments.min_copies, wish, arguments.pool);
  expect_durable_writes(client, arguments.durable_writes);
  create_in_pool(client, arguments.name, size, arguments.pool, wish);
  if (arguments.durable_writes)
    client.call(client::VdiSet{arguments.name, {.durable_writes = arguments.durable_writes}});
  if (arguments.min_copies) set_min_copies(client, arguments.name, *arguments.min_copies);
  const auto made = find_changed(client, arguments.name, "the VDI was created");
  warn_if_degraded(options, client, made);
  if (client::is_hidden_name(arguments.name) && !options.json)
    fmt::print(stderr, "note: names that begin with a dot are listed only by `dog vdi list --all`\n");
  json out = as_json(made);
  out["pool"] = arguments.pool;
  if (options.json)
    fmt::print("{}\n", out.dump(2));
  else
    fmt::print("Created VDI '{}': number {:06x}, {}, {}{}.\n", arguments.name, made.vid, client::format_size(size),
               to_string(redundancy_of(made.copies, made.policy)),
               arguments.pool == "default" ? "" : fmt::format(", in pool '{}'", arguments.pool));
}

void resize(const Options& options, Client& client, const VdiArguments& arguments) {
  const std::uint64_t before = find_vdi(client, arguments.name).size;
  const bool more = arguments.size.starts_with('+');
  const std::uint64_t size = vdi_size_argument(arguments.size.substr(more ? 1 : 0)) + (more ? before : 0);
  expect_disk_size(size);
  if (size == before && !options.json) {
    fmt::print("VDI '{}' is already {}; nothing to do.\n", client::printable(arguments.name),
               client::format_size(size));
    return;
  }
  if (size < before) {
    if (!arguments.allow_shrink)
      throw CommandError(
          exit_code::failed,
          fmt::format("VDI '{}' is {}; shrinking it discards the data beyond {}. To proceed, pass --allow-shrink",
                      arguments.name, client::format_size(before), arguments.size));
    expect_not_internal(client, arguments.name, arguments.force);
    if (!arguments.force) expect_unused(options, client, arguments.name);
    if (!arguments.dry_run)
      call_destructive(client, client::VdiShrink{arguments.name, size}, arguments.force,
                       client::VdiShrink{arguments.name, size, true});
  } else if (!arguments.dry_run) {
    client.call(client::VdiResize{arguments.name, size});
  }
  if (options.json)
    fmt::print("{}\n", json({{"name", arguments.name}, {"size", size}}).dump(2));
  else if (arguments.dry_run)
    fmt::print("VDI '{}' would be resized to {} from {}.\n", arguments.name, client::format_size(size),
               client::format_size(before));
  else
    fmt::print("Resized VDI '{}' to {}. Clients see the new size after they reconnect.\n", arguments.name,
               client::format_size(size));
}

void alter_copy(const Options& options, Client& client, const VdiArguments& arguments) {
  const RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  if (wish.copies == 0 && wish.policy == 0) {
    if (!arguments.min_copies)
      throw CommandError(exit_code::usage,
                         "specify the new redundancy: --copies N or --copy-policy D:P, or --min-copies N");
    const Redundancy last = final_redundancy(find_vdi(client, arguments.name));
    expect_min_copies(client, arguments.min_copies, {last.size(), last.policy()});
    set_min_copies(client, arguments.name, *arguments.min_copies);
    return print_min_copies(options, client, arguments.name);
  }
  expect_min_copies(client, arguments.min_copies, wish);
  const auto keeping = std::ranges::count_if(list_vdis(client, {}, false).vdis, [&](const auto& each) {
    return each.name.starts_with(arguments.name + "@") && effective(each) != redundancy_of(wish.copies, wish.policy);
  });
  client.call(client::VdiAlterCopy{arguments.name, wish.copies, wish.policy});
  if (arguments.min_copies) set_min_copies(client, arguments.name, *arguments.min_copies);
  follow_conversion(options, client, arguments.name, !arguments.no_wait);
  const auto vdi = list_vdis(client, arguments.name).vdis.front();
  if (!is_changing(vdi) && effective(vdi) != redundancy_of(wish.copies, wish.policy))
    throw CommandError(exit_code::failed,
                       fmt::format("VDI '{}' has {}: it was recreated or converted again in the meantime",
                                   arguments.name, redundancy_text(vdi)));
  if (options.json)
    fmt::print("{}\n", as_json(vdi).dump(2));
  else if (is_changing(vdi))
    fmt::print("VDI '{}': {}. The conversion continues in the background; `dog vdi list` shows its progress.\n",
               arguments.name, redundancy_text(vdi));
  else
    fmt::print("VDI '{}' now has {}.\n", arguments.name, redundancy_text(vdi));
  if (keeping > 0 && !options.json)
    fmt::print("Snapshots are not converted: {} of this VDI {} a different redundancy.\n", keeping,
               keeping == 1 ? "has" : "have");
}

void list(const Options& options, Client& client, const VdiArguments& arguments) {
  auto listing = list_vdis(client, {}, arguments.all);
  auto& vdis = listing.vdis;
  if (const std::string& wanted = arguments.name; !wanted.empty())
    std::erase_if(vdis, [&](const auto& vdi) {
      const auto fits = [&](const std::string& name) {
        return name == wanted || ::fnmatch(wanted.c_str(), name.c_str(), 0) == 0;
      };
      return !fits(vdi.name) && !fits(vdi.name.substr(0, vdi.name.find('@')));
    });
  if (!arguments.only_pool.empty())
    std::erase_if(vdis, [pool = pool_named(client, arguments.only_pool).name](const auto& vdi) {
      return vdi.status.details.pool != pool && vdi.status.details.next_pool != pool;
    });
  const bool needs_space = !vdis.empty() && (!arguments.names_only || arguments.sort == "used");
  const auto used = needs_space ? used_space(options, client, vdis) : client::SpaceAccount{};
  if (arguments.sort == "created")
    std::ranges::sort(vdis, {}, [&](const auto& vdi) { return std::pair(vdi.status.details.created_s, vdi.taken); });
  if (arguments.sort == "size") std::ranges::stable_sort(vdis, std::greater(), &client::VdiEntry::size);
  if (arguments.sort == "used")
    std::ranges::stable_sort(vdis, std::greater(), [&](const auto& vdi) { return used.of(vdi).used; });
  if (arguments.names_only && options.json) {
    json out = json::array();
    for (const auto& vdi : vdis) out.push_back(vdi.name);
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (arguments.names_only) {
    for (const auto& vdi : vdis) fmt::print("{}\n", client::printable(vdi.name));
    return;
  }
  add_space_causes(options, client, listing);
  const bool wide = options.output == "wide";
  std::map<std::string, std::string> users;
  if (wide || options.json)
    for (const auto& user : users_of_disks(options, client).users) {
      std::string& text = users[user.user.disk];
      text += (text.empty() ? "" : ", ") + user_text(user);
    }
  if (options.json) {
    json out = json::array();
    for (const auto& vdi : vdis) {
      out.push_back(as_json(vdi));
      add_used(out.back(), used.of(vdi));
      out.back()["in_use"] = users.contains(vdi.name);
      add_status(out.back(), client, listing, vdi);
    }
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (vdis.empty() && options.output.empty()) {
    if (!arguments.only_pool.empty())
      fmt::print("No VDI matches in pool '{}'.\n", arguments.only_pool);
    else if (arguments.name.empty() && !all_vdis(client).empty())
      fmt::print("There are only hidden VDIs, whose names begin with a dot. List them: dog vdi list --all\n");
    else if (arguments.name.empty())
      fmt::print("There are no VDIs. Create one: dog vdi create NAME SIZE\n");
    else
      fmt::print("No VDI matches '{}'; see `dog vdi list --all`.\n", client::printable(arguments.name));
    return;
  }
  using Align = Table::Align;
  std::vector<Table::Column> columns{{"NAME"},   {"SIZE", Align::right}, {"USED", Align::right}, {"REDUNDANCY"},
                                     {"NUMBER"}, {"SERVED BY"}};
  if (wide) columns.insert(columns.end(), {{"SHARED", Align::right}, {"CLIENTS"}});
  const bool dated = options.output != "plain";
  const bool limited = dated && std::ranges::any_of(vdis, [&](const auto& vdi) {
                         return vdi.status.details.limits != cluster::IoLimits{};
                       });
  if (dated) columns.insert(columns.end(), {{"POOL"}, {"CREATED"}});
  if (limited) columns.push_back({"LIMITS"});
  const auto shared = shared_space(options, used, wide ? vdis : std::vector<client::VdiEntry>());
  Table table(columns);
  for (std::size_t i = 0; i < vdis.size(); ++i) {
    const auto& vdi = vdis[i];
    std::vector<Table::Cell> row{{vdi.name},
                                 size_cell(vdi.size),
                                 used_cell(used.of(vdi)),
                                 redundancy_cell(vdi),
                                 {fmt::format("{:06x}", vdi.vid)},
                                 {vdi.owner_address.empty() ? "-" : client.names().text(vdi.owner, vdi.owner_address)}};
    if (wide) row.push_back(known_size_cell(shared[i]));
    if (wide) row.push_back({users.contains(vdi.name) ? users[vdi.name] : "-"});
    const auto& more = vdi.status.details;
    if (dated) row.insert(row.end(), {{pool_text(more)}, {cluster::time_text(more.created_s)}});
    if (limited) row.push_back(text_cell(short_limits_text(more.limits)));
    table.add(std::move(row));
  }
  print(options, table);
  explain_space(client, used, vdis, false);
}

void info(const Options& options, Client& client, const VdiArguments& arguments) {
  auto listing = list_vdis(client, find_vdi(client, arguments.name).name);
  const client::VdiEntry& vdi = listing.vdis.front();
  const client::SpaceAccount space = used_space(options, client, {&vdi, 1});
  const client::VdiSpace used = space.of(vdi);
  const auto shared = shared_space(options, space, {&vdi, 1}).front();
  const auto users = users_of_disks(options, client, arguments.name);
  const MinCopies floor(client, arguments.name);
  add_space_causes(options, client, listing);
  if (options.json) {
    json out = as_json(vdi);
    add_used(out, used);
    add_stored(out, used);
    out["shared"] = shared ? json(*shared) : json();
    out["min_copies"] = floor.as_json();
    out["min_copies_auto"] = floor.is_auto();
    add_status(out, client, listing, vdi);
    out["clients"] = json::array();
    for (const auto& user : users.users)
      out["clients"].push_back({{"address", user.user.address.empty() ? json() : json(user.user.address)},
                                {"node", user.node},
                                {"exclusive", user.user.exclusive}});
    fmt::print("{}\n", out.dump(2));
    return;
  }
  fmt::print("Name:       {}\nNumber:     {:06x}\nSize:       {} ({} bytes)\n", client::printable(vdi.name), vdi.vid,
             client::format_size(vdi.size), vdi.size);
  fmt::print("Used:       {}\nShared:     {}\nRedundancy: {}\nServed by:  {}\n", used_text(used),
             known_size_cell(shared).text, redundancy_text(vdi),
             vdi.owner_address.empty() ? "no node yet" : client.names().text(vdi.owner, vdi.owner_address));
  const auto& more = vdi.status.details;
  fmt::print(
      "Pool:       {}{}\n", client::printable(pool_text(more)),
      more.shared_pool.empty() ? "" : fmt::format("; shares data in pool '{}'", client::printable(more.shared_pool)));
  if (!vdi.snapshot) fmt::print("Limits:     {}\n", limits_text(more.limits));
  fmt::print("Min copies: {}\n", floor.text());
  if (!vdi.snapshot) fmt::print("Writes:     durable writes are {}\n", durable_writes_text(more));
  fmt::print("Created:    {}\n", cluster::time_text(vdi.status.details.created_s));
  if (vdi.status.details.is_protected) fmt::print("Protected:  from deletion\n");
  if (vdi.status.details.read_only) fmt::print("Read-only:  yes\n");
  if (const std::string text = health_text(listing, vdi); !text.empty()) fmt::print("Health:     {}\n", text);
  if (vdi.loss.any()) fmt::print("Lost:       {}; see `dog vdi loss`\n", to_string(vdi.loss));
  if (!vdi.status.pinned_to.empty()) fmt::print("Pinned to:  {}\n", client.names().text(vdi.status.pinned_to));
  if (vdi.lock != 0) fmt::print("Locked:     by {}\n", client::printable(lock_text(client, vdi)));
  for (const auto& user : users.users) fmt::print("Client:     {}\n", client::printable(user_text(user)));
  explain_space(client, space, {&vdi, 1}, true);
}

}  // namespace

void expect_unused(const Options& options, Client& client, const std::string& vdi) {
  const auto found = users_of_disks(options, client, vdi);
  if (found.users.empty() && find_vdi(client, vdi).lock != 0)
    throw CommandError(exit_code::in_use,
                       fmt::format("VDI '{}' is locked; see `dog vdi lock list`. Unlock it, or pass --force", vdi));
  if (found.users.empty() && found.silent.empty()) return;
  std::string text = found.users.empty() ? fmt::format("cannot tell whether VDI '{}' is in use", vdi)
                                         : fmt::format("VDI '{}' is in use", vdi);
  for (const auto& user : found.users) text += "\n  " + user_text(user);
  for (const auto& node : found.silent) text += "\n  node " + node + " does not reply";
  if (found.users.empty())
    throw CommandError(exit_code::not_now,
                       text + "\nRetry later. To proceed anyway, pass --force; any clients will get I/O errors");
  throw CommandError(exit_code::in_use, text + "\nTo proceed anyway, pass --force; its clients will get I/O errors");
}

void expect_disk_size(std::uint64_t size) {
  if (size == 0 || size % limits::sector_size != 0 || size > limits::max_vdi_size)
    throw CommandError(exit_code::usage,
                       fmt::format("invalid VDI size of {} bytes: it must be a positive multiple of {}, at most 16P",
                                   size, limits::sector_size));
}

void expect_name(const std::string& name) {
  std::string problem = cluster::name_problem(name);
  if (problem.empty() && (name.front() == ' ' || name.back() == ' '))
    problem = "the name must not begin or end with a space";
  if (!problem.empty()) throw CommandError(exit_code::usage, problem);
}

RedundancyWish redundancy_wish(unsigned copies, const std::string& policy) {
  if (policy.empty()) return {static_cast<std::uint8_t>(copies), 0};
  if (copies != 0) throw CommandError(exit_code::usage, "pass either --copies or --copy-policy, not both");
  const auto code = ec::parse_policy(policy);
  if (!code) throw CommandError(exit_code::usage, code.error());
  return code->data > 1 ? RedundancyWish{0, code->byte()}
                        : RedundancyWish{static_cast<std::uint8_t>(code->strips()), 0};
}

void add_redundancy_options(CLI::App* command, unsigned& copies, std::string& policy, const std::string& what) {
  // The original writes an erasure code as -c 4:2.
  const auto take = [command, &copies, &policy](const std::string& text) {
    if (command->count("--copy-policy") > 0)
      throw CommandError(exit_code::usage, "pass either --copies or --copy-policy, not both");
    if (text.contains(':'))
      policy = text;
    else
      copies = static_cast<unsigned>(*read_number(text));
  };
  const CLI::Range range(1u, static_cast<unsigned>(limits::max_copies));
  const auto problem = [range](std::string& text) {
    if (text.contains(':')) return std::string();
    const auto number = read_number(text);
    return number ? range(std::to_string(*number)) : number.error();
  };
  command->add_option_function<std::string>("-c,--copies", take, "Number of copies of each object" + what)
      ->check(CLI::Validator(problem, range.get_description()))
      ->type_name("COPIES");
  command->add_option("--copy-policy", policy, "Use erasure coding: D data and P parity strips, one per failure domain")
      ->type_name("D:P");
}

CLI::App* add_vdi_command(CLI::App& group, const char* command, const char* what, std::string& vdi, bool required) {
  CLI::App* sub = group.add_subcommand(command, what);
  sub->add_option("name", vdi, "Name of the VDI")->required(required)->type_name("NAME");
  return sub;
}

void add_vdi_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.add_subcommand("vdi", "Manage VDIs (virtual disk images)")->require_subcommand(1);
  // Shared by all subcommands: only one of them runs.
  auto arguments = std::make_shared<VdiArguments>();
  const auto command = [&](const char* name, const char* what) {
    return add_vdi_command(*vdi, name, what, arguments->name);
  };
  auto* create_command = command("create", "Create a VDI");
  create_command->footer(examples(
      {{"dog vdi create vm1 20G", "thin-provisioned; attach it as nbd://HOST:10809/vm1"},
       {"dog vdi create archive 1T --copy-policy 4:2", "uses 1.5 times its size, and survives two node failures"},
       {"dog vdi create db 100G --pool fast", "on the nodes of that pool, with its redundancy"},
       {"dog vdi create scratch 1T -c 1", "no redundancy: a node failure loses data"}}));
  create_command->add_option("size", arguments->size, "Size in bytes, or with K, M, G, T or P, such as 20G")
      ->required()
      ->type_name("SIZE");
  add_redundancy_options(create_command, arguments->copies, arguments->policy, "; default: the pool's");
  add_pool_option(create_command, arguments->pool, "Pool that stores the VDI")->capture_default_str();
  add_min_copies_option(create_command, arguments->min_copies, "the cluster's minimum");
  add_durable_writes_option(create_command, arguments->durable_writes, "");
  create_command->callback([&options, &client, arguments] { create(options, client, *arguments); });

  auto* resize_command = command("resize", "Grow or shrink a VDI");
  resize_command->footer(
      examples({{"dog vdi resize vm1 40G", "the new space reads as zeros; clients see it after they reconnect"},
                {"dog vdi resize vm1 +10G", "grow by 10 GiB"},
                {"dog vdi resize vm1 10G --allow-shrink", "discard everything beyond 10 GiB"}}));
  resize_command->add_flag("--allow-shrink", arguments->allow_shrink,
                           "Allow shrinking, which discards the data beyond the new size");
  resize_command->add_flag("--force", arguments->force, "Shrink even if the VDI is locked or in use");
  resize_command->add_flag("-n,--dry-run", arguments->dry_run, "Show what would be done, and change nothing");
  resize_command
      ->add_option("size", arguments->size, "New size in bytes, or with K, M, G, T or P; +10G adds to the current size")
      ->required()
      ->type_name("SIZE");
  resize_command->callback([&options, &client, arguments] { resize(options, client, *arguments); });

  auto* alter_command = command("alter-copy", "Change the redundancy of a VDI, also while it is in use");
  alter_command->footer(
      examples({{"dog vdi alter-copy vm1 --copy-policy 4:2", "convert to erasure coding and show the progress"},
                {"dog vdi alter-copy vm1 -c 3 --no-wait", "convert to three copies in the background"},
                {"dog vdi alter-copy vm1 --min-copies 2", "writes wait rather than have only one copy"}}));
  add_redundancy_options(alter_command, arguments->copies, arguments->policy);
  add_min_copies_option(alter_command, arguments->min_copies, "the cluster's minimum");
  alter_command->add_flag("--no-wait", arguments->no_wait, "Return once the conversion has started");
  alter_command->add_flag("--wait")
      ->description("Wait until the conversion is complete (default)")
      ->excludes("--no-wait");
  alter_command->callback([&options, &client, arguments] { alter_copy(options, client, *arguments); });

  add_move_command(*vdi, options, client);
  add_limit_command(*vdi, options, client);
  add_set_command(*vdi, options, client);

  add_delete_commands(*vdi, options, client);
  auto* list_command = vdi->add_subcommand("list", "List VDIs")->alias("ls");
  list_command->footer(examples({{"dog vdi list", "size, usage, redundancy and serving node"},
                                 {"dog -o wide vdi list --sort used", "largest first, with their clients"},
                                 {"dog vdi list -q", "names only"}}));
  list_command->add_option("name", arguments->name, "Only this VDI and its snapshots, or a pattern such as 'vm-*'")
      ->type_name("NAME");
  add_pool_option(list_command, arguments->only_pool, "Only VDIs and snapshots in this pool");
  list_command->add_flag("-A,--all", arguments->all, "Include hidden VDIs, whose names begin with a dot");
  list_command->add_flag("-q,--quiet", arguments->names_only, "Print only the names, one per line");
  list_command->add_option("--sort", arguments->sort, "Sort by name, size, used or created (oldest first)")
      ->capture_default_str()
      ->check(CLI::IsMember({"name", "size", "used", "created"}))
      ->type_name("BY");
  list_command->callback([&options, &client, arguments] { list(options, client, *arguments); });
  auto* info_command = command("info", "Show details of a VDI");
  info_command->footer(examples({{"dog vdi info vm1", "size, usage, redundancy, lock and clients"}}));
  info_command->callback([&options, &client, arguments] { info(options, client, *arguments); });
}

}  // namespace sd::dog
