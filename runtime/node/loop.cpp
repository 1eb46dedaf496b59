#include "runtime/node/loop.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio.hpp>
#include <csignal>
#include <ctime>
#include <map>
#include <optional>
#include <utility>

#include "runtime/net/datagram_driver.hpp"
#include "runtime/node/boot_mark.hpp"
#include "runtime/node/cache_directory.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/node/extent_directory.hpp"
#include "runtime/node/file_system.hpp"
#include "runtime/node/watched_disk.hpp"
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

// One disk of the node, and its driver.
struct OpenDisk : WatchedDisk {
  OpenDisk(asio::io_context& io, std::unique_ptr<DiskDriver> d, std::string at,
           std::shared_ptr<DataDirectory> holds = {})
      : WatchedDisk(io, std::move(d)), path(std::move(at)), directory(std::move(holds)) {}
  ~OpenDisk() { driver.reset(); }  // before the directory is unlocked
  // Nothing if the drive is gone. An extent store counts its free space itself.
  std::optional<UsableSpace> space() const {
    if (!image) return usable_space(path);
    if (image->is_gone()) return std::nullopt;
    return UsableSpace{image->label().sizes.extent_bytes, image->label().sizes.extent_bytes};
  }
  std::string path;
  std::shared_ptr<DataDirectory> directory;  // of the first it is kept elsewhere
  std::shared_ptr<ExtentImage> image;
  std::uint64_t device_bytes = 0;  // that the label was last adjusted to
  Time grow_after = 0;
  bool short_of_inodes = false;                // as the log said last
  std::optional<DiskDriverOptions> for_store;  // until a worker takes it
  WorkerThread::Health of_store;               // as that worker told last
};

// Each file store of a data drive takes one of the loops for itself: see Disks::shard_for.
LoopOptions with_shards(LoopOptions options) {
  const auto file_stores =
      std::ranges::count_if(options.further_disks, [](const auto& each) { return !each.second.image; });
  const auto left = options.loops - (file_stores == 0 ? 0 : file_stores + 1);
  options.node.shards = static_cast<ShardIndex>(
      std::clamp<std::ptrdiff_t>(std::min<std::ptrdiff_t>(left, options.memory / shard_memory), 1, max_shards));
  options.node.store_loops = static_cast<std::uint8_t>(std::min(options.loops - 1, 128));
  return options;
}

