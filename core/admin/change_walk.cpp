// Two entries differ only in blocks that an entry on the path between them covers (core/volume/layer.hpp), and behind
// a shrink on that path. The walk asks those entries which pages of their indexes exist, and for the layers in these.
//
// A deleted snapshot may move its blocks to a descendant meanwhile. So entries are asked oldest first.
#include "core/admin/change_walk.hpp"

#include <algorithm>
#include <map>
#include <memory>

#include "core/base/sim_bug.hpp"
#include "core/cluster/lineage.hpp"

namespace sd::client {

namespace {

constexpr std::uint64_t objects_per_page = ObjectMap::page_entries;
constexpr std::uint64_t objects_per_index = limits::index_entries_per_object;

class ChangeWalk {
 public:
  struct Entry {
    Vid vid = 0;
    std::uint64_t created_index = 0;
    std::uint64_t first_block = 0, objects = 0;  // only this range matters
    bool only_in_cut = false;                    // the base does not read from it
    bool is_side = false;                        // it is one of the two, which must not have been deleted
  };

  ChangeWalk(const cluster::State& state, const cluster::Vdi& vdi, const cluster::Vdi* base, std::uint64_t first,
             std::uint64_t end);

  // The entry and request to ask next; nothing when the page is complete.
  std::optional<std::pair<Entry, IoRequest>> next();
  // Without data if the entry is gone. False: the reply is invalid.
  bool on_reply(const Payload& data);
  const ChangePage& page() const { return page_; }

  OnChanges then;

 private:
  enum class Phase : std::uint8_t { pages, layers, blocks };
  struct Found {
    Blocks covered, covered_in_cut, held;
  };

  std::uint64_t round_end() const;
  std::pair<std::uint64_t, std::uint64_t> range_of(const Entry& entry) const;
  void add_layers(const Entry& entry, const std::vector<Layer>& layers);
  void end_object(const Blocks& in_base);
  bool begin_round();

