// sheep: the storage daemon. Reads the command line, opens the data directory, runs one loop.
#include <fmt/format.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <random>

#include "apps/daemon/daemon.hpp"
#include "apps/sheep/data_plane.hpp"
#include "core/base/ids.hpp"
#include "core/base/program_version.hpp"
#include "core/ring/ring.hpp"
#include "runtime/address.hpp"
#include "runtime/data_directory.hpp"
#include "runtime/http/object_server.hpp"
#include "runtime/monitor/node_server.hpp"
#include "runtime/nfs/server.hpp"
#include "runtime/seeds.hpp"

namespace {

using sd::options::Empty;
using sd::options::Unit;

struct Arguments : sd::daemon::Arguments {
  std::string bind_address = "0.0.0.0", io_engine = "auto", cluster_driver = "sdcluster", nbd_socket;
  std::string http_domain, http_log, http_tls, http_certificate, http_key;
  std::string nbd_tls, store, cache_directory, vnodes = "128";
  std::string guessed_from;  // the interface whose address is advertised; empty: nothing was guessed
  std::string metrics_bind = "127.0.0.1";
  std::uint16_t port = 7000, nbd_port = 10809, http_port = 0, metrics_port = 0;
  std::uint16_t nfs_port = 2049, nfs_mount_port = 2050;
  std::uint32_t disk_timeout_s = 20, nbd_timeout_s = 0;
  std::uint32_t copies = 0, loops = 0, poll_us = 100;
  std::uint64_t journal_mb = 256, random_seed = 0, cache_mb = 256, memory_mb = sd::daemon::default_memory() >> 20;
  std::string nbd_socket_mode = "0600";
  sd::daemon::DataPlane data_plane;
  bool gateway = false, direct = false, cache = false, nbd = false, nfs = false, has_seed = false, existing = false,
       forget_disks = false, take_back_disks = false, next_release = false;
};

// See sd::NodeOptions::boot. Linux draws one; where there is none, each start counts as one of the machine.
std::uint64_t boot_of_machine() {
  std::string id;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
  return id.empty() ? std::random_device()() : sd::fnv1a(id.data(), id.size());
}

std::optional<mode_t> octal(std::string_view text) {
  if (text.starts_with("0o")) text.remove_prefix(2);  // as TOML writes it
  mode_t mode = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), mode, 8);
  if (error != std::errc() || end != text.data() + text.size() || mode > 0777) return std::nullopt;
  return mode;
}

