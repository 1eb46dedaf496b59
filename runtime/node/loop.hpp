// The event loop of a node: its buffers, its disks, its streams and its timer, all on the thread that calls `run`. With
// `loops` above 1 it starts the threads of the other shards (worker_thread.hpp).
#pragma once
#include <sys/types.h>

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/node/node.hpp"
#include "runtime/net/packet_port.hpp"
#include "runtime/node/disk_driver.hpp"
#include "runtime/node/drive.hpp"
#include "runtime/node/drive_records.hpp"
#include "runtime/node/inspector.hpp"
#include "runtime/os/log.hpp"
#include "runtime/secure/keys.hpp"
#include "runtime/vhost/vhost_options.hpp"

namespace sd::runtime {

struct LoopOptions {
  NodeOptions node;
  std::uint16_t loops = 1;  // 1 to 256; decides node.shards and node.store_loops
  std::uint64_t random_seed = 0;
  std::size_t memory = 1u << 30;  // of payload, all in all
  Time poll = 0;                  // the longest look for work before the loop sleeps (polling.hpp)
  DiskDriverOptions disk;
  std::string cache_directory;  // if node.cache_in_file
  DriveOptions drives;
  // Of the node's further disks, by FileId::disk; those that could not be opened are in node.disks only.
  std::vector<std::pair<std::uint8_t, Drive>> further_disks;
  std::vector<DriveRecord> drive_records;     // with the paths at which they were found
  std::vector<std::string> unresolved_seeds;  // sentences; they are logged
  Endpoint client;                            // where to listen; the peer port is one above
  bool listen_peers = true;
  std::shared_ptr<PacketPort> data_port;  // of node.data_address; null: there is no data plane
  VhostOptions vhost;
  std::optional<Endpoint> nbd;
  std::string nbd_socket;                    // path of a Unix socket; empty: none
  mode_t nbd_socket_mode = 0600;             // who may connect: whoever may write to it
  std::optional<gid_t> nbd_socket_group;     // none: the group of the process
  secure::KeyPaths key_paths;                // files that are looked at again and again ...
  std::shared_ptr<const secure::Keys> keys;  // ... and what was in them; null: the node has none
  // Called once, when everything listens: other services of this process begin then.
  std::function<void(const Log&, const Inspector&)> started;
  // Called about once a second, on the loop's thread. It must not block.
  std::function<void(Node&)> watch;
};

inline constexpr int exit_gave_up = 3;

// SIGHUP, SIGUSR1 and SIGUSR2 do nothing from here on, until there is a Loop, which answers them.
void ignore_harmless_signals();

class Loop {
 public:
  // Listens on every port. The error is a sentence for the user.
  static std::expected<std::unique_ptr<Loop>, std::string> create(LoopOptions options, Log log);
  ~Loop();

  // Runs the node until SIGTERM or SIGINT has stopped it (0), it was told a second time or the stop took too long (1),
  // or it gave up (exit_gave_up: its disk failed or its files are damaged; the log says which). Unless it is 0
  // operations may still be in flight and destruction may wait for them: leave the process at once.
  //
  // SIGHUP opens the log file anew; SIGUSR1 and SIGUSR2 leave a line in it.
  // Throws std::system_error if a thread cannot be started; leave the process then too.
  int run();
  // After `run` has returned 0: all drives are closed but this one. Leave the process without destroying the loop.
  bool has_hung_drive() const;

  struct Impl;
  explicit Loop(std::unique_ptr<Impl> impl);

 private:
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::runtime
