#include "runtime/node/drive_check.hpp"

#include <cerrno>
#include <utility>

#include "runtime/node/extent_directory.hpp"
#include "runtime/os/clock.hpp"

namespace sd::runtime {

DriveState DriveCheck::run(const Log& log) {
  DriveState state;
  if (const auto& image = drive_.image) {
    if (image->is_device()) follow_device_size(log);
    state.is_gone = image->is_gone();
    state.layout = StoreLayout::extent;
    state.extents = image->label().sizes;
    state.space = UsableSpace{state.extents.extent_bytes, state.extents.extent_bytes};  // the store counts what is free
  } else {
    state.space = usable_space(path_);
    state.is_gone = !state.space && !is_shortage(errno);
    state.layout = layout_of(path_);
  }
  state.is_gone = state.is_gone || (drive_.directory && drive_.directory->was_replaced());
  return state;
}

// A file grows only at the start, because its new space must be allocated first.
void DriveCheck::follow_device_size(const Log& log) {
  const std::uint64_t size = drive_.image->size();
  if (device_bytes_ == size || steady_now() < grow_after_) return;
  if (const auto ok = take_new_space(*drive_.image, log); !ok) {
    grow_after_ = steady_now() + seconds(600);
    return log.warning(ok.error());
  }
  device_bytes_ = size;
}

void DriveCheck::add_signature(const Log& log) {
  const auto& image = drive_.image;
  if (!image || !image->is_device() || image->label().has_signature || std::exchange(has_tried_signature_, true))
    return;
  ExtentLabel label = image->label();
  label.has_signature = true;
  if (const auto ok = image->write_label(label); !ok) log.warning(ok.error());
}

void DriveCheck::remove_unused_image() const {
  const auto& image = drive_.image;
  if (drive_.directory && image && !image->is_gone() && !has_identity(path_) && image->is_blank(FileKind::journal))
    (void)wipe_extent_directory(path_);
}

}  // namespace sd::runtime
