#include "core/node/log_copies.hpp"

#include <utility>

namespace sd {

bool LogCopies::read(Time now, Disks& drives, StoreEffects& out) {
  bool is_done = true;
  drives.each_data_drive([&](std::uint8_t number, StoreCalls& store, bool /*emptying*/) {
    is_done = readers_.try_emplace(number, first_ticket + number).first->second.advance(now, store, out) && is_done;
  });
  if (!is_done) return false;
  for (auto& [number, reader] : std::exchange(readers_, {}))
    if (auto& copy = reader.newest(); copy && (!newest_ || copy->header.is_newer_than(newest_->header)))
      newest_ = std::move(copy);
  return true;
}

// A drive that is being emptied must come to rest before it is removed.
void LogCopies::write(Time now, LogCopyWriter::Source source, Disks& drives, StoreEffects& out) {
  source.header.serial = ++serial_;
  drives.each_data_drive([&](std::uint8_t number, StoreCalls& store, bool emptying) {
    if (!emptying)
      writers_.try_emplace(number, first_ticket + number, pool_).first->second.advance(now, source, store, out);
  });
}

void LogCopies::on_store(Time now, const StoreDone& done, StoreEffects& out) {
  const auto number = static_cast<std::uint8_t>(done.ticket);
  if (const auto reader = readers_.find(number); reader != readers_.end()) return reader->second.on_store(done);
  const auto writer = writers_.find(number);
  if (writer != writers_.end() && !writer->second.on_store(now, done) && done.status == Status::no_space &&
      !std::exchange(has_warned_, true))
    out.notices.emplace_back("a data drive has no space for its copy of the cluster state");
}

}  // namespace sd
