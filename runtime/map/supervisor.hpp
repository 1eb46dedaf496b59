// Decides when and where a mapped device reconnects. It does no I/O except through Cluster and Device.
//
// The kernel talks to a node directly. When it gets a new socket, it resends the requests that had no reply. Simply
// connecting again would be unsafe, so the kernel gets a socket only if:
//  - The old connection has left the holder's list in the cluster log. Until then its node may still apply an old write
//    on top of newer ones; afterwards the VDI's owner rejects such a write (core/cluster/holders.hpp).
//  - It leads to the same VDI, under whatever name.
//  - The lock was held without a gap. Otherwise another client may have changed what the host has cached.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "core/base/time.hpp"
#include "core/nbd/client.hpp"
#include "runtime/map/mapping.hpp"

namespace sd::map {

// What the cluster log says about a mapped VDI.
struct View {
  std::string vdi{};  // its current name; empty: it is gone
  std::uint64_t size = 0;
  std::uint64_t lock = 0;  // the log index since which it is locked, or the holder is registered; 0: it is not
  std::string holder{};
  std::vector<std::string> connections{};  // of `holder`
  std::vector<std::string> nodes{}, up{};  // client addresses, in order of preference
};

// The cluster, and at most one NBD connection to it. Calls block for a bounded time.
class Cluster {
 public:
  virtual ~Cluster() = default;
  virtual std::expected<View, std::string> view(const Mapping& mapping) = 0;
  virtual std::expected<nbd::ServedExport, std::string> connect(const std::string& endpoint,
                                                                const Mapping& mapping) = 0;
  virtual bool is_full(const std::string& node, const Mapping& mapping) = 0;
  virtual bool connected() const = 0;
  virtual int socket() const = 0;
  virtual void drop() = 0;        // breaks the connection, also for the kernel; the lock stays
  virtual void disconnect() = 0;  // in order, which releases the lock; not for a socket that the kernel has
};

class Device {
 public:
  virtual ~Device() = default;
  virtual bool exists() const = 0;
  virtual bool idle() const = 0;
  // The kernel takes the socket if its own is dead, so an offer may be repeated. False while the kernel still uses the
  // socket of an earlier supervisor.
  virtual bool offer(int socket) = 0;
  // These two hold back new requests until those in flight have completed.
  virtual bool resize(std::uint64_t size, int socket) = 0;  // also resets the resend interval
  virtual void shorten_resend_interval() = 0;               // does not block
  virtual void disconnect() = 0;                            // fails all requests
};

// How often the kernel looks for requests that were sent on an earlier socket.
inline constexpr Time resend_interval = seconds(5);

struct ConnectError {
  std::string message;
  bool waiting = false;  // for an old connection to end; else every endpoint was tried
};
// Connects under the rules above, and records the connection and the lock in `mapping`.
std::expected<nbd::ServedExport, ConnectError> connect_mapping(Cluster& cluster, Mapping& mapping, const View& before);

// One attempt to release the lock of a device that is disconnected. Repeat it until it succeeds.
std::expected<void, std::string> release_lock(Cluster& cluster, Mapping mapping);

class Supervisor {
 public:
  Supervisor(Mapping& mapping, Cluster& cluster, Device& device)
      : mapping_(mapping), cluster_(cluster), device_(device), served_size_(mapping.size) {}

  // Call it repeatedly until the mapping has failed, and store the mapping after each call. A new connection is given
  // to the kernel only by the next call, so that a later supervisor knows every connection that had writes.
  void step(Time now);

 private:
  std::optional<std::string> reason_to_leave(const View& view) const;
  void adjust_device(Time now, const View& view);
  bool any_node_is_full(const View& view);
  void reconnect(const View& view);
  void leave(std::string why);
  void fail(std::string why);

  Mapping& mapping_;
  Cluster& cluster_;
  Device& device_;
  std::uint64_t served_size_;    // a connection keeps the size of its handshake
  bool own_socket_ = false;      // false: the kernel may have a socket that this process cannot watch
  Time taken_at_ = never;        // when the kernel got the current socket
  std::vector<std::string> up_;  // in the previous view
  std::string full_node_;        // the last one that was found full
  bool interval_shortened_ = false;
  int fatal_views_ = 0;  // in a row
};

}  // namespace sd::map