void define(sd::options::CommandLine& app, Arguments& a) {
  app.version(sd::version_line("sheep"));
  app.configuration(a.check_only);
  app.footer(
      "Example, three nodes on one machine, and a disk for QEMU:\n"
      "  sheep -b 127.0.0.1 -p 7000 --nbd /var/lib/sheep0\n"
      "  sheep -b 127.0.0.1 -p 7010 --seed 127.0.0.1:7000 /var/lib/sheep1\n"
      "  sheep -b 127.0.0.1 -p 7020 --seed 127.0.0.1:7000 /var/lib/sheep2\n"
      "  dog cluster format --nodes 3 && dog vdi create disk 10G\n"
      "  qemu-system-x86_64 -drive file=nbd://127.0.0.1:10809/disk,format=raw,if=virtio\n"
      "Port PORT serves clients, PORT + 1 the other nodes.\n" +
      std::string(sd::daemon::exit_codes));
  app.option("DIR,--directory", a.directory,
             "Directory for this node's data; created if missing; its parent must exist. DIR,DISK,... gives it "
             "further disks, as --disk does")
      .required();
  app.option("--disk", a.disks,
             "Directory on a further disk, for objects only; may be repeated. `dog node md` adds and removes disks "
             "while the node runs")
      .one_at_a_time()
      .may_be_empty(Empty::nowhere);
  app.flag("--forget-missing-disks", a.forget_disks,
           "Start although a disk is missing that may hold the only copy of something: that is lost then");
  app.flag("--take-back-disks", a.take_back_disks,
           "Use disks again that the node has gone on without, if the cluster still misses what is on them");
  app.flag("--existing", a.existing, "Refuse to start unless DIR holds a node already: its disk may not be mounted");
  app.option("-b,--bind-addr", a.bind_address, "Address to listen on").show_default().may_be_empty(Empty::nowhere);
  app.option("-p,--port", a.port, "Client port; other nodes connect to the next one").show_default().range(1, 65534);
  app.flag("-g,--gateway", a.gateway, "Serve clients but store no data");
  app.option("-c,--copies", a.copies, "Copies kept of each object unless a format or disk names another number")
      .range(1, 31);
  app.option("-v,--vnodes", a.vnodes, "Weight of this node: its share of the data; auto: 128 for each TB of its disks")
      .show_default()
      .range_or(1, 65535, "auto");
  app.option("-j,--journal", a.journal, "Directory for the journal (default: inside DIR)")
      .may_be_empty(Empty::if_quoted);
  app.option("--journal-size", a.journal_mb, "Size of the journal, MB")
      .show_default()
      .range(32, 1 << 20)
      .unit(Unit::mebibytes);
  app.option("--memory", a.memory_mb,
             "Memory for what is on its way between clients, disk and other nodes, MB (default: a quarter of this "
             "machine's, 1024 at most)")
      .show_default()
      .range(int{sd::daemon::least_memory >> 20}, 1 << 20)
      .unit(Unit::mebibytes);
  app.flag("-w,--cache", a.cache,
           "Keep in memory what clients read here and other nodes store, and erasure-coded disks");
  app.option("--cache-size", a.cache_mb, "Size of that cache, MB")
      .show_default()
      .range(1, 1 << 20)
      .unit(Unit::mebibytes);
  app.option("--cache-dir", a.cache_directory, "Keep that cache in a file in this directory, on a fast disk")
      .may_be_empty(Empty::anywhere);
  app.option("--loops", a.loops,
             "Event loops: one serves the network, and the disks are dealt out to the others (default: 1 with one "
             "disk; else one more than the disks, at most the cores)")
      .range(1, 256);
  app.option("--disk-timeout", a.disk_timeout_s,
             "A disk that does not answer for so many seconds counts as failed, and the node stops")
      .show_default()
      .range(6, 86400)
      .unit(Unit::seconds);
  app.option("-l,--log-level", a.log_level, "debug, info, warning or error")
      .show_default()
      .one_of({"debug", "info", "warning", "error"});
  app.option("--store", a.store,
             "How objects lie on this node's disks: plain (obj/OID) or tree (obj/VID/OID); disks are converted at the "
             "start (default: as each is; a new one is plain)")
      .one_of({"plain", "tree"});
  app.flag("--directio", a.direct, "Bypass the page cache for objects and journal");
  app.option("--poll-us", a.poll_us,
             "While requests follow each other this closely, stay awake between them, us; 0: always sleep")
      .show_default()
      .range(0, 1000)
      .unit(Unit::microseconds);
  app.option("--io-engine", a.io_engine, "auto, uring or threads").show_default().one_of({"auto", "uring", "threads"});
  app.option("--cluster-driver", a.cluster_driver, "sdcluster: a cluster of many nodes; local: this node alone")
      .show_default()
      .one_of({"sdcluster", "local"});
  app.flag("--nbd", a.nbd, "Serve disks over NBD");
  app.option("--nbd-port", a.nbd_port, "Port for NBD").show_default().range(1, 65535);
  app.option("--nbd-tls", a.nbd_tls,
             "TLS for NBD clients: require, allow or off (default: as for all other ports: require with keys, off "
             "without)")
      .one_of({"require", "allow", "off"})
      .may_be_empty(Empty::nowhere);
  app.option("--nbd-timeout", a.nbd_timeout_s,
             "Requests over NBD that nobody can serve for so many seconds fail; 0: they wait")
      .show_default()
      .range(0, 86400)
      .unit(Unit::seconds);
  app.option("--nbd-socket", a.nbd_socket, "Serve NBD on this Unix socket too").may_be_empty(Empty::anywhere);
  app.option("--nbd-socket-mode", a.nbd_socket_mode,
             "Mode of that socket, octal: who may write to it may use every disk")
      .show_default()
      .check([](const std::string& mode) {
        return octal(mode) ? std::string() : mode + " is no mode: give one such as 0660";
      });
  app.option("--http-port", a.http_port, "Serve buckets over HTTP (S3, Swift) on this port; 0: do not")
      .show_default()
      .range(0, 65535);
  app.option("--http-domain", a.http_domain, "Hosts BUCKET.DOMAIN name a bucket").may_be_empty(Empty::anywhere);
  app.option("--http-log", a.http_log, "Write a line for each HTTP request there").may_be_empty(Empty::anywhere);
  app.option("--http-tls", a.http_tls,
             "TLS for HTTP clients: require, allow or off (default: require with keys or --http-cert, off without)")
      .one_of({"require", "allow", "off"})
      .may_be_empty(Empty::nowhere);
  app.option("--http-cert", a.http_certificate,
             "Certificate chain that HTTP clients are shown, PEM (default: that of --tls-certificates)")
      .value_name("FILE")
      .may_be_empty(Empty::nowhere);
  app.option("--http-key", a.http_key, "Its private key, PEM").value_name("FILE").may_be_empty(Empty::nowhere);
  app.flag("--nfs", a.nfs, "Serve file systems (dog fs) by NFS, version 3");
  app.option("--nfs-port", a.nfs_port, "Port for NFS").show_default().range(1, 65535);
  app.option("--nfs-mount-port", a.nfs_mount_port, "Port for its MOUNT protocol").show_default().range(1, 65535);
  app.option("--metrics-port", a.metrics_port,
             "Serve /metrics for Prometheus, and /healthz, over HTTP on this port; 0: do not")
      .show_default()
      .range(0, 65535);
  app.option("--metrics-bind", a.metrics_bind, "Address for that port; whoever reaches it may read them")
      .show_default();
  app.option("--random-seed", a.random_seed).hidden();
  app.flag("--next-release", a.next_release, "For tests: be the release after this one, as core/base/level.hpp says")
      .hidden();
  sd::daemon::define(app, a.data_plane);
  sd::daemon::define(app, a);
}

