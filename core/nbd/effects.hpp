// What a session is told of an export, what it wants done, and the limits that it keeps.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/base/slice.hpp"
#include "core/nbd/protocol.hpp"

namespace sd::nbd {

struct ExportInfo {
  std::string name;  // canonical; told to clients that ask
  std::uint64_t size = 0;
  bool read_only = false;
  std::string description;
  std::uint64_t export_id = 0;  // the driver's own; comes back in every request
  bool multi_conn = true;       // the client may open more connections to it
  bool has_since = false;       // there is a snapshot of the tag that Effects::since named
  std::uint64_t identity = 0;   // stays with the VDI through renames and snapshots, and is never reused
  std::uint64_t position = 0;   // for a later connection to resume from; 0: there is none
};

struct Request {
  std::uint64_t id = 0;  // answer with reply, reply_parts or reply_extents, exactly once
  Command command = Command::read;
  std::uint64_t export_id = 0;
  std::uint64_t offset = 0;
  // at most max_nbd_payload for reads and writes, below 2^32 for a block_status; 0 for a flush only
  std::uint64_t length = 0;
  bool fua = false;      // durable before the reply; only with write, trim and write_zeroes
  bool no_hole = false;  // write_zeroes: keep the space allocated
  bool changes = false;  // block_status: also what has changed since the snapshot that was named
  bool depths = false;   // block_status: also which ancestor has the data
  Slice data;            // write: `length` bytes, starting on a 4 KB boundary in memory when that long
};

// A stretch of a read: bytes, or that many zeros when `data` is empty.
struct ReadPart {
  Slice data;
  std::uint32_t zeros = 0;
};

struct Effects {
  std::vector<Request> requests;           // in the order received; may be carried out in any order
  bool list_exports = false;               // answer with on_export_list ...
  bool list_goes_on = false;               // ... and the names after those given before
  std::optional<std::string> open_export;  // answer with on_export; the empty name means the default export
  // with open_export: on success requests follow (else only a description is wanted)
  bool will_serve = false;
  std::string since;  // with open_export: the tag of a snapshot with which the disk is to be compared; or nothing
  std::optional<std::uint64_t> opened;  // transmission has begun on this export_id, and lasts until the session ends
  bool close = false;                   // send what output() still holds, then close the stream
  bool start_tls = false;               // when output() is sent, TLS begins: say on_tls once it stands
  std::string close_reason;             // for the log
  bool misbehaved = false;              // with close: the client broke the protocol

  void clear() {
    requests.clear();
    list_exports = false;
    list_goes_on = false;
    open_export.reset();
    will_serve = false;
    since.clear();
    opened.reset();
    close = false;
    start_tls = false;
    close_reason.clear();
    misbehaved = false;
  }
};

struct SessionOptions {
  std::uint32_t max_in_flight_requests = 256;
  std::size_t max_in_flight_bytes = 64u << 20;
  std::uint32_t minimum_block = 512;     // told to, and demanded of, clients that ask for block sizes; others may use 1
  std::uint32_t preferred_block = 4096;  // a power of two, not below minimum_block and 512
  bool offers_tls = false, demands_tls = false;
};

}  // namespace sd::nbd
