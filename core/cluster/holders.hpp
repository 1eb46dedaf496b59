// Named lock holders (NAME?exclusive=HOLDER), from holders_level on. See docs/locks.md.
//
// A lock that belongs to a connection cannot fence a client that reconnects: the new connection looks like a new
// client. So the client names itself, and the log records who holds each VDI and who has lost it.
//
// - The lock is taken by the holder's first connection or by a transfer. It ends only when the last connection
//   disconnects in order and the holder has no attachment (attachments.hpp), or when
//   an operator breaks or transfers it.
// - A holder whose lock was broken or transferred is fenced: it cannot attach until an operator readmits it.
// - Every attach and detach raises DiskLock::index. The VDI's owner then rejects writes that were forwarded earlier,
//   and gateways resend only those of open connections. A lost connection's write therefore cannot land after the
//   holder has reconnected and resent it.
#pragma once
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/cluster/registrations.hpp"

namespace sd::cluster {

inline constexpr std::size_t max_holder_connections = 256;  // to one VDI
// Fenced holders of one VDI, and of all together (below 20 MB). When a list is full, breaking a lock is refused:
// dropping an old entry would readmit that holder.
inline constexpr std::size_t max_fenced = 4096, max_fenced_in_all = 1u << 17;

inline constexpr std::string_view holder_name_rule =
    "a holder's name has 1 to 128 letters, digits and the characters . _ - : @ +";
bool valid_holder_name(std::string_view name);
inline bool may_attach_as(std::string_view name) { return valid_holder_name(name) || needs_registration(name); }

struct HolderConnection {
  NodeId node = 0;
  Incarnation incarnation = 0;
  std::uint64_t stream = 0;
  std::uint64_t registration = 0;  // Registration::id of its holder, or 0; no part of its identity
  friend bool operator==(const HolderConnection& a, const HolderConnection& b) {
    return a.node == b.node && a.incarnation == b.incarnation && a.stream == b.stream;
  }
  static void fields(auto& c, auto& f) { f(c.node, c.incarnation, c.stream); }
  static void tagged_fields(auto& c, auto& f) { f.at(4)(c.registration); }
};

struct HolderName {
  std::string text;
  friend bool operator==(const HolderName&, const HolderName&) = default;
  static void fields(auto& n, auto& f) { f.text(n.text, max_holder_name); }
};

// The holders of one VDI. While `current` is set, the VDI's DiskLock is held and names no node.
struct Holders {
  std::string current;                        // empty: no named holder has the lock
  std::vector<HolderConnection> connections;  // of `current`, at nodes that are up
  std::vector<HolderName> fenced;             // oldest first
  std::vector<Registration> registered = {};  // the first is `current`, and `connections` are those of all

  // Null if there is none.
  const Registration* registration(std::string_view holder) const {
    const auto at = std::ranges::find(registered, holder, &Registration::holder);
    return at == registered.end() ? nullptr : &*at;
  }
  const Registration* registration(std::uint64_t id) const {
    const auto at = std::ranges::find(registered, id, &Registration::id);
    return at == registered.end() ? nullptr : &*at;
  }
  bool has_lock(std::string_view name) const { return current == name || registration(name); }
  bool has(const HolderConnection& connection) const {
    return std::ranges::find(connections, connection) != connections.end();
  }
  bool is_fenced(std::string_view name) const {
    if (needs_registration(name)) return !registration(name);
    return std::ranges::find(fenced, name, &HolderName::text) != fenced.end();
  }
  static void fields(auto& h, auto& f) {
    f.text(h.current, max_holder_name);
    f.list(h.connections, max_holder_connections);
    f.list(h.fenced, max_fenced);
  }
  static void tagged_fields(auto& h, auto& f) { f.at(4).list(h.registered, max_registrations); }
};

// --- Commands. `vid` and `known_as` name the VDI as in State::disk.

// Adds a connection, and takes the lock if it is free. Fails with `locked` if somebody else holds it, `forbidden` if
// the holder is fenced, and `stale` unless DiskLock::index is still `seen`, so that a duplicate has no effect.
struct AttachHolder {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  std::string holder;
  HolderConnection connection;
  std::uint64_t seen = 0;
  static void fields(auto& c, auto& f) {
    f(c.vid, c.known_as);
    f.text(c.holder, max_holder_name);
    f(c.connection, c.seen);
  }
};
struct DetachHolder {
  enum class How : std::uint8_t {
    lost,     // the lock stays
    orderly,  // the lock ends if this was the last connection
    unused,   // the client left during the handshake: the lock ends only if this connection took it
  };
  Vid vid = 0;
  std::uint64_t known_as = 0;
  HolderConnection connection;
  How how = How::lost;
  static void fields(auto& c, auto& f) {
    f(c.vid, c.known_as, c.connection);
    f.choice(c.how, How::unused);
  }
};
// Gives the lock to `to`, readmitting it if it was fenced, and fences the previous holder. With `from`, that holder is
// fenced even if the lock is free, and the command fails with `locked` if somebody else holds the lock or has already
// replaced `from`. Of two HA managers that react to the same failure only one succeeds.
struct TransferLock {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  std::string to, from;
  static void fields(auto& c, auto& f) {
    f(c.vid, c.known_as);
    f.text(c.to, max_holder_name);
    f.text(c.from, max_holder_name);
  }
};
// Takes a name off the fenced list.
struct ReadmitHolder {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  std::string holder;
  static void fields(auto& c, auto& f) {
    f(c.vid, c.known_as);
    f.text(c.holder, max_holder_name);
  }
};
// The node of an unnamed lock, held since `index`, is stopping cleanly: see DiskLock::reserved.
struct ReserveLock {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  std::uint64_t index = 0;
  static void fields(auto& c, auto& f) { f(c.vid, c.known_as, c.index); }
};

}  // namespace sd::cluster
