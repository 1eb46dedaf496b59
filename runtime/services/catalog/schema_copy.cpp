#include "runtime/services/catalog/schema_copy.hpp"

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"

namespace sd::catalog {

namespace {
constexpr std::size_t max_schema_bytes = 64u << 10;
}

// The length and the checksum of the entries, then the entries.
std::vector<SchemaEntry> read_schema_copy(BlockDevice& device) {
  std::string bytes(max_schema_bytes, '\0');
  if (device.read(schema_offset, std::as_writable_bytes(std::span(bytes))) != Status::ok) return {};
  Reader head(bytes);
  const std::string_view body = std::string_view(bytes).substr(8, head.u32());
  if (head.u32() != crc32c(body.data(), body.size())) return {};
  Reader in(body);
  const auto text = [&] { return in.string(max_schema_bytes); };
  std::vector<SchemaEntry> entries;
  while (in.remaining() > 0 && !in.failed()) entries.push_back({text(), text(), in.u32(), text()});
  if (in.failed()) entries.clear();
  return entries;
}

void update_schema_copy(Database& db, BlockDevice& device) {
  std::string body, record;
  Writer out(body), head(record);
  for (auto row = db.query("SELECT type, name, rootpage, sql FROM sqlite_master"); row.next();) {
    out.string(row.text(0));
    out.string(row.text(1));
    out.u32(static_cast<PageNumber>(row.integer(2)));
    out.string(row.text(3));
  }
  head.u32(static_cast<std::uint32_t>(body.size()));
  head.u32(crc32c(body.data(), body.size()));
  record += body;
  record.resize(round_up(record.size(), block_size));
  const BlockDevice::Piece piece{schema_offset, std::as_bytes(std::span(record))};
  if (!db.failed() && record.size() <= max_schema_bytes) device.write_durably({&piece, 1});
  db.forgive();
}

}  // namespace sd::catalog
