#include "core/raft/raft_log.hpp"

#include <algorithm>
#include <cstring>
#include <optional>

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/rejoin_advice.hpp"
#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::raft {
namespace {

// The magic number of a frame says which copy it is.
enum class Copy : std::uint64_t {
  only = 0x3130474f4c444853ull,    // "SHDLOG01"
  first = 0x4132474f4c444853ull,   // "SHDLOG2A"
  second = 0x4232474f4c444853ull,  // "SHDLOG2B"
};
constexpr unsigned max_unreadable_pages = 8;
constexpr std::size_t page = limits::block_size;
constexpr std::size_t header_size = 8 + 8 + 8 + 4 + 4 + 4;
constexpr std::uint32_t read_size = 1u << 20;
constexpr std::size_t max_frame = 1u << 30;  // a snapshot and the entries behind it
// a file may grow by this much, or to twice its first frame, before it is rewritten
constexpr std::uint64_t rewrite_slack = 16u << 20;
constexpr Time retry_interval = seconds(1);  // between attempts to write to a full disk
static_assert(header_size <= limits::sector_size, "a header must not be torn");
static_assert(max_frame > 2 * max_snapshot);

enum class Record : std::uint8_t { group = 1, hard_state, entry, truncate, snapshot, owner, given_up };

constexpr std::uint64_t round_up(std::uint64_t n) { return (n + page - 1) / page * page; }

struct Header {
  Copy copy = Copy::only;
  std::uint64_t file_number = 0;
  std::uint64_t sequence = 0;
  std::uint32_t size = 0;  // of the body
  std::uint32_t body_crc = 0;

  std::uint64_t copy_size() const { return round_up(header_size + size); }
};

void put_header(const Header& h, std::string& out) {
  Writer w(out);
  w.u64(static_cast<std::uint64_t>(h.copy));
  w.u64(h.file_number);
  w.u64(h.sequence);
  w.u32(h.size);
  w.u32(h.body_crc);
  w.u32(crc32c(out.data(), out.size()));
}

std::optional<Header> header_at(std::string_view bytes, std::size_t at) {
  if (bytes.size() < at + header_size) return std::nullopt;
  Reader r(bytes.substr(at, header_size));
  Header h;
  h.copy = static_cast<Copy>(r.u64());
  if (h.copy != Copy::only && h.copy != Copy::first && h.copy != Copy::second) return std::nullopt;
  h.file_number = r.u64();
  h.sequence = r.u64();
  h.size = r.u32();
  h.body_crc = r.u32();
  if (r.u32() != crc32c(bytes.data() + at, header_size - 4) || h.size > max_frame) return std::nullopt;
  return h;
}

bool is_whole(std::string_view bytes, std::size_t at) {
  const auto header = header_at(bytes, at);
  if (!header) return false;
  const std::string_view body = bytes.substr(at + header_size, header->size);
  return body.size() == header->size && crc32c(body.data(), body.size()) == header->body_crc;
}

// Where the frame that begins at `frame` has a whole copy; `frame` if nowhere. Its first header may be what is damaged.
std::size_t whole_copy(std::string_view bytes, std::size_t frame) {
  if (is_whole(bytes, frame)) return frame;
  for (std::size_t at = frame + page; at < bytes.size(); at += page)
    if (const auto h = header_at(bytes, at); h && h->copy == Copy::second && frame + h->copy_size() == at)
      return is_whole(bytes, at) ? at : frame;
  return frame;
}

// Whether a lost write can be the reason that [at, at + size) is bad: some sector of it is still as it was before,
// zeros or absent.
bool has_lost_sector(std::string_view bytes, std::size_t at, std::size_t size) {
  for (std::size_t s = at; s < at + size; s += limits::sector_size) {
    if (s >= bytes.size() || is_zero(bytes.substr(s, std::min<std::size_t>(limits::sector_size, at + size - s))))
      return true;
  }
  return false;
}

bool apply(std::string_view body, StoredState& state) {
  Reader in(body);
  while (in.remaining() > 0) {
    switch (static_cast<Record>(in.u8())) {
      case Record::owner: state.owner = in.u64(); break;
      case Record::given_up: state.given_up = in.u64(); break;
      case Record::group: state.group = in.u64(); break;
      case Record::hard_state:
        state.term = in.u64();
        state.vote = in.u64();
        break;
      case Record::entry: {
        Entry e;
        e.term = in.u64();
        e.index = in.u64();
        const auto kind = in.u8();
        if (kind > static_cast<std::uint8_t>(Entry::Kind::config)) return false;
        e.kind = static_cast<Entry::Kind>(kind);
        e.data = in.string(max_entry_data);
        if (in.failed() || e.index != state.snapshot.index + state.entries.size() + 1) return false;
        if (e.kind == Entry::Kind::config && !config_from(e.data)) return false;
        state.entries.push_back(std::move(e));
        break;
      }
      case Record::truncate: {
        const Index from = in.u64();
        if (in.failed() || from <= state.snapshot.index || from > state.snapshot.index + state.entries.size())
          return false;
        state.entries.resize(from - state.snapshot.index - 1);
        break;
      }
      case Record::snapshot: {
        state.snapshot.index = in.u64();
        state.snapshot.term = in.u64();
        auto config = decode_config(in);
        state.snapshot.data = in.string(max_snapshot);
        if (!config) return false;
        state.snapshot.config = std::move(*config);
        state.entries.clear();
        break;
      }
      default: return false;
    }
    if (in.failed()) return false;
  }
  return true;
}

void put_entry(const Entry& e, std::string& out) {
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(Record::entry));
  w.u64(e.term);
  w.u64(e.index);
  w.u8(static_cast<std::uint8_t>(e.kind));
  w.string(e.data);
}