  std::vector<Entry> entries_;
  std::optional<Entry> base_;
  const bool has_page_maps_;
  const std::uint64_t first_, end_;
  Phase phase_ = Phase::pages;
  std::size_t asked_ = 0;  // position in `entries_`
  std::size_t requests_ = 0;
  Blocks pages_;  // of the index object at `page_.next`
  std::map<std::uint64_t, Found> found_;
  ChangePage page_;
};

ChangeWalk::ChangeWalk(const cluster::State& state, const cluster::Vdi& vdi, const cluster::Vdi* base,
                       std::uint64_t first, std::uint64_t end)
    : has_page_maps_(state.level >= repairs_level), first_(first), end_(end), page_{first, {}} {
  std::map<Vid, unsigned> sides;  // bit 0: the VDI reads from the entry; bit 1: the base does
  std::vector<const cluster::Vdi*> all;
  for (const auto& [side, bit] : {std::pair(&vdi, 1u), std::pair(base, 2u)})
    for (const cluster::Vdi* each = side; each; each = state.find(each->parent))
      if ((sides[each->vid] |= bit) == bit) all.push_back(each);
  // Up to here both sides see the same of their common ancestors.
  std::uint64_t shared = vdi.size;
  for (const cluster::Vdi* each : all)
    if (sides[each->vid] != 3 && !SD_BUG(changes_ignore_shrink)) shared = std::min(shared, each->inherited);
  // Common ancestors were found last on the first side.
  std::ranges::reverse(all);
  std::ranges::stable_partition(all, [&](const cluster::Vdi* each) { return sides[each->vid] == 3; });
  for (const cluster::Vdi* each : all) {
    const unsigned readers = sides[each->vid];
    const Entry entry{each->vid,       each->created_index, readers == 3 ? shared / limits::block_size : 0,
                      each->objects(), readers == 1,        each == &vdi || each == base};
    if (each == base) base_ = entry;
    if (readers != 3 || shared < std::min(vdi.size, each->size)) entries_.push_back(entry);
  }
  if (SD_BUG(changes_newest_first)) std::ranges::reverse(entries_);
}

std::uint64_t ChangeWalk::round_end() const {
  const std::uint64_t unit = phase_ == Phase::pages ? objects_per_index : objects_per_page;
  return std::min(end_, (page_.next / unit + 1) * unit);
}

std::pair<std::uint64_t, std::uint64_t> ChangeWalk::range_of(const Entry& entry) const {
  return {std::max(page_.next, entry.first_block / limits::blocks_per_object), std::min(round_end(), entry.objects)};
}

// Moves on to the next page that exists, or to the next index object. False if the reply is long enough.
bool ChangeWalk::begin_round() {
  constexpr std::size_t max_requests = 256;
  const std::uint64_t index_end = std::min(end_, (page_.next / objects_per_index + 1) * objects_per_index);
  if (phase_ != Phase::pages) page_.next = round_end();
  if (pages_.none()) page_.next = index_end;
  while (page_.next < index_end && !pages_[page_.next % objects_per_index / objects_per_page])
    page_.next = std::min(index_end, (page_.next / objects_per_page + 1) * objects_per_page);
  phase_ = page_.next < index_end ? Phase::layers : Phase::pages;
  if (phase_ == Phase::pages) pages_.reset();
  asked_ = 0;
  const bool has_room = page_.objects.size() + objects_per_page <= ChangePage::max_objects;
  // A long chain may use up the requests before the first page.
  return page_.next < end_ && has_room && (requests_ < max_requests || page_.next == first_);
}

std::optional<std::pair<ChangeWalk::Entry, IoRequest>> ChangeWalk::next() {
  const auto ask = [&](const Entry& entry, IoRequest::Kind kind, std::uint64_t first, std::uint64_t count) {
    ++requests_;
    const bool asks_if_blank = kind == IoRequest::Kind::owners;
    return std::pair(entry, IoRequest{kind,
                                      entry.vid,
                                      first * limits::object_size,
                                      static_cast<std::uint32_t>(count),
                                      asks_if_blank,
                                      {},
                                      !entry.is_side});
  };
  do {
    for (; phase_ != Phase::blocks && asked_ < entries_.size(); ++asked_) {
      const auto [first, end] = range_of(entries_[asked_]);
      if (first >= end) continue;
      if (phase_ == Phase::layers) return ask(entries_[asked_], IoRequest::Kind::layers, first, end - first);
      return ask(entries_[asked_], has_page_maps_ ? IoRequest::Kind::pages : IoRequest::Kind::owners, first, 1);
    }
    // A trim or a new object covers many more blocks than it holds. Most of those may be holes in the base too.
    for (; !found_.empty(); end_object(found_.begin()->second.covered)) {
      phase_ = Phase::blocks;
      const auto& [index, found] = *found_.begin();
      if (base_ && index < base_->objects && found.covered != found.held)
        return ask(*base_, IoRequest::Kind::blocks, index, 1);
    }
  } while (begin_round());
  return std::nullopt;
}

void ChangeWalk::add_layers(const Entry& entry, const std::vector<Layer>& layers) {
  for (std::uint64_t index = range_of(entry).first; const Layer& layer : layers) {
    const std::uint64_t begin = index++ * limits::blocks_per_object;
    if (!layer.own) continue;
    const auto skipped = static_cast<std::uint32_t>(entry.first_block - std::min(entry.first_block, begin));
    const Blocks wanted = blocks_between(skipped, limits::blocks_per_object);
    if ((layer.covered() & wanted).none()) continue;
    Found& found = found_[index - 1];
    found.covered |= layer.covered() & wanted;
    found.held |= layer.held & wanted;
    if (entry.only_in_cut) found.covered_in_cut |= layer.covered();
  }
}

void ChangeWalk::end_object(const Blocks& in_base) {
  const auto& [index, found] = *found_.begin();
  const Blocks cut = found.held | (found.covered & ~found.covered_in_cut);
  const Blocks base = base_ && index < base_->objects ? found.covered & in_base : Blocks{};
  if (cut.any() || base.any())
    page_.objects.push_back({static_cast<std::uint32_t>(index), pack_blocks(cut), pack_blocks(base)});
  found_.erase(found_.begin());
}

bool ChangeWalk::on_reply(const Payload& data) {
  const std::size_t size = total_size(data);
  if (phase_ == Phase::blocks) {
    end_object(volume_detail::OwnBlocks::decode(data));
    return size == packed_blocks_size;
  }
  const Entry& entry = entries_[asked_++];
  if (phase_ == Phase::pages) {
    if (size > 0) pages_ |= has_page_maps_ ? volume_detail::OwnBlocks::decode(data) : ~Blocks{};
    return true;
  }
  const auto [first, end] = range_of(entry);
  if (size != (end - first) * Layer::encoded_size) return size == 0 && !entry.is_side;
  add_layers(entry, Layer::decode(data));
  return true;
}

const cluster::Vdi* entry_now(const Call& call, const ChangeWalk::Entry& entry) {
  const cluster::Vdi* vdi = call.backend.state().find(entry.vid);
  return vdi && !vdi->deleting && vdi->created_index == entry.created_index ? vdi : nullptr;
}

void continue_walk(Call& call, const std::shared_ptr<ChangeWalk>& walk) {
  while (auto step = walk->next()) {
    auto& [entry, request] = *step;
    const cluster::Vdi* vdi = entry_now(call, entry);
    if (!vdi) {
      if (entry.is_side) return call.fail(SdError::no_vdi, "the snapshot was deleted");
      walk->on_reply({});
      continue;
    }
    if (call.refuses(cluster::freeze_objection(*vdi))) return;  // its successor has a part of its data
    Waiting waiting;
    waiting.what = "find the changes of VDI " + quoted(vdi->name);
    waiting.may_be_gone = !entry.is_side;
    waiting.then = [walk, asked = entry, may_be_blank = request.fua](Call& next, const Payload& data) {
      const bool denied = total_size(data) == 0 && !may_be_blank && entry_now(next, asked);
      if (!denied && walk->on_reply(data)) return continue_walk(next, walk);
      next.fail(SdError::system_error, "the VDI's owner node sent an invalid reply");
    };
    return call.io(std::move(request), std::move(waiting));
  }
  walk->then(call, walk->page());
}

}  // namespace

void find_changes(Call& call, const cluster::Vdi& vdi, const cluster::Vdi* base, std::uint64_t first, std::uint64_t end,
                  OnChanges then) {
  const auto walk = std::make_shared<ChangeWalk>(call.backend.state(), vdi, base, first, end);
  walk->then = std::move(then);
  continue_walk(call, walk);
}

void reply_with_page(Call& call, const ChangePage& page) { call.done(Data{pack(page)}); }

}  // namespace sd::client
