#include "core/volume/cache_file.hpp"

#include <algorithm>

#include "core/base/crc32c.hpp"
#include "core/base/limits.hpp"

namespace sd {

namespace {
constexpr std::size_t max_transfers = 2048;
constexpr Time patience = milliseconds(500);
}  // namespace

bool CacheFile::takes(std::size_t transfers) const {
  return !failed_ && !stalled_ && transfers_.size() - unused_.size() + transfers <= max_transfers;
}

DiskOp& CacheFile::start(DiskOp::Kind kind, const Block& block, std::uint64_t read, std::size_t part) {
  if (unused_.empty()) {
    unused_.push_back(transfers_.size());
    transfers_.emplace_back();
  }
  const std::size_t number = unused_.back();
  unused_.pop_back();
  transfers_[number] = {block, read, part, now_, true};
  return effects_.disk.emplace_back(
      DiskOp{kind, cache_file, disk_tag | number, block.place * limits::block_size, 0, {}});
}

bool CacheFile::write(std::size_t place, std::span<const std::byte> data) {
  if (!takes(1) || users_[place] != 0) return false;
  users_[place] = being_written;
  start(DiskOp::Kind::write, {place}, 0, 0).slices.push_back(pool_.copy_of(data));
  return true;
}

std::uint64_t CacheFile::read(Vid vid, std::span<const Block> blocks) {
  const auto busy = [&](const Block& block) { return users_[block.place] >= being_written - 1; };
  if (!takes(blocks.size()) || std::ranges::any_of(blocks, busy)) return 0;
  const std::uint64_t number = reads_.insert({vid, blocks.size(), Payload(blocks.size())});
  for (std::size_t i = 0; i < blocks.size(); ++i) {
    ++users_[blocks[i].place];
    start(DiskOp::Kind::read, blocks[i], number, i).length = limits::block_size;
  }
  return number;
}

void CacheFile::on_disk(DiskDone&& done) {
  unused_.push_back(done.tag & ~disk_tag);
  const Transfer transfer = std::exchange(transfers_[unused_.back()], {});
  const Block& block = transfer.block;
  users_[block.place] = transfer.read == 0 ? 0 : static_cast<std::uint8_t>(users_[block.place] - 1);
  if (done.status != Status::ok && !std::exchange(failed_, true))
    effects_.notices.push_back("the read cache is disabled: its drive has failed or is full");
  Read* read = reads_.find(transfer.read);
  if (!read) return;
  if (done.data.size() != limits::block_size || crc32c(done.data.bytes()) != block.crc)
    return answer(transfer.read, false);
  read->data[transfer.part] = done.data.part(block.offset, block.length);
  if (--read->left == 0) answer(transfer.read, true);
}

void CacheFile::answer(std::uint64_t number, bool whole) {
  if (auto read = reads_.take(number))
    effects_.answers.push_back({read->vid, number, whole ? std::move(read->data) : Payload{}});
}

void CacheFile::tick(Time now) {
  now_ = now;
  stalled_ = false;
  for (const Transfer& transfer : transfers_) {
    if (!transfer.under_way || now - transfer.began < patience) continue;
    stalled_ = true;
    answer(transfer.read, false);
  }
}

}  // namespace sd
