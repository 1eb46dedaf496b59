// Things under way, found again by a number: slots are reused, numbers are not, so a late answer never meets another's
// request.
#pragma once
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace sd {

// Ids are never 0 and below 2^63. A lookup is an index and a comparison; in steady state nothing is allocated.
// References stay valid while a slot lives.
template <typename T>
class SlotTable {
 public:
  // Its ids differ from those of a table that has used none above `last_use`.
  explicit SlotTable(std::uint32_t last_use) : first_use_(last_use) {}
  SlotTable() = default;
  std::uint32_t last_use() const {
    std::uint32_t last = first_use_;
    for (const auto& slot : slots_) last = std::max(last, slot->use);
    return last;
  }
  template <typename Value = T>
  std::uint64_t insert(Value&& value) {
    if (free_.empty()) {
      free_.push_back(static_cast<std::uint32_t>(slots_.size()));
      slots_.push_back(std::make_unique<Slot>());
      slots_.back()->use = first_use_;
    }
    const std::uint32_t index = free_.back();
    free_.pop_back();
    Slot& slot = *slots_[index];
    slot.value = std::forward<Value>(value);
    slot.live = true;
    ++live_;
    return id_of(index, next(slot.use));
  }
  T* find(std::uint64_t id) {
    Slot* slot = slot_of(id);
    return slot ? &slot->value : nullptr;
  }
  const T* find(std::uint64_t id) const {
    const Slot* slot = slot_of(id);
    return slot ? &slot->value : nullptr;
  }
  // Frees the slot and hands out what was in it; nothing when the id is not in use.
  std::optional<T> take(std::uint64_t id) {
    T* const value = find(id);
    if (!value) return std::nullopt;
    std::optional<T> taken(std::move(*value));
    erase(id);
    return taken;
  }
  void erase(std::uint64_t id) {
    Slot* const slot = slot_of(id);
    if (!slot) return;
    slot->live = false;
    --live_;
    std::destroy_at(&slot->value);  // in place: the values are large
    std::construct_at(&slot->value);
    free_.push_back(static_cast<std::uint32_t>(id));
  }
  // Another number for the same thing, so that answers to the old one are ignored.
  std::uint64_t renumber(std::uint64_t id) {
    const std::uint32_t index = static_cast<std::uint32_t>(id);
    return id_of(index, next(slots_[index]->use));
  }
  std::size_t size() const { return live_; }
  // f(id, value) for every live slot, in slot order. f may erase that slot; it must not insert or erase others.
  template <typename F>
  void each(F&& f) {
    for (std::uint32_t i = 0; i < slots_.size(); ++i)
      if (slots_[i]->live) f(id_of(i, slots_[i]->use), slots_[i]->value);
  }
  template <typename F>
  void each(F&& f) const {
    for (std::uint32_t i = 0; i < slots_.size(); ++i)
      if (slots_[i]->live) f(id_of(i, slots_[i]->use), std::as_const(slots_[i]->value));
  }

 private:
  struct Slot {
    T value{};
    std::uint32_t use = 0;
    bool live = false;
  };
  // The live slot of this id, or nothing.
  Slot* slot_of(std::uint64_t id) const {
    const auto index = static_cast<std::uint32_t>(id);
    Slot* slot = index < slots_.size() ? slots_[index].get() : nullptr;
    return slot && slot->live && slot->use == static_cast<std::uint32_t>(id >> 32) ? slot : nullptr;
  }
  // Never 0, and below 2^31: the top bit of an id is free for others to mark it with.
  static std::uint32_t next(std::uint32_t& use) {
    use = (use + 1) & 0x7fffffff;
    if (use == 0) use = 1;
    return use;
  }
  static std::uint64_t id_of(std::uint32_t index, std::uint32_t use) { return std::uint64_t{use} << 32 | index; }
  std::vector<std::unique_ptr<Slot>> slots_;
  std::vector<std::uint32_t> free_;
  std::size_t live_ = 0;
  std::uint32_t first_use_ = 0;
};

}  // namespace sd
