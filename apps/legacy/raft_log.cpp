#include "apps/legacy/raft_log.hpp"

#include <algorithm>
#include <ranges>

#include "apps/legacy/checksum.hpp"
#include "core/base/codec.hpp"

namespace sd::legacy {

namespace {

constexpr std::uint64_t frame_magic = 0x3130474f4c444853, max_log_index = std::uint64_t{1} << 62;
constexpr std::size_t frame_header_bytes = 36, sector_bytes = 512;
constexpr std::size_t max_entry_bytes = 64u << 10, max_snapshot_bytes = 256u << 20, max_entries = 1u << 22;

enum class LogRecord : std::uint8_t { group = 1, vote, entry, truncate, snapshot };
enum class EntryKind : std::uint8_t { empty, command, configuration };

struct Frame {
  std::uint64_t file_number = 0, sequence = 0;
  std::uint32_t size = 0, crc = 0;  // of the body
};

std::optional<Frame> parse_frame(std::string_view bytes) {
  Reader in(bytes);
  if (in.u64() != frame_magic) return {};
  const Frame frame{in.u64(), in.u64(), in.u32(), in.u32()};
  if (in.u32() != checksum(bytes.substr(0, frame_header_bytes - 4)) || in.failed()) return {};
  return frame;
}

// An interrupted write leaves whole sectors that are zero or absent.
bool has_unwritten_sector(std::string_view bytes, std::size_t size) {
  for (std::size_t at = 0; at < size; at += sector_bytes)
    if (at >= bytes.size() || bytes.substr(at, std::min(sector_bytes, size - at)).find_first_not_of('\0') == bytes.npos)
      return true;
  return false;
}

std::vector<NodeId> parse_voters(Reader& in) {
  std::vector<NodeId> voters(in.count(max_nodes));
  for (NodeId& voter : voters) voter = in.u64();
  in.bytes(in.count(max_nodes) * sizeof(NodeId));  // learners
  if (voters.empty()) in.fail();
  return voters;
}

bool append_entry(Reader& in, RaftLog& log) {
  RaftLog::Entry entry;
  entry.term = in.u64();
  const std::uint64_t index = in.u64();
  const auto kind = static_cast<EntryKind>(in.u8());
  std::string data = in.string(max_entry_bytes);
  if (index != log.last_index() + 1 || kind > EntryKind::configuration || log.entries.size() == max_entries)
    return false;
  if (kind == EntryKind::configuration) {
    Reader configuration(data);
    entry.voters = parse_voters(configuration);
    if (!configuration.complete()) return false;
  } else if (kind == EntryKind::command) {
    entry.command = std::move(data);
  }
  log.entries.push_back(std::move(entry));
  return true;
}

bool apply_frame(std::string_view body, RaftLog& log) {
  Reader in(body);
  while (in.remaining() > 0 && !in.failed()) {
    switch (static_cast<LogRecord>(in.u8())) {
      case LogRecord::group: log.group = in.u64(); break;
      case LogRecord::vote: in.bytes(16); break;
      case LogRecord::entry:
        if (!append_entry(in, log)) return false;
        break;
      case LogRecord::truncate: {
        const std::uint64_t from = in.u64();
        if (from <= log.snapshot_index || from > log.last_index()) return false;
        log.entries.resize(from - log.snapshot_index - 1);
        break;
      }
      case LogRecord::snapshot:
        log.snapshot_index = in.u64();
        log.snapshot_term = in.u64();
        log.snapshot_voters = parse_voters(in);
        log.snapshot = in.string(max_snapshot_bytes);
        log.entries.clear();
        if (log.snapshot_index > max_log_index) return false;
        break;
      default: return false;
    }
  }
  return !in.failed();
}

struct LogFile {
  RaftLog log;
  std::optional<std::uint64_t> number;
  std::uint64_t frames = 0;  // valid ones
  bool damaged = false;
};

LogFile parse_log_file(std::string_view bytes) {
  LogFile file;
  const auto belongs = [&](const std::optional<Frame>& frame) {
    return frame && frame->file_number == file.number.value_or(frame->file_number);
  };
  std::size_t at = 0;
  while (at < bytes.size()) {
    const std::string_view rest = bytes.substr(at);
    const auto frame = parse_frame(rest);
    if (!frame || !belongs(frame) || frame->sequence != file.frames) {
      file.damaged = !has_unwritten_sector(rest, sector_bytes);
      break;
    }
    file.number = frame->file_number;
    const std::string_view body = rest.substr(frame_header_bytes, frame->size);
    const std::size_t size = frame_header_bytes + frame->size;
    const bool intact = body.size() == frame->size && checksum(body) == frame->crc;
    file.damaged = intact ? !apply_frame(body, file.log) : !has_unwritten_sector(rest, size);
    if (!intact || file.damaged) break;
    at += (size + block_bytes - 1) / block_bytes * block_bytes;
    ++file.frames;
  }
  // Each frame was synced before the next was written, so a later frame proves that the bad one is not a torn tail.
  for (at += block_bytes; at < bytes.size() && !file.damaged; at += block_bytes) {
    const auto frame = parse_frame(bytes.substr(at));
    file.damaged = frame && belongs(frame) && frame->sequence > file.frames;
  }
  return file;
}

}  // namespace

std::pair<std::uint64_t, std::uint64_t> RaftLog::position() const {
  return {entries.empty() ? snapshot_term : entries.back().term, last_index()};
}

bool RaftLog::holds(std::uint64_t index, std::uint64_t term) const {
  return index <= snapshot_index || (index <= last_index() && entries[index - snapshot_index - 1].term == term);
}

const std::vector<NodeId>& RaftLog::voters() const {
  for (const Entry& entry : std::views::reverse(entries))
    if (!entry.voters.empty()) return entry.voters;
  return snapshot_voters;
}

std::optional<RaftLog> parse_raft_log(const std::array<std::string_view, 2>& files) {
  std::array parsed{parse_log_file(files[0]), parse_log_file(files[1])};
  LogFile* newest = nullptr;
  for (LogFile& file : parsed)
    if (file.frames > 0 && (!newest || file.number > newest->number)) newest = &file;
  for (const LogFile& file : parsed) {
    const bool superseded = newest && file.number && file.number < newest->number;
    if ((file.damaged && !superseded) || (!newest && file.number > 1u)) return {};
  }
  return newest ? std::move(newest->log) : RaftLog{};
}

}  // namespace sd::legacy
