#include "core/store/journal_window.hpp"

#include <algorithm>

namespace sd::store_detail {

namespace {
constexpr std::size_t max_unreadable_blocks = 8;
}

bool JournalWindow::load(std::uint64_t position, std::uint64_t bytes) {
  if (filled_ < size_) return false;
  if (position >= position_ && position + bytes <= position_ + size_) return true;
  const std::uint64_t capacity = journal_.super().capacity;
  data_ = {};
  position_ = position;
  size_ = step_ = std::min(capacity - position % capacity, std::max(bytes, context_.options.replay_window_bytes));
  filled_ = 0;
  read();
  return false;
}

void JournalWindow::read() {
  context_.disk(DiskOp::Kind::read, journal_file(), make_tag(Tag::window, 0), journal_.physical(position_ + filled_),
                static_cast<std::uint32_t>(step_));
}

void JournalWindow::on_read(DiskDone&& done) {
  const bool unreadable = done.status == Status::io_error;
  if (unreadable && ++failed_reads_ < max_reads) return read();
  failed_reads_ = 0;
  if (unreadable && std::exchange(step_, limits::block_size) > limits::block_size) return read();
  if (unreadable) unreadable_.insert(journal_.physical(position_ + filled_));
  if (unreadable ? unreadable_.size() > max_unreadable_blocks
                 : done.status != Status::ok && done.status != Status::not_found)
    return context_.fail("cannot read the journal");
  if (done.data.size() == size_) {
    data_ = std::move(done.data);
  } else {  // a single block, or the file is short
    if (data_.empty()) data_ = context_.pool.zeros(size_);
    std::ranges::copy(done.data.bytes(), data_.mutable_data() + filled_);
  }
  filled_ += step_;
  if (filled_ < size_) read();
}

}  // namespace sd::store_detail
