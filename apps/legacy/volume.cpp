#include "apps/legacy/volume.hpp"

#include <algorithm>

#include "apps/legacy/checksum.hpp"
#include "apps/legacy/choice.hpp"
#include "apps/legacy/fnv.hpp"

namespace sd::legacy {

namespace {

constexpr std::uint64_t entry_bytes = 4, entries_per_block = block_bytes / entry_bytes;
constexpr std::uint64_t entries_per_index = object_bytes / entry_bytes;

// Goes through the data objects of a VDI, and records what is uncertain about them.
class Walk {
 public:
  Walk(const Cluster& cluster, const Vdi& vdi, Losses& losses)
      : cluster_(cluster), vdi_(vdi), losses_(losses), objects_((vdi.size + object_bytes - 1) / object_bytes) {}

  // Calls visit(offset, choice) for each object that has a winner.
  void run(const auto& visit) {
    for (std::uint64_t first = 0; first < objects_; first += entries_per_index)
      for (const std::uint64_t number : existing_objects(first)) {
        const Choice choice = choose_copy(cluster_, vdi_, data_object(vdi_.vid, number));
        note_doubts(choice, number, number + 1);
        if (choice.has_winner) visit(number * object_bytes, choice);
      }
  }

 private:
  void add(Ranges& ranges, std::uint64_t first, std::uint64_t end) const {
    ranges.add(first * object_bytes, std::min(end * object_bytes, vdi_.size));
  }

  void note_doubts(const Choice& choice, std::uint64_t first, std::uint64_t end) {
    if (choice.damaged) add(losses_.damaged, first, end);
    if (!choice.missing.empty()) add(losses_.unverified, first, end);
    losses_.missing.insert(choice.missing.begin(), choice.missing.end());
  }

  // Where the index is not reliable, every stored object counts: its entry was set before its first write.
  void add_stored(std::uint64_t first, std::uint64_t end, std::vector<std::uint64_t>& numbers) const {
    const ObjectId base = data_object(vdi_.vid, 0);
    for (const auto& [id, node] : cluster_.nodes())
      for (const ObjectId object : node.store.objects(base + first, base + end)) numbers.push_back(object - base);
  }

  // The data objects of the index object that begins with object `first`, ascending.
  std::vector<std::uint64_t> existing_objects(std::uint64_t first) {
    const Choice choice = choose_copy(cluster_, vdi_, index_object(vdi_.vid, first / entries_per_index));
    const Blocks index = read_blocks(choice);
    std::vector<std::uint64_t> numbers;
    for (std::size_t at = 0; at < index.bytes.size(); at += entry_bytes)
      if (Reader(std::string_view(index.bytes).substr(at)).u32() != 0)
        numbers.push_back(first + index.first * entries_per_block + at / entry_bytes);
    note_doubts(choice, first, first + entries_per_index);
    if (choice.damaged || !choice.missing.empty()) add_stored(first, first + entries_per_index, numbers);
    for (std::uint32_t block = 0; block < object_blocks && index.damaged.any(); ++block) {
      if (!index.damaged[block]) continue;
      const std::uint64_t begin = first + block * entries_per_block;
      add(losses_.damaged, begin, begin + entries_per_block);
      add_stored(begin, begin + entries_per_block, numbers);
    }
    std::erase_if(numbers, [&](std::uint64_t number) { return number >= objects_; });
    std::ranges::sort(numbers);
    numbers.erase(std::ranges::unique(numbers).begin(), numbers.end());
    return numbers;
  }

  const Cluster& cluster_;
  const Vdi& vdi_;
  Losses& losses_;
  const std::uint64_t objects_;
};

}  // namespace

void Ranges::add(std::uint64_t begin, std::uint64_t end) {
  if (begin >= end) return;
  auto at = ends.upper_bound(begin);
  if (at != ends.begin() && std::prev(at)->second >= begin) --at;
  for (; at != ends.end() && at->first <= end; at = ends.erase(at)) {
    begin = std::min(begin, at->first);
    end = std::max(end, at->second);
  }
  if (ends.size() < max_listed)
    ends.emplace(begin, end);
  else
    truncated = true;
}

Survey survey_volume(const Cluster& cluster, const Vdi& vdi) {
  const std::uint32_t zeros = checksum(std::string(block_bytes, '\0'));
  Survey survey;
  survey.fingerprint = fnv(vdi.size, fnv_basis);
  Walk(cluster, vdi, survey.losses).run([&](std::uint64_t offset, const Choice& choice) {
    const Metadata& winner = choice.sources.front().copy.metadata;
    for (std::uint32_t block = 0; block < object_blocks; ++block)
      if (winner.allocated[block] && winner.crcs[block] != zeros) survey.data_bytes += block_bytes;
    for (const std::uint64_t value : {offset, winner.version.generation, winner.version.sequence})
      survey.fingerprint = fnv(value, survey.fingerprint);
  });
  return survey;
}

void read_volume(const Cluster& cluster, const Vdi& vdi, Losses& losses, const Consumer& consume) {
  Walk(cluster, vdi, losses).run([&](std::uint64_t offset, const Choice& choice) {
    Blocks blocks = read_blocks(choice);
    for (std::uint64_t block = 0; block < object_blocks; ++block)
      if (blocks.damaged[block])
        losses.damaged.add(offset + block * block_bytes, std::min(offset + (block + 1) * block_bytes, vdi.size));
    const std::uint64_t begin = offset + std::uint64_t{blocks.first} * block_bytes;
    if (blocks.bytes.empty() || begin >= vdi.size) return;
    blocks.bytes.resize(std::min<std::uint64_t>(blocks.bytes.size(), vdi.size - begin));
    consume(begin, std::move(blocks.bytes));
  });
}

}  // namespace sd::legacy
