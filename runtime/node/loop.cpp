#include "runtime/node/loop.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio.hpp>
#include <csignal>
#include <ctime>
#include <map>
#include <optional>
#include <utility>

#include "core/node/clean_stop.hpp"
#include "runtime/net/datagram_driver.hpp"
#include "runtime/net/port_probes.hpp"
#include "runtime/node/node_drives.hpp"
#include "runtime/node/worker_thread.hpp"
#include "runtime/os/huge_pages.hpp"
#include "runtime/os/service_manager.hpp"
#include "runtime/os/watchdog.hpp"
#include "runtime/secure/key_watch.hpp"
#include "runtime/vhost/vhost_driver.hpp"

namespace sd::runtime {

namespace {

constexpr std::size_t shard_memory = 4 * limits::max_nbd_payload;  // at least
constexpr std::size_t files_per_shard = 20;                        // half of the limit is for connections
constexpr auto stop_timeout = std::chrono::seconds(15);
constexpr auto space_interval = std::chrono::seconds(1);
constexpr auto hung_disk = std::chrono::seconds(5);        // what takes longer at the end is not waited for
constexpr int joining_patience = 15, joining_repeat = 60;  // seconds: before the log says that it takes long, and then

BlockSource* block_source([[maybe_unused]] HugePages& pages) {
#ifdef SD_SANITIZES_ADDRESS
  return nullptr;  // it watches the ends of blocks on the heap only
#else
  return &pages;
#endif
}

// Loops that --memory leaves without VDIs are only of use to a single shard: see Disks::shard_for.
LoopOptions with_shards(LoopOptions options) {
  options.node.shards = static_cast<ShardIndex>(
      std::clamp<std::size_t>(std::min<std::size_t>(options.loops, options.memory / shard_memory), 1, max_shards));
  options.node.store_loops = static_cast<std::uint8_t>(options.node.shards == 1 ? std::min(options.loops - 1, 128) : 0);
  return options;
}

std::string journal_directory_of(const DiskDriverOptions& options) {
  return options.journal_directory.empty() ? options.directory + "/journal" : options.journal_directory;
}

BootMark read_boot_mark(const LoopOptions& options) {
  constexpr int journal = -1;
  BootMark::Drives drives{{0, attachment_of(options.disk.directory)},
                          {journal, attachment_of(journal_directory_of(options.disk))}};
  for (const auto& [number, drive] : options.further_disks) drives[number] = drive.attachment;
  return {options.disk.directory, boot_of_machine(), std::move(drives)};
}

// One for each shard that serves VDIs. They keep unused what a write-back returns: it is wanted again at once. One
// request of the largest size is taken beyond each share, and what it needs from other nodes must still fit.
std::deque<BufferPool> make_pools(const LoopOptions& options, HugePages& pages) {
  const std::size_t shards = options.node.shards;
  const std::size_t limit = std::max<std::size_t>(options.memory, shard_memory);
  std::deque<BufferPool> pools;
  while (pools.size() < shards) {
    pools.emplace_back((options.node.max_dirty_bytes + (options.node.limits.kept_kb << 9) + (32u << 20)) / shards,
                       limit, block_source(pages));
    if (pools.size() > 1) pools.back().share_limit_with(pools.front());
  }
  return pools;
}

}  // namespace

struct Loop::Impl final : ShardDriver::Thread {
  Impl(LoopOptions o, Log l)
      : options(with_shards(std::move(o))),
        log(std::move(l)),
        node(node_options(), pool, options.random_seed),
        streams(reactor, node, effects, pool, log) {
    guests.serve(node);
    if (options.keys) streams.use_keys(options.keys);
    if (options.data_port)
      datagrams.emplace(io, node, effects, pool, options.data_port, options.node.lease, ~options.random_seed);
  }
  ~Impl() {
    inspector.close();
    close_drives();  // their threads refer to the other members
  }
  NodeOptions node_options() {
    if (!options.vhost.directory.empty()) options.node.vhost_sockets = &guests;
    options.node.boot = mark.number();
    NodeOptions own = options.node;
    own.security.key_file_for = [this](access::Role role, const std::string& name) {
      return options.keys ? options.keys->key_file_for(role, name) : "";
    };
    own.security.probe_port = [this](const Endpoint& port) { probes.start(port); };
    return own;
  }

  std::expected<void, std::string> open();
  int run();
  void settle();
  void perform(Effects& performing) override;
  void on_store_order(const LoopOrder& order) override;
  void send_datagrams() override {
    if (datagrams) datagrams->flush();
  }
  void start_workers();
  void watch_disks();
  void close_drives();
  void watch_space();
  void watch_signals();
  void watch_harmless_signals();
  void watch_joining();
  void watch_keys();
  void tell_trust();
  void tell_manager();
  void answer(const Inspector::Answer& answer);

