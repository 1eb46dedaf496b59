#include "apps/legacy/store.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "apps/legacy/checksum.hpp"
#include "core/base/codec.hpp"

namespace sd::legacy {

namespace {

// Whether the record was made for an object in this state. If not, a damaged slot held the changes in between.
bool continues(const Record& record, const Metadata& metadata) {
  switch (record.kind) {
    case Record::Kind::chunk:
    case Record::Kind::lose: return metadata.incomplete;
    case Record::Kind::write:
    case Record::Kind::zero:
    case Record::Kind::begin_sync: return record.previous == metadata.version || record.version == metadata.version;
    default: return true;
  }
}

}  // namespace

Store::Store(std::filesystem::path directory, const std::filesystem::path& journal_directory)
    : directory_(std::move(directory)),
      journal_file_((journal_directory.empty() ? directory_ / "journal" : journal_directory) / "journal") {
  list("obj");
  list("meta");
  if (auto journal = scan_journal(journal_file_)) {
    journal_ = std::move(*journal);
    status_ = check_journal(!journal_directory.empty());
  } else if (journal_file_.exists()) {
    status_ = JournalStatus::damaged;
  }
  if (status_ == JournalStatus::foreign) journal_ = {};
  for (const auto& [object, records] : journal_.records) objects_.push_back(object);
  std::ranges::sort(objects_);
  objects_.erase(std::ranges::unique(objects_).begin(), objects_.end());
}

File Store::open(const char* folder, ObjectId object) const {
  return File(directory_ / folder / fmt::format("{:016x}", object));
}

// Adds the folder's objects to `objects_`.
void Store::list(const char* folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory_ / folder, error), end; at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    ObjectId object = 0;
    const char* last = name.data() + name.size();
    if (name.size() == 16 && std::from_chars(name.data(), last, object, 16).ptr == last) objects_.push_back(object);
  }
  if (error)
    throw Error(Error::Kind::system,
                fmt::format("cannot list {}: {}", (directory_ / folder).string(), error.message()));
  std::ranges::sort(objects_);
  objects_.erase(std::ranges::unique(objects_).begin(), objects_.end());
}

// A journal does not name its node, but each slot names the journal that was in use when the slot was written.
Store::JournalStatus Store::check_journal(bool is_external) const {
  std::optional<std::uint64_t> own, other;  // the newest generation that was written with this journal, and without
  bool damaged = journal_.damaged;
  for (const ObjectId object : objects_) {
    const auto slot = parse_metadata_file(open("meta", object).read(0, metadata_file_bytes), object);
    if (!slot) continue;
    const bool is_own = slot->journal_id == journal_.id;
    auto& newest = is_own ? own : other;
    newest = std::max(newest.value_or(0), slot->metadata.version.generation);
    damaged = damaged || (is_own && slot->last_batch >= journal_.next_batch);
  }
  if (is_external && other && !own) return JournalStatus::foreign;
  for (const auto& [object, records] : journal_.records)
    own = std::max(own.value_or(0), records.back().version.generation);
  if (other > own) return JournalStatus::foreign;
  return damaged ? JournalStatus::damaged : JournalStatus::intact;
}

std::span<const ObjectId> Store::objects(ObjectId first, ObjectId end) const {
  return {std::ranges::lower_bound(objects_, first), std::ranges::lower_bound(objects_, end)};
}

void Store::apply(ObjectId object, const Record& record, Copy& copy) const {
  using Kind = Record::Kind;
  if (record.creates || record.kind == Kind::remove) copy = {};
  Metadata& metadata = copy.metadata;
  std::size_t used = 0;  // blocks of the payload
  const auto set = [&](std::uint32_t block, bool allocated) {
    metadata.allocated[block] = allocated;
    copy.in_journal[block] = allocated ? record.payload + used * block_bytes : 0;
    if (allocated) metadata.crcs[block] = record.crcs[used++];
  };
  const auto in_mask = [&](std::uint32_t i) { return (record.mask >> i & 1) != 0; };
  switch (record.kind) {
    case Kind::write:
    case Kind::zero:
      if (!metadata.lost) metadata.version = record.version;
      for (std::uint32_t i = 0; i < record.count; ++i) set(record.first + i, record.kind == Kind::write);
      break;
    case Kind::repair: set(record.first, true); break;
    case Kind::begin_sync: metadata.incomplete = true; break;
    case Kind::chunk:
      for (std::uint32_t i = 0; i < chunk_blocks; ++i) set(record.first + i, in_mask(i));
      break;
    case Kind::lose: {
      const std::string payload = journal_file_.read(record.payload, block_bytes);
      Reader crcs(payload);
      for (std::uint32_t i = 0; i < chunk_blocks; ++i) {
        if (!in_mask(i)) continue;
        set(record.first + i, false);
        metadata.allocated[record.first + i] = true;
        metadata.crcs[record.first + i] = crcs.u32();
      }
      break;
    }
    case Kind::end_sync:
      if (const auto slot = parse_slot(journal_file_.read(record.payload, slot_bytes), object))
        metadata = slot->metadata;
      else
        metadata.lost = true;
      break;
    case Kind::remove: break;
  }
}

std::optional<Copy> Store::find(ObjectId object) const {
  if (!std::ranges::binary_search(objects_, object)) return {};
  const File file = open("meta", object);
  const auto slot = parse_metadata_file(file.read(0, metadata_file_bytes), object);
  const auto records = journal_.records.find(object);
  // Without a slot, the contents are known only if the journal has the object from its creation on.
  Copy copy;
  copy.metadata.lost = true;
  if (slot) copy.metadata = slot->metadata;
  if (records == journal_.records.end()) {
    copy.maybe_outdated = slot && slot->other_damaged;
    return copy;
  }
  bool exists = true;
  for (const Record& record : records->second) {
    if (slot && slot->journal_id == journal_.id && slot->last_batch >= record.batch) continue;
    if (!exists || !continues(record, copy.metadata)) copy.metadata.lost = true;
    apply(object, record, copy);
    exists = record.kind != Record::Kind::remove;
  }
  if (!exists) return {};
  return copy;
}

void Store::read(ObjectId object, const Copy& copy, const Metadata& expected, std::bitset<object_blocks>& wanted,
                 std::uint32_t first, std::span<char> out) const {
  const File file = open("obj", object);
  const auto end = static_cast<std::uint32_t>(first + out.size() / block_bytes);
  const auto place = [&](std::uint32_t block, std::size_t count) {
    return out.subspan(std::size_t{block - first} * block_bytes, count * block_bytes);
  };
  for (std::uint32_t block = first; block < end;) {
    if (!wanted[block]) {
      ++block;
      continue;
    }
    std::uint32_t next = block + 1;
    if (copy.in_journal[block] != 0) {
      journal_file_.read(copy.in_journal[block], place(block, 1));
    } else {
      while (next < end && wanted[next] && copy.in_journal[next] == 0) ++next;
      file.read(std::uint64_t{block} * block_bytes, place(block, next - block));
    }
    for (; block < next; ++block) {
      const std::span<char> bytes = place(block, 1);
      wanted[block] = checksum({bytes.data(), bytes.size()}) != expected.crcs[block];
      if (wanted[block]) std::ranges::fill(bytes, '\0');
    }
  }
}

}  // namespace sd::legacy
