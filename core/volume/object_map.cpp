#include "core/volume/object_map.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/fields.hpp"
#include "core/base/sim_bug.hpp"

namespace sd {

ObjectMap::Place ObjectMap::place_of_page(std::uint32_t page) {
  constexpr std::uint32_t pages_per_object = limits::index_entries_per_object / page_entries;
  return {page / pages_per_object, page % pages_per_object * limits::block_size};
}

ObjectMap::Place ObjectMap::place_of_entry(std::uint32_t index) {
  return {index / limits::index_entries_per_object,
          index % limits::index_entries_per_object * limits::index_entry_size};
}

bool ObjectMap::begin_load(std::uint32_t number) {
  Page& page = pages_[number];
  if (page.loaded || page.loading) return false;
  page.loading = true;
  return true;
}

bool ObjectMap::loaded(std::uint32_t page) const {
  const auto at = pages_.find(page);
  return at != pages_.end() && at->second.loaded;
}

bool ObjectMap::loading(std::uint32_t page) const {
  const auto at = pages_.find(page);
  return at != pages_.end() && at->second.loading;
}

bool ObjectMap::want(std::uint32_t page) { return pages_[page].loaded; }

std::vector<ObjectMap::Object> ObjectMap::entries_of(const Payload& block, Vid vid) {
  std::string bytes;
  for (const Slice& slice : block) bytes.append(slice.text());
  Reader reader(bytes);
  std::vector<Object> entries(page_entries);
  for (Object& entry : entries) entry = object_of(IndexEntry::decode(reader, vid), vid);
  return entries;
}

// An object that turns up for a doubted lost entry may share pieces.
ObjectMap::Object ObjectMap::object_of(const IndexEntry& entry, Vid vid) {
  Object object;
  switch (entry.kind) {
    case IndexEntry::Kind::none: break;
    case IndexEntry::Kind::tombstone: object = tombstone_of(vid); break;
    case IndexEntry::Kind::lost: object = {vid, entry.doubted ? ~Pieces{0} : 0, 0, 0, true}; break;
    case IndexEntry::Kind::own: object = {vid, entry.missing}; break;
    case IndexEntry::Kind::foreign: object = {vid % max_vid + 1, entry.missing}; break;
  }
  object.doubted = entry.doubted;
  object.awaited = entry.awaited;
  return object;
}

IndexEntry ObjectMap::entry_of(const Object& object, Vid vid) {
  using Kind = IndexEntry::Kind;
  if (object.owner == vid && !object.lost) return {Kind::own, object.missing, object.doubted};
  const Kind kind = object.lost ? Kind::lost : object.owner == 0 && object.base == vid ? Kind::tombstone : Kind::none;
  return {kind, 0, object.doubted, object.awaited};
}

std::string ObjectMap::encode_entry(const Object& object) {
  const Vid vid = object.owner != 0 ? object.owner : object.base != 0 ? object.base : max_vid;
  std::string bytes;
  Writer writer(bytes);
  entry_of(object, vid).encode(writer, vid);
  return bytes;
}

std::string ObjectMap::encode_answer(const std::vector<Object>& objects) {
  std::string bytes;
  Writer writer(bytes);
  for (FieldWriter f(writer, first_level); const Object& object : objects)
    f(object.owner, object.base, std::uint32_t{object.depth});
  return bytes;
}

std::vector<ObjectMap::Object> ObjectMap::decode_answer(const Payload& answer, std::size_t count) {
  std::string bytes;
  for (const Slice& slice : answer) bytes.append(slice.text());
  Reader reader(bytes);
  std::vector<Object> objects(count);
  for (Object& object : objects) {
    object.owner = reader.u32();
    object.base = reader.u32();
    object.depth = reader.u32();
  }
  return objects;
}

std::vector<Vid> ObjectMap::decode_owners(const Payload& answer) {
  std::vector<Vid> owners;
  for (const Object& object : decode_answer(answer, total_size(answer) / answer_size)) owners.push_back(object.owner);
  return owners;
}

ObjectMap::Waiters ObjectMap::on_loaded(std::uint32_t number, std::vector<Object> objects) {
  Page& page = pages_[number];
  page.loading = false;
  const auto written = std::exchange(page.written, {});
  if (std::exchange(page.outdated, false)) return {};
  page.owners.clear();
  page.lacks.clear();
  page.loaded = true;
  for (std::uint32_t i = 0; i < objects.size(); ++i)
    if (objects[i] != Object{}) set(page, i, objects[i]);
  for (const auto& [index, object] : written) set(page, index, object);
  return std::exchange(page.waiters, {});
}

ObjectMap::Waiters ObjectMap::on_failed(std::uint32_t page) {
  const auto at = pages_.find(page);
  if (at == pages_.end()) return {};
  Waiters waiters = std::move(at->second.waiters);
  pages_.erase(at);
  return waiters;
}

std::vector<std::uint32_t> ObjectMap::unknown_pages() const {
  std::vector<std::uint32_t> numbers;
  for (const auto& [number, page] : pages_)
    if (!page.loaded && !page.loading) numbers.push_back(number);
  return numbers;
}

void ObjectMap::wait(std::uint32_t page, std::uint64_t operation) {
  pages_[page].waiters.operations.push_back(operation);
}

void ObjectMap::wait_for_map(std::uint32_t page, std::uint64_t request) {
  pages_[page].waiters.requests.push_back(request);
}

std::vector<ObjectMap::Waiters> ObjectMap::take_waiters_of_loaded() {
  std::vector<Waiters> all;
  for (auto& [number, page] : pages_)
    if (page.loaded) all.push_back(std::exchange(page.waiters, {}));
  return all;
}

void ObjectMap::forget(std::uint32_t number) {
  const auto at = pages_.find(number);
  if (at == pages_.end()) return;
  at->second.loaded = false;
  at->second.outdated = at->second.loading && !SD_BUG(load_outlives_change);
}

void ObjectMap::trim(std::size_t most) {
  auto at = pages_.upper_bound(trimmed_to_);
  for (std::size_t looks = 0; looks < 64 && pages_.size() > most; ++looks) {
    if (at == pages_.end()) at = pages_.begin();
    trimmed_to_ = at->first;
    const Page& page = at->second;
    const auto written = writing_.lower_bound(at->first * page_entries);
    const bool busy = page.loading || !page.waiters.operations.empty() || !page.waiters.requests.empty() ||
                      (written != writing_.end() && page_of(written->first) == at->first);
    at = busy ? std::next(at) : pages_.erase(at);
  }
}

bool ObjectMap::empty(std::uint32_t page) const {
  const auto at = pages_.find(page);
  return at != pages_.end() && at->second.loaded && at->second.owners.empty();
}

ObjectMap::Object ObjectMap::object(std::uint32_t index) const {
  const auto at = pages_.find(page_of(index));
  if (at == pages_.end() || !at->second.loaded) return {};
  const Page& page = at->second;
  Object object;
  if (!page.owners.empty()) object.owner = page.owners[index % page_entries];
  if (!page.lacks.empty()) {
    const Lack& lack = page.lacks[index % page_entries];
    object.missing = lack.missing;
    object.base = lack.base;
    object.depth = lack.depth;
    object.lost = lack.lost;
    object.doubted = lack.doubted;
    object.awaited = lack.awaited;
  }
  return object;
}

void ObjectMap::mark_existing(std::uint32_t first, std::uint32_t count, std::byte* bits) const {
  const std::uint64_t end = std::uint64_t{first} + count;
  for (auto at = pages_.lower_bound(page_of(first)); at != pages_.end(); ++at) {
    const auto& [number, page] = *at;
    const std::uint64_t begin = std::uint64_t{number} * page_entries;
    if (begin >= end) break;
    if (!page.loaded) continue;
    for (auto i = std::max<std::uint64_t>(begin, first); i < std::min(end, begin + page.owners.size()); ++i)
      if (page.owners[i - begin] != 0) bits[(i - first) / 8] |= std::byte{1} << ((i - first) % 8);
  }
}

void ObjectMap::set(Page& page, std::uint32_t index, const Object& object) {
  if (page.loading) page.written.emplace_back(index, object);
  if (!page.loaded) return;
  if (object.owner != 0 && page.owners.empty()) page.owners.resize(page_entries);
  if (!page.owners.empty()) page.owners[index % page_entries] = object.owner;
  const bool lacks = object.missing != 0 || object.base != 0 || object.depth != 0 || object.lost || object.doubted;
  if (lacks && page.lacks.empty()) page.lacks.resize(page_entries);
  if (!page.lacks.empty())
    page.lacks[index % page_entries] = {object.missing, object.base,    object.depth,
                                        object.lost,    object.doubted, object.awaited};
}

bool ObjectMap::begin_write(std::uint32_t index, std::uint64_t operation) {
  const auto [at, first] = writing_.try_emplace(index);
  at->second.push_back(operation);
  return first;
}

std::vector<std::uint64_t> ObjectMap::on_written(std::uint32_t index, const Object& object) {
  const auto at = writing_.find(index);
  SD_ASSERT(at != writing_.end(), "only an entry that is being written can have been written");
  std::vector<std::uint64_t> waiting = std::move(at->second);
  writing_.erase(at);
  if (object.owner != 0) set(pages_[page_of(index)], index, object);
  return waiting;
}

}  // namespace sd
