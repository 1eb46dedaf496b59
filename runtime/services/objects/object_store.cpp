#include "runtime/services/objects/object_store.hpp"

#include <sys/random.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>

#include "core/base/assert.hpp"
#include "core/services/http/text.hpp"

namespace sd::http {

namespace {

constexpr std::uint64_t slots_at_once = 1024;       // noted in the catalog before they are used
constexpr std::uint64_t unknown_length_slots = 16;  // taken at a time for a body of unknown length
constexpr std::size_t max_cached = 10000;

std::uint64_t slots_for(std::uint64_t bytes) { return (bytes + slot_size - 1) / slot_size; }

// Lets a fiber wait for operations that it has begun. Shared with their callbacks, which may outlive the fiber.
struct Gate {
  std::size_t under_way = 0;
  Status status = Status::ok;
  Exchange::Resume waiting;

  void finish(Status result) {
    --under_way;
    if (result != Status::ok) status = result;
    if (waiting) std::exchange(waiting, {})();
  }
  void wait_below(Exchange& exchange, std::size_t limit) {
    while (under_way >= limit) exchange.await([&](Exchange::Resume resume) { waiting = std::move(resume); });
  }
};

}  // namespace

Moment wall_clock() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

ObjectStore::ObjectStore(std::shared_ptr<catalog::Catalog> catalog, OpenDisk open_disk, BufferPool& pool)
    : catalog_(std::move(catalog)), open_disk_(std::move(open_disk)), pool_(pool) {}

// --- The catalog

void ObjectStore::submit(Exchange& exchange, catalog::Catalog::Work work) {
  Status status = Status::ok;
  exchange.await([&](Exchange::Resume resume) {
    catalog_->submit(std::move(work), [&status, resume = std::move(resume)](Status result) {
      status = result;
      resume();
    });
  });
  // What was given up is told by the work's own result.
  if (status != Status::ok && status != Status::invalid && status != Status::not_found) throw Unavailable(status);
}

// An answer that was under way while something changed is not kept.
std::shared_ptr<const Bucket> ObjectStore::bucket(Exchange& exchange, const std::string& name) {
  if (const auto at = buckets_.find(name); at != buckets_.end()) return at->second;
  const std::uint64_t before = changes_;
  auto found = run(exchange, [&](catalog::Database& db) { return store::find_bucket(db, name); });
  if (!found) return nullptr;
  if (const std::string* policy = found->setting("policy"))
    found->policy = std::make_shared<const s3::Policy>(s3::Policy::load(*policy, name));
  auto bucket = std::make_shared<const Bucket>(std::move(*found));
  if (before == changes_ && buckets_.size() < max_cached) buckets_.emplace(name, bucket);
  return bucket;
}

std::shared_ptr<const Bucket> ObjectStore::container(Exchange& exchange, const std::string& account,
                                                     const std::string& name) {
  const auto shared = bucket(exchange, name);
  return shared && shared->owner == account ? shared : bucket(exchange, account + "/" + name);
}

std::shared_ptr<const store::Identity> ObjectStore::identity(Exchange& exchange, const std::string& access_key) {
  if (const auto at = identities_.find(access_key); at != identities_.end()) return at->second;
  const std::uint64_t before = changes_;
  auto found = run(exchange, [&](catalog::Database& db) { return store::find_key(db, access_key); });
  if (!found) return nullptr;
  auto identity = std::make_shared<const store::Identity>(std::move(*found));
  if (before == changes_ && identities_.size() < max_cached) identities_.emplace(access_key, identity);
  return identity;
}

std::shared_ptr<const User> ObjectStore::user(Exchange& exchange, const std::string& id) {
  if (const auto at = users_.find(id); at != users_.end()) return at->second;
  const std::uint64_t before = changes_;
  auto found = run(exchange, [&](catalog::Database& db) { return store::find_user(db, id); });
  if (!found) return nullptr;
  auto known = std::make_shared<const User>(std::move(*found));
  if (before == changes_ && users_.size() < max_cached) users_.emplace(id, known);
  return known;
}

std::string ObjectStore::display_name(Exchange& exchange, const std::string& id) {
  const auto known = user(exchange, id);
  return known ? known->name : std::string();
}

std::string ObjectStore::constant(Exchange& exchange, const std::string& name) {
  if (const auto at = constants_.find(name); at != constants_.end()) return at->second;
  std::array<char, 32> bytes{};
  SD_ASSERT(::getrandom(bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()),
            "the system has random numbers");
  const std::string fresh = to_hex({bytes.data(), bytes.size()});
  std::string kept = run(exchange, [&](catalog::Database& db) { return store::constant(db, name, fresh); });
  return constants_.emplace(name, std::move(kept)).first->second;
}

void ObjectStore::forget() {
  ++changes_;
  buckets_.clear();
  identities_.clear();
  users_.clear();
}

// --- Data disks and their slots

void ObjectStore::add_disk(std::shared_ptr<DataDisk> disk, const store::DiskInUse& use) {
  std::uint64_t at = use.number * store::slots_of_disk;
  disks_.emplace(use.number, Place{use.name, std::move(disk), Slots(use.end), use.end, at});
  for (const Piece& piece : use.pieces) {
    if (piece.slot > at) reclaim({at, piece.slot - at});
    at = std::max(at, piece.slot + slots_for(piece.size));
  }
  if (use.end > at) reclaim({at, use.end - at});
}

std::string ObjectStore::disk_of(const Bucket& bucket) {
  const std::string* own = bucket.setting("disk");
  return own ? *own : std::string();
}

ObjectStore::Place& ObjectStore::place_for(const Bucket& bucket) {
  const std::string name = disk_of(bucket);
  for (auto& [number, place] : disks_)
    if (place.name == name) return place;
  throw Unavailable(Status::unavailable);
}

bool ObjectStore::use_disk(Exchange& exchange, const std::string& name) {
  for (const auto& [number, place] : disks_)
    if (place.name == name) return true;
  if (!opening_.insert(name).second) return false;
  struct Opening {
    Status status = Status::ok;
    std::shared_ptr<DataDisk> disk;
    Exchange::Resume resume;
  };
  const auto opening = std::make_shared<Opening>();
  exchange.await([&](Exchange::Resume resume) {
    opening->resume = std::move(resume);
    opening->disk = open_disk_(name, [opening](Status status) {
      opening->status = status;
      if (opening->resume) std::exchange(opening->resume, {})();
    });
  });
  opening_.erase(name);
  auto disk = std::move(opening->disk);  // whose callback holds `opening`
  if (opening->status != Status::ok) return false;
  // The row comes last: whoever takes over attaches all that have one.
  const auto number = run(exchange, [&](catalog::Database& db) { return store::add_disk(db, name); });
  if (!number) return false;
  add_disk(std::move(disk), {*number, name, {}, *number * store::slots_of_disk});
  return true;
}

Run ObjectStore::take_slots(Exchange& exchange, Place& place, std::uint64_t count) {
  const Run run = place.slots.take(count);
  while (place.slots.end() > place.slots_end) {
    const std::uint64_t end = place.slots.end() + slots_at_once;
    this->run(exchange,
              [&](catalog::Database& db) { store::set_slots_end(db, place.first_slot / store::slots_of_disk, end); });
    place.slots_end = std::max(place.slots_end, end);
  }
  return run;
}

void ObjectStore::reclaim(const Run& run) {
  const auto at = disks_.find(run.first / store::slots_of_disk);
  if (ended_ || at == disks_.end()) return;
  Place& place = at->second;
  place.disk->trim({run.first - place.first_slot, run.count}, [self = shared_from_this(), &place, run](Status status) {
    if (status == Status::ok) place.slots.give_back(run);
  });
}

Object ObjectStore::put(Exchange& exchange, const Bucket& bucket, Object object, const Incoming* incoming,
                        const store::WriteConditions& conditions) {
  store::FreedList freed;
  auto stored = run(exchange, [&](catalog::Database& db) {
    return store::put_object(db, bucket, std::move(object), incoming ? &incoming->body : nullptr, conditions,
                             wall_clock(), freed);
  });
  if (!stored) throw stored.error();
  if (incoming) incoming->keep();
  free(freed);
  return std::move(*stored);
}

void ObjectStore::free(const store::FreedList& list) {
  for (const auto& [content, piece] : list) {
    if (const auto at = reads_.find(content); at != reads_.end())
      at->second.doomed.push_back(piece);
    else
      reclaim({piece.slot, slots_for(piece.size)});
  }
}

ObjectStore::Reading::Reading(std::shared_ptr<ObjectStore> store, std::int64_t content)
    : store_(std::move(store)), content_(content) {
  ++store_->reads_[content].readers;
}
ObjectStore::Reading::~Reading() {
  const auto at = store_->reads_.find(content_);
  if (--at->second.readers > 0) return;
  const auto doomed = std::move(at->second.doomed);
  store_->reads_.erase(at);
  for (const Piece& piece : doomed) store_->reclaim({piece.slot, slots_for(piece.size)});
}

// --- Bodies

ObjectStore::Incoming ObjectStore::receive(Exchange& exchange, const Bucket& bucket, const Source& source,
                                           std::optional<std::uint64_t> length) {
  const auto fill = [&](std::span<std::byte> to) {
    std::size_t filled = 0;
    while (filled < to.size()) {
      const std::size_t n = source(to.subspan(filled));
      if (n == 0) break;
      filled += n;
    }
    return filled;
  };
  Incoming incoming;
  Body& body = incoming.body;
  if (length && *length <= max_inline) {
    body.text.resize(*length + 1);  // one more, to see the end
    body.text.resize(fill(std::as_writable_bytes(std::span(body.text))));
    body.size = body.text.size();
    return incoming;
  }
  Place& place = place_for(bucket);
  const auto gate = std::make_shared<Gate>();
  std::uint64_t room = 0;  // left in the last piece's slots
  for (;;) {
    gate->wait_below(exchange, transfers);
    if (gate->status != Status::ok) throw Unavailable(gate->status);
    Slice slice = pool_.allocate(transfer_size);
    const std::size_t n = fill({slice.mutable_data(), slice.size()});
    if (body.size == 0 && n <= max_inline) {
      body.text.assign(reinterpret_cast<const char*>(slice.data()), n);
      body.size = n;
      return incoming;
    }
    if (n == 0) break;
    if (!incoming.reservation) incoming.reservation = std::make_shared<Reservation>(shared_from_this());
    if (room < n) {
      const std::uint64_t count =
          length ? slots_for(std::max<std::uint64_t>(*length - body.size, n)) : unknown_length_slots;
      const Run run = take_slots(exchange, place, count);
      incoming.reservation->runs.push_back(run);
      body.pieces.push_back({run.first, 0});
      room = count * slot_size;
    }
    slice.shrink(n);
    Piece& piece = body.pieces.back();
    ++gate->under_way;
    place.disk->write((piece.slot - place.first_slot) * slot_size + piece.size, std::move(slice),
                      [gate, kept = incoming.reservation](Status status) { gate->finish(status); });
    piece.size += n;
    body.size += n;
    room -= n;
    if (n < transfer_size) break;
  }
  gate->wait_below(exchange, 1);
  if (gate->status == Status::ok) {
    ++gate->under_way;
    place.disk->flush([gate](Status status) { gate->finish(status); });
    gate->wait_below(exchange, 1);
  }
  if (gate->status != Status::ok) throw Unavailable(gate->status);
  // Slots behind the last byte were taken for nothing.
  Run& last = incoming.reservation->runs.back();
  if (const std::uint64_t used = slots_for(body.pieces.back().size); used < last.count) {
    place.slots.give_back({last.first + used, last.count - used});
    last.count = used;
  }
  return incoming;
}

void ObjectStore::read(Exchange& exchange, std::vector<Extent> extents, const Sink& sink) {
  struct Transfer {
    std::string text;
    Slice data;
    Status status = Status::ok;
    bool done = false;
  };
  const auto gate = std::make_shared<Gate>();
  std::deque<std::shared_ptr<Transfer>> queue;
  std::size_t next = 0;
  std::uint64_t begun = 0;  // bytes of the next extent that are asked for already
  for (;;) {
    while (queue.size() < transfers && next < extents.size()) {
      Extent& extent = extents[next];
      auto transfer = std::make_shared<Transfer>();
      if (!extent.text.empty()) {
        transfer->text = std::move(extent.text);
        transfer->done = true;
        ++next;
      } else {
        const auto size = static_cast<std::uint32_t>(std::min<std::uint64_t>(transfer_size, extent.size - begun));
        ++gate->under_way;
        const std::uint64_t at = extent.at + begun;
        const Place& place = disks_.at(at / slot_size / store::slots_of_disk);
        place.disk->read(at - place.first_slot * slot_size, size, [gate, transfer](std::expected<Slice, Status> data) {
          transfer->done = true;
          if (data) transfer->data = std::move(*data);
          transfer->status = data ? Status::ok : data.error();
          gate->finish(Status::ok);
        });
        begun += size;
        if (begun == extent.size) {
          ++next;
          begun = 0;
        }
      }
      queue.push_back(std::move(transfer));
    }
    if (queue.empty()) return;
    const auto front = queue.front();
    while (!front->done) exchange.await([&](Exchange::Resume resume) { gate->waiting = std::move(resume); });
    if (front->status != Status::ok) throw Unavailable(front->status);
    queue.pop_front();
    sink(front->text.empty() ? front->data.bytes() : std::as_bytes(std::span(front->text.data(), front->text.size())));
  }
}

ObjectStore::Incoming ObjectStore::copy(Exchange& exchange, const Bucket& bucket, const std::vector<Extent>& extents,
                                        const Sink& seen) {
  std::uint64_t length = 0;
  for (const Extent& extent : extents) length += extent.size;
  std::size_t next = 0, held_at = 0;
  std::uint64_t begun = 0;  // bytes of the next extent that were read
  std::string held;
  const auto source = [&](std::span<std::byte> to) -> std::size_t {
    if (held_at == held.size()) {
      if (next == extents.size()) return 0;
      Extent piece = extents[next];
      if (piece.text.empty()) {
        piece.at += begun;
        piece.size = std::min<std::uint64_t>(piece.size - begun, transfer_size);
      }
      begun += piece.size;
      if (begun == extents[next].size) {
        ++next;
        begun = 0;
      }
      held.clear();
      held_at = 0;
      read(exchange, {piece}, [&](std::span<const std::byte> bytes) {
        held.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
      });
    }
    const std::size_t n = std::min(to.size(), held.size() - held_at);
    std::memcpy(to.data(), held.data() + held_at, n);
    held_at += n;
    seen(to.first(n));
    return n;
  };
  return receive(exchange, bucket, source, length);
}

}  // namespace sd::http
