// Background jobs in a cluster that is otherwise idle: they must do their work, and no more.
#include <algorithm>
#include <map>
#include <set>

#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {
namespace jobs {

// A snapshot of vol0 is deleted after a few of its blocks were overwritten.
class Deletion {
 public:
  explicit Deletion(Stage& stage) : s_(stage) {}

  void happen() {
    for (std::uint64_t index = 0; index < s_.shape.objects; ++index) write(index, 0, blocks);
    const std::uint64_t filled = stored_at_rest();
    for (std::uint32_t index = 0; index < s_.shape.objects; ++index)
      if (s_.holds(absent_, index)) degraded_.insert(index);
    s_.take_snapshot("vol0", "old");
    const std::uint32_t run = s_.plan.coded || s_.one_in(4) ? 1 : blocks - 2;  // a long one leads to a merge
    for (std::uint64_t index = 0; index < s_.shape.objects; ++index) overwrite(index, s_.below(blocks - run), run);
    const bool has_clone = s_.one_in(s_.plan.coded ? 8 : 2);
    if (has_clone) s_.expect(s_.order(client::VdiClone{"vol0@old", "clone"}).empty(), "a clone is refused");
    if (has_clone)
      delete_beside_clone();
    else
      s_.one_in(2) ? delete_in_absence() : delete_under_read();
    s_.await([&] { return stored() <= filled; }, seconds(150), "a deleted snapshot keeps space that nobody needs");
  }

 private:
  static constexpr std::uint32_t block_sectors = limits::block_size / limits::sector_size, blocks = 16;
  static constexpr std::uint64_t base = 4096;  // no other incident writes there

  static std::uint64_t sector_of(std::uint64_t index, std::uint64_t block) {
    return index * Scenario::object + base + block * block_sectors;
  }

  void write(std::uint64_t index, std::uint64_t first, std::uint32_t count) {
    s_.expect(s_.write(owner_, sector_of(index, first), count * block_sectors) == Answer::ok, "a write fails");
  }

  void overwrite(std::uint64_t index, std::uint64_t first, std::uint32_t count) {
    write(index, first, count);
    for (std::uint64_t block = first; block < first + count; ++block) overwritten_.insert(sector_of(index, block));
  }

  void delete_and_wait() {
    s_.expect(s_.delete_disk("vol0@old", owner_).empty(), "a snapshot cannot be deleted");
    s_.run(seconds(4));
  }

  void delete_beside_clone() {
    const std::uint64_t before = stored_at_rest();
    delete_and_wait();
    s_.expect(stored_at_rest() <= before, "a deletion copies blocks that a clone shares", Violation::Class::leak);
    s_.expect(s_.delete_disk("clone", owner_).empty(), "a clone cannot be deleted");
  }

  void delete_in_absence() {
    stored_at_rest();
    s_.stop({absent_});
    const auto before = copies_of_shared_blocks();
    delete_and_wait();
    stored_at_rest();
    auto after = copies_of_shared_blocks();
    for (const auto& [block, copies] : before)
      s_.expect(after[block] >= copies, "a deletion leaves a block with fewer copies", Violation::Class::durability);
    s_.restore();
  }

  // The VDI has moved away from its snapshot's owner, and its request for a shared block is lost until that is freed.
  void delete_under_read() {
    const std::uint32_t reader = s_.all_but({owner_, s_.leader()}).front();
    if (owner_ == s_.leader()) return delete_in_absence();
    s_.order(client::VdiSet{"vol0", {.pin = s_.member(reader).id}});
    s_.await([&] { return s_.owner(0) == reader; }, seconds(10), "a VDI does not move to its pin");
    s_.read_all(reader);
    s_.expect(s_.delete_disk("vol0@old", reader).empty(), "a snapshot cannot be deleted");
    s_.run(milliseconds(s_.below(1000)));
    s_.one_way({reader}, {owner_});
    std::vector<Scenario::Asked> reads;
    for (std::uint64_t index = 0; index < s_.shape.objects; ++index)
      reads.push_back(s_.ask(OpClass::read, reader, sector_of(index, blocks - 1), block_sectors));
    s_.run(milliseconds(5));
    s_.reject({reader}, {owner_});
    s_.run(milliseconds(5));
    s_.heal_network();
    s_.run(milliseconds(100));
    for (std::uint64_t index = 0; index < s_.shape.objects; index += 2)
      s_.wait(s_.ask(OpClass::write, reader, sector_of(index, blocks - 1), block_sectors));
    for (const Scenario::Asked& read : reads) s_.wait(read);
    s_.order(client::VdiSet{"vol0", {.pin = 0}});
  }

