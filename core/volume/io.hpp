// A client's request to a virtual disk, whichever front it came through.
#pragma once
#include <cstdint>

#include "core/base/ids.hpp"
#include "core/base/limits.hpp"
#include "core/base/payload.hpp"
#include "core/base/status.hpp"
#include "core/replication/attempt.hpp"

namespace sd {

inline constexpr std::uint32_t block_map_bytes = limits::blocks_per_object / 8;
inline constexpr std::uint32_t max_layer_objects = 4096;  // of one request of kind layers or adopt

struct IoRequest {
  enum class Kind : std::uint8_t {
    read,
    write,
    zero,   // trim and write-zeroes: the range reads as zeros afterwards, and whole blocks give their space back
    flush,  // every write acknowledged before survives loss of power
    // answer: one bit for each object of [offset, offset + length * object size), set if it may hold data; offset is
    // aligned
    map,
    // reads every copy of the same objects, or of the first of them, and repairs what is wrong; answer: CheckAnswer
    // (check.hpp)
    check,
    // of a write within one object: was it carried out? ok, not_found, or io_error if nobody can tell
    recall,
    // whose the same objects are as `map` asks for: ObjectMap::encode_answer
    owners,
    // the object at `offset` gets all that it still shares with an ancestor, so that this may go; what it holds stays
    // the same
    fill,
    // which blocks of the object at `offset` may hold data: a bit for each, in block_map_bytes
    blocks,
    // the Layer (layer.hpp) of each of the objects that `map` would ask for; with `fua`, what it reports is durable
    layers,
    // the same objects get their own copy of all that they share, or of the pieces and blocks of the Layer in `payload`
    adopt,
    // which pages of the entry's own index may name objects, of the index object that covers `offset`:
    // a bit for each, in block_map_bytes. From repairs_level on
    pages,
    // as `adopt` of the piece at `offset`. Blocks that the ancestors have lost come from the Substitute in `payload`.
    // From repairs_level on
    refill,
    // the ObjectLoss (object_loss.hpp) of each of the objects that `map` would ask for. From disasters_level on
    losses,
    // the object at `offset` is gone, and its entry in the index: of a snapshot, when nobody sees it any more; only its
    // owner asks for it
    drop,
    // likewise for a range within one object: its blocks are freed, and the index stays as it is
    punch,
    // only from a conversion: all blocks of the object at `offset` are lost from now on
    lose,
    // likewise: writes the row of an erasure code whose first block is at `offset`, without reading. `payload` has a
    // block for each data strip. The parity is written only if `row_strips` names them all
    put_row,
  };
  Kind kind{};
  Vid vid = 0;
  // cluster::Vdi::known_as of the disk: its number may be used again before the request is carried out, and the disk
  // may have another.
  std::uint64_t created_index = 0;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;      // bytes; of a map, check, owners, blocks, layers, adopt, pages or losses: objects
  std::uint16_t row_strips = 0;  // of a put_row: a bit for each data strip to write
  bool keep_allocated = false;   // of a zero: write zeros instead of giving space back
  // Of a client that has attached the disk exclusively: cluster::DiskLock::since of its lock, or the ID of its
  // registration; 0: of any other.
  std::uint64_t lock = 0;
  Origin origin;  // of a write, zero or recall
  // What had been applied of the log when an owner was first asked for this write; 0: it is for the first time.
  std::uint64_t first_index = 0;
  // The origin's gateway will retry no change of this VDI with a lower number. 0: it was made below retries_level.
  std::uint64_t watermark = 0;
  // See core/cluster/keepers.hpp. Of a change: the term in which its gateway keeps it; 0: none. Of a flush: the log
  // index of the recall that it is for.
  std::uint64_t keeper = 0;
  // cluster::write_position from before the client's writes, on any connection. 0: it depends on none.
  std::uint64_t writes_since = 0;
  replication::Attempt attempt = replication::Attempt::any;
  bool fua = false;  // durable before the reply. For `owners`: reply with nothing if the index object does not exist
  // The sender knows that the entry is a deleted snapshot, and is its child, is reclaiming space, or is looking for
  // changes. Others get not_found.
  bool of_heir = false;
  bool continues = false;  // a later piece of a request that its front has split: an IOPS limit does not count it
  bool on_credit = false;  // it passes the I/O limits, and its front pauses afterwards instead
  bool waits = false;      // for absent replicas, instead of failing
  bool replays = false;    // an acknowledged change, so it passes the VDI's lock
  Payload payload;         // of a write: `length` bytes

  bool is_change() const { return kind == Kind::write || kind == Kind::zero; }
  bool is_trim() const { return kind == Kind::zero && !keep_allocated; }
  // It changes, shows or flushes what clients have written.
  bool concerns_keeper() const {
    return is_change() || kind == Kind::read || kind == Kind::flush || kind == Kind::map || kind == Kind::blocks ||
           kind == Kind::owners;
  }
  bool overlaps(std::uint64_t begin, std::uint64_t end) const { return begin < offset + length && offset < end; }
};

struct IoDone {
  std::uint64_t ticket = 0;
  Status status = Status::ok;  // damaged: no acting replica has a good copy of a block. Clients get io_error
  Payload payload;
};

}  // namespace sd
