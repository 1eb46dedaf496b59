// A StoreBench for an extent store that remembers what each object should hold. Offsets and lengths count blocks.
#pragma once
#include <cstring>
#include <map>
#include <string>

#include "core/store/testing/store_bench.hpp"

namespace sd::testing {

class ExtentBench : public StoreBench {
 public:
  static constexpr std::uint32_t block = limits::block_size;
  static constexpr FileId extents{FileKind::extents}, journal{FileKind::journal};

  explicit ExtentBench(std::uint64_t extent_bytes = min_extent_bytes, std::uint64_t memory_bytes = 8u << 20)
      : StoreBench(options_of(extent_bytes, memory_bytes)) {}

  static Oid oid(std::uint32_t object) { return Oid::data(1, object); }
  // Each block differs from all others.
  Slice contents(std::uint64_t stamp, std::uint32_t count = 1) {
    Slice data = pool.zeros(count * block);
    for (std::size_t i = 0; i < count; ++i, ++stamp) std::memcpy(data.mutable_data() + i * block, &stamp, sizeof stamp);
    return data;
  }
  Slice expected(std::uint32_t object, std::uint32_t index) { return contents(model_.at(object).stamps.at(index)); }

  // `pending`: prepares the write, which commit() settles.
  Status put(std::uint32_t object, std::uint32_t first, std::uint32_t count, bool pending = false) {
    const Version prev = version(object), next{1, prev.sequence + 1};
    const Slice data = contents(stamp_, count);
    const StoreDone reply = pending ? prepare(oid(object), next, prev, Prepare::put, first * block, data)
                                    : write(oid(object), next, prev, first * block, data);
    if (reply.status != Status::ok) return reply.status;
    model_[object].version = next;
    for (std::uint32_t i = 0; i < count; ++i) model_[object].stamps[first + i] = stamp_++;
    return Status::ok;
  }
  Status commit(std::uint32_t object) { return settle(oid(object), version(object)).status; }
  Status trim(std::uint32_t object, std::uint32_t first, std::uint32_t count) {
    const Version prev = version(object), next{1, prev.sequence + 1};
    if (const Status status = zero(oid(object), next, prev, first * block, count * block).status; status != Status::ok)
      return status;
    model_[object].version = next;
    for (std::uint32_t i = 0; i < count; ++i) model_[object].stamps[first + i] = 0;
    return Status::ok;
  }
  Status erase(std::uint32_t object) {
    model_.erase(object);
    return remove(oid(object)).status;
  }

  std::uint64_t used_blocks() const { return (store->stats().total_bytes - store->stats().free_bytes) / block; }
  journal::ExtentRoot root() const { return *journal::decode_super(disk.view(journal))->extents; }
  bool noticed(std::string_view text) const {
    return std::ranges::any_of(notices, [&](const std::string& notice) { return notice.contains(text); });
  }

  // The first difference from the model, or broken invariant. Empty if there is none.
  std::string verify() {
    if (!store->ready()) return notices.empty() ? "not ready" : notices.back();
    if (store->keys().size() != model_.size()) return "the number of objects is wrong";
    for (const auto& [object, model] : model_) {
      if (read(oid(object), 0, 1).info.version != model.version)
        return "wrong version of object " + std::to_string(object);
      for (const auto& [index, stamp] : model.stamps)
        if (text(read(oid(object), index * block, block)) != contents(stamp).text())
          return "wrong data in object " + std::to_string(object);
    }
    return std::string(check_state(*store)).append(check_space(*store)).append(disk.durability.violation());
  }
  std::string verify_after_power_loss() {
    flush();
    restart(true);
    return verify();
  }

 private:
  struct Model {
    Version version;
    std::map<std::uint32_t, std::uint64_t> stamps;  // by block; 0: trimmed
  };
  static StoreOptions options_of(std::uint64_t extent_bytes, std::uint64_t memory_bytes) {
    StoreOptions o = small_journal();
    o.preallocate_journal = false;
    o.extent_bytes = extent_bytes;
    o.memory_bytes = memory_bytes;
    return o;
  }
  Version version(std::uint32_t object) const {
    return model_.contains(object) ? model_.at(object).version : Version{};
  }

  std::map<std::uint32_t, Model> model_;
  std::uint64_t stamp_ = 1;
};

}  // namespace sd::testing
