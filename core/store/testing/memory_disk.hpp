// A disk for tests: the contract of core/file_io/disk.hpp at its worst. Operations complete in the order the test
// picks; a power loss keeps, of each sector that was written and not synced, any of the values it had since it was last
// durable; files that were created or removed without a directory sync may be there or not. Two operations in flight
// that overlap stop the test. The writes of a failed sync stay readable until they are evicted, and never become
// durable.
#pragma once
#include <array>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "core/base/assert.hpp"
#include "core/base/limits.hpp"
#include "core/base/random.hpp"
#include "core/file_io/disk.hpp"
#include "core/store/store_durability.hpp"

namespace sd::testing {

class MemoryDisk {
 public:
  MemoryDisk(BufferPool& pool, std::uint64_t seed) : pool_(pool), random_(seed) {}

  // Asked at each completion of an operation; anything but ok is its result, and it changes no data.
  std::function<Status(const DiskOp&)> inject;
  // Called before a write is performed, which still reports ok. Change its offset to misdirect it, or clear its slices
  // to lose it.
  std::function<void(DiskOp&)> misdirect;
  bool allow_overlap = false;  // for planted bugs and forged metadata
  StoreDurability durability;

  // Creates the two files of a new extent store. They hold garbage wherever ExtentDrive allows it.
  void create(ExtentDrive sizes, std::uint8_t disk = 0) {
    for (const FileKind kind : {FileKind::journal, FileKind::extents}) {
      const FileId id{kind, 0, 0, disk};
      Inode& inode = *(durable_[id] = inode_for_write(id));
      inode.fixed_size = true;
      inode.live.resize(kind == FileKind::journal ? sizes.journal_bytes : sizes.extent_bytes);
      if (constexpr std::size_t zeroed = 1u << 20; inode.live.size() > zeroed)
        std::memset(inode.live.data() + zeroed, garbage(), inode.live.size() - zeroed);
      inode.synced = inode.live;
    }
  }

  // Adds garbage to a file of an extent store.
  void enlarge(FileId id, std::uint64_t bytes) {
    Inode& inode = *live_.at(id);
    const std::size_t live = inode.live.size(), synced = inode.synced.size();
    // Without optimisation, insert() and resize() with a value go byte by byte.
    inode.live.resize(bytes);
    inode.synced.resize(bytes);
    std::memset(inode.live.data() + live, garbage(), bytes - live);
    std::memcpy(inode.synced.data() + synced, inode.live.data() + synced, bytes - synced);
  }

  void submit(DiskOp op) {
    for (const auto& other : in_flight_)
      SD_ASSERT(allow_overlap || !overlap(op, other.op), "operations in flight do not overlap");
    if (op.kind == DiskOp::Kind::write) {
      std::size_t size = 0;
      for (const auto& s : op.slices) size += s.size();
      SD_ASSERT(op.length == size, "a write's length is that of its slices");
    }
    SD_ASSERT(op.offset % 512 == 0 && op.length % 512 == 0, "operations are made of sectors");
    for (const auto& s : op.slices)
      SD_ASSERT(reinterpret_cast<std::uintptr_t>(s.data()) % 512 == 0 && s.size() % 512 == 0,
                "slices are made of sectors");
    if (const auto at = live_.find(op.file); at != live_.end() && at->second->fixed_size)
      SD_ASSERT(op.kind != DiskOp::Kind::truncate && op.kind != DiskOp::Kind::remove &&
                    op.offset + op.length <= at->second->live.size() &&
                    (op.offset | op.length) % limits::block_size == 0,
                "an extent store uses whole blocks within its drive");
    const WriteLedger::Stamp checked = durability.start(op);
    in_flight_.push_back({std::move(op), clock_, checked});
  }
  std::size_t in_flight() const { return in_flight_.size(); }
  bool is_writing(FileKind kind) const {
    return std::ranges::any_of(
        in_flight_, [&](const Flying& f) { return f.op.kind == DiskOp::Kind::write && f.op.file.kind == kind; });
  }

  // Performs operation `index` of those in flight.
  DiskDone complete(std::size_t index) {
    Flying f = std::move(in_flight_[index]);
    in_flight_.erase(in_flight_.begin() + static_cast<std::ptrdiff_t>(index));
    DiskDone done;
    done.tag = f.op.tag;
    done.kind = f.op.kind;
    done.disk = f.op.file.disk;
    done.status = inject ? inject(f.op) : Status::ok;
    if (misdirect && f.op.kind == DiskOp::Kind::write) misdirect(f.op);
    if (done.status == Status::ok) perform(f, done);
    if (done.status != Status::ok && f.op.kind == DiskOp::Kind::sync) strand(f);
    durability.finish(f.checked, done);
    ++clock_;
    return done;
  }
  DiskDone complete_any() { return complete(random_.below(in_flight_.size())); }

