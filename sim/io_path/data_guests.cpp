#include "sim/io_path/data_guests.hpp"

#include "core/base/limits.hpp"
#include "core/base/payload.hpp"
#include "core/volume/check.hpp"

namespace sd::sim {

using limits::sector_size;

namespace {

constexpr std::uint32_t object_sectors = limits::object_size / sector_size;
constexpr std::uint32_t sectors_per_chunk = limits::chunk_size / sector_size;

std::string_view name_of(IoRequest::Kind kind) {
  constexpr std::string_view names[] = {"read", "write", "zero", "flush", "map", "check"};
  return names[static_cast<std::size_t>(kind)];
}

}  // namespace

DataGuests::DataGuests(Vid vid, std::uint64_t seed, std::vector<std::uint32_t> objects, std::uint64_t disk_objects,
                       bool ends, bool wide, const Excuses& excuses, BufferPool& pool)
    : vid_(vid),
      random_(seed),
      objects_(std::move(objects)),
      disk_objects_(disk_objects),
      ends_(ends),
      wide_(wide),
      excuses_(excuses),
      pool_(pool),
      model_(vid, disk_objects * object_sectors) {}

// The first blocks, one of another chunk, the last one.
std::vector<DataGuests::Area> DataGuests::areas_of(std::uint32_t object) const {
  const std::uint64_t start = std::uint64_t{object} * object_sectors;
  std::vector<Area> areas{{start, 16}, {start + sectors_per_chunk, 8}};
  if (wide_) {
    areas.push_back({start + sectors_per_chunk / 2, 16});
    areas.push_back({start + 3 * sectors_per_chunk - 8, sectors_per_chunk + 16});
  }
  if (ends_) areas.push_back({start + object_sectors - 8, 8});
  return areas;
}

std::vector<std::pair<std::uint32_t, std::uint32_t>> DataGuests::used_ranges() const {
  std::vector<std::pair<std::uint32_t, std::uint32_t>> ranges;
  for (const Area& area : areas_of(0)) ranges.emplace_back(area.first * sector_size, area.count * sector_size);
  return ranges;
}

// Part of an area, or of the last block of an object and the first of the next.
DataGuests::Area DataGuests::some_area() {
  // One area more often than others, so that requests meet.
  const bool hot = random_.below(2) == 0;
  const std::uint32_t object = hot ? objects_.front() : objects_[random_.below(objects_.size())];
  const auto areas = areas_of(object);
  Area area = hot ? areas.front() : areas[random_.below(areas.size())];
  if (ends_ && random_.below(4) == 0 && object + 1 < disk_objects_) area = {areas.back().first, 16};
  if (random_.below(3) != 0) {
    const auto skip = static_cast<std::uint32_t>(random_.below(area.count));
    area.first += skip;
    area.count = 1 + static_cast<std::uint32_t>(random_.below(area.count - skip));
  }
  return area;
}

DataGuests::Asked DataGuests::ask(NodeId gateway) {
  const auto what = random_.below(100);
  const bool fua = random_.below(6) == 0;
  if (what < 35) return begin(gateway, IoRequest::Kind::write, some_area(), fua);
  if (what < 45) return begin(gateway, IoRequest::Kind::zero, some_area(), fua);
  if (what < 82) return begin(gateway, IoRequest::Kind::read, some_area(), false);
  if (what < 91) return ask_flush(gateway);
  if (what < 99) return begin_map(gateway);
  return begin_check(gateway);
}

DataGuests::Asked DataGuests::ask_flush(NodeId gateway) { return begin(gateway, IoRequest::Kind::flush, {}, false); }

std::vector<DataGuests::Asked> DataGuests::ask_all(NodeId gateway) {
  std::vector<Asked> all;
  for (const std::uint32_t object : objects_)
    for (const Area& area : areas_of(object)) all.push_back(begin(gateway, IoRequest::Kind::read, area, false));
  return all;
}

DataGuests::Asked DataGuests::begin(NodeId gateway, IoRequest::Kind kind, Area area, bool fua) {
  constexpr DeviceModel::Kind kinds[] = {DeviceModel::Kind::read, DeviceModel::Kind::write, DeviceModel::Kind::zeros,
                                         DeviceModel::Kind::flush};
  Asked asked;
  IoRequest& request = asked.request;
  request.kind = kind;
  request.vid = vid_;
  request.offset = area.first * sector_size;
  request.length = std::uint64_t{area.count} * sector_size;
  request.fua = fua;
  request.keep_allocated = kind == IoRequest::Kind::zero && random_.below(3) == 0;
  const OpId op = model_.begin(kinds[static_cast<std::size_t>(kind)], area.first, area.count, fua);
  if (kind == IoRequest::Kind::write) {
    Slice bytes = pool_.allocate(request.length);
    model_.fill(op, {bytes.mutable_data(), bytes.size()});
    request.payload.push_back(std::move(bytes));
  }
  asked.ticket = ++last_ticket_;
  asked.text = std::string(name_of(kind)) + (fua ? " fua" : "") + " op " + std::to_string(op) + " of sectors " +
               std::to_string(area.first) + "+" + std::to_string(area.count) + " at " + std::to_string(gateway);
  pending_.emplace(asked.ticket, Pending{gateway, kind, {op}, {}, asked.text, 0, false});
  return asked;
}

DataGuests::Asked DataGuests::begin_map(NodeId gateway) {
  Asked asked;
  const std::size_t from = random_.below(objects_.size());
  const std::size_t to = from + random_.below(objects_.size() - from);
  const std::uint64_t first = objects_[from], last = objects_[to];
  const bool blocks = first == last;  // of one object alone it asks for more
  asked.request.kind = blocks ? IoRequest::Kind::blocks : IoRequest::Kind::map;
  asked.request.vid = vid_;
  asked.request.offset = first * limits::object_size;
  asked.request.length = last - first + 1;
  asked.ticket = ++last_ticket_;
  asked.text =
      "map of objects " + std::to_string(first) + " to " + std::to_string(last) + " at " + std::to_string(gateway);
  Pending pending{gateway, asked.request.kind, {}, {}, asked.text, 0, false};
  for (std::size_t i = from; i <= to; ++i)
    for (const Area& area : areas_of(objects_[i])) {
      pending.ops.push_back(model_.begin(DeviceModel::Kind::read, area.first, area.count, false));
      pending.bits.emplace_back(static_cast<std::uint32_t>(blocks ? area.first % object_sectors : objects_[i] - first),
                                area.count);
    }
  pending_.emplace(asked.ticket, std::move(pending));
  return asked;
}

DataGuests::Asked DataGuests::begin_check(NodeId gateway) {
  Asked asked;
  asked.request.kind = IoRequest::Kind::check;
  asked.request.vid = vid_;
  asked.request.length = disk_objects_;
  asked.ticket = ++last_ticket_;
  asked.text = "check at " + std::to_string(gateway);
  pending_.emplace(asked.ticket, Pending{gateway, IoRequest::Kind::check, {}, {}, asked.text, 0, false});
  return asked;
}

std::string DataGuests::answer(const IoDone& done, bool waited) {
  const auto at = pending_.find(done.ticket);
  if (at == pending_.end()) return {};  // its guest has hung up
  const Pending pending = std::move(at->second);
  pending_.erase(at);
  if (done.status != Status::ok) {
    refusals_ += done.status != Status::locked;
    for (const OpId op : pending.ops) model_.unknown(op);
    return judge_error(pending, done.status, waited);
  }
  ++answers_;
  if (pending.kind == IoRequest::Kind::check) return judge_check(done);
  end(pending, done);
  fence_before(pending.lock_index);
  return model_.violation() ? model_.violation()->what : std::string();
}

void DataGuests::end(const Pending& pending, const IoDone& done) {
  const Slice data = joined(done.payload, pool_);
  const bool blocks = pending.kind == IoRequest::Kind::blocks;
  if (!blocks && pending.kind != IoRequest::Kind::map) {
    model_.end(pending.ops.front(), data.bytes());
    return;
  }
  const auto is_hole = [&](std::uint32_t bit) {
    return bit / 8 >= data.size() || (data.data()[bit / 8] >> (bit % 8) & std::byte{1}) == std::byte{0};
  };
  for (std::size_t i = 0; i < pending.ops.size(); ++i) {
    const auto [at, count] = pending.bits[i];
    std::vector<bool> holes(count);
    for (std::uint32_t s = 0; s < count; ++s)
      holes[s] = is_hole(blocks ? (at + s) / static_cast<std::uint32_t>(limits::block_size / sector_size) : at);
    model_.end_status(pending.ops[i], holes);
  }
}

std::string DataGuests::judge_error(const Pending& pending, Status status, bool waited) {
  const bool excused = (status == Status::no_space && excuses_.no_room) ||
                       (status == Status::locked && excuses_.locks) ||
                       (status == Status::io_error && (excuses_.lost_blocks || excuses_.forgotten || waited));
  return excused ? "" : pending.text + " was answered with an error without a cause: " + std::string(to_string(status));
}

std::string DataGuests::judge_check(const IoDone& done) const {
  const auto answer = decode_check_answer(joined(done.payload, pool_).text());
  if (!answer) return "a check with an answer that is none";
  if ((answer->counts.damaged > 0 || answer->counts.lost > 0) && !excuses_.damage)
    return "a check counts damaged blocks where none is";
  if (answer->counts.misfits > 0) return "a check finds strips that do not fit each other";
  return {};
}

void DataGuests::made_under(std::uint64_t ticket, std::uint64_t lock_index, bool exclusive) {
  Pending& pending = pending_.at(ticket);
  pending.lock_index = lock_index;
  pending.exclusive = exclusive;
}

// What a client that is there asked for without holding the disk may wait for the next lock, and happen then.
void DataGuests::fence_before(std::uint64_t lock_index) {
  if (lock_index <= fenced_before_) return;
  fenced_before_ = lock_index;
  for (const auto& [ticket, pending] : pending_)
    if (pending.exclusive && pending.lock_index < lock_index)
      for (const OpId op : pending.ops) model_.fence(op);
  const auto end = locked_out_.lower_bound(lock_index);
  for (auto at = locked_out_.begin(); at != end; ++at) model_.fence(at->second);
  locked_out_.erase(locked_out_.begin(), end);
}

void DataGuests::give_up(const Pending& pending, std::uint64_t owned_since, std::uint64_t locked_since) {
  for (const OpId op : pending.ops) {
    model_.unknown(op);
    left_.emplace(owned_since, op);
    locked_out_.emplace(pending.exclusive ? pending.lock_index : locked_since, op);
  }
}

void DataGuests::gateway_died(NodeId gateway, std::uint64_t owned_since, std::uint64_t locked_since) {
  for (auto at = pending_.begin(); at != pending_.end();) {
    if (at->second.gateway != gateway) {
      ++at;
      continue;
    }
    give_up(at->second, owned_since, locked_since);
    at = pending_.erase(at);
  }
}

std::uint64_t DataGuests::hang_up(NodeId gateway, std::uint64_t owned_since, std::uint64_t locked_since) {
  for (auto at = pending_.begin(); at != pending_.end(); ++at) {
    if (at->second.gateway != gateway) continue;
    give_up(at->second, owned_since, locked_since);
    const std::uint64_t ticket = at->first;
    pending_.erase(at);
    return ticket;
  }
  return 0;
}

void DataGuests::served(std::uint64_t owned_since) {
  const auto end = left_.lower_bound(owned_since);
  for (auto at = left_.begin(); at != end; ++at) model_.fence(at->second);
  left_.erase(left_.begin(), end);
}

std::string DataGuests::waiting_text() const {
  std::string text;
  for (const auto& [ticket, pending] : pending_) text += (text.empty() ? "" : "; ") + pending.text;
  return text;
}

}  // namespace sd::sim
