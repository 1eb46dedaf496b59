#include "sim/disasters/snapshotter.hpp"

#include <algorithm>

namespace sd::sim::disasters {

Reply Snapshotter::freeze(const client::SdRequest& request) {
  const cluster::Vdi* vdi = stage_.main().state().find("a");
  const std::uint64_t entry = vdi ? vdi->created_index : 0;
  hardware_.before_snapshot(images_.front(), entry);
  Reply reply = stage_.call(request);
  if (!reply) images_.front().being_frozen = entry;
  return reply;
}

void Snapshotter::change() {
  const auto old = std::ranges::find_if(images_, &Image::is_snapshot);
  if (old != images_.end() && stage_.one_in(3)) {
    const std::string name = old->name;
    images_.erase(old);
    stage_.call(client::VdiDelete{name, false, 0});
    return;
  }
  const bool clones = stage_.one_in(4);
  const std::string tag = "s" + std::to_string(++snapshots_);
  const std::string name = clones ? tag : "a@" + tag;
  stage_.trace("run", "takes " + name);
  const Reply reply = clones ? freeze(client::VdiClone{"a", name}) : freeze(client::VdiSnapshot{"a", tag});
  // Like `dog`, it waits for the cut: an owner that lags behind the log still writes to the frozen entry.
  const auto is_cut = [&] {
    if (!clones) {
      const auto page = protection::decoded<client::VdiPage>(stage_.call(client::VdiList{0, name}));
      return page && !page->vdis.empty() && page->vdis.front().ready;
    }
    const auto page = protection::decoded<client::VdiDetailsPage>(stage_.call(client::VdiDetails{name}));
    return page && !page->entries.empty() && !page->entries.front().awaits_cut;
  };
  if (error_of(reply).empty() && images_.size() < 5 && stage_.until(is_cut, seconds(3)))
    images_.push_back({name, images_.front().cells});
}

void Snapshotter::hide_entry() {
  const std::string tag = "s" + std::to_string(++snapshots_);
  stage_.trace("run", "takes and deletes a@" + tag);
  if (error_of(freeze(client::VdiSnapshot{"a", tag})).empty()) stage_.call(client::VdiDelete{"a@" + tag, false, 0});
}

}  // namespace sd::sim::disasters
