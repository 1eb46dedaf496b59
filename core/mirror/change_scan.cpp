#include "core/mirror/change_scan.hpp"

#include <algorithm>
#include <utility>

#include "core/api/bound_name.hpp"
#include "core/cluster/sources.hpp"

namespace sd::mirror {

std::string ChangeScan::snapshot_name(std::size_t vdi, bool base) const {
  const std::string tag = cluster::mirror_tag(base ? manifest().base : manifest().serial);
  const client::MirrorSource& source = plan_.sources[vdi];
  return client::bound_name(manifest().vdis[vdi].name + "@" + tag, base ? source.base : source.snapshot);
}

client::VdiSources ChangeScan::page_request(bool base) const {
  const auto [vdi, first] = client::place_in(manifest(), scanned_);
  const std::uint64_t size = base ? plan_.sources[vdi].base_size : manifest().vdis[vdi].size;
  const std::uint64_t objects = (size + limits::object_size - 1) / limits::object_size;
  const std::uint64_t end = std::clamp(objects, first, first + client::max_mapped_objects);
  return {snapshot_name(vdi, base), first, static_cast<std::uint32_t>(end - first)};
}

std::optional<ChangeScan::Taken> ChangeScan::take(Queries& out) {
  if (found_.empty()) {
    if (!finished() && !std::exchange(waiting_, true)) out.push_back({Step::sources, page_request(pages_.size() == 1)});
    return std::nullopt;
  }
  const Change change = found_.front();
  found_.pop_front();
  const client::MirrorPlace place = client::place_in(manifest(), change.object);
  Taken taken{change.object, cluster::bytes_in_object(manifest().vdis[place.vdi].size, place.index)};
  const auto read = [&](Step step, std::uint64_t length) {
    const client::VdiRead request{snapshot_name(place.vdi, step == Step::read_base), place.index * limits::object_size,
                                  static_cast<std::uint32_t>(length)};
    out.push_back({step, request, change.object});
    ++taken.reads;
  };
  if (change.in_cut) read(Step::read, taken.length);
  if (change.in_base) read(Step::read_base, cluster::bytes_in_object(plan_.sources[place.vdi].base_size, place.index));
  return taken;
}

bool ChangeScan::on_sources(std::string_view reply) {
  waiting_ = false;
  Reader reader(reply);
  for (Vid& source : pages_.emplace_back(page_request(pages_.size() == 1).count)) source = reader.u32();
  if (!reader.complete()) return false;
  if (pages_.size() < 3 && page_request(true).count > 0) return true;

  const auto [vdi, first] = client::place_in(manifest(), scanned_);
  const std::vector<Vid>& cut = pages_.front();
  for (std::size_t i = 0; i < cut.size(); ++i) {
    const Vid base = pages_.size() > 1 && i < pages_[1].size() ? pages_[1][i] : 0, again = pages_.back()[i];
    if (cut[i] != again ||
        !cluster::same_view({cut[i], manifest().vdis[vdi].size}, {base, plan_.sources[vdi].base_size}, first + i))
      found_.push_back({scanned_ + i, cut[i] != 0 || again != 0, base != 0});
  }
  scanned_ += cut.size();
  pages_.clear();
  return true;
}

}  // namespace sd::mirror