// One for each shard that serves VDIs. They keep unused what a write-back returns: it is wanted again at once. One
// request of the largest size is taken beyond each share, and what it needs from other nodes must still fit.
std::deque<BufferPool> make_pools(const LoopOptions& options, HugePages& pages) {
  const std::size_t shards = options.node.shards;
  const std::size_t limit = std::max<std::size_t>(options.memory, shard_memory);
  std::deque<BufferPool> pools;
  while (pools.size() < shards) {
    pools.emplace_back((options.node.max_dirty_bytes + (32u << 20)) / shards, limit, block_source(pages));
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
  ~Impl() { inspector.close(); }
  NodeOptions node_options() {
    if (!options.vhost.directory.empty()) options.node.vhost_sockets = &guests;
    return options.node;
  }

  std::expected<void, std::string> open();
  int run();
  void settle();
  void perform(Effects& performing) override;
  void on_store_order(const LoopOrder& order) override;
  bool disks_pending() const override;
  void poll_disks(std::vector<DiskDone>& done, std::size_t budget) override;
  void send_datagrams() override {
    if (datagrams) datagrams->flush();
  }
  std::expected<void, std::string> open_disk(std::uint8_t number, Drive&& found, bool follows_cluster = true);
  std::expected<void, std::string> add_disk(std::uint8_t number, const DiskDriverOptions& driver,
                                            std::shared_ptr<DataDirectory> directory);
  std::expected<void, std::string> open_cache();
  WorkerThread& worker(ShardIndex index);
  void watch_disks();
  std::expected<void, std::string> plug(const Effects::Attach& wanted);
  void attach(const Effects::Attach& wanted);
  void detach(std::uint8_t number);
  void drop_retired();
  void watch_space();
  void watch_signals();
  void watch_harmless_signals();
  void follow_device_size(std::uint8_t number, OpenDisk& disk);
  void update_space();
  void watch_joining();
  void watch_keys();
  void tell_trust();
  void tell_manager();
  void answer(const Inspector::Answer& answer);

  LoopOptions options;
  Log log;
  HugePages huge_pages;
  // Connections that end with the loop leave their handlers, and with them their buffers, to `io`.
  std::deque<BufferPool> pools = make_pools(options, huge_pages);
  BufferPool& pool = pools.front();
  ShardInboxes inboxes = make_inboxes(options.node);
  asio::io_context io{BOOST_ASIO_CONCURRENCY_HINT_UNSAFE_IO};  // one thread runs it
  std::unique_ptr<Watchdog> watchdog;                          // until everything else is gone
  Reactor reactor{io, options.disk.engine != DiskEngineKind::threads};
  Effects effects;
  std::unique_ptr<CacheDirectory> cache;
  std::map<std::uint8_t, std::shared_ptr<OpenDisk>> disks;  // by FileId::disk
  std::vector<std::shared_ptr<OpenDisk>> retired;           // not used any more, and something is still under way
  VhostDriver guests{io, effects, options.vhost};
  Node node;
  StreamDriver streams;
  std::optional<DatagramDriver> datagrams;  // the data plane, if there is one
  ShardDriver shard{{*this, node, effects, reactor, streams, guests, inboxes, log}, 0, options.poll};
  std::map<ShardIndex, WorkerThread> workers;  // one that only runs stores starts with its first
  bool worker_hangs = false;
  asio::steady_timer space_timer{io}, stop_timer{io};
  asio::signal_set signals{io, SIGTERM, SIGINT}, harmless_signals{io, SIGHUP, SIGUSR1, SIGUSR2};
  bool stopping = false;
  std::optional<LogLine::Level> told_level;  // to the log
  bool told_secure = false;                  // to the inspector
  int joining_told_in = joining_patience;    // seconds
  int exit_code = -1;                        // -1: goes on
  bool after_error = false;                  // see BootMark
  secure::KeyWatch key_watch{"node " + to_string(options.node.address), options.key_paths, options.keys,
                             [this](const std::string& text) { log.warning(text); }};
  ServiceManager manager;
  Inspector inspector{[this](Inspector::Answer to) {
    asio::post(io, [this, to = std::move(to)] { answer(to); });
    reactor.wake();
  }};
};

std::expected<void, std::string> Loop::Impl::open() {
  const std::string journal =
      options.disk.journal_directory.empty() ? options.disk.directory + "/journal" : options.disk.journal_directory;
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
  options.disk.ring = reactor.ring();
  if (!options.drives.layout) options.disk.tree_wanted = std::make_shared<std::atomic<bool>>();
  if (auto ok = add_disk(0, options.disk, {}); !ok) return ok;
  if (auto ok = open_cache(); !ok) return ok;
  for (auto& [number, found] : options.further_disks)
    if (auto ok = open_disk(number, std::move(found)); !ok) return ok;
  // These drives have shared out the open files, so one that is plugged later gets only a few.
  options.disk.max_open_files = std::min(options.disk.max_open_files, DiskDriverOptions().max_open_files);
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
  log.debug(fmt::format("I/O engine: {}", disks.at(0)->driver->engine_name()));
  return {};
}

int Loop::Impl::run() {
  watchdog = make_shard_watchdog(options.node);
  for (ShardIndex index = 1; index < options.node.shards; ++index) {
    WorkerThread& started = worker(index);
    if (cache) started.give(cache_file.disk, {*disks.at(cache_file.disk)->for_store, nullptr});
  }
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
  const auto hangs = [](const std::shared_ptr<OpenDisk>& each) { return each->driver->oldest() >= hung_disk; };
  if (std::ranges::any_of(retired, hangs) || worker_hangs ||
      std::ranges::any_of(disks, [&](const auto& each) { return hangs(each.second); }))
    end_at_once("", exit_code);
  return exit_code;
}

void Loop::Impl::settle() {
  watchdog->beat();
  shard.take_turn();
  if (const Tenure tenure = node.tenure(); tenure != inspector.tenure()) inspector.set_tenure(tenure);
  if (!node.fatal().empty()) {
    remove_boot_mark(options.disk.directory);
    shard.perform();  // the log says why
    if (options.node.security.node != 0 && exit_code != exit_gave_up)
      log.warning(
          "this node takes its id from its certificate: to rejoin as a new node, renew the certificate with --new-id "
          "(see `dog security issue --help`), and then start it with an empty data directory");
    exit_code = exit_gave_up;
    return;
  }
  if (node.stopped() && exit_code < 0) {
    log.info("stopped");
    exit_code = 0;
    return;
  }
  for (const auto& [number, each] : disks) each->arm(shard);
}

// --- Other shards

WorkerThread& Loop::Impl::worker(ShardIndex index) {
  return workers.try_emplace(index, options, index, index < pools.size() ? pools[index] : pool, inboxes, log)
      .first->second;
}

void Loop::Impl::on_store_order(const LoopOrder& order) {
  const auto at = disks.find(order.disk);
  if (at == disks.end() || !at->second->for_store) return;
  OpenDisk& disk = *at->second;
  worker(order.loop).give(order.disk, {*std::exchange(disk.for_store, {}), disk.directory, after_error});
}

// --- Disks

void Loop::Impl::poll_disks(std::vector<DiskDone>& done, std::size_t budget) {
  for (const auto& [number, each] : disks) each->driver->poll(done, budget);
}

bool Loop::Impl::disks_pending() const {
  return std::ranges::any_of(disks, [](const auto& each) { return each.second->driver->pending(); });
}

std::expected<void, std::string> Loop::Impl::open_disk(std::uint8_t number, Drive&& found, bool follows_cluster) {
  DiskDriverOptions driver = options.disk;
  driver.directory = found.path();
  driver.journal_directory.clear();
  driver.image = std::move(found.image);
  if (!follows_cluster) driver.tree_wanted.reset();
  driver.key = std::move(found.key);
  if (auto ok = add_disk(number, driver, std::move(found.directory)); !ok) return ok;
  update_space();
  return {};
}

// Its label, and the cluster's log, stay with this loop. So a store in another one has a driver of its own.
std::expected<void, std::string> Loop::Impl::add_disk(std::uint8_t number, const DiskDriverOptions& driver,
                                                      std::shared_ptr<DataDirectory> directory) {
  auto made = DiskDriver::create(driver, pool, log);
  if (!made) return std::unexpected(std::move(made.error()));
  auto disk = std::make_shared<OpenDisk>(io, std::move(*made), driver.directory, std::move(directory));
  disk->for_store = driver;
  if (after_error) disk->driver->rescue_cached_pages();
  disk->image = driver.image;
  if (driver.image) node.use_extents(number, driver.image->label().sizes);
  disks[number] = std::move(disk);
  return {};
}

std::expected<void, std::string> Loop::Impl::open_cache() {
  if (!options.node.cache_in_file) return {};
  auto opened = CacheDirectory::open(options.cache_directory);
  if (!opened) return std::unexpected(std::move(opened.error()));
  cache = std::move(*opened);
  DiskDriverOptions driver = options.disk;
  driver.directory = options.cache_directory;
  driver.image.reset();
  driver.in_place = false;  // the node goes on when that disk hangs
  return add_disk(cache_file.disk, driver, {});
}

std::expected<void, std::string> Loop::Impl::plug(const Effects::Attach& wanted) {
  for (const auto& [number, each] : disks)
    if (std::string overlap = overlap_of(wanted.path, each->path); !overlap.empty()) return std::unexpected(overlap);
  // Made here it would be on another disk than is meant, if that one is not mounted.
  if (struct stat there{}; !names_device(wanted.path) && ::stat(wanted.path.c_str(), &there) != 0)
    return std::unexpected(wanted.path + " does not exist: mount the drive, and create the directory on it");
  const auto drive_options = plug_options(wanted.path, wanted.setup, options.drives);
  if (!drive_options) return std::unexpected(drive_options.error());
  auto found = open_data_drive(wanted.path, *drive_options, log);
  if (!found) return std::unexpected(std::move(found.error()));
  return open_disk(wanted.number, std::move(*found), !drive_options->layout);
}

void Loop::Impl::attach(const Effects::Attach& wanted) {
  const auto plugged = plug(wanted);
  node.on_attached(steady_now(), wanted.number, plugged ? "" : plugged.error(), effects);
}

void Loop::Impl::detach(std::uint8_t number) {
  const auto at = disks.find(number);
  if (at == disks.end()) return;
  retired.push_back(std::move(at->second));
  disks.erase(at);
  drop_retired();
}

void Loop::Impl::drop_retired() {
  std::erase_if(retired, [](const std::shared_ptr<OpenDisk>& each) {
    std::vector<DiskDone> dropped;
    each->driver->poll(dropped, 0);
    if (each->driver->in_flight() > 0) return false;
    each->event.close();
    // The node has refused a new drive, perhaps an empty mount point: give the space back.
    if (each->directory && each->image && !each->image->is_gone() && !has_identity(each->path) &&
        each->image->is_blank(FileKind::journal))
      (void)wipe_extent_directory(each->path);
    each->directory.reset();
    return true;
  });
}

void Loop::Impl::perform(Effects& performing) {
  if (told_level != node.log_level()) log.set_level(told_level.emplace(node.log_level()));
  if (node.state().secure != told_secure) tell_trust();
  if (const auto& wanted = options.disk.tree_wanted; wanted && *wanted != node.state().tree)
    *wanted = node.state().tree;
  for (DiskOp& op : performing.disk)
    if (const auto at = disks.find(op.file.disk); at != disks.end()) at->second->driver->start(std::move(op));
  for (const Effects::Attach& wanted : performing.attach) attach(wanted);
  for (const std::uint8_t number : performing.detach) detach(number);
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

// A file grows only at the start, because its new space must be allocated first.
void Loop::Impl::follow_device_size(std::uint8_t number, OpenDisk& disk) {
  const std::uint64_t size = disk.image->size();
  // The new label is written on this thread, which must not wait for a slow drive.
  const Time oldest = std::max(static_cast<Time>(disk.driver->oldest().count()), disk.of_store.oldest);
  if (disk.device_bytes == size || oldest > milliseconds(100) || steady_now() < disk.grow_after) return;
  if (const auto ok = take_new_space(*disk.image, log); !ok) {
    disk.grow_after = steady_now() + seconds(600);
    return log.warning(ok.error());
  }
  disk.device_bytes = size;
  node.use_extents(number, disk.image->label().sizes);
}

void Loop::Impl::update_space() {
  std::vector<std::uint8_t> dead;  // nobody may write there for hours, so nothing else would tell
  for (const auto& [number, each] : disks) {
    if (number == cache_file.disk) continue;
    if (each->image && each->image->is_device()) follow_device_size(number, *each);
    const auto space = each->space();
    if (!space || (each->directory && each->directory->was_replaced())) {
      if (number == 0 && each->image) log.error(each->image->path() + " was deleted, replaced or truncated");
      dead.push_back(number);
      continue;
    }
    node.set_store_name(number, layout_name(each->image ? StoreLayout::extent : layout_of(each->path)));
    node.set_space(space->free, space->total, number, space->free_inodes);
    const bool short_of_inodes =
        space->limited_by_inodes && space->free < std::max(space->total / 10, 2 * options.node.reserve_bytes);
    if (!std::exchange(each->short_of_inodes, short_of_inodes) && short_of_inodes)
      log.warning(fmt::format("the file system of {} is running out of inodes: there are enough for {} more objects",
                              each->path, space->free_inodes / inodes_per_object));
  }
  for (const std::uint8_t number : dead)
    if (number != 0 || options.disk.image)
      node.set_disk_delay(steady_now(), options.node.disk_patience, effects, number);
}

void Loop::Impl::watch_disks() {
  worker_hangs = false;
  for (auto& [index, thread] : workers) {
    for (const auto& [disk, health] : thread.look()) {
      worker_hangs = worker_hangs || std::chrono::nanoseconds(health.oldest) >= hung_disk;
      if (const auto at = disks.find(disk); at != disks.end()) at->second->of_store = health;
    }
  }
  for (const auto& [number, each] : disks) {
    const Time oldest = std::max(static_cast<Time>(each->driver->oldest().count()), each->of_store.oldest);
    if (number != cache_file.disk) node.set_disk_delay(steady_now(), oldest, effects, number);
  }
}

void Loop::Impl::watch_space() {
  node.set_wall_clock(steady_now(), wall_clock_now());
  update_space();
  watch_disks();
  drop_retired();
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
  for (const auto& [number, each] : disks) (metrics.disk_syncs += each->driver->syncs()) += each->of_store.syncs;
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
  const BootMark mark = boot_mark(options.disk.directory);
  options.node.boot ^= mark.number;
  auto impl = std::make_unique<Impl>(std::move(options), std::move(log));
  impl->after_error = mark.is_new;
  if (auto opened = impl->open(); !opened) return std::unexpected(std::move(opened.error()));
  return std::make_unique<Loop>(std::move(impl));
}

int Loop::run() { return impl_->run(); }

}  // namespace sd::runtime
