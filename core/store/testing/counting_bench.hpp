// An extent store on a simulated drive that counts operations. Every payload is zeros, and the drive keeps only blocks
// that are not, so a test can write terabytes. Operations complete in order and are durable at once.
#pragma once
#include <cstring>
#include <map>
#include <memory>
#include <string>

#include "core/base/assert.hpp"
#include "core/store/store.hpp"

namespace sd::testing {

struct DriveCounts {
  std::uint64_t reads = 0, writes = 0, syncs = 0;
  std::uint64_t read_bytes = 0, written_bytes = 0;
};

class CountingBench {
 public:
  static constexpr std::uint32_t block = limits::block_size;

  explicit CountingBench(StoreOptions options) : options_(std::move(options)) { start(); }

  void start() {
    store_ = std::make_unique<Store>(options_, pool_, ++tickets_);
    store_->open(now_, fx_);
    run();
    SD_ASSERT(store_->ready(), "the store opens");
  }
  void stop() { store_.reset(); }
  Store& store() { return *store_; }

  // These only submit a call, which must succeed. The calls up to the next run() share a batch.
  void write(ObjectKey key, std::uint32_t offset, std::uint32_t length) {
    const Version prev = advance(key);
    const std::uint64_t number = ticket();
    store_->write(now_, number, key, {1, prev.sequence + 1}, prev, offset, zeros_.part(0, length), fx_,
                  {gateway, number});
  }
  void prepare(ObjectKey key, std::uint32_t offset, std::uint32_t length) {
    const Version prev = advance(key);
    const std::uint64_t number = ticket();
    store_->prepare(now_, number, key, {1, prev.sequence + 1}, prev, Prepare::put, offset, length,
                    zeros_.part(0, length), fx_, {gateway, number});
  }
  void trim(ObjectKey key, std::uint32_t offset, std::uint32_t length) {
    const Version prev = advance(key);
    store_->zero(now_, ticket(), key, {1, prev.sequence + 1}, prev, offset, length, fx_);
  }
  void remove(ObjectKey key) {
    versions_.erase(key);
    store_->remove(now_, ticket(), key, fx_);
  }
  void settle(ObjectKey key) { store_->settle(now_, ticket(), key, versions_.at(key), false, fx_); }
  void read(ObjectKey key, std::uint32_t offset, std::uint32_t length) {
    store_->read(now_, ticket(), key, offset, length, fx_);
  }

  // Advances the clock, and runs until the drive is idle and every call has its reply.
  void run(Time elapsed = 0) {
    if ((now_ += elapsed) >= store_->next_deadline()) store_->tick(now_, fx_);
    do {
      step();
      store_->flush_batch(now_, fx_);
    } while (!fx_.disk.empty() || !fx_.done.empty());
    SD_ASSERT(unanswered_ == 0 && fx_.notices.empty(), "no call waits for a timer");
  }
  // Completes only the drive operations that are in flight. Returns the number of replies.
  std::size_t step() {
    store_->flush_batch(now_, fx_);
    for (const DiskOp& op : std::exchange(fx_.disk, {})) store_->on_disk(now_, perform(op), fx_);
    for (const StoreDone& done : fx_.done) SD_ASSERT(done.status == Status::ok, "every call succeeds");
    unanswered_ -= fx_.done.size();
    return std::exchange(fx_.done, {}).size();
  }
  void flush() {
    store_->flush(now_, ticket(), fx_);
    run();
  }
  void checkpoint() {
    run();
    store_->checkpoint(now_, fx_);
    run();
  }

  DriveCounts counts;

 private:
  static constexpr std::uint64_t gateway = 0xfedcba9876543210;

  std::uint64_t ticket() {
    ++unanswered_;
    return ++tickets_;
  }
  Version advance(ObjectKey key) {
    Version& version = versions_[key];
    return std::exchange(version, {1, version.sequence + 1});
  }

  DiskDone perform(const DiskOp& op) {
    DiskDone done;
    done.tag = op.tag;
    done.kind = op.kind;
    counts.syncs += op.kind == DiskOp::Kind::sync || op.kind == DiskOp::Kind::sync_directory;
    if (op.length == 0) return done;
    const bool journal = op.file.kind == FileKind::journal;
    SD_ASSERT(op.offset + op.length <= (journal ? options_.journal_bytes : options_.extent_bytes),
              "it is within the drive");
    auto& blocks = journal ? journal_ : extents_;
    const auto first = blocks.lower_bound(op.offset), end = blocks.lower_bound(op.offset + op.length);
    if (op.kind == DiskOp::Kind::read) {
      ++counts.reads;
      counts.read_bytes += op.length;
      done.data = pool_.zeros(op.length);
      for (auto at = first; at != end; ++at)
        std::memcpy(done.data.mutable_data() + (at->first - op.offset), at->second.data(), block);
      return done;
    }
    blocks.erase(first, end);
    counts.writes += op.kind == DiskOp::Kind::write;
    std::uint64_t offset = op.offset;
    for (const Slice& slice : op.slices) {
      const bool payload = slice.data() >= zeros_.data() && slice.data() < zeros_.data() + zeros_.size();
      for (std::size_t at = 0; !payload && at < slice.size(); at += block)
        if (std::memcmp(slice.data() + at, zeros_.data(), block) != 0)
          blocks.emplace_hint(end, offset + at, slice.text().substr(at, block));
      offset += slice.size();
    }
    counts.written_bytes += offset - op.offset;
    return done;
  }

  StoreOptions options_;
  BufferPool pool_;
  Slice zeros_ = pool_.zeros(limits::object_size);
  std::map<std::uint64_t, std::string> journal_, extents_;  // by offset
  std::map<ObjectKey, Version> versions_;
  StoreEffects fx_;
  Time now_ = seconds(1);
  std::uint64_t tickets_ = 0, unanswered_ = 0;
  std::unique_ptr<Store> store_;
};

}  // namespace sd::testing