// Two services cannot share a port, and the system would say that another process has it.
void check_ports(const Arguments& a) {
  std::map<int, std::string_view> taken{{a.port, "clients"}};
  const auto take = [&](std::string_view option, int port, std::string_view service) {
    const auto [at, free] = taken.emplace(port, service);
    if (!free)
      throw sd::options::Misuse(std::string(option), fmt::format("{} is the port for {} already: choose another for {}",
                                                                 port, at->second, service));
  };
  if (a.cluster_driver != "local") take("--port", a.port + 1, "nodes");
  if (a.nbd) take("--nbd-port", a.nbd_port, "NBD");
  if (a.http_port != 0) take("--http-port", a.http_port, "HTTP");
  if (a.nfs) take("--nfs-port", a.nfs_port, "NFS");
  if (a.nfs) take("--nfs-mount-port", a.nfs_mount_port, "MOUNT");
  if (a.metrics_port != 0 && (a.metrics_bind == a.bind_address || a.bind_address == "0.0.0.0"))
    take("--metrics-port", a.metrics_port, "metrics");
}

void check(const sd::options::CommandLine& app, const Arguments& a) {
  const auto needs = [&app](const char* option, const char* other, bool given) {
    if (app.given(option) && !given) throw sd::options::Misuse(option, std::string("has no meaning without ") + other);
  };
  needs("--nbd-port", "--nbd", a.nbd);
  needs("--nbd-socket-mode", "--nbd-socket", !a.nbd_socket.empty());
  needs("--http-domain", "--http-port", a.http_port != 0);
  needs("--http-log", "--http-port", a.http_port != 0);
  needs("--http-tls", "--http-port", a.http_port != 0);
  needs("--http-cert", "--http-port", a.http_port != 0);
  needs("--http-cert", "--http-key", !a.http_key.empty());
  needs("--http-key", "--http-cert", !a.http_certificate.empty());
  needs("--nfs-port", "--nfs", a.nfs);
  needs("--nfs-mount-port", "--nfs", a.nfs);
  needs("--metrics-bind", "--metrics-port", a.metrics_port != 0);
  needs("--cache-size", "--cache or --cache-dir", a.cache || !a.cache_directory.empty());
  check_ports(a);
  if (a.gateway && !a.disks.empty())
    throw sd::options::Misuse("--disk", "has no meaning with --gateway, which stores no data");
  if (a.cluster_driver == "local" && !a.seeds.empty())
    throw sd::options::Misuse("--seed", "has no meaning with --cluster-driver local: leave one of them out");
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

std::uint16_t vnodes_of(const Arguments& a) {
  if (a.vnodes != "auto") return static_cast<std::uint16_t>(std::stoul(a.vnodes, nullptr, 0));
  std::vector<std::string> directories = a.disks;
  directories.push_back(a.directory);
  return sd::vnodes_for(space_of(directories));
}

// With one disk a second loop costs each single request more than it gives (docs/performance.md).
std::uint16_t loops_of(const Arguments& a) {
  if (a.loops != 0) return static_cast<std::uint16_t>(a.loops);
  cpu_set_t cores;
  if (a.disks.empty() || ::sched_getaffinity(0, sizeof cores, &cores) != 0) return 1;
  return static_cast<std::uint16_t>(std::min({static_cast<int>(a.disks.size()) + 2, CPU_COUNT(&cores), 256}));
}

std::expected<sd::runtime::LoopOptions, std::string> loop_options(Arguments& a) {
  if (a.existing)
    if (auto ok = sd::runtime::check_existing(a.directory, a.journal); !ok) return std::unexpected(ok.error());
  auto client = sd::runtime::parse_address(a.bind_address, a.port);
  if (!client) return std::unexpected(client.error());
  client->port = a.port;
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
  o->node.vnodes = a.gateway ? 0 : vnodes_of(a);
  o->node.vnodes_by_size = !a.gateway && a.vnodes == "auto";
  o->node.forget_disks = a.forget_disks;
  o->node.take_back_disks = a.take_back_disks;
  o->node.disk_patience = sd::seconds(a.disk_timeout_s);
  o->node.nbd_patience = sd::seconds(a.nbd_timeout_s);
  o->node.default_copies = static_cast<std::uint8_t>(a.copies);
  o->node.journal_bytes = a.journal_mb << 20;
  sd::daemon::share_memory(*o, a.memory_mb << 20);
  o->node.loops = loops_of(a);
  o->cache_directory = a.cache_directory;
  o->node.cache_in_file = !a.cache_directory.empty();
  if (a.cache || o->node.cache_in_file) o->node.cache_bytes = a.cache_mb << 20;
  if (a.has_seed) o->random_seed = a.random_seed;
  o->node.boot = boot_of_machine();
  if (a.next_release) o->node.levels.newest = sd::next_level;
  o->poll = sd::microseconds(a.poll_us);
  o->disk.direct = a.direct;
  using sd::runtime::StoreLayout;
  if (!a.store.empty()) o->layout = a.store == "tree" ? StoreLayout::tree : StoreLayout::plain;
  using sd::runtime::DiskEngineKind;
  o->disk.engine = a.io_engine == "uring"     ? DiskEngineKind::uring
                   : a.io_engine == "threads" ? DiskEngineKind::threads
                                              : DiskEngineKind::automatic;
  if (a.nbd) {
    o->nbd = *client;
    o->nbd->port = o->node.nbd_port = a.nbd_port;
  }
  if (auto ok = sd::daemon::use_keys(a, a.nbd_tls, *o); !ok) return std::unexpected(ok.error());
  if (auto ok = sd::daemon::add_data_plane(a.data_plane, a.check_only, *o); !ok) return std::unexpected(ok.error());
  o->nbd_socket = a.nbd_socket;
  o->nbd_socket_mode = *octal(a.nbd_socket_mode);
  return o;
}

std::expected<void, std::string> add_http_tls(const Arguments& a, const sd::Security& security,
                                              sd::http::ObjectServerOptions& http) {
  const bool own = !a.http_certificate.empty();
  http.plain_clients = a.http_tls.empty() ? security.takes_plain && (!own || a.allow_plain) : a.http_tls != "require";
  if (a.http_tls == "off") return {};
  if (!own && a.certificates.empty()) {
    if (a.http_tls.empty() && http.plain_clients) return {};
    return std::unexpected(
        "clients of the object store need a certificate to believe this node: give --http-cert and --http-key, or "
        "--tls-certificates; --http-tls off serves them in plain, unless the cluster is secure");
  }
  http.certificate_file = own ? a.http_certificate : a.certificates + "/server-cert.pem";
  http.key_file = own ? a.http_key : a.certificates + "/server-key.pem";
  auto loaded = sd::secure::Keys::load_open(http.certificate_file, http.key_file);
  if (!loaded) return std::unexpected(std::move(loaded.error()));
  http.certificate = std::move(*loaded);
  ::prctl(PR_SET_DUMPABLE, 0);  // the key must not be in a core dump
  return {};
}

// Object storage uses this node's disks like any other client, through a socket that nobody else may use.
std::expected<void, std::string> add_object_storage(const Arguments& a, sd::runtime::LoopOptions& o,
                                                    std::unique_ptr<sd::http::ObjectServer>& server) {
  if (o.nbd_socket.empty()) o.nbd_socket = a.directory + "/nbd.sock";
  sd::http::ObjectServerOptions http;
  http.listen = o.client;
  http.advertise = o.node.address;
  http.listen.port = http.advertise.port = a.http_port;
  http.client = o.client;
  if (sd::runtime::is_unspecified(http.client)) http.client = o.node.address;
  http.gateways = {o.nbd_socket};
  http.s3.domain = a.http_domain;
  http.access_log = a.http_log;
  if (auto ok = add_http_tls(a, o.node.security, http); !ok) return ok;
  o.started = [&server, http](const sd::runtime::Log& log, const sd::runtime::Inspector& node) {
    auto started = sd::http::ObjectServer::start(http, log, node);
    if (started)
      server = std::move(*started);
    else
      log.error(started.error());
  };
  return {};
}

// Like object storage, the file systems use this node's disks as any client does.
void add_file_systems(const Arguments& a, sd::runtime::LoopOptions& o, std::unique_ptr<sd::nfs::Server>& server) {
  if (o.nbd_socket.empty()) o.nbd_socket = a.directory + "/nbd.sock";
  sd::nfs::ServerOptions nfs;
  nfs.listen = nfs.mount = o.client;
  nfs.address = o.node.address;
  nfs.listen.port = nfs.address.port = a.nfs_port;
  nfs.mount.port = a.nfs_mount_port;
  nfs.client = sd::runtime::is_unspecified(o.client) ? o.node.address : o.client;
  nfs.gateways = {o.nbd_socket};
  o.started = [&server, nfs, before = std::move(o.started)](const sd::runtime::Log& log,
                                                            const sd::runtime::Inspector& node) mutable {
    if (before) before(log, node);
    nfs.log = [log](const std::string& line) { log.info(line); };
    auto started = sd::nfs::Server::start(nfs);
    if (started)
      server = std::move(*started);
    else
      log.error(started.error());
  };
}

// Takes the port at once: who asked for it is told if that cannot be.
std::expected<void, std::string> add_metrics(const Arguments& a, sd::runtime::LoopOptions& o,
                                             sd::monitor::NodeServer& server) {
  auto at = sd::runtime::parse_address(a.metrics_bind, a.metrics_port);
  if (!at) return std::unexpected(at.error());
  at->port = a.metrics_port;
  if (auto listens = server.listen(*at); !listens) return listens;
  o.started = [&server, others = std::move(o.started)](const sd::runtime::Log& log,
                                                       const sd::runtime::Inspector& node) {
    server.serve(node);
    if (others) others(log, node);
  };
  return {};
}

std::string describe(const Arguments& a, const sd::NodeOptions& node, const std::string& directory) {
  const std::string guess =
      a.guessed_from.empty() ? "" : fmt::format(" (a guess: {} has it; --advertise names another)", a.guessed_from);
  return fmt::format("sheep {}{} serves {} (zone {}, {}); payload takes at most {} MB of memory",
                     sd::to_string(node.address), guess, directory, node.zone,
                     node.vnodes == 0 ? std::string("gateway") : fmt::format("{} vnodes", node.vnodes), a.memory_mb);
}

}  // namespace

