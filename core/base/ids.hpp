// Names of things: nodes, virtual disks, objects, versions. Plain values, totally ordered, with no padding.
#pragma once
#include <array>
#include <bit>
#include <compare>
#include <cstdint>
#include <string>

namespace sd {

// A member's identity for life: drawn at random at its first start and kept in its data directory. 0 is nobody.
using NodeId = std::uint64_t;
// How logs and `dog` show it, and other random ids: sixteen hexadecimal digits; "-" for 0.
std::string id_text(std::uint64_t id);

using ShardIndex = std::uint8_t;              // within a node; shard 0 also runs the control plane
inline constexpr ShardIndex max_shards = 32;  // that serve VDIs

// A connection of one node, numbered by that node; 0 is none.
using StreamId = std::uint32_t;

// One incarnation of a node, from a start to the next: the upper half counts the starts, the lower half is drawn at
// random. A member that restarted may have lost what it had not flushed, so peers must tell its incarnations apart; and
// a disk that is brought back as it was some time ago gives the same count again. So two incarnations are the same one
// only if all of the number is equal, and which of two came later only the node's own list of its earlier incarnations
// can tell (see peer::Hello), not their order.
//
// The upper bits of the lower half are drawn by the machine when it starts: what a process has written survives its
// end, but not that of its machine.
using Incarnation = std::uint64_t;
constexpr Incarnation incarnation_of(std::uint64_t starts, std::uint64_t drawn) {
  return starts << 32 | (drawn & UINT32_MAX);
}
constexpr std::uint64_t starts_of(Incarnation incarnation) { return incarnation >> 32; }
constexpr std::uint32_t boot_bits = 12;
constexpr std::uint64_t drawn_since_boot(std::uint64_t random, std::uint64_t boot) {
  return (boot & ((1u << boot_bits) - 1)) << (32 - boot_bits) | (random & ((1u << (32 - boot_bits)) - 1));
}
// True of one in 4096 that are not.
constexpr bool of_one_boot(Incarnation a, Incarnation b) {
  return static_cast<std::uint32_t>(a) >> (32 - boot_bits) == static_cast<std::uint32_t>(b) >> (32 - boot_bits);
}

// A virtual disk's number, 24 bits; 0 is none.
using Vid = std::uint32_t;
inline constexpr Vid max_vid = 0xffffff;

// Number of a configuration of the data ring; grows by one for each change.
using Epoch = std::uint32_t;

// A 64-bit object name: bit 63 inode, 62 vmstate, 61 attribute, 60 index, 59 ledger, none of them data; bits 32-55 vid;
// bits 0-31 index. (The layout of the reference's code.)
struct Oid {
  std::uint64_t value = 0;

  static constexpr std::uint64_t inode_bit = 1ull << 63;
  static constexpr std::uint64_t vmstate_bit = 1ull << 62;
  static constexpr std::uint64_t attribute_bit = 1ull << 61;
  static constexpr std::uint64_t index_bit = 1ull << 60;
  static constexpr std::uint64_t ledger_bit = 1ull << 59;
  static constexpr std::uint64_t type_bits = inode_bit | vmstate_bit | attribute_bit | index_bit | ledger_bit;

  static constexpr Oid data(Vid vid, std::uint32_t index) { return {std::uint64_t{vid} << 32 | index}; }
  static constexpr Oid index_object(Vid vid, std::uint32_t index) {
    return {index_bit | std::uint64_t{vid} << 32 | index};
  }
  static constexpr Oid inode(Vid vid) { return {inode_bit | std::uint64_t{vid} << 32}; }

  constexpr Vid vid() const { return static_cast<Vid>(value >> 32) & max_vid; }
  constexpr std::uint32_t index() const { return static_cast<std::uint32_t>(value); }
  constexpr bool is_data() const { return (value & type_bits) == 0; }
  // The name under which a node keeps an outdated copy of this data or index object: core/base/loss_note.hpp.
  constexpr Oid remains() const { return {value | ledger_bit}; }
  constexpr bool is_remains() const { return (value & ledger_bit) != 0; }
  constexpr Oid original() const { return {value & ~ledger_bit}; }
  // Local objects belong to one drive, and to no VDI. They sort last: core/node/log_copy_writer.hpp.
  static constexpr std::uint32_t log_copy_parts = 256;
  static constexpr Oid log_copy(std::uint32_t number, std::uint32_t part) {
    return {inode_bit | vmstate_bit | (std::uint64_t{number} * log_copy_parts + part)};
  }
  constexpr bool is_local() const { return value >= log_copy(0, 0).value; }
  constexpr std::uint32_t log_copy_number() const {
    return static_cast<std::uint32_t>((value - log_copy(0, 0).value) / log_copy_parts);
  }

