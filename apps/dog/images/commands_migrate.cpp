// dog upgrade migrate: plans, checks and reports the migration of a stopped cluster of release 1739b1e.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <memory>
#include <ranges>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/images/migrate_copy.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/limits.hpp"
#include "core/base/text.hpp"
#include "core/cluster/vdi_name.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::dog::migrate {

namespace {

struct Request {
  std::vector<std::string> directories, journals, vdis;
  std::string prefix, policy, pool = "default";
  unsigned copies = 0;
  bool dry_run = false, allow_missing = false, skip_lost = false;
};

using Jobs = std::vector<Job>;

// The first few items, separated by commas.
std::string abridged(const std::vector<std::string>& items) {
  constexpr std::size_t shown = 10;
  std::string text;
  for (const std::string& item : items | std::views::take(shown)) text += (text.empty() ? "" : ", ") + item;
  return items.size() > shown ? fmt::format("{} and {} more", text, items.size() - shown) : text;
}

// --- The plan

std::vector<legacy::Directory> directories_of(const Request& request) {
  std::vector<legacy::Directory> directories;
  directories.reserve(request.directories.size());
  for (const std::string& path : request.directories) directories.push_back({path, {}});
  const auto assign = [&](const std::string& pair) {
    std::error_code ignored;
    // Either path may contain '='.
    for (auto at = pair.find('='); at < pair.size() - 1; at = pair.find('=', at + 1))
      for (legacy::Directory& directory : directories)
        if (directory.journal.empty() && std::filesystem::equivalent(pair.substr(0, at), directory.data, ignored)) {
          directory.journal = pair.substr(at + 1);
          return true;
        }
    return false;
  };
  for (const std::string& pair : request.journals)
    if (!assign(pair))
      throw CommandError(exit_code::usage,
                         fmt::format("--journal {}: expected DIR=JOURNAL_DIR, once for a DIR that is migrated", pair));
  return directories;
}

bool is_usable_name(std::string_view name) { return cluster::valid_name(name) && !client::is_hidden_name(name); }

// Replaces each character that today's cluster refuses, and a leading dot, by '_'. Leaves room for `suffix`.
std::string usable_name(std::string_view name, const std::string& suffix) {
  std::string usable;
  while (!name.empty()) {
    const auto code_point = cluster::first_code_point(name);
    const std::string character(name.substr(0, code_point ? code_point->bytes : 1));
    name.remove_prefix(character.size());
    const std::string next = is_usable_name(usable.empty() ? character : "_" + character) ? character : "_";
    if (usable.size() + next.size() + suffix.size() > limits::max_vdi_name) break;
    usable += next;
  }
  return usable + suffix;
}

// The new names depend only on the old cluster and the prefix, so every run chooses the same ones.
void choose_names(Jobs& jobs, const std::string& prefix) {
  std::set<std::string> taken;
  for (Job& job : jobs) {
    job.name = prefix + job.vdi->name;
    if (is_usable_name(job.name)) taken.insert(job.name);
  }
  for (Job& job : jobs) {
    if (is_usable_name(job.name)) continue;
    const std::string wanted = job.name;
    job.name = usable_name(wanted, "");
    for (unsigned n = 2; !taken.insert(job.name).second; ++n) job.name = usable_name(wanted, fmt::format("-{}", n));
  }
}

Jobs plan_jobs(const legacy::Cluster& old, const Request& request) {
  const RedundancyWish wish = redundancy_wish(request.copies, request.policy);
  const bool keep_copies = wish.copies == 0 && wish.policy == 0;
  Jobs jobs;
  for (const auto& [vid, vdi] : old.state().vdis) {
    if (vdi.deleted) continue;
    Job& job = jobs.emplace_back();
    job.vdi = &vdi;
    job.redundancy = keep_copies ? RedundancyWish{vdi.copies, 0} : wish;
    job.pool = request.pool;
  }
  std::ranges::sort(jobs, [](const Job& a, const Job& b) { return a.vdi->name < b.vdi->name; });
  choose_names(jobs, request.prefix);
  for (const std::string& name : request.vdis)
    if (!old.state().names.contains(name))
      throw CommandError(exit_code::missing, fmt::format("the old cluster has no VDI '{}'", name));
  if (!request.vdis.empty())
    std::erase_if(jobs, [&](const Job& job) { return std::ranges::count(request.vdis, job.vdi->name) == 0; });
  for (Job& job : jobs) job.survey = legacy::survey_volume(old, *job.vdi);
  return jobs;
}

// --- Checks before anything is created

void expect_enough_directories(const legacy::Cluster& old, const Jobs& jobs) {
  std::set<legacy::NodeId> nodes;
  std::vector<std::string> names;
  for (const Job& job : jobs) {
    nodes.insert(job.survey.losses.missing.begin(), job.survey.losses.missing.end());
    if (!job.survey.losses.missing.empty()) names.push_back("'" + job.vdi->name + "'");
  }
  if (names.empty()) return;
  throw CommandError(exit_code::failed,
                     fmt::format("too few directories: the latest data of {} may be only on these missing nodes: {}. "
                                 "Add their directories, or accept the risk with --allow-missing-nodes",
                                 abridged(names), old.describe(nodes)));
}

// Marks the VDIs that an earlier run has finished. Any other VDI with one of the new names is a conflict.
void expect_free_names(Client& client, const legacy::Cluster& old, const std::set<std::string>& existing,
                       const Request& request, Jobs& jobs, std::vector<std::string>& warnings) {
  std::vector<std::string> conflicts;
  for (Job& job : jobs) {
    if (!existing.contains(job.name)) continue;
    const std::string origin = attributes_of(client, job.name)[origin_attribute];
    const bool with_losses = (request.skip_lost || request.allow_missing) && origin == origin_of(old, job, true);
    if (with_losses) warnings.push_back(fmt::format("an earlier run migrated '{}' with losses", job.name));
    if (with_losses || origin == origin_of(old, job, false))
      job.result = Result::already_migrated;
    else
      conflicts.push_back("'" + job.name + "'");
  }
  if (conflicts.empty()) return;
  throw CommandError(exit_code::exists,
                     fmt::format("these VDIs already exist, and are not complete copies of the old ones: {}. Rename "
                                 "them with `dog vdi rename`, or migrate under other names with --prefix",
                                 abridged(conflicts)));
}

void delete_leftovers(Client& client, const legacy::Cluster& old, const std::set<std::string>& existing,
                      const Jobs& jobs) {
  for (const Job& job : jobs) {
    const std::string prefix = temporary_prefix(old, job);
    for (auto at = existing.lower_bound(prefix); at != existing.end() && at->starts_with(prefix); ++at)
      client.call(client::VdiDelete{*at, true});
  }
}

void expect_capacity(const Options& options, const client::ClusterReport& cluster, const client::PoolEntry& pool,
                     const Jobs& jobs) {
  const auto spaces = node_spaces(options, cluster);
  const std::size_t zones = domains_up(pool);
  std::uint64_t data = 0, provisioned = pool.provisioned;
  double share = 0;  // of the free space
  for (const Job& job : jobs) {
    if (job.result != Result::ready) continue;
    const Redundancy redundancy = redundancy_of(job.redundancy.copies, job.redundancy.policy);
    if (redundancy.size() > zones)
      throw CommandError(
          exit_code::failed,
          fmt::format("too few nodes: '{}' needs {}, and the pool has {} up. Add nodes, or "
                      "pass --copies {}",
                      job.vdi->name, domains_text(pool, redundancy.size()), zones, std::max<std::size_t>(zones, 1)));
    provisioned += job.vdi->size;
    if (pool.quota != 0 && provisioned > pool.quota)
      throw CommandError(exit_code::full, fmt::format("the VDIs exceed the quota of pool '{0}'; raise it with `dog "
                                                      "pool set {0} --quota SIZE`, or select VDIs with --vdi",
                                                      pool.name));
    data += job.survey.data_bytes;
    share += static_cast<double>(job.survey.data_bytes) /
             static_cast<double>(std::max<std::uint64_t>(client::pool_space(pool, spaces, redundancy).writable, 1));
  }
  if (share > 1)
    throw CommandError(exit_code::full,
                       fmt::format("too little free space: the VDIs hold {}, and about {} fit. Add drives or nodes, "
                                   "or select VDIs with --vdi",
                                   client::format_size(data),
                                   client::format_size(static_cast<std::uint64_t>(static_cast<double>(data) / share))));
}

// --- The report

std::string ranges_text(const legacy::Ranges& ranges) {
  std::vector<std::string> items;
  items.reserve(ranges.ends.size());
  for (const auto& [begin, end] : ranges.ends) items.push_back(fmt::format("offset {} length {}", begin, end - begin));
  return abridged(items) + (ranges.truncated ? " (at least)" : "");
}

json ranges_json(const legacy::Ranges& ranges) {
  json list = json::array();
  for (const auto& [begin, end] : ranges.ends) list.push_back({{"offset", begin}, {"length", end - begin}});
  return list;
}

std::string result_text(Result result) {
  constexpr std::array texts{"ready", "migrated", "already_migrated", "failed"};
  return texts.at(static_cast<std::size_t>(result));
}

void warn_of_changes(const Job& job, std::vector<std::string>& warnings, const std::string& prefix) {
  const legacy::Losses& losses = job.survey.losses;
  const std::string& name = job.vdi->name;
  if (job.name != prefix + name)
    warnings.push_back(fmt::format("the name '{}' is no longer allowed; the VDI is called '{}'", name, job.name));
  if (!losses.damaged.empty())
    warnings.push_back(fmt::format("VDI '{}' has no good copy of {}", name, ranges_text(losses.damaged)));
  if (!losses.unverified.empty())
    warnings.push_back(fmt::format("VDI '{}' may lack writes at {}", name, ranges_text(losses.unverified)));
}

void print_json(const Request& request, const Jobs& jobs, const std::vector<std::string>& warnings) {
  json vdis = json::array();
  for (const Job& job : jobs) {
    const legacy::Losses& losses = job.survey.losses;
    vdis.push_back({{"name", job.name},
                    {"old_name", job.vdi->name},
                    {"size", job.vdi->size},
                    {"data", job.survey.data_bytes},
                    {"copies", redundancy_of(job.redundancy.copies, job.redundancy.policy).size()},
                    {"policy", policy_json(job.redundancy.policy)},
                    {"result", result_text(job.result)},
                    {"damaged", ranges_json(losses.damaged)},
                    {"unverified", ranges_json(losses.unverified)},
                    {"ranges_truncated", losses.damaged.truncated || losses.unverified.truncated}});
  }
  const json all = {{"dry_run", request.dry_run}, {"vdis", vdis}, {"warnings", warnings}};
  fmt::print("{}\n", all.dump(2, ' ', false, json::error_handler_t::replace));
}

void print_table(const Options& options, const Jobs& jobs) {
  using Align = Table::Align;
  Table table({{"NAME"}, {"SIZE", Align::right}, {"DATA", Align::right}, {"REDUNDANCY"}, {"RESULT"}});
  for (const Job& job : jobs) {
    std::string result = result_text(job.result);
    std::ranges::replace(result, '_', ' ');
    table.add({{job.name},
               size_cell(job.vdi->size),
               size_cell(job.survey.data_bytes),
               {to_string(redundancy_of(job.redundancy.copies, job.redundancy.policy))},
               {result, job.result == Result::failed ? Tone::bad : Tone::good, result_text(job.result)}});
  }
  print(options, table);
}

// Prints and forgets them, unless they are kept for the JSON output.
void show_warnings(const Options& options, std::vector<std::string>& warnings) {
  if (options.json) return;
  for (const std::string& warning : warnings) fmt::print(stderr, "warning: {}\n", client::printable(warning));
  warnings.clear();
}

// --- The command

void run_job(const Options& options, Client& client, const legacy::Cluster& old, const Request& request, Job& job) try {
  stop_if_interrupted();
  if (request.dry_run) {
    read_only(old, job);
    if (!request.skip_lost && !job.survey.losses.damaged.empty()) job.result = Result::failed;
  } else {
    job.result = copy(options, client, old, job, request.skip_lost) ? Result::migrated : Result::failed;
  }
} catch (const CommandError& error) {
  // `not_now` would promise that nothing was done.
  throw CommandError(
      error.code == exit_code::not_now ? exit_code::failed : error.code,
      fmt::format("the migration stopped at VDI '{}': {}. Repeat the command to continue", job.name, error.what()));
}

void run_migration(const Options& options, Client& client, const Request& request) try {
  if (!request.prefix.empty() && !is_usable_name(request.prefix))
    throw CommandError(exit_code::usage, "--prefix must be a valid VDI name that does not start with a dot");
  const legacy::Cluster old(directories_of(request), request.allow_missing);
  std::vector<std::string> warnings = old.warnings();
  show_warnings(options, warnings);
  Jobs jobs = plan_jobs(old, request);
  if (jobs.empty()) warnings.emplace_back("the old cluster has no VDIs");
  if (!request.allow_missing) expect_enough_directories(old, jobs);

  const auto cluster = cluster_report(client);
  if (!cluster.formatted && cluster.leader != 0)
    throw CommandError(exit_code::unformatted, "the new cluster is not formatted; run `dog cluster format` first");
  std::set<std::string> existing;
  for (client::VdiEntry& vdi : all_vdis(client)) existing.insert(std::move(vdi.name));
  expect_free_names(client, old, existing, request, jobs, warnings);
  if (!request.dry_run) delete_leftovers(client, old, existing, jobs);
  expect_capacity(options, cluster, pool_named(client, request.pool), jobs);

  const Interruptible interruptible;
  for (Job& job : jobs) {
    if (job.result == Result::ready) run_job(options, client, old, request, job);
    warn_of_changes(job, warnings, request.prefix);
    show_warnings(options, warnings);
  }
  show_warnings(options, warnings);
  if (options.json)
    print_json(request, jobs, warnings);
  else
    print_table(options, jobs);
  if (const auto failed = std::ranges::count(jobs, Result::failed, &Job::result); failed > 0)
    throw CommandError(exit_code::failed,
                       fmt::format("{} not migrated because of damaged data. Add directories that have other copies, "
                                   "or pass --skip-lost to accept zeros or older data in those ranges",
                                   counted(static_cast<std::uint64_t>(failed), "VDI is", "VDIs are")));
} catch (const legacy::Error& error) {
  using Kind = legacy::Error::Kind;
  throw CommandError(error.kind == Kind::in_use   ? exit_code::in_use
                     : error.kind == Kind::system ? exit_code::system
                                                  : exit_code::failed,
                     error.what());
}

}  // namespace

}  // namespace sd::dog::migrate