void put_owner(NodeId owner, std::string& out) {
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(Record::owner));
  w.u64(owner);
}

void put_group(std::uint64_t group, std::string& out) {
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(Record::group));
  w.u64(group);
}

void put_hard_state(Term term, NodeId vote, std::string& out) {
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(Record::hard_state));
  w.u64(term);
  w.u64(vote);
}

FileId file_id(std::size_t id) { return {FileKind::raft, 0, id}; }

}  // namespace

// What one file holds.
struct RaftLog::Parsed {
  bool complete = false;  // the first frame is good: the state counts
  bool damaged = false;   // beyond what a lost write explains
  bool numbered = false;
  bool two_copies = false, lacks_a_copy = false;
  std::uint64_t number = 0;
  StoredState state;
  std::uint64_t frames = 0;
  std::uint64_t end = 0;
  std::uint64_t first_frame = 0;

  explicit Parsed(std::string_view bytes) {
    while (end < bytes.size()) {
      const std::size_t copy = whole_copy(bytes, end);
      const auto header = header_at(bytes, copy);
      const bool expected = header && header->sequence == frames && (frames == 0 || header->file_number == number);
      if (!expected) {
        damaged = !is_zero(bytes.substr(end, limits::sector_size));
        break;
      }
      number = header->file_number;
      numbered = true;
      if (!is_whole(bytes, copy)) {
        damaged = !has_lost_sector(bytes, end, header_size + header->size);
        break;
      }
      if (!apply(bytes.substr(copy + header_size, header->size), state)) {
        damaged = true;
        break;
      }
      two_copies = header->copy != Copy::only;
      lacks_a_copy = lacks_a_copy || !two_copies || copy != end || !is_whole(bytes, end + header->copy_size());
      end += header->copy_size() * (two_copies ? 2 : 1);
      if (frames++ == 0) first_frame = end;
    }
    complete = frames > 0;
    // A frame is written only after the one before was synced: a later one proves that this one was whole.
    for (std::uint64_t at = end + page; at < bytes.size() && !damaged; at += page) {
      const auto header = header_at(bytes, at);
      damaged = header && (!numbered || header->file_number == number) && header->sequence > frames;
    }
  }
};

void RaftLog::fail(std::string reason) {
  phase_ = Phase::failed;
  reason_ = std::move(reason);
  stage_ = Stage::idle;
  frame_ = {};
  pending_.clear();
  rewrite_.clear();
  retry_at_ = never;
}

void RaftLog::open(std::vector<DiskOp>& ops) {
  SD_ASSERT(phase_ == Phase::closed, "a log is opened once");
  phase_ = Phase::reading;
  for (std::size_t i = 0; i < 2; ++i) {
    read_tag_[i] = new_tag();
    ops.push_back(sync_and_evict(file_id(i), read_tag_[i]));
    if (SD_BUG(cached_log)) ops.back().uncached = false;
  }
}

std::uint32_t RaftLog::next_read_size(std::size_t file) const {
  return bytes_[file].size() < by_pages_until_[file] ? page : read_size;
}

void RaftLog::read_more(std::size_t file, std::vector<DiskOp>& ops) {
  read_tag_[file] = new_tag();
  ops.push_back({.kind = DiskOp::Kind::read,
                 .file = file_id(file),
                 .tag = read_tag_[file],
                 .offset = bytes_[file].size(),
                 .length = next_read_size(file),
                 .slices = {}});
}

