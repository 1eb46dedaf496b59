// The log's records say which objects to ask for. An ancestor's loss counts where every nearer entry shares the block.
#include "core/admin/loss_walk.hpp"

#include <algorithm>
#include <memory>

#include "core/volume/object_loss.hpp"

namespace sd::client {
namespace loss_walks {

constexpr std::uint64_t objects_per_request = 64;
constexpr std::size_t most_requests = 256, most_ranges = 2048;  // a page ends with the object that exceeds either

struct Entry {
  Vid vid = 0;
  std::uint64_t created_index = 0, objects = 0;
};

struct Walk {
  std::vector<Entry> entries;  // the nearest first, up to the last one with a record
  cluster::LossRanges ranges;
  cluster::ObjectRanges objects;
  std::uint64_t size = 0;
  bool is_all_older = false;
  bool asks_owners = false;
  std::uint64_t next = 0;
  std::vector<ObjectLoss> batch;  // of the objects from `next` on
  std::size_t asked = 0;          // entries, for this batch
  std::size_t requests = 0;
  LossPage page;

  void add(std::uint64_t offset, std::uint64_t end, bool unreadable) {
    end = std::min(end, size);
    if (offset >= end) return;
    LostRange* last = page.ranges.empty() ? nullptr : &page.ranges.back();
    if (last && last->unreadable == unreadable && last->offset + last->length == offset)
      last->length = end - last->offset;
    else
      page.ranges.push_back({offset, end - offset, unreadable});
  }

  void skip_to(std::uint64_t object) {
    if (is_all_older) add(next * limits::object_size, object * limits::object_size, false);
    next = object;
  }

  void add_object(const ObjectLoss& loss) {
    const std::uint64_t begin = next++ * limits::object_size;
    for (std::uint64_t block = 0; block < limits::blocks_per_object; ++block)
      if (loss.unreadable[block] || loss.older[block] || is_all_older)
        add(begin + block * limits::block_size, begin + (block + 1) * limits::block_size, loss.unreadable[block]);
  }

  void merge(const std::vector<ObjectLoss>& losses) {
    for (std::size_t i = 0; i < batch.size(); ++i) {
      const ObjectLoss theirs = i < losses.size() ? losses[i] : ObjectLoss{};
      batch[i].unreadable |= theirs.unreadable & batch[i].shared;
      batch[i].older |= theirs.older & batch[i].shared;
      batch[i].shared &= theirs.shared;
    }
  }

  // False: the page is complete.
  bool next_batch() {
    for (const ObjectLoss& loss : std::exchange(batch, {}))
      if (page.ranges.size() < most_ranges) add_object(loss);
    const std::uint64_t end = (size + limits::object_size - 1) / limits::object_size;
    if (page.ranges.size() < most_ranges) skip_to(std::min<std::uint64_t>(objects.next(next).value_or(end), end));
    page.next = next < end ? next : 0;
    if (next >= end || page.ranges.size() >= most_ranges || requests >= most_requests) return false;
    for (auto index = static_cast<std::uint32_t>(next);
         index < std::min(end, next + objects_per_request) && objects.covers(index); ++index) {
      ObjectLoss& loss = batch.emplace_back(ObjectLoss{.unreadable = {}, .older = {}, .shared = ~Blocks{}});
      if (asks_owners) continue;
      const bool is_unreadable =
          ranges.lost.covers(index) || ranges.damaged.covers(index) || ranges.suspect.covers(index);
      (is_unreadable ? loss.unreadable : loss.older).set();
    }
    asked = asks_owners ? 0 : entries.size();
    requests += asks_owners ? 0 : 1;
    return true;
  }
};

void go_on(Call& call, const std::shared_ptr<Walk>& walk) {
  while ((!walk->batch.empty() && walk->asked < walk->entries.size()) || walk->next_batch()) {
    if (walk->asked == walk->entries.size()) continue;
    const bool is_ancestor = walk->asked > 0;
    const Entry entry = walk->entries[walk->asked++];
    const cluster::Vdi* vdi = call.backend.state().find(entry.vid);
    if (!vdi || vdi->deleting || vdi->created_index != entry.created_index) {
      if (is_ancestor) continue;  // its descendants have taken over what they read
      return call.fail(SdError::again, "the VDI has changed; repeat the command");
    }
    const auto count =
        static_cast<std::uint32_t>(std::min(walk->batch.size(), entry.objects - std::min(entry.objects, walk->next)));
    if (count == 0) {
      walk->merge({});
      continue;
    }
    ++walk->requests;
    Waiting waiting;
    waiting.what = "list the loss of VDI " + quoted(vdi->name);
    waiting.may_be_gone = is_ancestor;
    waiting.then = [walk, count](Call& next, const Payload& data) {
      const std::vector<ObjectLoss> losses = ObjectLoss::decode(data);
      if (losses.size() != count) return next.fail(SdError::again, "the VDI has changed; repeat the command");
      walk->merge(losses);
      go_on(next, walk);
    };
    return call.io(
        {IoRequest::Kind::losses, entry.vid, walk->next * limits::object_size, count, false, {}, is_ancestor},
        std::move(waiting));
  }
  call.report(walk->page);
}

}  // namespace loss_walks

void reply_with_loss(Call& call, const cluster::Vdi& vdi, std::uint64_t first) {
  const cluster::State& state = call.backend.state();
  const auto walk = std::make_shared<loss_walks::Walk>();
  walk->page.is_complete = true;
  std::size_t needed = 0;
  for (const cluster::Vdi* entry : entries_read_by(state, vdi)) {
    walk->entries.push_back({entry->vid, entry->created_index, entry->objects()});
    const cluster::LossRecord* record = loss_of(state, entry->vid);
    if (is_unassessed(state, *entry, ObjectRange::of(entry->vid)) || (record && !record->ranges.suspect.empty()))
      walk->page.is_complete = false;
    if (!record) continue;
    walk->ranges.add(record->ranges);
    needed = walk->entries.size();
  }
  walk->entries.resize(needed);
  walk->objects = walk->ranges.all();
  walk->size = vdi.size;
  walk->next = std::min(first, vdi.objects());
  walk->is_all_older = may_lack_changes(state, vdi);
  // During a conversion the objects move between two entries.
  walk->page.is_exact = walk->asks_owners = vdi.successor == 0;
  loss_walks::go_on(call, walk);
}

}  // namespace sd::client
