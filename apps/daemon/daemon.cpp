#include "apps/daemon/daemon.hpp"

#include <fmt/format.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>

#include "runtime/net/address.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/node/old_directory.hpp"
#include "runtime/os/log.hpp"
#include "runtime/os/threads.hpp"
#include "runtime/os/watchdog.hpp"

namespace sd::daemon {

namespace {

LogLine::Level log_level(const Arguments& a) {
  using enum LogLine::Level;
  return a.log_level == "debug" ? debug : a.log_level == "warning" ? warning : a.log_level == "error" ? error : info;
}

std::string canonical_label(const char* option, const std::string& text, ParsedLabel (*parse_label)(std::string_view)) {
  const ParsedLabel label = text.empty() ? text : parse_label(text);
  if (!label) throw Misuse(option, label.error());
  return *label;
}

std::string default_node_name() {
  std::array<char, HOST_NAME_MAX + 2> host{};
  return name_from_host(::gethostname(host.data(), host.size() - 1) == 0 ? host.data() : "");
}

}  // namespace

options::Option define(CommandLine& app, Arguments& a, const std::string& interval_option) {
  app.option("-y,--advertise", a.advertise,
             "ADDR[:PORT] at which other nodes reach this one (default: the listening address; for 0.0.0.0, an address "
             "of this machine)")
      .may_be_empty(Empty::anywhere);
  app.option("--name", a.labels.name, "Unique name of this node (default: its recorded name, at first the host name)")
      .value_name("NAME");
  app.option("--location", a.location,
             "Where this node is, such as rack=r1,host=h3; a pool can use any key as its failure domain (default: as "
             "recorded)")
      .value_name("KEY=VALUE,...")
      .one_at_a_time()
      .may_be_empty(Empty::nowhere);
  app.option("-z,--zone", a.zone,
             "Failure domain, a number, for pools that do not use --location (default: derived from the address)")
      .if_not_a_number("for named failure domains use --location, such as rack=r1")
      .may_be_empty(Empty::nowhere);
  app.option("--heartbeat-timeout", a.heartbeat_timeout_ms,
             "Mark a node down after this many milliseconds without a heartbeat")
      .show_default()
      .range(300, 600000)
      .unit(Unit::milliseconds);
  app.option(interval_option, a.heartbeat_interval_ms, "Milliseconds between heartbeats")
      .show_default()
      .range(10, 60000)
      .unit(Unit::milliseconds);
  app.option("--log-file", a.log_file, "Write the log to this file instead of standard error")
      .may_be_empty(Empty::anywhere);
  app.option("--log-format", a.log_format, "Log format; json writes one object per line")
      .show_default()
      .one_of({"text", "json"});
  app.option("--cluster-key", a.cluster_key,
             "File with the cluster key (`dog security key`); connections must then authenticate")
      .may_be_empty(Empty::nowhere);
  app.option("--tls-certificates", a.certificates,
             "Directory with this node's certificate and the trusted CA certificates (`dog security issue node`)")
      .may_be_empty(Empty::nowhere);
  app.option("--disk-key", a.disk_key,
             "Encrypt stored data with the drive key in this file (`dog security disk-key`); must be given from a "
             "node's first start on")
      .value_name("FILE")
      .may_be_empty(Empty::nowhere);
  app.flag("--allow-plain", a.allow_plain,
           "With keys, also accept unauthenticated connections until `dog cluster secure on`");
  return app.option("--seed", a.seeds, "HOST:PORT of a node of the cluster to join; may be repeated")
      .split_at(',')
      .one_at_a_time()
      .may_be_empty(Empty::nowhere);
}

std::optional<int> parse(CommandLine& app, int argc, char** argv, Arguments& a, const std::function<void()>& check) {
  return app.parse_configured(argc, argv, [&] {
    a.has_zone = app.given("--zone");
    a.labels.name = canonical_label("--name", a.labels.name, parse_node_name);
    a.labels.node_class = canonical_label("--class", a.labels.node_class, parse_class);
    a.labels.location = canonical_label("--location", fmt::format("{}", fmt::join(a.location, " ")), parse_location);
    if (a.heartbeat_timeout_ms < 10 * a.heartbeat_interval_ms)
      throw Misuse("--heartbeat-timeout",
                   fmt::format("must be at least ten heartbeat intervals ({} ms)", 10 * a.heartbeat_interval_ms));
    check();
  });
}

std::expected<runtime::LoopOptions, std::string> loop_options(const Arguments& a, const Endpoint& client) {
  using namespace sd::runtime;
  LoopOptions o;
  o.client = client;
  o.node.address = client;
  if (!a.advertise.empty()) {
    auto advertised = parse_address(a.advertise, client.port);
    if (!advertised) return std::unexpected(advertised.error());
    if (is_unspecified(*advertised))
      return std::unexpected(a.advertise +
                             " is not an address that other nodes can reach: give --advertise a specific one");
    o.node.address = *advertised;
  } else if (is_unspecified(client)) {
    o.node.address = first_own_address(client.port).value_or(Endpoint::v4(127, 0, 0, 1, client.port));
  }
  for (const std::string& text : a.seeds) {
    auto seed = parse_address(text, 7000);
    if (!seed) return std::unexpected(seed.error());
    o.node.seeds.push_back(*seed);
  }
  o.node.zone = a.has_zone ? a.zone : default_zone(o.node.address);
  o.node.labels = {a.labels, default_node_name()};
  o.node.lease = milliseconds(a.heartbeat_timeout_ms);
  o.node.lease_margin = o.node.lease / 20;  // clocks drift by much less than these 5%
  o.node.raft_heartbeat = milliseconds(a.heartbeat_interval_ms);
  o.node.election_timeout_min = 5 * o.node.raft_heartbeat;
  o.node.election_timeout_max = 10 * o.node.raft_heartbeat;
  o.random_seed = fresh_seed();
  return o;
}

// Parts of this process that are clients themselves, such as object storage, prove the same: they go by the
// environment, as every client program does (runtime/client/client_connection.cpp).
static void tell_own_clients(const Arguments& a) {
  const auto set = [](const char* name, const std::string& path) {
    path.empty() ? ::unsetenv(name) : ::setenv(name, path.c_str(), 1);
  };
  set("SHEEPDOG_CLUSTER_KEY", a.cluster_key);
  set("SHEEPDOG_TLS_CERTIFICATES", a.certificates);
}

std::expected<void, std::string> use_keys(const Arguments& a, const std::string& nbd_tls, runtime::LoopOptions& o) {
  tell_own_clients(a);
  Security& s = o.node.security;
  o.key_paths = {a.cluster_key, a.certificates};
  s.exposed = !runtime::is_loopback(o.client);
  if (o.key_paths.empty()) {
    if (a.allow_plain || (!nbd_tls.empty() && nbd_tls != "off"))
      return std::unexpected("TLS needs keys: give --cluster-key or --tls-certificates as well");
    return {};
  }
  auto keys = secure::Keys::load(o.key_paths);
  if (!keys) return std::unexpected(std::move(keys.error()));
  const access::Principal& self = (*keys)->self();
  if (self.role != access::Role::node && self.role != access::Role::cluster)
    return std::unexpected("a node needs the cluster key or a node certificate, but this key belongs to " +
                           access::to_string(self));
  o.keys = std::move(*keys);
  s.has_keys = true;
  s.takes_plain = a.allow_plain;
  s.node = self.node;
  s.nbd_tls = nbd_tls != "off";
  s.nbd_plain = nbd_tls.empty() ? a.allow_plain : nbd_tls != "require";
  ::prctl(PR_SET_DUMPABLE, 0);  // keys are in this process's memory, and must not be in a core dump
  return {};
}

std::size_t default_memory() {
  const auto pages = static_cast<std::size_t>(std::max(::sysconf(_SC_PHYS_PAGES), 0L));
  std::size_t bytes = pages * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE)) / 4;
  rlimit limit{};
  if (::getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
    bytes = std::min<std::size_t>(bytes, limit.rlim_cur / 2);
  return std::clamp<std::size_t>(bytes, least_memory, 1u << 30);
}

