// Writes the log of an extent store: the index of objects, their deltas, and which blocks they own.
//
// The log is a stream of items. Each is a v length and then, with v for a varint:
//
//   u8 0  key                                   the object is removed
//   u8 1  key, summary, deltas                  the deltas are added
//   u8 2  key, summary, base, deltas            the object is replaced
//   u8 3  v address, v blocks                   these blocks have no owner
//   u8 4  v address, v blocks                   these blocks are owned
//   u8 5  v group, (v frames, u16 bits)...      which blocks of a group are owned
//
//   key      u64 object, u8 strip
//   summary  version, u8 empty, v allocated blocks, v full runs (see Allocation), v blocks with an address
//   base     v blocks, a v address for each, and if there are any their u32 CRC-32C
//
// The tail is at the start of a complete sweep. An item may precede the sweep's item for its object or group, which
// then overrides it.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "core/store/extent/extent_area.hpp"
#include "core/store/object_cache.hpp"

namespace sd::store_detail {

enum class LogItem : std::uint8_t { removed, deltas, object, unowned, owned, group };

inline constexpr std::size_t log_checksum_at = limits::block_size - sizeof(std::uint32_t);
inline constexpr std::size_t log_block_payload = log_checksum_at - sizeof(std::uint16_t);
inline constexpr std::uint64_t log_io_blocks = 256;

class ExtentLog {
 public:
  ExtentLog(Context& context, ExtentArea& area, const ObjectCache& cache)
      : context_(context), area_(area), cache_(cache) {}

  // These limits keep the whole state within half of the log.
  std::uint64_t max_delta_bytes() const { return area_.root.log_blocks * log_block_payload / 8; }
  std::uint64_t max_objects() const;

  void add_removed(ObjectKey key);
  void add_deltas(ObjectKey key, const Entry& entry, std::string_view deltas);
  void add_object(ObjectKey key, const Entry& entry);
  void add(const extent::OwnerChange& change);
  // Ends a checkpoint's items: sweeps, appends the writes for both copies, and updates the root.
  void commit(std::vector<DiskOp>& writes);

  // The next commit writes the whole state, so that no older block is needed.
  void rewrite() { rewrite_ = true; }

 private:
  struct Sweep {
    std::uint64_t start = 0;  // its position in the log
    std::uint32_t crc = 0;    // of the block before
    std::uint64_t group = 0;
    ObjectKey key{};
  };
  void begin_item(LogItem kind);
  void begin_item(LogItem kind, ObjectKey key);
  void put_summary(const Entry& entry);
  void end_item(std::string_view rest = {});
  void add_group(std::uint64_t group);
  bool sweep(std::size_t until_bytes);
  std::uint64_t max_used_blocks() const;
  void write_blocks(std::vector<DiskOp>& writes);

  Context& context_;
  ExtentArea& area_;
  const ObjectCache& cache_;
  std::string item_, items_;
  std::optional<Sweep> sweep_;
  bool rewrite_ = false;
};

}  // namespace sd::store_detail
