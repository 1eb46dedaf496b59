#include "core/control/log_copy.hpp"

#include <tuple>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/compat/commands.hpp"
#include "core/control/identity.hpp"

namespace sd::control {
namespace copy_format {

constexpr std::uint32_t magic = 0x31435348;
constexpr std::size_t prefix_bytes = 12;

std::size_t padded(std::size_t bytes) {
  return (bytes + limits::block_size - 1) / limits::block_size * limits::block_size;
}

void put_ids(Writer& out, const std::vector<std::uint64_t>& ids) {
  out.u32(static_cast<std::uint32_t>(ids.size()));
  for (const std::uint64_t id : ids) out.u64(id);
}

std::vector<std::uint64_t> get_ids(Reader& in, std::size_t most) {
  std::vector<std::uint64_t> ids(in.count(most));
  for (std::uint64_t& id : ids) id = in.u64();
  return ids;
}

void put_header(Writer& out, const CopyHeader& header) {
  for (const std::uint64_t field :
       {header.index, header.term, header.group, header.cluster, header.serial, header.storage.incarnation})
    out.u64(field);
  put_ids(out, header.voters);
  out.boolean(header.storage.has_lost_writes);
  out.boolean(header.storage.is_on_drives);
  put_ids(out, header.storage.drives);
}

CopyHeader get_header(Reader& in) {
  CopyHeader header;
  for (std::uint64_t* field :
       {&header.index, &header.term, &header.group, &header.cluster, &header.serial, &header.storage.incarnation})
    *field = in.u64();
  header.voters = get_ids(in, limits::max_members);
  header.storage.has_lost_writes = in.boolean();
  header.storage.is_on_drives = in.boolean();
  header.storage.drives = get_ids(in, max_disk_records);
  return header;
}

// False if the body does not continue the copy, which is then unchanged.
bool add_segment(std::optional<LogCopy>& copy, std::string_view body) {
  Reader in(body);
  LogCopy next;
  next.header = get_header(in);
  if (!copy) {
    next.snapshot_index = in.u64();
    next.snapshot = in.string(body.size());
  }
  while (in.remaining() > 0 && !in.failed()) next.entries.push_back(in.string(body.size()));
  if (in.failed() || (copy ? copy->header.index : next.snapshot_index) + next.entries.size() != next.header.index)
    return false;
  if (!copy) {
    copy = std::move(next);
    return true;
  }
  copy->header = std::move(next.header);
  std::ranges::move(next.entries, std::back_inserter(copy->entries));
  return true;
}

}  // namespace copy_format

bool CopyHeader::is_newer_than(const CopyHeader& other) const {
  const auto age = [](const CopyHeader& each) {
    return std::tuple(each.index, starts_of(each.storage.incarnation), each.serial);
  };
  return age(*this) > age(other);
}

std::string encode_segment(const CopyHeader& header, const raft::Raft& log, std::uint64_t after) {
  std::string bytes(copy_format::prefix_bytes, '\0');
  Writer out(bytes);
  copy_format::put_header(out, header);
  if (after == 0) {
    after = log.snapshot_index();
    out.u64(after);
    out.string(log.snapshot_data());
  }
  for (std::uint64_t index = after + 1; index <= header.index; ++index) {
    const raft::Entry& entry = log.entry(index);
    out.string(entry.kind == raft::Entry::Kind::command ? std::string_view(entry.data) : std::string_view());
  }
  const std::size_t length = bytes.size() - copy_format::prefix_bytes;
  std::string prefix;
  for (const std::uint32_t field : {copy_format::magic, static_cast<std::uint32_t>(length),
                                    crc32c(bytes.data() + copy_format::prefix_bytes, length)})
    Writer(prefix).u32(field);
  bytes.replace(0, prefix.size(), prefix);
  bytes.resize(copy_format::padded(bytes.size()));
  return bytes;
}

std::optional<LogCopy> LogCopy::decode(std::string_view bytes) {
  std::optional<LogCopy> copy;
  while (true) {
    Reader in(bytes);
    const bool has_magic = in.u32() == copy_format::magic;
    const std::uint32_t length = in.u32();
    const std::uint32_t crc = in.u32();
    if (!has_magic || in.failed() || length > in.remaining()) return copy;
    const std::string_view body = bytes.substr(copy_format::prefix_bytes, length);
    if (crc32c(body.data(), body.size()) != crc || !copy_format::add_segment(copy, body)) return copy;
    bytes.remove_prefix(std::min(bytes.size(), copy_format::padded(copy_format::prefix_bytes + length)));
  }
}

std::optional<cluster::State> LogCopy::replay(const Levels& can) const {
  std::optional<cluster::State> state = snapshot_index == 0 ? cluster::State{} : cluster::State::decode(snapshot, can);
  if (!state || state->applied != snapshot_index) return {};
  for (std::uint64_t index = snapshot_index; const std::string& entry : entries) {
    ++index;
    if (entry.empty())
      state->skip(index);
    else if (const auto command = compat::decode_command(entry, can.newest))
      state->apply(index, *command);
    else
      return {};
  }
  return state;
}

}  // namespace sd::control
