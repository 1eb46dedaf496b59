// sheep: the storage daemon. Reads the command line, opens the data directory, runs one loop.
#include <fmt/format.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>

#include "apps/daemon/daemon.hpp"
#include "apps/sheep/data_plane.hpp"
#include "apps/sheep/listen_address.hpp"
#include "apps/sheep/services.hpp"
#include "core/base/ids.hpp"
#include "core/base/program_version.hpp"
#include "core/ring/ring.hpp"
#include "runtime/net/address.hpp"
#include "runtime/net/seeds.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/os/threads.hpp"

namespace {

using sd::options::Empty;
using sd::options::Unit;

struct Arguments : sd::daemon::Arguments {
  std::string bind_address = "0.0.0.0", io_engine = "auto", cluster_driver = "sdcluster";
  std::string store, cache_directory, vnodes = "128";
  std::string guessed_from;  // the interface whose address is advertised; empty: nothing was guessed
  std::uint16_t port = 7000;
  std::uint32_t disk_timeout_s = 20;
  std::uint32_t keep_free_percent = 0, copies = 0, loops = 0, poll_us = 100;
  std::uint64_t journal_mb = 256, random_seed = 0, cache_mb = 256, memory_mb = sd::daemon::default_memory() >> 20;
  std::uint64_t store_mb = 0, store_memory_mb = sd::NodeOptions().store_memory >> 20;
  std::vector<std::string> wipe_ids;
  sd::daemon::ServiceOptions services;
  sd::daemon::DataPlane data_plane;
  bool gateway = false, direct = false, cache = false, has_seed = false, existing = false, forget_disks = false,
       take_back_disks = false, next_release = false, disks_only = false, no_fair_shares = false,
       rebuild_directory = false;
};

void define(sd::options::CommandLine& app, Arguments& a) {
  app.version(sd::version_line("sheep"));
  app.configuration(a.check_only);
  app.footer(
      "Example with three nodes on one machine and a VDI for QEMU:\n"
      "  sheep -b 127.0.0.1 -p 7000 --nbd /var/lib/sheep0\n"
      "  sheep -b 127.0.0.1 -p 7010 --seed 127.0.0.1:7000 /var/lib/sheep1\n"
      "  sheep -b 127.0.0.1 -p 7020 --seed 127.0.0.1:7000 /var/lib/sheep2\n"
      "  dog cluster format --nodes 3 && dog vdi create vm1 10G\n"
      "  qemu-system-x86_64 -drive file=nbd://127.0.0.1:10809/vm1,format=raw,if=virtio\n"
      "Clients connect to --port, other nodes to the next port.\n" +
      std::string(sd::daemon::exit_codes));
  app.option("DIR,--directory", a.directory,
             "Data directory; created if missing, but its parent must exist. DIR,DRIVE,... adds data drives, as --disk "
             "does")
      .required();
  app.option("--disk", a.disks,
             "Data drive, which holds only objects: a directory, or a block device, which gets an extent store; may be "
             "repeated. A node also opens the drives that `dog drive add` has given it")
      .one_at_a_time()
      .may_be_empty(Empty::nowhere);
  app.flag("--disks-only", a.disks_only, "Keep all objects on the data drives and none in DIR");
  app.option("--keep-free", a.keep_free_percent,
             "Leave this percentage of a shared file system to other programs; the node is full when only that is left")
      .show_default()
      .range(0, 90);
  app.option("--wipe", a.wipe_ids,
             "Destroy the contents of a refused device; the refusal gives the ID, which matches only those contents; "
             "may be repeated")
      .value_name("ID")
      .one_at_a_time()
      .check([](const std::string& id) {
        return id.size() == 16 && id.find_first_not_of("0123456789abcdef") == id.npos
                   ? ""
                   : "start without --wipe first: the refusal of the device gives the ID";
      });
  app.flag("--forget-missing-disks", a.forget_disks,
           "Below level 5: start even if a missing drive may hold the only copy of some data, and lose that data");
  app.flag("--take-back-disks", a.take_back_disks,
           "Use drives again that the node has dropped, if the cluster still lacks their data");
  app.flag("--rebuild-directory", a.rebuild_directory,
           "If DIR is empty, continue as the node that the data drives belong to, which has lost its data directory");
  app.flag("--existing", a.existing,
           "Refuse to start unless DIR already holds a node; guards against a drive that is not mounted");
  app.option("-b,--bind-addr", a.bind_address,
             "Address to listen on for dog and other nodes; also the default for NBD, HTTP and NFS")
      .show_default()
      .may_be_empty(Empty::nowhere);
  app.option("-p,--port", a.port, "Client port; other nodes connect to the next port").show_default().range(1, 65534);
  app.flag("-g,--gateway", a.gateway, "Serve clients but store no data");
  app.option("--class", a.labels.node_class,
             "Kind of this node's drives, such as ssd or hdd; pools select nodes by it (default: as recorded)")
      .value_name("CLASS")
      .may_be_empty(Empty::nowhere);
  app.option("-c,--copies", a.copies,
             "Default number of copies, used when neither `dog cluster format` nor the VDI sets one")
      .range(1, 31);
  app.option("-v,--vnodes", a.vnodes,
             "Weight of this node, which sets its share of the data; auto: 128 per TB of drive capacity")
      .show_default()
      .range_or(1, 65535, "auto");
  app.option("-j,--journal", a.journal, "Directory for the journal of a plain or tree store (default: inside DIR)")
      .may_be_empty(Empty::if_quoted);
  app.option("--journal-size", a.journal_mb, "Journal size in MiB")
      .show_default()
      .range(32, 1 << 20)
      .unit(Unit::mebibytes);
  app.option("--memory", a.memory_mb,
             "Memory limit for data in flight, in MiB (default: a quarter of the machine's memory, at most 1024)")
      .show_default()
      .range(int{sd::daemon::least_memory >> 20}, 1 << 20)
      .unit(Unit::mebibytes);
  app.flag("-w,--cache", a.cache, "Enable the read cache, for data on other nodes and for erasure-coded VDIs");
  app.option("--cache-size", a.cache_mb, "Size of the read cache in MiB")
      .show_default()
      .range(1, 1 << 20)
      .unit(Unit::mebibytes);
  app.option("--cache-dir", a.cache_directory,
             "Enable the read cache and keep it in a file in this directory instead of in memory")
      .may_be_empty(Empty::anywhere);
  app.option("--loops", a.loops,
             "Number of event loops: threads that share the VDIs and the drives (default: 1 with one drive, "
             "otherwise data drives + 2, at most one per CPU)")
      .range(1, 256);
  app.option("--disk-timeout", a.disk_timeout_s,
             "Treat a drive as failed if it does not respond for this many seconds; the node stops if it is the drive "
             "of DIR or of the journal")
      .show_default()
      .range(6, 86400)
      .unit(Unit::seconds);
  app.option("-l,--log-level", a.log_level, "Lowest severity that is logged")
      .show_default()
      .one_of({"debug", "info", "warning", "error"});
  app.option("--store", a.store,
             "Store of the directories: plain (obj/OID), tree (obj/VID/OID) or extent (one preallocated file). plain "
             "and tree are converted into each other at startup; extent is for new drives (default: keep each drive's "
             "store; new drives use the cluster's)")
      .one_of({"plain", "tree", "extent"});
  app.option("--store-size", a.store_mb,
             "Size of an extent store in a directory, in MiB; a smaller one grows to it (default for a new one: a "
             "quarter of the free space, at most 32 GiB)")
      .range(int{sd::runtime::min_image_bytes >> 20}, int{sd::runtime::max_image_bytes >> 20})
      .unit(Unit::mebibytes);
  app.option("--store-memory", a.store_memory_mb,
             "Memory for the metadata and read caches of each extent store, in MiB")
      .show_default()
      .range(8, 1 << 20)
      .unit(Unit::mebibytes);
  app.flag("--no-fair-shares", a.no_fair_shares, "Do not slow this node's deep queues for the sake of quiet guests");
  app.flag("--directio", a.direct, "Bypass the page cache for objects and journal");
  app.option("--poll-us", a.poll_us, "Busy-poll while requests arrive at most this many microseconds apart; 0: never")
      .show_default()
      .range(0, 1000)
      .unit(Unit::microseconds);
  app.option("--io-engine", a.io_engine,
             "I/O engine for drives and sockets; auto uses io_uring if it is available, otherwise threads")
      .show_default()
      .one_of({"auto", "uring", "threads"});
  app.option("--cluster-driver", a.cluster_driver,
             "sdcluster: form a cluster with other nodes; local: run as a single node")
      .show_default()
      .one_of({"sdcluster", "local"});
  sd::daemon::define(app, a.services);
  app.option("--random-seed", a.random_seed).hidden();
  app.flag("--next-release", a.next_release, "For tests: act as the next release (see core/base/level.hpp)").hidden();
  sd::daemon::define(app, a.data_plane);
  sd::daemon::define(app, a);
}

void check(const sd::options::CommandLine& app, const Arguments& a) {
  sd::daemon::check(app, a.services, {a.bind_address, a.port, a.cluster_driver != "local"});
  if (app.given("--cache-size") && !a.cache && a.cache_directory.empty())
    throw sd::options::Misuse("--cache-size", "cannot be used without --cache or --cache-dir");
  if (sd::runtime::is_block_device(a.directory))
    throw sd::options::Misuse(
        fmt::format("{0} is a device, and a node also needs a directory for its identity and cluster log. Run: sheep "
                    "--disks-only --disk {0} /var/lib/sheepdog/sheep",
                    a.directory));
  std::error_code error;
  const bool may_have_records = std::filesystem::exists(a.directory + "/drives", error) || error;
  if (a.disks_only && a.disks.empty() && !may_have_records)
    throw sd::options::Misuse("--disks-only", "cannot be used without --disk");
  if (a.rebuild_directory && a.disks.empty())
    throw sd::options::Misuse("--rebuild-directory", "needs the node's data drives (--disk)");
  if (a.store_mb != 0 && a.store != "extent" && sd::runtime::layout_of(a.directory) != sd::runtime::StoreLayout::extent)
    throw sd::options::Misuse("--store-size", "cannot be used without --store extent");
  if (a.gateway && app.given("--class"))
    throw sd::options::Misuse("--class", "cannot be used with --gateway, which stores no data");
  if (a.gateway && !a.disks.empty())
    throw sd::options::Misuse("--disk", "cannot be used with --gateway, which stores no data");
  if (a.cluster_driver == "local" && !a.seeds.empty())
    throw sd::options::Misuse("--seed", "cannot be used with --cluster-driver local; remove one of the two");
  sd::daemon::check(app, a.data_plane);
}

// Names of seeds may be served by what runs on this very cluster. A node that knows its members starts without; any
// other one needs at least one seed, or it would begin a cluster of its own.
std::expected<sd::runtime::Seeds, std::string> resolve_seeds(const Arguments& a) {
  const bool member = sd::runtime::knows_cluster(a.directory);
  auto seeds = sd::runtime::resolve_seeds(a.seeds, 7000, member ? std::chrono::seconds(5) : std::chrono::minutes(5));
  if (seeds && !member && seeds->found.empty() && !seeds->failed.empty()) return std::unexpected(seeds->failed.front());
  return seeds;
}

// Others must reach this node, so it needs an address of its own even if it listens on all of them.
std::expected<void, std::string> guess_address(Arguments& a, const sd::Endpoint& client) {
  if (!sd::runtime::is_unspecified(client) || !a.advertise.empty() || a.cluster_driver == "local") return {};
  const auto guess = sd::runtime::guess_address(sd::runtime::own_addresses(), a.port, !a.seeds.empty());
  if (!guess) return std::unexpected(guess.error());
  a.advertise = sd::to_string(guess->endpoint);
  a.guessed_from = guess->interface;
  return {};
}

// DIR,DISK,... as the original has it, unless there is a directory of that very name.
void split_directory(Arguments& a) {
  if (std::error_code ignored; std::filesystem::exists(a.directory, ignored)) return;
  if (a.directory.starts_with(',')) throw sd::options::Misuse("--directory", "the name before the comma is empty");
  std::vector<std::string> names;
  for (std::size_t at = 0; at <= a.directory.size();) {
    const std::size_t end = std::min(a.directory.find(',', at), a.directory.size());
    if (end > at) names.push_back(a.directory.substr(at, end - at));
    at = a.directory.find_first_not_of(' ', end + 1);
  }
  if (names.empty()) return;
  a.directory = names.front();
  a.disks.insert(a.disks.begin(), names.begin() + 1, names.end());
}

// `dog node md` names a disk by its whole path.
void make_whole(std::string& path) {
  std::error_code error;
  if (const auto whole = std::filesystem::absolute(path, error); !error && !path.starts_with('/'))
    path = whole.lexically_normal().string();
  while (path.size() > 1 && path.back() == '/') path.pop_back();
}

// Adds them to the drives of the configuration.
std::expected<std::vector<sd::runtime::DriveRecord>, std::string> find_recorded_drives(Arguments& a) {
  if (a.gateway || a.check_only) return {};
  auto records = sd::runtime::read_drive_records(a.directory);
  if (!records || records->empty()) return records;
  const auto real_path = [&](const std::string& path) {
    return sd::runtime::call_unless_hung(a.disk_timeout_s, [path] { return sd::runtime::real_path_of(path); })
        .value_or(path);
  };
  std::map<std::string, std::string> configured;
  for (const std::string& path : a.disks) configured[real_path(path)] = path;
  for (sd::runtime::DriveRecord& record : *records) {
    const auto found = sd::runtime::await_drive(record, a.disk_timeout_s, [&] {
      fmt::print(stderr, "sheep: the machine has just booted; waiting for the drive {}\n", record.path);
    });
    record.path = found.value_or(record.path);
    if (const auto same = configured.find(real_path(record.path)); same != configured.end())
      record.path = same->second;
    else
      (found ? a.disks : a.absent_disks).push_back(record.path);
  }
  return records;
}

// Each file system counts once. A directory that is not made yet will be on that of its parent.
std::uint64_t space_of(const std::vector<std::string>& directories) {
  std::map<dev_t, std::uint64_t> sizes;
  for (const std::string& directory : directories) {
    std::error_code error;
    std::filesystem::path path = std::filesystem::absolute(directory, error);
    struct stat found{};
    while (::stat(path.c_str(), &found) != 0 && path.has_relative_path()) path = path.parent_path();
    if (const auto space = std::filesystem::space(path, error); !error) sizes[found.st_dev] = space.capacity;
  }
  std::uint64_t sum = 0;
  for (const auto& [device, size] : sizes) sum += size;
  return sum;
}

std::uint16_t vnodes_of(const Arguments& a, const sd::runtime::DriveOptions& options) {
  if (a.vnodes != "auto") return static_cast<std::uint16_t>(std::stoul(a.vnodes, nullptr, 0));
  std::vector<std::string> directories = a.disks;
  if (!a.disks_only) directories.push_back(a.directory);
  std::uint64_t in_images = 0;
  std::erase_if(directories, [&](const std::string& path) {
    const auto size = sd::runtime::call_unless_hung(a.disk_timeout_s, [path, options] {
                        (void)sd::runtime::usable_space(path);  // space_of must not be the first to ask
                        return sd::runtime::image_size_of(path, options);
                      }).value_or(0);
    in_images += size.value_or(0);
    return size.has_value();
  });
  return sd::vnodes_for(in_images + space_of(directories));
}

// With one disk a second loop costs each single request more than it gives (docs/performance.md).
std::uint16_t loops_of(const Arguments& a) {
  if (a.loops != 0) return static_cast<std::uint16_t>(a.loops);
  cpu_set_t cores;
  const int drives = static_cast<int>(a.disks.size()) + (a.disks_only ? 0 : 1);
  if (drives == 1 || ::sched_getaffinity(0, sizeof cores, &cores) != 0) return 1;
  return static_cast<std::uint16_t>(std::min({static_cast<int>(a.disks.size()) + 2, CPU_COUNT(&cores), 256}));
}

std::expected<sd::runtime::LoopOptions, std::string> loop_options(Arguments& a) {
  if (a.existing && !a.rebuild_directory)
    if (auto ok = sd::runtime::check_existing(a.directory, a.journal); !ok) return std::unexpected(ok.error());
  auto records = find_recorded_drives(a);
  if (!records) return std::unexpected(records.error());
  const auto client = sd::daemon::listen_address(a.bind_address, a.port);
  if (!client) return std::unexpected(client.error());
  if (auto ok = guess_address(a, *client); !ok) return std::unexpected(ok.error());
  auto seeds = resolve_seeds(a);
  if (!seeds) return std::unexpected(seeds.error());
  sd::daemon::Arguments without_seeds = a;
  without_seeds.seeds.clear();
  auto o = sd::daemon::loop_options(without_seeds, *client);
  if (!o) return o;
  o->node.seeds = std::move(seeds->found);
  o->unresolved_seeds = std::move(seeds->failed);
  // A node without seeds begins a cluster if its log is empty. One that was given some never does.
  if (o->node.seeds.empty() && !o->unresolved_seeds.empty()) o->node.seeds.push_back(o->node.address);
  o->node.local_only = a.cluster_driver == "local";
  o->listen_peers = !o->node.local_only;
  o->drives = {.layout = sd::runtime::parse_layout(a.store),
               .image_bytes = a.store_mb << 20,
               .journal_bytes = a.journal_mb << 20,
               .takes_whole = a.disks_only && !records->empty() && a.store_mb == 0,
               .keep_free_percent = a.keep_free_percent,
               .wipe_ids = a.wipe_ids};
  o->drive_records = std::move(*records);
  o->node.store_memory = a.store_memory_mb << 20;
  o->node.fair_shares = !a.no_fair_shares;
  o->node.disks_only = a.disks_only;
  o->node.vnodes = a.gateway ? 0 : vnodes_of(a, o->drives);
  o->node.vnodes_by_size = !a.gateway && a.vnodes == "auto";
  o->node.forget_disks = a.forget_disks;
  o->node.take_back_disks = a.take_back_disks;
  o->node.rebuild_directory = a.rebuild_directory;
  o->node.disk_patience = sd::seconds(a.disk_timeout_s);
  o->node.default_copies = static_cast<std::uint8_t>(a.copies);
  o->node.journal_bytes = a.journal_mb << 20;
  sd::daemon::share_memory(*o, a.memory_mb << 20);
  o->loops = loops_of(a);
  o->cache_directory = a.cache_directory;
  o->node.cache_in_file = !a.cache_directory.empty();
  if (a.cache || o->node.cache_in_file) o->node.cache_bytes = a.cache_mb << 20;
  if (a.has_seed) o->random_seed = a.random_seed;
  if (a.next_release) o->node.levels.newest = sd::next_level;
  o->poll = sd::microseconds(a.poll_us);
  o->disk.direct = a.direct;
  using sd::runtime::DiskEngineKind;
  o->disk.engine = a.io_engine == "uring"     ? DiskEngineKind::uring
                   : a.io_engine == "threads" ? DiskEngineKind::threads
                                              : DiskEngineKind::automatic;
  if (auto ok = sd::daemon::use_keys(a, a.services.nbd_tls, *o); !ok) return std::unexpected(ok.error());
  if (auto ok = sd::daemon::add_data_plane(a.data_plane, a.check_only, *o); !ok) return std::unexpected(ok.error());
  return o;
}

std::string describe(const Arguments& a, const sd::NodeOptions& node, const std::string& directory) {
  const std::string guess =
      a.guessed_from.empty()
          ? ""
          : fmt::format(" (guessed from interface {}; override it with --advertise)", a.guessed_from);
  return fmt::format("sheep {}{} serves {} (zone {}, {}); memory limit for data in flight: {} MiB",
                     sd::to_string(node.address), guess, directory, node.zone,
                     node.vnodes == 0 ? std::string("gateway") : fmt::format("{} vnodes", node.vnodes), a.memory_mb);
}

}  // namespace