void share_memory(runtime::LoopOptions& o, std::size_t bytes) {
  o.memory = bytes;
  o.node.max_dirty_bytes = std::min<std::uint64_t>(o.node.max_dirty_bytes, bytes / 4);
  o.node.apply_bytes = std::min<std::uint64_t>(o.node.apply_bytes, o.node.max_dirty_bytes / 3);
  o.node.nbd_memory = bytes / 8 * 3;
  o.node.limits.forwarded_kb = bytes / 4 >> 10;
  o.node.limits.kept_kb = bytes / 8 >> 10;
  o.node.client_memory = std::min<std::size_t>(o.node.client_memory, bytes / 4);
  // Each connection may hold a little besides, such as a part of a request's head.
  constexpr std::size_t of_a_stream = 128u << 10;
  o.node.max_streams = std::min(o.node.max_streams, bytes / of_a_stream);
}

// A thread takes 8 MB of address space for its stack unless told, and 64 MB for a heap of its own; the C library keeps
// what large buffers were made of.
static void take_little_address_space(unsigned loops) {
#ifndef SD_SANITIZES_THREAD  // its thread-local data alone are larger than this stack
  pthread_attr_t attributes;
  if (::pthread_attr_init(&attributes) == 0) {
    ::pthread_attr_setstacksize(&attributes, 256u << 10);
    ::pthread_setattr_default_np(&attributes);
    ::pthread_attr_destroy(&attributes);
  }
#endif
  // Shards would wait for the lock of a single heap.
  rlimit limit{};
  if (loops == 1 || ::getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY) ::mallopt(M_ARENA_MAX, 1);
  ::mallopt(M_MMAP_THRESHOLD, 128 << 10);
}