  LoopOptions options;
  Log log;
  BootMark mark = read_boot_mark(options);
  HugePages huge_pages;
  // Connections that end with the loop leave their handlers, and with them their buffers, to `io`.
  std::deque<BufferPool> pools = make_pools(options, huge_pages);
  BufferPool& pool = pools.front();
  ShardInboxes inboxes = make_inboxes(options.node);
  asio::io_context io{BOOST_ASIO_CONCURRENCY_HINT_UNSAFE_IO};  // one thread runs it
  std::unique_ptr<Watchdog> watchdog;                          // until everything else is gone
  Reactor reactor{io, options.disk.engine != DiskEngineKind::threads};
  Effects effects;
  ShardDisks disks{reactor, pool, inboxes.front().bell, log, options.poll};
  VhostDriver guests{io, effects, options.vhost};
  PortProbes probes{io};
  Node node;
  StreamDriver streams;
  std::optional<DatagramDriver> datagrams;  // the data plane, if there is one
  NodeDrives drives{{options, node, effects, reactor, disks, mark, log}};
  ShardDriver shard{{*this, node, effects, reactor, streams, guests, disks, inboxes, log}, 0, options.poll};
  std::map<ShardIndex, WorkerThread> workers;
  Time first_drive_delay = 0;  // in a worker, as it told last
  Latencies worker_syncs;      // likewise
  bool drive_hangs = false;    // at the end
  asio::steady_timer space_timer{io}, stop_timer{io};
  asio::signal_set signals{io, SIGTERM, SIGINT}, harmless_signals{io, SIGHUP, SIGUSR1, SIGUSR2};
  bool stopping = false;
  std::optional<LogLine::Level> told_level;  // to the log
  bool told_secure = false;                  // to the inspector
  int joining_told_in = joining_patience;    // seconds
  int exit_code = -1;                        // -1: goes on
  secure::KeyWatch key_watch{"node " + to_string(options.node.address), options.key_paths, options.keys,
                             [this](const std::string& text) { log.warning(text); }};
  ServiceManager manager;
  Inspector inspector{[this](Inspector::Answer to) {
    asio::post(io, [this, to = std::move(to)] { answer(to); });
    reactor.wake();
  }};
};

std::expected<void, std::string> Loop::Impl::open() {
  const std::string journal = journal_directory_of(options.disk);
  if (auto ok = check_identity(options.disk.directory, journal); !ok) return ok;
  if (auto ok = prepare_file_systems(options.disk.directory, journal, log); !ok) return ok;
  const std::size_t least_files =
      least_open_files + files_per_shard * (options.node.shards - 1u) + options.node.store_loops;
  if (const std::size_t files = raise_open_file_limit(); files < least_files)
    return std::unexpected(
        fmt::format("this process may open only {} files, and a node needs {}: raise the limit (LimitNOFILE= in a "
                    "systemd unit, ulimit -Hn in a shell)",
                    files, least_files));
  const bool holds_objects = options.node.vnodes != 0 && !options.node.disks_only;
  DriveOptions first = options.drives;
  if (!holds_objects && first.layout == StoreLayout::extent) first.layout.reset();
  auto image = open_store(options.disk.directory, journal, first, log);
  if (!image) return std::unexpected(std::move(image.error()));
  options.disk.image = std::move(*image);
  options.disk.after_error = mark.after_error();
  if (!options.drives.layout) options.disk.tree_wanted = std::make_shared<std::atomic<bool>>();
  if (auto ok = drives.open(); !ok) return ok;
  if (auto ok = streams.listen(options.client, Service::client); !ok) return ok;
  if (options.listen_peers) {
    Endpoint peer = options.client;
    ++peer.port;
    if (auto ok = streams.listen(peer, Service::peer); !ok) return ok;
  }
  if (options.nbd)
    if (auto ok = streams.listen(*options.nbd, Service::nbd); !ok) return ok;
  if (!options.nbd_socket.empty())
    if (auto ok =
            streams.listen_unix(options.nbd_socket, Service::nbd, options.nbd_socket_mode, options.nbd_socket_group);
        !ok)
      return ok;
  if (options.loops > 1) log.info(fmt::format("shards that serve VDIs: {}", options.node.shards));
  return {};
}

int Loop::Impl::run() {
  watchdog = make_shard_watchdog(options.node);
  start_workers();
  watch_signals();
  watch_harmless_signals();
  watch_space();
  for (const std::string& seed : options.unresolved_seeds)
    log.warning(fmt::format("{}; the node starts without that seed and resolves it again at its next start", seed));
  if (options.node.security.exposed && options.node.security.takes_plain)
    log.warning(
        "this node accepts connections without a key: anyone who can reach its ports can read, change and delete all "
        "data. Give it a key (--cluster-key; docs/security.md), or isolate the network");
  streams.watch_seeds(options.node.seeds);
  node.set_wall_clock(steady_now(), wall_clock_now());
  node.start(steady_now(), effects);
  streams.on_handshake = [this](const auto& chain) { key_watch.on_handshake(std::time(nullptr), chain); };
  streams.accept_all();
  if (datagrams) {
    datagrams->start();
    log.info("transport: " + options.data_port->description());
  }
  tell_trust();
  if (options.started) options.started(log, inspector);
  settle();
  while (exit_code < 0) {
    shard.wait();
    settle();
  }
  streams.stop_accepting();
  log.tell_left_out(true);
  log.flush();
  // Whoever waits for a disk that hangs waits for ever, and so would everybody who is connected.
  const Time delay = std::max(disks.health()[0].oldest, first_drive_delay);
  if (std::chrono::nanoseconds(delay) >= hung_disk) end_at_once("", exit_code);
  if (exit_code == 0) close_drives();
  return exit_code;
}

void Loop::Impl::settle() {
  watchdog->beat();
  shard.take_turn();
  if (const Tenure tenure = node.tenure(); tenure != inspector.tenure()) inspector.set_tenure(tenure);
  if (!node.fatal().empty()) {
    mark.note_error();
    shard.perform();  // the log says why
    if (options.node.security.node != 0 && exit_code != exit_gave_up)
      log.warning(
          "this node takes its id from its certificate: to rejoin as a new node, renew the certificate with --new-id "
          "(see `dog security issue --help`), and then start it with an empty data directory");
    exit_code = exit_gave_up;
    return;
  }
  if (node.stopped() && exit_code < 0) {
    if (has_stopped_cleanly(node.status(steady_now()))) mark.note_clean_stop();
    log.info("stopped");
    exit_code = 0;
  }
}

// --- Other shards

void Loop::Impl::start_workers() {
  for (std::size_t index = 1; index < inboxes.size(); ++index) {
    const bool serves_vdis = index < pools.size();
    workers.try_emplace(static_cast<ShardIndex>(index), options, static_cast<ShardIndex>(index),
                        serves_vdis ? pools[index] : pool, inboxes, log,
                        serves_vdis ? drives.take_access(cache_file.disk) : std::nullopt);
  }
}

void Loop::Impl::on_store_order(const LoopOrder& order) {
  if (auto access = drives.take_access(order.disk)) workers.at(order.loop).give(order.disk, std::move(*access));
}

// --- Disks

void Loop::Impl::close_drives() {
  if (watchdog) watchdog->beat();
  for (auto& [index, thread] : workers) thread.begin_stop();
  drive_hangs |= !drives.close_all();
  for (auto& [index, thread] : workers) drive_hangs |= !thread.stop();
}

void Loop::Impl::perform(Effects& performing) {
  if (told_level != node.log_level()) log.set_level(told_level.emplace(node.log_level()));
  if (node.state().secure != told_secure) tell_trust();
  if (const auto& wanted = options.disk.tree_wanted; wanted && *wanted != node.state().tree)
    *wanted = node.state().tree;
  for (const Effects::Attach& wanted : performing.attach) drives.plug(wanted);
  for (const std::uint8_t number : performing.detach) drives.close(number);
  if (datagrams) {
    for (const StreamId id : performing.keys) datagrams->add_key(id);
    for (const StreamId id : performing.ended_keys) datagrams->end_key(id);
  }
  for (const Effects::Dial& dial : performing.dial)
    if (!dial.datagrams)
      streams.dial(dial.stream, dial.to, dial.secure);
    else if (datagrams)
      datagrams->dial(dial.stream, dial.to, dial.key);
  if (datagrams) {
    for (const StreamId id : performing.output) datagrams->note_output(id);
    for (const StreamId id : performing.close) datagrams->note_close(id);
    for (const StreamId id : performing.resume) datagrams->note_resume(id);
  }
}

void Loop::Impl::watch_disks() {
  std::map<std::uint8_t, Time> delays;
  worker_syncs = {};
  for (auto& [index, thread] : workers)
    for (const auto& [number, health] : thread.look()) {
      delays[number] = std::max(delays[number], health.oldest);
      worker_syncs += health.syncs;
    }
  first_drive_delay = delays[0];
  drives.watch(delays);
}

void Loop::Impl::watch_space() {
  node.set_wall_clock(steady_now(), wall_clock_now());
  watch_disks();
  log.tell_left_out();
  watch_joining();
  watch_keys();
  tell_manager();
  if (options.watch) options.watch(node);
  space_timer.expires_after(space_interval);
  space_timer.async_wait([this](boost::system::error_code error) {
    if (!error) watch_space();
  });
}

// Whoever changes a key, a root or what is revoked copies files; no node is restarted for that.
void Loop::Impl::watch_keys() {
  if (key_watch.reload()) {
    log.info("the keys have changed and were reloaded");
    options.keys = key_watch.keys();
    streams.use_keys(options.keys);
    for (auto& [index, thread] : workers) thread.use_keys(options.keys);
    tell_trust();
  }
  const auto finding = key_watch.check(std::time(nullptr), inspector.http_certificate().get());
  node.set_key_findings(finding ? std::vector{*finding} : std::vector<std::string>());
}

void Loop::Impl::tell_trust() {
  told_secure = node.state().secure;
  inspector.set_trust({options.keys, node.takes_plain(), told_secure});
}

// A seed that takes connections and says nothing looks like one that is busy.
void Loop::Impl::watch_joining() {
  if (options.node.seeds.empty() || stopping) return;
  if (--joining_told_in > 0) return;
  joining_told_in = joining_repeat;
  if (node.status(steady_now()).member) return;
  std::string seeds;
  for (const Endpoint& seed : options.node.seeds)
    if (seed != options.node.address) seeds += (seeds.empty() ? "" : ", ") + to_string(seed);
  log.warning(seeds.empty() ? "this node has not joined a cluster yet, and its only seed is itself"
                            : fmt::format("this node has not joined a cluster yet; its seeds are {}", seeds));
}

void Loop::Impl::tell_manager() {
  if (!manager.listens()) return;
  manager.alive();
  const NodeStatus status = node.status(steady_now());
  if (!status.open || stopping) return;
  manager.ready(status.trouble.empty() ? "serving" : "not serving: " + status.trouble);
}

void Loop::Impl::answer(const Inspector::Answer& answer) {
  NodeMetrics metrics = node.metrics(steady_now());
  metrics.payload_limit = options.memory;
  metrics.disk_syncs += worker_syncs;
  for (const auto& [number, health] : disks.health()) metrics.disk_syncs += health.syncs;
  if (datagrams) {
    const datagram::Counters c = datagrams->counters();
    metrics.datagrams = {c.sent, c.received, c.lost, c.damaged + c.strange};
  }
  answer(std::move(metrics));
}

void Loop::Impl::watch_signals() {
  signals.async_wait([this](boost::system::error_code error, int signal) {
    if (error) return;
    if (stopping) {
      log.warning("stopping immediately: received a second signal");
      exit_code = 1;
      return;
    }
    stopping = true;
    log.info(fmt::format("received {}", signal == SIGTERM ? "SIGTERM" : "SIGINT"));
    manager.stopping();
    node.stop(steady_now(), effects);
    stop_timer.expires_after(stop_timeout);
    stop_timer.async_wait([this](boost::system::error_code timer_error) {
      if (timer_error) return;
      log.error("stopping immediately: the clean shutdown timed out");
      exit_code = 1;
    });
    watch_signals();
  });
}

void Loop::Impl::watch_harmless_signals() {
  harmless_signals.async_wait([this](boost::system::error_code error, int signal) {
    if (error) return;
    if (signal == SIGHUP)
      log.on_sighup();
    else
      log.info(fmt::format("received {}, which is ignored", signal == SIGUSR1 ? "SIGUSR1" : "SIGUSR2"));
    watch_harmless_signals();
  });
}

void ignore_harmless_signals() {
  for (const int signal : {SIGHUP, SIGUSR1, SIGUSR2}) std::signal(signal, SIG_IGN);
}

Loop::Loop(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

// The signal sets give the signals back to the system, which would end the process while it cleans up.
Loop::~Loop() {
  impl_.reset();
  ignore_harmless_signals();
}

std::expected<std::unique_ptr<Loop>, std::string> Loop::create(LoopOptions options, Log log) {
  auto impl = std::make_unique<Impl>(std::move(options), std::move(log));
  if (auto opened = impl->open(); !opened) return std::unexpected(std::move(opened.error()));
  return std::make_unique<Loop>(std::move(impl));
}

int Loop::run() { return impl_->run(); }

bool Loop::has_hung_drive() const { return impl_->drive_hangs; }

}  // namespace sd::runtime