void RaftLog::on_read(std::size_t file, DiskDone&& done, std::vector<DiskOp>& ops) {
  read_tag_[file] = 0;
  if (done.kind == DiskOp::Kind::sync && done.status == Status::ok) return read_more(file, ops);
  if (done.kind == DiskOp::Kind::sync && done.status != Status::not_found)
    return fail("raft log: the drive failed while the log was opened");
  const std::uint32_t asked = next_read_size(file);
  if (done.status == Status::ok) {
    exists_[file] = true;
    bytes_[file].append(done.data.text());
    if (done.data.size() == asked) {
      if (bytes_[file].size() > 4 * max_frame) return fail("raft log: file too large");
      return read_more(file, ops);
    }
  } else if (done.status != Status::not_found) {
    if (asked > page) {
      by_pages_until_[file] = bytes_[file].size() + asked;
    } else if (++unreadable_pages_ <= max_unreadable_pages) {
      bytes_[file].append(page, '\xff');  // zeros would pass for a torn write
    } else {
      return fail("raft log: the drive failed to read file " + std::to_string(file));
    }
    return read_more(file, ops);
  }
  if (read_tag_[0] == 0 && read_tag_[1] == 0) choose(ops);
}

namespace {
std::string shortened(Index acknowledged) {
  return "raft log: entries that this node had acknowledged are lost, up to entry " + std::to_string(acknowledged) +
         ", and possibly a vote. Unless the data directory was emptied, the drive loses synced writes: check or "
         "replace it" +
         rejoin_advice();
}
}  // namespace

std::string RaftLog::of_another_node(NodeId owner) const {
  return "raft log: it belongs to " + (owner == 0 ? "no node" : "node " + id_text(owner)) + ", and this is node " +
         id_text(owner_) +
         ". The `raft` directory and the file `node` come from different nodes: put back the pair that belongs "
         "together" +
         rejoin_advice();
}

void RaftLog::choose(std::vector<DiskOp>& ops) {
  std::array<Parsed, 2> files{Parsed(bytes_[0]), Parsed(bytes_[1])};
  std::optional<std::size_t> best;
  for (std::size_t i = 0; i < 2; ++i) {
    if (files[i].complete && (!best || files[i].number > files[*best].number)) best = i;
  }
  for (std::size_t i = 0; i < 2; ++i) {
    // A damaged file matters if it may be newer than the one that would be used.
    const bool may_be_newer = !best || i == *best || !files[i].numbered || files[i].number > files[*best].number;
    if (files[i].damaged && may_be_newer)
      return fail("raft log: file " + std::to_string(i) + " is damaged at byte " + std::to_string(files[i].end));
  }
  if (!best) {
    for (const Parsed& f : files) {
      if (f.numbered && f.number > 1) return fail("raft log: only an incomplete file is left");
    }
  }

  if (best && files[*best].state.owner != owner_) return fail(of_another_node(files[*best].state.owner));
  if (best && files[*best].state.given_up != 0) return fail(shortened(files[*best].state.given_up));

  phase_ = Phase::cleaning;
  const auto clean = [this](DiskOp::Kind kind, std::size_t file, std::uint64_t offset = 0) {
    cleaning_.push_back({.kind = kind, .file = file_id(file), .tag = 0, .offset = offset, .length = 0, .slices = {}});
  };
  for (std::size_t i = 0; i < 2; ++i) {
    if (best && i == *best) {
      Parsed& f = files[i];
      if (bytes_[i].size() > f.end) {
        clean(DiskOp::Kind::truncate, i, f.end);
        clean(DiskOp::Kind::sync, i);
      }
      // Its directory entry may not be durable yet, and must be before the other file goes.
      clean(DiskOp::Kind::sync_directory, i);
      has_file_ = true;
      file_ = static_cast<std::uint8_t>(i);
      file_number_ = f.number;
      sequence_ = f.frames;
      two_copies_ = f.two_copies;
      lacks_a_copy_ = f.lacks_a_copy;
      end_ = f.end;
      first_frame_ = f.first_frame;
      state_ = std::move(f.state);
    }
  }
  for (std::size_t i = 0; i < 2; ++i) {
    if (!exists_[i] || (best && i == *best)) continue;
    clean(DiskOp::Kind::remove, i);
    clean(DiskOp::Kind::sync_directory, i);
  }
  for (auto& b : bytes_) std::string().swap(b);
  clean_next(ops);
}