  // The process dies: what completed stays visible; what is in flight happens in part.
  void kill() {
    for (auto& f : in_flight_) {
      if (f.op.kind == DiskOp::Kind::write)
        write_some(f.op);
      else if (random_.below(2) == 0 && f.op.kind != DiskOp::Kind::read) {
        DiskDone ignored;
        perform(f, ignored);
      }
    }
    in_flight_.clear();
    durability.process_died();
    ++clock_;
  }

  void power_loss() {
    kill();
    durability.power_lost();
    std::map<FileId, std::shared_ptr<Inode>> next;
    for (const auto& [id, inode] : durable_)
      if (live_.contains(id) ? live_.at(id) == inode || random_.below(2) == 0 : random_.below(2) == 0) next[id] = inode;
    for (const auto& [id, inode] : live_)
      if (!next.contains(id) && random_.below(2) == 0) next[id] = inode;
    for (auto& [id, inode] : next) {
      for (auto& [sector, values] : inode->unsynced) {
        const auto pick = random_.below(values.size() + 1);
        const Sector* value = pick < values.size() ? &values[pick].bytes : nullptr;
        if (value) {
          inode->grow((sector + 1) * 512);
          std::memcpy(inode->synced.data() + sector * 512, value->data(), 512);
        }
      }
      inode->unsynced.clear();
      inode->stranded.clear();
      inode->live = inode->synced;
    }
    live_ = next;
    durable_ = next;
  }

  // For tests that damage files.
  std::vector<std::byte>* contents(FileId id) {
    if (id.kind != FileKind::object) durability.disable();
    const auto at = live_.find(id);
    return at == live_.end() ? nullptr : &at->second->live;
  }
  const std::vector<std::byte>& view(FileId id) const { return live_.at(id)->live; }
  // The offset of the first block of the file that holds these bytes.
  std::uint64_t find_block(FileId id, const Slice& block) const {
    const std::vector<std::byte>& bytes = view(id);
    for (std::uint64_t at = 0;; at += limits::block_size) {
      SD_ASSERT(at + block.size() <= bytes.size(), "the block is in the file");
      if (std::memcmp(bytes.data() + at, block.data(), block.size()) == 0) return at;
    }
  }
  // Unlike a change of contents(), this survives a loss of power.
  void flip_bit(FileId id, std::uint64_t offset) {
    Inode& inode = *live_.at(id);
    inode.live.at(offset) ^= std::byte{1};
    if (offset < inode.synced.size()) inode.synced[offset] ^= std::byte{1};
  }
  void erase(FileId id) {
    durability.disable();
    live_.erase(id);
    durable_.erase(id);
  }
  bool exists(FileId id) const { return live_.contains(id); }
  // All that is on one of the node's disks; what is in flight there has no effect.
  void lose(std::uint8_t disk) {
    std::erase_if(live_, [&](const auto& file) { return file.first.disk == disk; });
    std::erase_if(durable_, [&](const auto& file) { return file.first.disk == disk; });
    std::erase_if(in_flight_, [&](const Flying& f) { return f.op.file.disk == disk; });
  }

 private:
  using Sector = std::array<std::byte, 512>;
  struct Value {
    std::uint64_t clock;
    Sector bytes;
  };
  struct Inode {
    std::vector<std::byte> live;
    std::vector<std::byte> synced;
    std::map<std::uint64_t, std::vector<Value>> unsynced;
    std::set<std::uint64_t> stranded;  // sectors whose sync failed
    bool fixed_size = false;
    void grow(std::uint64_t size) {
      if (synced.size() < size) synced.resize(size);
    }
  };
  struct Flying {
    DiskOp op;
    std::uint64_t started;
    WriteLedger::Stamp checked;
  };

  static bool same_directory(const FileId& a, const FileId& b) { return a.kind == b.kind && a.disk == b.disk; }
  static bool overlap(const DiskOp& a, const DiskOp& b) {
    using K = DiskOp::Kind;
    if (a.file != b.file) return false;
    const auto none = [](const DiskOp& op) {
      return op.kind == K::sync || op.kind == K::sync_directory || op.kind == K::list;
    };
    if (none(a) || none(b)) return false;
    if (a.kind == K::read && b.kind == K::read) return false;
    const auto whole = [](const DiskOp& op) { return op.kind == K::remove || op.kind == K::truncate; };
    if (whole(a) || whole(b)) return true;
    return a.offset < b.offset + b.length && b.offset < a.offset + a.length;
  }

