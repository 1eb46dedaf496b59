// Hot files: loading them, saving them to the catalog, and evicting them.
#include "core/base/sim_bug.hpp"
#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

// The file is neither busy nor gone.
std::expected<Service::FilePtr, Error> Service::hot(Fiber& fiber, const Handle& handle) {
  for (;;) {
    const VolumePtr on = volume(handle.filesystem);
    if (!on) return std::unexpected(Error::stale);
    if (!await_attached(fiber, on)) return std::unexpected(Error::jukebox);
    const auto at = files_.find(handle.inode);
    if (at == files_.end()) {
      if (const Error error = load(fiber, on, handle.inode); error != Error::ok) return std::unexpected(error);
    } else if (FilePtr file = at->second; file->busy) {
      file->gate.wait(fiber);
    } else {
      if (file->volume != on) return std::unexpected(Error::stale);
      return file;
    }
  }
}

Error Service::load(Fiber& fiber, const VolumePtr& on, std::uint64_t id) {
  const auto file = files_[id] = std::make_shared<File>();
  file->volume = on;
  file->data = on->data;
  file->busy = true;
  Inode inode;
  Contents contents;
  const auto outcome = run(fiber, When::stored, [&, number = on->filesystem.anchor.number](DatabaseStore& store) {
    inode = store.load(id).value_or(Inode{});
    if (inode.filesystem != number) return Error::stale;
    if (inode.type != Type::regular) return inode.type == Type::directory ? Error::isdir : Error::inval;
    contents = store.contents(inode);
    return contents.incomplete ? Error::io : Error::ok;
  });
  file->unlock();
  const Error error = outcome ? *outcome : outcome.error();
  if (error != Error::ok) forget(*file, id);
  if (file->gone) return error;
  static_cast<Contents&>(*file) = std::move(contents);
  file->inode = inode;
  file->saved_used = inode.used;
  file->stale_tail = !file->small;
  if (file->small) small_bytes_ += file->small->size();
  return Error::ok;
}

Service::FilePtr Service::loaded(std::uint64_t id) const {
  const auto at = files_.find(id);
  return at != files_.end() && at->second->inode.id != 0 ? at->second : nullptr;
}

void Service::forget(File& file, std::uint64_t id) {
  if (std::exchange(file.gone, true)) return;
  file.volume->filesystem.used.bytes += file.saved_used - file.inode.used;
  files_.erase(id);
}

// Gives up the writes that are not committed. The new verifier makes clients send them again.
void Service::discard(File& file, std::uint64_t id) {
  if (file.dirty || file.unflushed || file.saving + file.flushing > 0) change_verifier();
  forget(file, id);
}

void Service::change_verifier() { verifier_ = SD_BUG(nfs_verifier_kept) ? 1 : env_.random(); }

void Service::mark_dirty(const FilePtr& file) {
  if (!std::exchange(file->dirty, true)) dirty_.push_back(file);
}

// A file that was saved on its own may be listed again; it is returned once.
std::vector<Service::FilePtr> Service::take_dirty() {
  std::erase_if(dirty_, [](const FilePtr& file) { return !std::exchange(file->dirty, false) || file->gone; });
  for (const FilePtr& file : dirty_) file->dirty = true;
  return std::exchange(dirty_, {});
}