namespace sd::dog {

void add_migrate_commands(CLI::App& app, const Options& options, Client& client) {
  auto request = std::make_shared<migrate::Request>();
  auto* sub = app.get_subcommand("upgrade")->add_subcommand(
      "migrate", "Copy all VDIs from the data directories of a stopped cluster of release 1739b1e");
  sub->footer(examples({{"dog upgrade migrate --dry-run /old/a /old/b /old/c", "check everything, create nothing"},
                        {"dog upgrade migrate /old/a /old/b /old/c", "the directories are only read"},
                        {"dog upgrade migrate /old/a --journal /old/a=/ssd/j", "a node that ran with -j /ssd/j"}}));
  sub->add_option("directories", request->directories, "The data directories of all old nodes and witnesses")
      ->required()
      ->type_name("DIR");
  sub->add_option("--journal", request->journals, "The journal directory of a node that ran with -j; may be repeated")
      ->type_name("DIR=JOURNAL_DIR")
      ->allow_extra_args(false);
  sub->add_option("--vdi", request->vdis, "Migrate only the VDI with this old name; may be repeated")
      ->type_name("NAME")
      ->allow_extra_args(false);
  sub->add_option("--prefix", request->prefix, "Put this before each name")->type_name("TEXT");
  add_redundancy_options(sub, request->copies, request->policy, "; default: as in the old cluster");
  add_pool_option(sub, request->pool, "Pool that stores the VDIs")->capture_default_str();
  sub->add_flag("--dry-run", request->dry_run, "Make all checks and read all data, but create nothing");
  sub->add_flag("--allow-missing-nodes", request->allow_missing,
                "Continue although missing directories or journals may hold newer data");
  sub->add_flag("--skip-lost", request->skip_lost, "Use zeros or older data where no good copy is left");
  sub->callback([&options, &client, request] { migrate::run_migration(options, client, *request); });
}

}  // namespace sd::dog