  std::uint8_t garbage() { return static_cast<std::uint8_t>(1 + random_.below(255)); }
  std::shared_ptr<Inode>& inode_for_write(FileId id) {
    auto& inode = live_[id];
    if (!inode) inode = std::make_shared<Inode>();
    return inode;
  }
  void put_sector(Inode& inode, std::uint64_t sector, const std::byte* bytes) {
    if (inode.live.size() < (sector + 1) * 512) inode.live.resize((sector + 1) * 512);
    std::memcpy(inode.live.data() + sector * 512, bytes, 512);
    Value value{clock_, {}};
    std::memcpy(value.bytes.data(), bytes, 512);
    inode.unsynced[sector].push_back(value);
    inode.stranded.erase(sector);
  }
  void strand(const Flying& sync) {
    const auto at = live_.find(sync.op.file);
    if (at == live_.end()) return;
    Inode& inode = *at->second;
    std::erase_if(inode.unsynced, [&](const auto& sector) {
      return sector.second.back().clock < sync.started && inode.stranded.insert(sector.first).second;
    });
  }
  static void evict(Inode& inode) {
    for (const std::uint64_t sector : std::exchange(inode.stranded, {})) {
      std::byte* const cached = inode.live.data() + sector * 512;
      if (sector * 512 < inode.synced.size())
        std::memcpy(cached, inode.synced.data() + sector * 512, 512);
      else
        std::memset(cached, 0, 512);
    }
  }
  template <typename F>
  static void each_sector(const DiskOp& op, F&& f) {
    std::uint64_t sector = op.offset / 512;
    for (const auto& s : op.slices)
      for (std::size_t at = 0; at < s.size(); at += 512) f(sector++, s.data() + at);
  }
  void write_some(const DiskOp& op) {
    const auto how = random_.below(3);  // nothing, all, some
    if (how == 0) return;
    auto& inode = inode_for_write(op.file);
    each_sector(op, [&](std::uint64_t sector, const std::byte* bytes) {
      if (how == 1 || random_.below(2) == 0) put_sector(*inode, sector, bytes);
    });
  }

  void perform(const Flying& f, DiskDone& done) {
    using K = DiskOp::Kind;
    const DiskOp& op = f.op;
    const auto at = live_.find(op.file);
    if (at == live_.end() && (op.kind == K::read || op.kind == K::punch || op.kind == K::sync)) {
      done.status = Status::not_found;
      return;
    }
    switch (op.kind) {
      case K::read: {
        const auto& bytes = at->second->live;
        const std::size_t n =
            op.offset >= bytes.size() ? 0 : std::min<std::size_t>(op.length, bytes.size() - op.offset);
        done.data = pool_.copy_of(std::span(bytes).subspan(n > 0 ? op.offset : 0, n));
        return;
      }
      case K::write:
        inode_for_write(op.file);
        each_sector(op,
                    [&](std::uint64_t sector, const std::byte* bytes) { put_sector(*live_[op.file], sector, bytes); });
        return;
      case K::punch: {
        Sector left{};
        if (op.file.kind == FileKind::extents) left.fill(std::byte{garbage()});
        for (std::uint64_t s = op.offset / 512; s < (op.offset + op.length) / 512 && s * 512 < at->second->live.size();
             ++s)
          put_sector(*at->second, s, left.data());
        return;
      }
      case K::sync: {
        Inode& inode = *at->second;
        for (auto i = inode.unsynced.begin(); i != inode.unsynced.end();) {
          auto& values = i->second;
          std::size_t covered = 0;
          while (covered < values.size() && values[covered].clock < f.started) ++covered;
          if (covered > 0) {
            inode.grow((i->first + 1) * 512);
            std::memcpy(inode.synced.data() + i->first * 512, values[covered - 1].bytes.data(), 512);
            values.erase(values.begin(), values.begin() + static_cast<std::ptrdiff_t>(covered));
          }
          i = values.empty() ? inode.unsynced.erase(i) : std::next(i);
        }
        if (op.uncached) evict(inode);
        return;
      }
      case K::sync_directory: {
        for (auto i = durable_.begin(); i != durable_.end();)
          i = same_directory(i->first, op.file) && !live_.contains(i->first) ? durable_.erase(i) : std::next(i);
        for (const auto& [id, inode] : live_)
          if (same_directory(id, op.file)) durable_[id] = inode;
        return;
      }
      case K::remove: live_.erase(op.file); return;
      case K::truncate: inode_for_write(op.file)->live.resize(op.offset); return;
      case K::list:
        for (const auto& [id, inode] : live_)
          if (same_directory(id, op.file)) done.files.push_back(id);
        return;
    }
  }

  BufferPool& pool_;
  Random random_;
  std::uint64_t clock_ = 1;
  std::vector<Flying> in_flight_;
  std::map<FileId, std::shared_ptr<Inode>> live_;
  std::map<FileId, std::shared_ptr<Inode>> durable_;
};

}  // namespace sd::testing