int main(int argc, char** argv) {
  sd::options::CommandLine app(
      "sheep: one node of a distributed block store. Serves virtual disks to QEMU and other NBD clients.", "sheep");
  Arguments a;
  define(app, a);
  if (const auto code = sd::daemon::parse(app, argc, argv, a, [&] { split_directory(a), check(app, a); })) return *code;
  a.has_seed = app.given("--random-seed");
  sd::runtime::ignore_harmless_signals();
  make_whole(a.directory);
  std::ranges::for_each(a.disks, make_whole);
  auto options = loop_options(a);
  std::unique_ptr<sd::http::ObjectServer> object_server;  // ends after the node
  if (options && a.http_port != 0)
    if (auto added = add_object_storage(a, *options, object_server); !added)
      options = std::unexpected(std::move(added.error()));
  std::unique_ptr<sd::nfs::Server> nfs;  // ends after the node
  if (options && a.nfs) add_file_systems(a, *options, nfs);
  sd::monitor::NodeServer metrics;
  if (options && a.metrics_port != 0)
    if (auto added = add_metrics(a, *options, metrics); !added) options = std::unexpected(std::move(added.error()));
  return sd::daemon::run("sheep", a, std::move(options),
                         [&a](const auto& node, const auto& directory) { return describe(a, node, directory); });
}
