#include "core/store/extent/extent_growth.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

using limits::block_size;

journal::ExtentRoot grown_geometry(journal::ExtentRoot root, std::uint64_t file_bytes, bool may_move_log) {
  const std::uint64_t blocks = extent_file_blocks(file_bytes), log = extent_geometry(file_bytes).log_blocks;
  const bool outgrown = root.log_is_moved() || log > root.log_blocks + root.log_blocks / 4;
  // The old log must stay intact until both superblocks name the new one.
  if (may_move_log && outgrown && blocks >= root.end_block() + 2 * log + extent::blocks_per_frame) {
    root.data_start = root.first_data_block();
    root.log_blocks = log;
    root.data_blocks = whole_frames(blocks - root.data_start - 2 * log);
  } else if (!root.log_is_moved()) {
    const std::uint64_t most = std::min(blocks - root.first_data_block(), root.log_blocks * max_data_per_log_block);
    root.data_blocks = std::max(root.data_blocks, whole_frames(most));
  }
  return root;
}

bool ExtentGrowth::change_root(std::vector<DiskOp>& writes) {
  const StoreOptions& options = context_.options;
  applied_ = {options.extent_bytes, options.may_move_log};
  const journal::ExtentRoot before = area_.root;
  area_.root = grown_geometry(before, options.extent_bytes, options.may_move_log);
  if (const std::uint64_t mb = (extent_file_blocks(options.extent_bytes) - area_.root.end_block()) * block_size >> 20)
    context_.notice("the extent store leaves " + std::to_string(mb) + " MiB unused: its metadata log cannot move " +
                    (options.may_move_log ? "until the drive grows further" : "below format level 5"));
  journal::ExtentRoot& root = area_.root;
  if (root.first_log_block() == before.first_log_block()) return false;
  // A file that starts with zeros passes for a new one if its superblocks are lost.
  if (root.log_head == 0 && !before.log_is_moved())
    writes.push_back(extent_write(0, 0, context_.pool.copy_of(std::string(block_size, '\xff'))));
  root.log_tail = root.log_head;
  root.tail_crc = root.head_crc;
  log_.rewrite();
  return true;
}

void ExtentGrowth::use_new_space() {
  if (area_.root.data_blocks > area_.ledger.used().blocks()) area_.ledger.grow(area_.root.data_blocks);
}

void ExtentGrowth::start(bool is_new) {
  // Without a superblock, a log on the drive would look like a store that has lost both. A checkpoint moves it later.
  done_ = is_new && area_.root.log_blocks != extent_geometry(context_.options.extent_bytes).log_blocks &&
          !SD_BUG(extent_log_before_super);
  if (done_) return;
  done_ = !change_root(writes_);
  use_new_space();
  if (done_) return;
  log_.commit(writes_);
  if (!context_.failed()) write_next();
}

bool ExtentGrowth::wants_checkpoint() const {
  return applied_ != std::pair(context_.options.extent_bytes, context_.options.may_move_log);
}

void ExtentGrowth::begin_checkpoint(std::vector<DiskOp>& writes) {
  if (wants_checkpoint()) change_root(writes);
  if (SD_BUG(extent_grows_early)) use_new_space();
}

void ExtentGrowth::write_next() {
  const std::uint64_t tag = make_tag(Tag::log, 0);
  if (writes_.empty()) {
    done_ = SD_BUG(extent_unsynced_log);
    if (!done_) context_.disk(DiskOp::Kind::sync, extent_file, tag);
    return;
  }
  writes_.back().tag = tag;
  context_.disk(std::move(writes_.back()));
  writes_.pop_back();
}

void ExtentGrowth::on_disk(const DiskDone& done) {
  if (done.status != Status::ok)
    return context_.fail("cannot access the metadata log: " + std::string(to_string(done.status)));
  done_ = done.kind == DiskOp::Kind::sync;
  if (!done_) write_next();
}

}  // namespace sd::store_detail
