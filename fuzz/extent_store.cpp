// An extent store whose superblock, log items, deltas, base and direct records hold anything, with valid checksums. It
// opens or says why not, stays within its drive, replies to every call, and becomes idle. Its contents are not checked:
// such metadata may give one block to two objects.
#include <cstdint>
#include <span>
#include <string>

#include "core/store/testing/extent_image.hpp"

namespace {

using namespace sd;
using testing::ExtentImage;
using testing::StoreBench;
constexpr std::uint32_t block = limits::block_size;

// Each edit is four bytes: part, operation, position, value.
void apply_edits(std::span<const std::uint8_t> edits, unsigned part, std::string& text) {
  for (; edits.size() >= 4; edits = edits.subspan(4)) {
    if (edits[0] % ExtentImage::parts != part || text.empty()) continue;
    const std::size_t at = edits[2] % text.size(), count = 1 + edits[1] / 8 % 10;
    const auto value = static_cast<char>(edits[3]);
    switch (edits[1] % 8) {
      case 0: text.insert(at, count, value); break;
      case 1: text.erase(at, count); break;
      case 2: text.replace(at, count, count, value); break;
      case 3:
      case 4: text[at] = static_cast<char>(text[at] + edits[3] % 17 - 8); break;
      default: text[at] = value;
    }
  }
}

void use(StoreBench& t, ObjectKey key, std::uint8_t how) {
  const auto wait = [&] { return t.wait(t.ticket); };
  t.store->read(t.now, ++t.ticket, key, 0, limits::object_size, t.fx);
  wait();
  t.read_chunk(key, 0);
  t.store->query(t.now, ++t.ticket, key, t.fx);
  StoreDone state = wait();
  if (!state.pending.empty() && (how & 1) != 0) state = t.settle(key, state.pending.back().version);
  const Version version = state.info.version, next{version.generation + 1, 1};
  if ((how & 2) != 0)
    t.store->zero(t.now, ++t.ticket, key, next, version, block, 4 * block, t.fx);
  else
    t.store->write(t.now, ++t.ticket, key, next, version, 100, t.pool.zeros((how & 4) != 0 ? 8 * block : block), t.fx,
                   {7, 20});
  wait();
  if ((how & 8) != 0 && (key.strip == 0 || (how & 16) != 0)) t.remove(key);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 1 || size > 1 + 4 * 32) return 0;
  StoreOptions options = ExtentImage::options();
  options.min_placed_bytes = 4 * block;
  options.memory_bytes = (data[0] & 32) != 0 ? 256 : 1u << 20;
  StoreBench t(options);
  t.crash(false);
  t.disk.allow_overlap = true;
  unsigned part = 0;
  ExtentImage::write(t, [&](std::string& text) { apply_edits({data + 1, size - 1}, part++, text); });
  SD_ASSERT(part == ExtentImage::parts, "every part can be edited");
  for (int round = 0; round < 2; ++round) {
    t.restart(false);
    if (!t.store->ready()) {
      SD_ASSERT(t.store->failed() && !t.notices.empty(), "a store says why it does not open");
      break;
    }
    for (const ObjectKey key : t.store->keys()) use(t, key, data[0]);
    if ((data[0] & 64) != 0) continue;
    for (int steps = 0; t.step(); ++steps) SD_ASSERT(steps < 10000, "a store becomes idle");
  }
  return 0;
}
