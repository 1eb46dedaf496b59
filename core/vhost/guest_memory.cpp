#include "core/vhost/guest_memory.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/vhost/shared.hpp"

namespace sd::vhost {

namespace {

constexpr std::uint64_t max_guest_bytes = 1ull << 44;  // an eighth of the address space

// visit(part, offset within the range) for each contiguous part of a range of the buffer.
void each_part(const Buffer& buffer, std::uint64_t offset, std::size_t length, auto visit) {
  SD_ASSERT(offset <= buffer.size && length <= buffer.size - offset, "a range lies inside its guest buffer");
  std::size_t done = 0;
  for (auto at = buffer.segments.begin(); done < length; ++at) {
    if (offset >= at->bytes.size()) {
      offset -= at->bytes.size();
      continue;
    }
    const std::size_t size = std::min(length - done, at->bytes.size() - offset);
    visit(Segment{at->bytes.subspan(offset, size), at->guest_address + offset}, done);
    done += size;
    offset = 0;
  }
}

}  // namespace

void Buffer::read(std::uint64_t offset, std::span<std::byte> to) const {
  each_part(*this, offset, to.size(), [&](const Segment& part, std::size_t at) {
    std::memcpy(to.data() + at, part.bytes.data(), part.bytes.size());
  });
  std::atomic_signal_fence(std::memory_order_seq_cst);  // see copy_once
}

Result<> GuestMemory::add(const Region& region, File& file) {
  if (regions_.size() >= max_regions) return std::unexpected("too many memory regions");
  if (region.size == 0 || region.size > UINT64_MAX - std::max(region.guest_address, region.user_address))
    return std::unexpected("a memory region has an invalid size");
  std::uint64_t mapped = 0;
  for (const Mapped& other : regions_) {
    mapped += other.region.size;
    if (region.guest_address < other.region.guest_address + other.region.size &&
        other.region.guest_address < region.guest_address + region.size)
      return std::unexpected("two memory regions overlap");
  }
  if (region.size > max_guest_bytes - mapped) return std::unexpected("the guest has more than 16 TB of memory");
  auto mapping = file.map({region.size, region.offset});
  if (!mapping) return std::unexpected(std::move(mapping.error()));
  const std::span<std::byte> bytes = (*mapping)->bytes();
  regions_.push_back({region, bytes, std::move(*mapping)});
  return {};
}

Result<> GuestMemory::remove(const Region& region) {
  const auto same = [&](const Mapped& each) {
    return each.region.guest_address == region.guest_address && each.region.size == region.size;
  };
  if (std::erase_if(regions_, same) == 0) return std::unexpected("the memory region to remove does not exist");
  return {};
}

std::span<std::byte> GuestMemory::find(std::uint64_t Region::* start, std::uint64_t address) const {
  for (const Mapped& each : regions_)
    if (const std::uint64_t offset = address - each.region.*start; offset < each.region.size)
      return each.bytes.subspan(offset);
  return {};
}

bool GuestMemory::append(Buffer& buffer, std::uint64_t address, std::uint32_t length) const {
  for (std::size_t left = length; left > 0;) {
    const std::span<std::byte> rest = at_guest(address);
    if (rest.empty() || buffer.segments.size() >= max_queue_size + max_regions) return false;
    const std::size_t size = std::min(left, rest.size());
    buffer.segments.push_back({rest.first(size), address});
    buffer.size += size;
    address += size;
    left -= size;
  }
  return true;
}

void GuestMemory::write(const Buffer& buffer, std::uint64_t offset, std::span<const std::byte> from) {
  each_part(buffer, offset, from.size(), [&](const Segment& part, std::size_t at) {
    std::memcpy(part.bytes.data(), from.data() + at, part.bytes.size());
    if (!SD_BUG(vhost_unlogged_read)) mark_dirty(part.guest_address, part.bytes.size());
  });
}

void GuestMemory::mark_dirty(std::uint64_t address, std::uint64_t length) {
  if (!logging_ || !log_) return;
  const std::span<std::byte> log = log_->bytes();
  const std::uint64_t last = (address + length - 1) / log_page;
  for (std::uint64_t page = address / log_page; page <= last && page / 8 < log.size(); ++page)
    std::atomic_ref(reinterpret_cast<std::uint8_t&>(log[page / 8])).fetch_or(static_cast<std::uint8_t>(1u << page % 8));
}

}  // namespace sd::vhost