  friend constexpr auto operator<=>(Oid, Oid) = default;
};

// Sixteen lowercase hexadecimal digits, as object files are named.
std::string to_string(Oid oid);

// What one member holds of an object: strip 0 is a whole copy; the strips of an erasure-coded object count from 1.
struct ObjectKey {
  constexpr ObjectKey() = default;
  constexpr ObjectKey(Oid object, std::uint8_t number = 0) : oid(object), strip(number) {}
  // A node keeps remains of several versions, which have multiples of this added to the strip's number.
  static constexpr std::uint8_t strips_per_version = 32, max_earlier_versions = 3;
  Oid oid;
  std::uint8_t strip = 0;
  friend constexpr auto operator<=>(const ObjectKey&, const ObjectKey&) = default;
};

// As above; of a strip with `_` and its number, two hexadecimal digits.
std::string to_string(ObjectKey key);

// Where an object's history stands. `generation` names the period in which the write was made: the index, in the
// cluster log, of the command that gave the VDI its owner or that last changed the epoch, whichever is later; below it,
// in the low 16 bits, the owner's round, which grows when it has to ask the members again within that period. Inside
// one generation every member's state is a prefix of one history, and a later one is higher. `sequence` counts the
// object's writes over all generations. {0, 0} is the version of an object that was never written.
struct Version {
  std::uint64_t generation = 0;
  std::uint64_t sequence = 0;

  static constexpr unsigned round_bits = 16;
  static constexpr std::uint64_t generation_of(std::uint64_t log_index, std::uint32_t round) {
    return log_index << round_bits | round;
  }
  constexpr std::uint64_t log_index() const { return generation >> round_bits; }
  constexpr std::uint32_t round() const { return static_cast<std::uint32_t>(generation & ((1u << round_bits) - 1)); }
  // Of a copy that is excluded from the writes of this generation. Writes are numbered from 1.
  constexpr bool is_marker() const { return generation != 0 && sequence == 0; }

  friend constexpr auto operator<=>(const Version&, const Version&) = default;
};

// A client's write, named by the gateway that took it in and by that gateway's count (which never repeats, over
// restarts too). It names the same write at every owner that is asked to carry it out. {0, 0}: nobody would ever ask
// again.
struct Origin {
  NodeId gateway = 0;
  std::uint64_t number = 0;
  friend constexpr auto operator<=>(const Origin&, const Origin&) = default;
};

// An IP address (IPv4 in the last four bytes of a v4-mapped address, ::ffff:a.b.c.d) and a TCP port.
struct Endpoint {
  std::array<std::uint8_t, 16> address{};
  std::uint16_t port = 0;

  static Endpoint v4(std::uint8_t a, std::uint8_t b, std::uint8_t c, std::uint8_t d, std::uint16_t port);
  bool is_v4() const;
  friend constexpr bool operator==(const Endpoint&, const Endpoint&) = default;
  // By the bytes of the address, then by the port. Every message is looked up by it, so it calls no memcmp.
  friend constexpr std::strong_ordering operator<=>(const Endpoint& a, const Endpoint& b) {
    using Halves = std::array<std::uint64_t, 2>;
    const auto x = std::bit_cast<Halves>(a.address), y = std::bit_cast<Halves>(b.address);
    const std::size_t half = x[0] == y[0];
    if (x[half] == y[half]) return a.port <=> b.port;
    return std::endian::native == std::endian::big ? x[half] <=> y[half]
                                                   : std::byteswap(x[half]) <=> std::byteswap(y[half]);
  }
};

// "10.0.0.1:7000" or "[fe80::1]:7000", in the one form that RFC 5952 gives each address.
std::string to_string(const Endpoint& endpoint);
std::string address_text(const Endpoint& endpoint);  // without brackets and port

// FNV-1a, 64 bits (http://www.isthe.com/chongo/tech/comp/fnv/).
std::uint64_t fnv1a(const void* bytes, std::size_t size, std::uint64_t basis = 0xcbf29ce484222325ull);

// The vid at which the search for a free number starts for a VDI of this name: FNV-1a of the name, cut to 24 bits,
// never 0.
Vid first_vid_for(const std::string& name);

}  // namespace sd