void RaftLog::clean_next(std::vector<DiskOp>& ops) {
  if (cleaning_.empty()) {
    phase_ = Phase::running;
    return;
  }
  cleaning_.front().tag = stage_tag_ = new_tag();
  ops.push_back(std::move(cleaning_.front()));
  cleaning_.pop_front();
}

StoredState RaftLog::take() { return std::exchange(state_, {}); }

std::uint64_t RaftLog::durable() const { return SD_BUG(raft_skip_persist) ? last_ticket_ : durable_; }

void RaftLog::record(std::string_view bytes) {
  if (phase_ == Phase::failed) return;
  if (!has_file_ && last_ticket_ == 0) put_owner(owner_, pending_);
  if (pending_ticket_ == 0) pending_ticket_ = ++last_ticket_;
  pending_.append(bytes);
}

void RaftLog::set_group(std::uint64_t group) {
  std::string bytes;
  put_group(group, bytes);
  record(bytes);
}

void RaftLog::set_hard_state(Term term, NodeId vote) {
  std::string bytes;
  put_hard_state(term, vote, bytes);
  record(bytes);
}

void RaftLog::append(const Entry& entry) {
  if (phase_ == Phase::failed) return;
  record({});
  put_entry(entry, pending_);
}

void RaftLog::truncate(Index from) {
  std::string bytes;
  Writer w(bytes);
  w.u8(static_cast<std::uint8_t>(Record::truncate));
  w.u64(from);
  record(bytes);
}

void RaftLog::rewrite(std::uint64_t group, Term term, NodeId vote, const Snapshot& snapshot,
                      const std::deque<Entry>& entries) {
  if (phase_ == Phase::failed) return;
  rewrite_.clear();
  put_owner(owner_, rewrite_);
  put_group(group, rewrite_);
  put_hard_state(term, vote, rewrite_);
  if (snapshot.index > 0) {
    Writer w(rewrite_);
    w.u8(static_cast<std::uint8_t>(Record::snapshot));
    w.u64(snapshot.index);
    w.u64(snapshot.term);
    encode(snapshot.config, w);
    w.string(snapshot.data);
  }
  for (const Entry& e : entries) put_entry(e, rewrite_);
  rewrite_ticket_ = ++last_ticket_;
  lacks_a_copy_ = false;
  pending_.clear();
  pending_ticket_ = 0;
}

void RaftLog::give_up(Index acknowledged) {
  if (phase_ != Phase::running || gives_up()) return;
  std::string bytes;
  Writer w(bytes);
  w.u8(static_cast<std::uint8_t>(Record::given_up));
  w.u64(acknowledged);
  record(bytes);
  given_up_ = acknowledged;
  if (retry_at_ != never) fail(shortened(given_up_));
}

bool RaftLog::wants_rewrite() const {
  return has_file_ && rewrite_ticket_ == 0 && !new_file_ &&
         ((two_copies_ && lacks_a_copy_) || end_ > std::max(2 * first_frame_, first_frame_ + rewrite_slack));
}

void RaftLog::submit(std::vector<DiskOp>& ops) {
  if (phase_ != Phase::running || stage_ != Stage::idle) return;
  if (rewrite_ticket_ != 0) {
    if (cleanup_tag_ != 0) return;
    frame_ticket_ = std::exchange(rewrite_ticket_, 0);
    const std::string body = std::exchange(rewrite_, {});
    start(body, true, ops);
  } else if (pending_ticket_ != 0) {
    frame_ticket_ = std::exchange(pending_ticket_, 0);
    start(pending_, !has_file_, ops);
    pending_.clear();
  }
}

void RaftLog::start(std::string_view body, bool new_file, std::vector<DiskOp>& ops) {
  SD_ASSERT(body.size() <= max_frame, "a frame of the raft log is within its limit");
  new_file_ = new_file;
  Header h{.file_number = new_file ? file_number_ + 1 : file_number_,
           .sequence = new_file ? 0 : sequence_,
           .size = static_cast<std::uint32_t>(body.size()),
           .body_crc = crc32c(body.data(), body.size())};
  const std::size_t size = h.copy_size();
  frame_ = pool_.zeros(two_copies_ ? 2 * size : size);
  lacks_a_copy_ = lacks_a_copy_ || !two_copies_;
  for (std::size_t at = 0; at < frame_.size(); at += size) {
    if (two_copies_) h.copy = at == 0 ? Copy::first : Copy::second;
    std::string header;
    put_header(h, header);
    std::memcpy(frame_.mutable_data() + at, header.data(), header.size());
    std::memcpy(frame_.mutable_data() + at + header.size(), body.data(), body.size());
  }
  write_frame(ops);
}