// Random I/O over a large extent store touches metadata all over the heap, and page walks then take a tenth of the CPU.
// This only reserves addresses; memory is taken as the heap grows into them.
static void grow_heap_in_huge_pages([[maybe_unused]] std::uint64_t bytes) {
#if !defined(SD_SANITIZES_ADDRESS) && !defined(SD_SANITIZES_THREAD)  // they have heaps of their own
  constexpr int default_mmap_max = 65536;
  const std::size_t size = std::min<std::uint64_t>(bytes >> 20, 1024) << 20;
  ::mallopt(M_TRIM_THRESHOLD, static_cast<int>(size + size / 2));
  ::mallopt(M_MMAP_MAX, 0);
  void* const heap = std::aligned_alloc(static_cast<std::size_t>(::sysconf(_SC_PAGESIZE)), size);
  ::mallopt(M_MMAP_MAX, default_mmap_max);
  if (heap) ::madvise(heap, size, MADV_HUGEPAGE);
  std::free(heap);
#endif
}

std::uint64_t fresh_seed() {
  std::uint64_t seed = 0;
  if (::getrandom(&seed, sizeof seed, 0) != sizeof seed)
    seed = static_cast<std::uint64_t>(::time(nullptr)) << 20 ^ static_cast<std::uint64_t>(::getpid());
  return seed;
}

// One that cannot be used is no reason not to start: the node has the others, and its data are elsewhere too.
// A new node has nothing to serve yet, so it does not start without a device that it was given.
static std::expected<void, std::string> open_disks(const std::vector<std::string>& paths, const std::string& first,
                                                   const runtime::Log& log, runtime::LoopOptions& o) {
  const auto timeout_s = static_cast<unsigned>(o.node.disk_patience / seconds(1));
  std::vector<std::string> others{runtime::real_path_of(first)};
  for (const std::string& path : paths) {
    OfferedDisk& disk = o.node.disks.emplace_back();
    disk.path = path;
    const auto named = runtime::call_unless_hung(
        timeout_s, [path] { return std::pair(runtime::real_path_of(path), runtime::names_device(path)); });
    disk.trouble = named ? runtime::overlap_of(named->first, others) : runtime::drive_does_not_respond;
    if (!disk.trouble.empty()) continue;
    const auto& [real_path, is_device] = *named;
    auto found = runtime::call_unless_hung(timeout_s, [path, options = o.drives, log] {
                   return runtime::open_data_drive(path, options, log);
                 }).value_or(std::unexpected(path + ": " + runtime::drive_does_not_respond));
    if (found) {
      disk.path = found->path();
      others.push_back(real_path);
      o.further_disks.emplace_back(static_cast<std::uint8_t>(o.node.disks.size()), std::move(*found));
    } else if (found.error().contains(std::strerror(ENOMEM)) ||  // no fault of the drive
               (o.drives.occasion == runtime::DriveOptions::Occasion::first_start && is_device)) {
      return std::unexpected(std::move(found.error()));
    } else {
      disk.trouble = std::move(found.error());
    }
  }
  return {};
}

std::expected<runtime::Log, std::string> open_log(const Arguments& a) {
  using runtime::Log;
  return Log::open(log_level(a), a.log_file, a.log_format == "json" ? Log::Format::json : Log::Format::text);
}

int refuse_start(const std::string& program, const std::string& why) {
  fmt::print(stderr, "{}: {}\n", program, why);
  return exit_cannot_start;
}