// Transactions complete in order, so their effects reach the hot files in the order in which they reached the rows.
// Each save carries all that is not known to be saved, and so does not depend on an earlier one that may yet fail.
Status Service::transact(Fiber& fiber, When when, const std::vector<FilePtr>& files,
                         const std::function<void(DatabaseStore&)>& work) {
  std::vector<Written> written;
  std::vector<std::uint64_t> numbers;
  for (const FilePtr& file : files) {
    const Inode& inode = file->inode;
    written.push_back({inode.id, inode.size, inode.used, std::nullopt, inode.changed, file->small, file->map.changes(),
                       file->map.version()});
    if (std::exchange(file->dirty, false)) written.back().modified = inode.modified;
    ++file->saving;
    numbers.push_back(++file->saves);
  }
  Effects effects;
  const auto job = [&](catalog::Database& db) {
    DatabaseStore store(db);
    for (const Written& one : written) store.keep(one);
    if (work) work(store);
    effects = store.take_effects();
  };
  const auto status = fiber.wait_for<Status>([&](auto done) { catalog_->submit(job, std::move(done), when); });
  for (std::size_t i = 0; i < files.size(); ++i) {
    status == Status::ok ? files[i]->map.on_saved(written[i].version) : mark_dirty(files[i]);
    if (status == Status::ok) files[i]->last_good_save = numbers[i];
    if (--files[i]->saving == 0) files[i]->gate.notify_all();
  }
  if (status == Status::unavailable) lost_ = true;
  if (status != Status::ok) {
    failed_saves_ += files.size();
    return status;
  }
  stored_ = when != When::durable;
  apply(effects);
  return status;
}

void Service::apply(const Effects& effects) {
  for (const Effects::Counted& one : effects.counted)
    if (const FilePtr file = loaded(one.inode))
      file->saved_used = one.after;
    else if (const VolumePtr on = volume(one.filesystem))
      on->filesystem.used.bytes += one.after - one.before;
  for (const std::uint64_t id : effects.erased)
    if (const FilePtr file = loaded(id)) forget(*file, id);
  // Without an attachment the slots are found at the next one.
  for (const auto& [file, slots] : effects.released)
    if (const VolumePtr on = volume(file.filesystem); on && on->data && !is_snapshot(on->filesystem.name))
      on->data->retire(slots, file.inode);
}

Error Service::save(Fiber& fiber, const FilePtr& file, When when) {
  file->await_unlocked(fiber);
  std::vector<FilePtr> files;
  if (!file->gone && (file->dirty || file->saving > 0)) files.push_back(file);
  if (files.empty() && !stored_) return Error::ok;
  const Error error = error_of(transact(fiber, when, files, nullptr));
  // Its rows are damaged. If it stayed dirty, every save of all files would fail.
  if (error == Error::io && !files.empty()) discard(*file, file->inode.id);
  return error;
}

void Service::save_all(Fiber& fiber) {
  const std::vector<FilePtr> files = take_dirty();
  const Error error = files.empty() ? Error::ok : error_of(transact(fiber, When::durable, files, nullptr));
  catalog_full_ = error == Error::nospc;
  if (error == Error::io)
    for (const FilePtr& file : files) save(fiber, file, When::stored);
}

// A flush that another fiber has begun may not be over, so the VDI is asked again.
Error Service::flush(Fiber& fiber, File& file) {
  if ((!file.unflushed && file.flushing == 0) || SD_BUG(row_commits_before_data)) return Error::ok;
  file.unflushed = false;
  ++file.flushing;
  const Status status = file.data->flush(fiber);
  --file.flushing;
  if (status != Status::ok) file.unflushed = true;
  return error_of(status);
}

Error Service::make_durable(Fiber& fiber, const FilePtr& file) {
  const Error error = flush(fiber, *file);
  return error == Error::ok ? save(fiber, file, When::durable) : error;
}

void Service::evict(Fiber& fiber) {
  if (files_.size() <= max_hot_files && small_bytes_ <= max_small_bytes) return;
  std::vector<FilePtr> unflushed;
  for (const auto& [id, file] : files_)
    if (file->unflushed) unflushed.push_back(file);
  for (const FilePtr& file : std::exchange(unflushed, {})) flush(fiber, *file);
  small_bytes_ = 0;
  std::erase_if(files_, [&](const auto& entry) {
    const File& file = *entry.second;
    if (!file.dirty && !file.unflushed && entry.second.use_count() == 1) return true;
    if (file.small) small_bytes_ += file.small->size();
    return false;
  });
}

}  // namespace sd::nfs