void RaftLog::write_frame(std::vector<DiskOp>& ops) {
  stage_ = Stage::writing;
  stage_tag_ = new_tag();
  const std::size_t file = new_file_ ? (has_file_ ? 1u - file_ : 0u) : file_;
  ops.push_back({.kind = DiskOp::Kind::write,
                 .file = file_id(file),
                 .tag = stage_tag_,
                 .offset = new_file_ ? 0 : end_,
                 .length = static_cast<std::uint32_t>(frame_.size()),
                 .slices = {frame_}});
}

void RaftLog::on_disk(Time now, DiskDone&& done, std::vector<DiskOp>& ops) {
  if (phase_ == Phase::reading) {
    for (std::size_t i = 0; i < 2; ++i) {
      if (read_tag_[i] != 0 && done.tag == read_tag_[i]) return on_read(i, std::move(done), ops);
    }
  } else if (phase_ == Phase::cleaning && done.tag == stage_tag_) {
    stage_tag_ = 0;
    if (done.status != Status::ok && done.status != Status::not_found)
      return fail("raft log: the drive failed while the log was opened");
    clean_next(ops);
  } else if (phase_ == Phase::running) {
    if (stage_ != Stage::idle && done.tag == stage_tag_)
      on_stage(now, done, ops);
    else if (cleanup_tag_ != 0 && done.tag == cleanup_tag_)
      on_cleanup(done, ops);
  }
}

void RaftLog::on_stage(Time now, const DiskDone& done, std::vector<DiskOp>& ops) {
  stage_tag_ = 0;
  lacks_space_ = done.status == Status::no_space;
  if (lacks_space_) {
    if (gives_up()) return fail(shortened(given_up_));
    // Nothing was promised: the same bytes are written to the same place once there is room.
    retry_at_ = now + retry_interval;
    return;
  }
  // After a failed sync nobody knows what the disk holds, so a second try would prove nothing.
  if (done.status != Status::ok) return fail("raft log: the drive failed to write");
  const FileId file = file_id(new_file_ ? (has_file_ ? 1u - file_ : 0u) : file_);
  const auto next = [&](Stage stage, DiskOp::Kind kind) {
    stage_ = stage;
    stage_tag_ = new_tag();
    ops.push_back({.kind = kind, .file = file, .tag = stage_tag_, .offset = 0, .length = 0, .slices = {}});
  };
  switch (stage_) {
    case Stage::writing: return next(Stage::syncing, DiskOp::Kind::sync);
    case Stage::syncing:
      if (new_file_ && !SD_BUG(log_before_entry)) return next(Stage::syncing_directory, DiskOp::Kind::sync_directory);
      return frame_durable(ops);
    case Stage::syncing_directory: return frame_durable(ops);
    case Stage::idle: return;
  }
}

void RaftLog::frame_durable(std::vector<DiskOp>& ops) {
  stage_ = Stage::idle;
  durable_ = frame_ticket_;
  if (new_file_) {
    if (has_file_) {
      cleanup_tag_ = new_tag();
      ops.push_back({.kind = DiskOp::Kind::remove,
                     .file = file_id(file_),
                     .tag = cleanup_tag_,
                     .offset = 0,
                     .length = 0,
                     .slices = {}});
      file_ = static_cast<std::uint8_t>(1 - file_);
    }
    has_file_ = true;
    ++file_number_;
    sequence_ = 0;
    end_ = 0;
    first_frame_ = frame_.size();
    new_file_ = false;
  }
  ++sequence_;
  end_ += frame_.size();
  frame_ = {};
  if (gives_up() && pending_ticket_ == 0) return fail(shortened(given_up_));
  submit(ops);
}

void RaftLog::on_cleanup(const DiskDone& done, std::vector<DiskOp>& ops) {
  cleanup_tag_ = 0;
  // A file that stayed would be written over next, and its old frames taken for damage.
  if (done.status != Status::ok) return fail("raft log: the drive failed to remove the old file");
  if (done.kind == DiskOp::Kind::remove) {
    cleanup_tag_ = new_tag();
    ops.push_back({.kind = DiskOp::Kind::sync_directory,
                   .file = file_id(0),
                   .tag = cleanup_tag_,
                   .offset = 0,
                   .length = 0,
                   .slices = {}});
    return;
  }
  submit(ops);
}

void RaftLog::tick(Time now, std::vector<DiskOp>& ops) {
  if (phase_ != Phase::running || now < retry_at_) return;
  retry_at_ = never;
  write_frame(ops);
}

}  // namespace sd::raft