// The conditions under which DataDirectory::open can find or create `path`. Permissions are left out, because the
// check is often run by another user than the service.
static std::expected<void, std::string> check_creatable(const std::string& path, const std::string& created_before) {
  namespace fs = std::filesystem;
  std::error_code error;
  const auto without_slash = [&](const fs::path& name) {
    const fs::path whole = fs::absolute(name, error);
    return whole.has_filename() ? whole : whole.parent_path();
  };
  const fs::path directory = without_slash(path), parent = directory.parent_path();
  const fs::file_status found = fs::status(directory, error);
  if (fs::exists(found) && !fs::is_directory(found)) return std::unexpected(path + " is not a directory");
  if (found.type() != fs::file_type::not_found || fs::is_directory(parent, error)) return {};
  if (!created_before.empty() && parent.lexically_normal() == without_slash(created_before).lexically_normal())
    return {};
  return std::unexpected(
      fmt::format("cannot create the directory {}: its parent does not exist; create that first", path));
}

int report_checked(const std::string& program, const Arguments& a) {
  auto usable = check_creatable(a.directory, "");
  if (usable && !a.journal.empty()) usable = check_creatable(a.journal, a.directory);
  if (!usable) return refuse_start(program, usable.error());
  fmt::print("{}: the options are valid; nothing was started\n", program);
  return 0;
}

int refuse_start(const std::string& program, const std::system_error& error) {
  const bool lacks_threads = error.code() == std::errc::resource_unavailable_try_again;
  return refuse_start(program, lacks_threads ? runtime::thread_shortage(error.code().value()) : error.what());
}

static int run_loop(const std::string& program, runtime::Loop& loop) {
  try {
    return loop.run();
  } catch (const std::system_error& error) {
    return refuse_start(program, error);
  }
}

int run(const std::string& program, const Arguments& a, std::expected<runtime::LoopOptions, std::string> options,
        const std::function<std::string(const NodeOptions& node, const std::string& directory)>& describe) {
  const auto cannot_start = [&](const std::string& why) { return refuse_start(program, why); };
  if (!options) return cannot_start(options.error());
  // Before the log file is opened, which may be in that directory. The units do not restart after this exit code.
  if (const auto ok = runtime::check_not_old_release(a.directory, a.journal); !ok) {
    fmt::print(stderr, "{}: {}\n", program, ok.error());
    return runtime::exit_gave_up;
  }
  if (a.check_only) return report_checked(program, a);
  std::signal(SIGPIPE, SIG_IGN);
  take_little_address_space(options->loops);
  options->node.log_level = log_level(a);
  auto log = open_log(a);
  if (!log) return cannot_start(log.error());
  auto directory = runtime::DataDirectory::open(a.directory, a.journal, *log);
  if (!directory) return cannot_start(directory.error());
  options->disk.directory = directory->path();
  options->disk.journal_directory = directory->journal_path();
  options->node.directory = directory->path();
  auto data_key = runtime::open_data_key(directory->path(), directory->journal_path(), a.disk_key);
  if (!data_key) return cannot_start(data_key.error());
  options->disk.key = std::move(*data_key);
  if (options->disk.key) ::prctl(PR_SET_DUMPABLE, 0);  // it must not be in a core dump
  if (auto ok = runtime::check_identity(directory->path(), directory->journal_path()); !ok)
    return cannot_start(ok.error());
  options->drives.disk_key = a.disk_key;
  if (!runtime::has_identity(directory->path()) && !options->node.rebuild_directory)
    options->drives.occasion = runtime::DriveOptions::Occasion::first_start;
  if (auto ok = open_disks(a.disks, directory->path(), *log, *options); !ok) return cannot_start(ok.error());
  for (const std::string& path : a.absent_disks)
    options->node.disks.push_back({path, "no device that this node may read has its label"});

  // Open files are shared out between objects (two descriptors each with O_DIRECT) and connections.
  const std::size_t files = runtime::raise_open_file_limit();
  options->disk.max_open_files = std::min<std::size_t>(16384, files / 8 / (1 + options->further_disks.size()));
  options->node.max_streams = std::min<std::size_t>(options->node.max_streams, files / 2);

  std::uint64_t extent_stores = options->disk.image != nullptr;
  for (const auto& [number, further] : options->further_disks) extent_stores += further.image != nullptr;
  if (extent_stores > 0) grow_heap_in_huge_pages(extent_stores * options->node.store_memory);

  const std::string first_line = describe(options->node, directory->path());
  auto loop = runtime::Loop::create(std::move(*options), *log);
  if (!loop) return cannot_start(loop.error());
  log->info(first_line);
  const int code = run_loop(program, **loop);
  log->flush();
  if (code != 0) runtime::end_at_once("", code);  // operations may hang: the kernel cleans up
  if ((*loop)->has_hung_drive()) {
    // The kernel keeps the process and its descriptors until the drive responds. Its successor needs the lock.
    {
      const runtime::DataDirectory unlocked = std::move(*directory);
    }
    runtime::end_at_once("", 0);
  }
  return 0;
}

}  // namespace sd::daemon
