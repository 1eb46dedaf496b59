#include "runtime/services/catalog/page_store.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace sd::catalog {

namespace {

// A transaction cannot change more pages than are in use. The limit covers a delete of 1,000 scattered objects.
std::uint64_t reserved_frames(const DatabaseHeader& header) {
  return std::min<std::uint64_t>(header.used() + PageSpace::spare_pages, 4096);
}

std::string cannot_use(Status status) { return fmt::format("cannot access the VDI: {}", to_string(status)); }

}  // namespace

std::string needs_salvage(std::string_view part) {
  return fmt::format("{} is damaged; use `dog catalog restore`, or `dog catalog salvage` to keep what is readable",
                     part);
}

std::expected<std::unique_ptr<PageStore>, std::string> PageStore::open(BlockDevice& device, std::uint64_t seed) {
  if (device.size() < least_device)
    return std::unexpected(
        fmt::format("the VDI has {} GiB, but a catalog needs {}", device.size() >> 30, least_device >> 30));
  // Without block 0, the log and the database tell their own sizes.
  const auto sizes = read_sizes(device);
  if (!sizes && sizes.error() == Status::invalid)
    return std::unexpected("the VDI does not hold a catalog, or holds one of another version");
  if (!sizes && sizes.error() != Status::not_found && !is_damage(sizes.error()))
    return std::unexpected(cannot_use(sizes.error()));
  std::unique_ptr<PageStore> store(new PageStore(device, seed));
  Status status = store->log_.recover(sizes ? std::optional(*sizes) : std::nullopt, store->logged_);
  if (status == Status::damaged) return std::unexpected(needs_salvage("the write-ahead log"));
  Page first{};
  const bool empty = sizes && (sizes->journal > 0 || sizes->database == 0);
  if (status == Status::ok && !empty) status = store->read_committed(1, first);
  store->accepted_ = store->committed_ = parse_header(first);
  // Zeros are a new database only if no page follows them.
  if (status == Status::ok && !empty && first == Page{}) status = store->read_committed(2, first);
  if (status == Status::damaged || (store->committed_.pages == 0 && first != Page{}))
    return std::unexpected(needs_salvage("the first page of the database"));
  if (status != Status::ok) return std::unexpected(cannot_use(status));
  store->space_ = std::make_unique<PageSpace>(device, store->committed_.pages);
  if (store->rest() == Status::unavailable) return std::unexpected(cannot_use(Status::unavailable));
  return store;
}

Status PageStore::checked(Status status) {
  lost_ = lost_ || (status != Status::ok && status != Status::no_space);
  return lost_ ? Status::unavailable : status;
}

DatabaseHeader PageStore::header() const {
  const auto first = transaction_.find(1);
  return first == transaction_.end() ? accepted_ : parse_header(*first->second);
}

Status PageStore::read_committed(PageNumber number, Page& to) {
  if (const auto at = logged_.find(number); at != logged_.end()) {
    to = *at->second;
    return Status::ok;
  }
  const Status status = cache_.read(number, to);
  return status == Status::damaged ? status : checked(status);
}

Status PageStore::read(PageNumber number, Page& to) {
  for (const Pages* stage : {&transaction_, &batch_})
    if (const auto at = stage->find(number); at != stage->end()) {
      to = *at->second;
      return Status::ok;
    }
  return read_committed(number, to);
}

Page& PageStore::write(PageNumber number) { return *(transaction_[number] = std::make_unique_for_overwrite<Page>()); }

Status PageStore::allocate_reserve() {
  const Status status = log_.allocate(reserved_frames(header()));
  return status == Status::ok ? space_->allocate_spare(header(), std::bind_front(&PageStore::read, this)) : status;
}

bool PageStore::fits_in_log() { return checked(log_.prepare(batch_.size() + transaction_.size())) == Status::ok; }

Status PageStore::accept(bool may_use_reserve) {
  if (lost_ || !fits_in_log()) return checked(Status::no_space);
  const DatabaseHeader after = header();
  Status status = after.used() > accepted_.used() ? allocate_reserve() : Status::ok;
  if (status == Status::ok || (status == Status::no_space && may_use_reserve))
    status = space_->allocate(transaction_, after.pages);
  if (status != Status::ok) return checked(status);
  move_pages(transaction_, batch_);
  accepted_ = after;
  return Status::ok;
}

Status PageStore::commit(bool durable) {
  if (lost_) return Status::unavailable;
  if (batch_.empty()) return durable ? checked(log_.flush()) : Status::ok;
  const Status status = checked(log_.append(batch_, accepted_.pages, durable));
  if (status == Status::ok) {
    move_pages(batch_, logged_);
    committed_ = accepted_;
  } else {
    batch_.clear();
    accepted_ = committed_;
  }
  return status;
}

PageNumber PageStore::freed_since_checkpoint() const {
  return committed_.free_pages - std::min(committed_.free_pages, checkpointed_.free_pages);
}

Status PageStore::checkpoint() {
  if (lost_) return Status::unavailable;
  Status status = log_.flush();
  if (status == Status::ok) status = space_->find_holes(committed_, std::bind_front(&PageStore::read_committed, this));
  if (status == Status::ok) status = log_.record_database_size(committed_.pages);
  checkpointed_ = committed_;
  if (status != Status::ok || logged_.empty()) return checked(status);
  PageWriter writer(device_);
  for (const auto& [number, page] : logged_)
    if (number <= committed_.pages && !space_->is_hole(number)) writer.add(number, *page);
  status = writer.finish();
  if (status == Status::ok) status = device_.flush();
  if (status != Status::ok) return checked(status);
  for (auto& [number, page] : logged_) cache_.on_written(number, std::move(page));
  logged_.clear();
  return checked(log_.restart());
}

Status PageStore::rest() {
  Status status = checkpoint();
  if (status == Status::ok) status = log_.shrink(reserved_frames(committed_));
  if (status == Status::ok) status = allocate_reserve();
  if (checked(status) != Status::unavailable) checked(log_.flush());
  return checked(status);
}

}  // namespace sd::catalog