  // On the running nodes, by sector. Only those of the snapshot's objects that have all their replicas.
  std::map<std::uint64_t, std::size_t> copies_of_shared_blocks() {
    std::map<std::uint64_t, std::size_t> copies;
    for (std::uint32_t node = 0; node < s_.shape.nodes; ++node)
      for (const SimDisk::GuestPage& page : s_.disk(node).guest_pages())
        if (s_.machine(node).running() && page.file.kind == FileKind::object && is_shared(page.sector))
          ++copies[page.sector];
    return copies;
  }

  [[nodiscard]] bool is_shared(std::uint64_t sector) const {
    return sector % Scenario::object >= base && !overwritten_.contains(sector) &&
           !degraded_.contains(sector / Scenario::object);
  }

  // Blocks of data and parity. An index object has one block.
  std::uint64_t stored() {
    const auto is_index = [](FileId file) { return file.kind == FileKind::object && !Oid{file.id}.is_data(); };
    std::uint64_t count = 0;
    for (std::uint32_t node = 0; node < s_.shape.nodes; ++node)
      count += s_.disk(node).used(FileKind::object) / limits::block_size -
               std::ranges::count_if(s_.disk(node).files(), is_index);
    return count;
  }

  std::uint64_t stored_at_rest() {
    s_.expect(s_.flush(owner_) == Answer::ok, "a flush fails");
    s_.run(milliseconds(500));  // until strips are committed
    s_.await_write_back();
    return stored();
  }

  Stage& s_;
  const std::uint32_t owner_ = s_.owner(0);
  const std::uint32_t absent_ = s_.all_but({owner_, s_.leader()}).front();
  std::set<std::uint64_t> overwritten_;  // sectors
  std::set<std::uint64_t> degraded_;     // objects of the snapshot that the absent node holds
};

}  // namespace jobs

void deletion(Stage& s) { jobs::Deletion(s).happen(); }

// Guests at other nodes come and go. A VDI stays with an owner whose own guest works.
void visitors(Stage& s) {
  const std::uint32_t vdi = s.below(2), owner = s.owner(vdi);
  const std::uint64_t since = s.entry(vdi).owner_since;
  for (std::uint32_t visits = 2 + s.below(3); visits > 0; --visits) {
    s.work(milliseconds(200 + s.below(1000)), {});
    s.request(OpClass::read, s.all_but({owner}).front(), vdi, seconds(5));
  }
  s.work(s.shape.follow_delay, {});
  s.expect(s.entry(vdi).owner_since == since, "a VDI leaves an owner that uses it");
}

// Guests lock both VDIs through one node, whose shards serve them apart. The locks last.
void locks(Stage& s) {
  const std::uint32_t node = s.below(s.shape.nodes);
  for (std::uint32_t vdi = 0; vdi < s.shape.vdis; ++vdi) s.expect(s.attach_exclusively(node, vdi), "a lock is refused");
  const std::array before{s.entry(0).lock.index, s.entry(1).lock.index};
  s.run(milliseconds(1500));
  for (std::uint32_t vdi = 0; vdi < s.shape.vdis; ++vdi) {
    s.expect(s.entry(vdi).lock.held() && s.entry(vdi).lock.index == before.at(vdi), "a guest loses its lock");
    s.use_plainly(node, vdi);
  }
  s.await([&] { return !s.entry(0).lock.held() && !s.entry(1).lock.held(); }, seconds(10), "a lock is not released");
  s.reconnect_all();
}

// An owner fails with writes that only it has, and returns to a smaller share. Its misplaced copies go, although no
// guest touches their objects.
void lone_writes(Stage& s) {
  const std::uint32_t vdi = s.below(2), victim = s.owner(vdi);
  const Nodes others = s.all_but({victim});
  s.partition({victim}, others);
  for (std::uint64_t index = 0; index < s.shape.objects; ++index)
    s.ask(OpClass::write, victim, index * Scenario::object, 8, vdi);
  s.run(milliseconds(300));
  s.kill({victim});
  s.heal_network();
  s.await([&] { return !s.member(victim).up && s.leader() < s.shape.nodes; }, seconds(10), "a dead node stays");
  const auto is_clean_without_it = [&] {
    const cluster::State& state = s.state(others.front());
    return !state.is_up(s.member(victim).id) && state.epochs.size() == 1;
  };
  if (!s.one_in(4)) s.until(is_clean_without_it, seconds(3));
  s.machine(others.front()).order(cluster::SetWeights{{{s.member(victim).id, 1}}});
  s.run(milliseconds(s.below(2000)));
  s.restore();
  const auto has_only_its_share = [&] {
    std::uint32_t share = 0;
    for (std::uint32_t index = 0; index < s.shape.objects; ++index) share += s.holds(victim, index, vdi) ? 1 : 0;
    return s.objects_on(victim, s.entry(vdi).vid) <= share;
  };
  s.await(has_only_its_share, seconds(60), "a misplaced copy stays");
}

}  // namespace sd::sim::incidents