int main(int argc, char** argv) try {
  sd::options::CommandLine app(
      "sheep: a storage node of a Sheepdog cluster. Serves virtual disk images (VDIs) to QEMU and other NBD clients.",
      "sheep");
  Arguments a;
  define(app, a);
  bool io_flusher = false;
  app.flag("--io-flusher", io_flusher,
           "For a host that maps VDIs: allocate memory without waiting for their dirty pages; needs CAP_SYS_RESOURCE");
  if (const auto code = sd::daemon::parse(app, argc, argv, a, [&] { split_directory(a), check(app, a); })) return *code;
  a.has_seed = app.given("--random-seed");
  sd::runtime::ignore_harmless_signals();
  make_whole(a.directory);
  std::ranges::for_each(a.disks, make_whole);
  auto options = loop_options(a);
  if (options && io_flusher && ::prctl(PR_SET_IO_FLUSHER, 1L, 0L, 0L, 0L) != 0)  // threads inherit it
    options = std::unexpected("--io-flusher needs the capability CAP_SYS_RESOURCE");
  sd::daemon::Services services(a.services, a);  // ends after the node
  if (options)
    if (auto added = services.add_to(*options); !added) options = std::unexpected(std::move(added.error()));
  return sd::daemon::run("sheep", a, std::move(options),
                         [&a](const auto& node, const auto& directory) { return describe(a, node, directory); });
} catch (const std::system_error& error) {
  return sd::daemon::refuse_start("sheep", error);
}
