// dog cluster snapshot save: reads what no earlier save has, from snapshots that are taken for that.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <ranges>
#include <thread>
#include <utility>

#include "core/api/bound_name.hpp"
#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/sources.hpp"
#include "runtime/backup/archive_tasks.hpp"
#include "runtime/backup/changed_blocks.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/save_cuts.hpp"
#include "runtime/backup/transfer.hpp"

namespace sd::backup {

namespace {

// A disk in an earlier save.
struct EarlierDisk {
  SavedDisk saved;
  bool exact_sources = false;           // see Save
  std::int64_t time = 0, saved_at = 0;  // Save::time, and Archive::save_time
};

// What is to be saved, and from where it is read.
struct Subject {
  SavedDisk saved;
  std::string snapshot;                 // to read
  client::VdiEntry entry;               // of that snapshot
  const EarlierDisk* before = nullptr;  // the disk in an earlier save
  const Subject* base = nullptr;        // one that is saved before and shares data with it
  std::vector<std::uint64_t> pages;     // those that may have objects
  bool gone = false;                    // somebody has deleted it meanwhile
  bool is_revised = false;              // a loss may have changed what `before` was read from
};

std::vector<std::uint64_t> pages_with_data(const Context& context, const Subject& subject) {
  Contents contents(context, subject.snapshot, subject.saved.size);
  std::vector<std::uint64_t> pages;
  for (std::uint64_t index = contents.next_data(0); index != Contents::none;
       index = contents.next_data((pages.back() + 1) * SavedDisk::page_objects))
    pages.push_back(index / SavedDisk::page_objects);
  return pages;
}

// Without the blocks of zeros at its end.
std::string read_contents(VdiClient& client, const Side& side, std::uint64_t index) {
  std::string data = read_range(client, side.name, index * object_size, cluster::bytes_in_object(side.size, index));
  for (std::size_t last = 0; !data.empty(); data.resize(last)) {
    last = (data.size() - 1) / limits::block_size * limits::block_size;
    if (!is_zero(std::string_view(data).substr(last))) break;
  }
  return data;
}

Level format_level(VdiClient& client) try {
  return client.report<client::UpgradeReport>(client::UpgradeStatus{}).level;
} catch (const NotSupported&) {
  return first_level;
}

// A save must not mix what a snapshot read as before and after a loss.
void expect_unrevised(VdiClient& client, const Subject& subject) try {
  if (find_vdi(client, subject.snapshot).revision != subject.entry.revision)
    throw CommandError(exit_code::not_now, "a loss or its repair has changed VDI '" + subject.saved.name +
                                               "' during the save; save it again");
} catch (const CommandError& error) {
  if (error.code != exit_code::missing) throw;
}

class Saving {
 public:
  // `frozen`: the identity of each frozen entry of the cluster.
  Saving(const Context& context, VdiClient& client, Archive& archive, std::map<Vid, std::uint64_t> frozen,
         const Scrutiny& scrutiny)
      : context_(context),
        client_(client),
        archive_(archive),
        frozen_(std::move(frozen)),
        scrutiny_(scrutiny),
        chains_(format_level(client) >= archive_chains_level),
        workers_(context) {}

  void run(std::vector<Subject>& subjects, Cuts* cuts);

 private:
  struct Found {
    SavedObject object;
    Vid vid = 0;  // of the source
    bool known = false;
    Content like;          // what the object was before
    Content previous{};    // the same object in Subject::before
    bool is_lost = false;  // the archive has lost that
  };
  std::vector<Found> objects_now(const std::string& snapshot, std::uint64_t size, std::uint64_t page);
  void confirm_sources(std::vector<Found>& found);
  static void recognise(std::vector<Found>& found, std::uint64_t size, const Page& page, std::uint64_t page_disk_size);
  void compare_with_earlier(const Subject& subject, std::uint64_t number, std::vector<Found>& found) const;
  std::uint64_t count_new(const Subject& subject);
  Content store_again(VdiClient& client, const SavedDisk& before, const Found& found);
  void read_new(const Subject& subject, std::vector<Found>& found, const ProgressMeter& progress);
  void save(Subject& subject, const ProgressMeter& progress);

  const Context& context_;
  VdiClient& client_;
  Archive& archive_;
  const std::map<Vid, std::uint64_t> frozen_;
  const Scrutiny scrutiny_;
  const bool chains_;
  Workers workers_;
};

// Objects that hold anything, with their sources.
std::vector<Saving::Found> Saving::objects_now(const std::string& snapshot, std::uint64_t size, std::uint64_t page) {
  stop_if_interrupted();
  const std::uint64_t first = page * SavedDisk::page_objects;
  const std::vector<Vid> sources = read_sources(client_, {snapshot, size}, first);
  std::vector<Found> found;
  for (std::size_t i = 0; i < sources.size(); ++i)
    if (const Vid vid = sources[i]; vid != 0) {
      const auto source = frozen_.find(vid);
      found.push_back({{first + i, source == frozen_.end() ? 0 : source->second, {}}, vid, false, {}});
    }
  return found;
}

// Vids are reused, and a snapshot gets another one when its redundancy changes. A source counts only if its vid still
// names the entry that it named when the save began.
void Saving::confirm_sources(std::vector<Found>& found) {
  std::map<Vid, std::uint64_t> frozen_now;
  for (const Found& each : found) frozen_now.emplace(each.vid, 0);
  for (auto next = frozen_now.begin(); next != frozen_now.end();) {
    const auto page = client_.report_until_done<client::VdiTreePage>(client::VdiTree{next->first});
    for (const auto& node : page.nodes)
      if (const auto wanted = frozen_now.find(node.vid); wanted != frozen_now.end()) wanted->second = node.order;
    next = page.next_vid <= next->first ? frozen_now.end() : frozen_now.lower_bound(page.next_vid);
  }
  for (Found& each : found)
    if (frozen_now.at(each.vid) != each.object.source) each.object.source = 0;
}

// Recognises objects from Subject::before, except those that the archive has lost, so that they are stored again.
void Saving::compare_with_earlier(const Subject& subject, std::uint64_t number, std::vector<Found>& found) const try {
  if (!subject.before) return;
  const EarlierDisk& before = *subject.before;
  Page page = read_page(archive_, before.saved, number), kept;
  Scrutiny scrutiny = scrutiny_;
  scrutiny.saved_at = before.saved_at;
  scrutiny.from_s = scrutiny.period_s == 0 ? scrutiny.to_s - 1 : before.time;
  scrutiny.period_s = std::max<std::int64_t>(scrutiny.period_s, 1);
  if (SD_BUG(backup_trusts_listing)) return recognise(found, subject.saved.size, page, before.saved.size);
  const auto stored = archive_.inspect(contents_of(page), scrutiny);
  for (std::size_t i = 0; i < page.size(); ++i)
    if (stored[i] && (chains_ || stored[i]->deeper.empty()))
      kept.push_back({page[i].index, before.exact_sources && !subject.is_revised ? page[i].source : 0, *stored[i]});
  recognise(found, subject.saved.size, kept, before.saved.size);
  if (subject.is_revised) return;
  for (Found& each : found) {
    const auto at = std::ranges::lower_bound(page, each.object.index, {}, &SavedObject::index);
    if (each.known || at == page.end() || at->index != each.object.index) continue;
    each.is_lost = !each.like.exists();
    each.previous = each.is_lost ? at->content : each.like;
  }
} catch (const ArchiveDamage&) {
  return;  // without its page, nothing is known
}

// Takes over the contents that `page` has of the same objects. The sizes are those of the two disks.
void Saving::recognise(std::vector<Found>& found, std::uint64_t size, const Page& page, std::uint64_t page_disk_size) {
  auto at = page.begin();
  for (Found& each : found) {
    while (at != page.end() && at->index < each.object.index) ++at;
    if (at == page.end()) return;
    if (at->index != each.object.index || each.known) continue;
    each.like = at->content;
    if (at->source == 0 || !cluster::same_view({each.object.source, size}, {at->source, page_disk_size}, at->index))
      continue;
    each.object.content = at->content;
    each.known = true;
  }
}

std::uint64_t Saving::count_new(const Subject& subject) {
  std::uint64_t count = 0;
  for (const std::uint64_t number : subject.pages) {
    auto found = objects_now(subject.snapshot, subject.saved.size, number);
    if (found.empty()) continue;
    compare_with_earlier(subject, number, found);
    if (subject.base) {
      Page page;
      for (const Found& each : objects_now(subject.base->snapshot, subject.base->saved.size, number))
        page.push_back(each.object);
      recognise(found, subject.saved.size, page, subject.base->saved.size);
    }
    count += static_cast<std::uint64_t>(std::ranges::count(found, false, &Found::known));
  }
  return count;
}

// Repairs the earlier saves of a lost object, if the cluster still has their snapshot.
Content Saving::store_again(VdiClient& client, const SavedDisk& before, const Found& found) try {
  if (before.snapshot.empty() || !found.previous.exists()) return {};
  const std::string data = read_contents(client, {before.snapshot, before.size}, found.object.index);
  return is_patch_name(found.previous.hash) ? archive_.replace_patch(found.previous.hash, data) : archive_.put(data);
} catch (const CommandError& error) {
  if (error.code == exit_code::system) throw;
  return {};
}

void Saving::read_new(const Subject& subject, std::vector<Found>& found, const ProgressMeter& progress) {
  ChangedBlocks changes({subject.snapshot, subject.saved.size},
                        subject.before ? Side{subject.before->saved.snapshot, subject.before->saved.size} : Side{});
  const auto read = [&](VdiClient& client, const Found& each, const std::optional<ChangedBlocks::Extents>& extents) {
    const std::uint64_t index = each.object.index, length = cluster::bytes_in_object(subject.saved.size, index);
    const Content previous = each.is_lost ? store_again(client, subject.before->saved, each) : each.previous;
    if (auto patch = extents && previous.exists() ? changes.read(client, index, *extents) : std::nullopt)
      if (auto content = archive_.put_patch(previous, std::move(*patch), length)) return *content;
    const std::string data = read_contents(client, {subject.snapshot, subject.saved.size}, index);
    return data.empty() ? Content() : archive_.put(data, each.like, chains_);
  };
  std::deque<std::pair<Found*, std::future<Content>>> asked;
  const auto take_first = [&] {
    asked.front().first->object.content = asked.front().second.get();
    asked.pop_front();
    progress(object_size);
  };
  for (Found& each : found) {
    if (each.known) continue;
    stop_if_interrupted();
    if (asked.size() == Workers::count) take_first();
    const auto extents = each.previous.exists() ? changes.find(client_, each.object.index) : std::nullopt;
    asked.emplace_back(&each, std::async(context_.launch, read, std::ref(workers_.next()), std::cref(each), extents));
  }
  while (!asked.empty()) take_first();
}

void Saving::save(Subject& subject, const ProgressMeter& progress) {
  SavedDisk& disk = subject.saved;
  for (const std::uint64_t number : subject.pages) {
    auto found = objects_now(subject.snapshot, disk.size, number);
    if (found.empty()) continue;
    const SavedDisk* base = subject.base && !subject.base->gone ? &subject.base->saved : nullptr;
    Content like;
    for (const SavedDisk* other : {subject.before ? &subject.before->saved : nullptr, base})
      if (other && other->pages.contains(number)) like = other->pages.at(number);
    confirm_sources(found);
    compare_with_earlier(subject, number, found);
    if (base) recognise(found, disk.size, read_page(archive_, *base, number), base->size);
    read_new(subject, found, progress);
    Page page;
    for (const Found& each : found) {
      page.push_back(each.object);
      disk.objects += each.object.content.exists() ? 1 : 0;
    }
    disk.pages.emplace(number, write_page(archive_, page, like, chains_));
  }
  expect_unrevised(client_, subject);
  // Reads go by name. If the tag has passed to another snapshot, they have returned a mix of the two.
  if (disk.tag().empty())
    expect_still_there(client_, subject.entry);
  else
    subject.gone = !is_still_there(client_, subject.entry);
}

void Saving::run(std::vector<Subject>& subjects, Cuts* cuts) {
  // People delete their snapshots while this goes on.
  const auto unless_gone = [](Subject& subject, auto&& work) {
    try {
      if (!subject.gone) work();
    } catch (const CommandError& error) {
      if (error.code != exit_code::missing || subject.saved.tag().empty()) throw;
      subject.gone = true;
    }
  };
  std::uint64_t objects = 0;
  for (Subject& subject : subjects)
    unless_gone(subject, [&] {
      subject.pages = pages_with_data(context_, subject);
      objects += count_new(subject);
    });
  const ProgressMeter progress = context_.progress("Saving", objects * object_size);
  for (Subject& subject : subjects) {
    if (chains_ && !cuts) subject.saved.snapshot = client::bound_name(subject.snapshot, subject.entry.taken);
    unless_gone(subject, [&] { save(subject, progress); });
    if (cuts && subject.saved.tag().empty()) cuts->remove(subject.saved.name);
  }
}

// A damaged save must not prevent all later ones.
Save save_or_nothing(const Archive& archive, const std::string& name) try {
  return read_save(archive, name);
} catch (const CommandError& error) {
  if (error.code != exit_code::failed) throw;
  return {};
}

// What the latest saves have of this cluster's disks.
std::map<std::string, EarlierDisk> saved_before(const Archive& archive, const std::string& cluster) {
  constexpr std::size_t enough = 10;
  std::map<std::string, EarlierDisk> disks;
  for (const std::string& name : archive.saves() | std::views::reverse | std::views::take(enough)) {
    const Save save = save_or_nothing(archive, name);
    if (save.cluster != cluster) continue;
    for (const SavedDisk& disk : save.disks)
      disks.try_emplace(disk.name, EarlierDisk{disk, save.exact_sources, save.time, archive.save_time(name)});
  }
  return disks;
}

// The latest save of each of these VDIs. Other schedules may have added many saves since.
std::map<std::string, EarlierDisk> latest_of(const Archive& archive, const std::string& cluster,
                                             const std::vector<std::string>& vdis) {
  constexpr std::size_t enough = 1000;
  std::map<std::string, EarlierDisk> disks;
  for (const std::string& name : archive.saves() | std::views::reverse | std::views::take(enough)) {
    const Save save = save_or_nothing(archive, name);
    for (const SavedDisk& disk : save.disks)
      if (save.cluster == cluster && std::ranges::count(vdis, disk.name) > 0)
        disks.try_emplace(disk.name, EarlierDisk{disk, save.exact_sources, save.time, archive.save_time(name)});
    if (disks.size() == vdis.size()) break;
  }
  return disks;
}

// In the order in which they were frozen; each one knows an earlier one with which it shares data.
void relate(std::vector<Subject>& subjects, const std::vector<client::VdiTreeNode>& tree) {
  std::ranges::sort(subjects, {}, [](const Subject& subject) { return subject.entry.taken; });
  std::map<Vid, const client::VdiTreeNode*> by_vid;
  std::map<std::string_view, Vid> vids;
  for (const auto& node : tree) {
    by_vid[node.vid] = &node;
    if (!node.name.empty()) vids[node.name] = node.vid;
  }
  std::map<Vid, const Subject*> heir;  // of entries that have one among those before
  for (Subject& subject : subjects) {
    std::vector<Vid> way;
    const auto begin = vids.find(subject.snapshot);
    for (Vid vid = begin == vids.end() ? 0 : begin->second; vid != 0;
         vid = by_vid.contains(vid) ? by_vid[vid]->parent : 0) {
      if (const auto known = heir.find(vid); known != heir.end()) {
        subject.base = known->second;
        break;
      }
      way.push_back(vid);
    }
    for (const Vid vid : way) heir.emplace(vid, &subject);
  }
}

// Both the sources and the changes since the earlier save assume that snapshots never change.
bool is_revised_since(VdiClient& client, const SavedDisk& before, std::uint64_t revision) try {
  if (before.revision != revision || before.snapshot.empty()) return before.revision != revision;
  return find_vdi(client, before.snapshot.substr(0, before.snapshot.rfind("?id="))).revision != revision;
} catch (const CommandError& error) {
  if (error.code != exit_code::missing) throw;
  return false;
}

void note_losses(const Context& context, VdiClient& client, Subject& subject) {
  subject.saved.revision = subject.entry.revision;
  subject.is_revised = subject.before && is_revised_since(client, subject.before->saved, subject.entry.revision);
  if (subject.entry.loss.has_older)
    context.warn("VDI '" + subject.saved.name + "' may have older data than its earlier saves; see `dog vdi loss`");
}

// What there is to know about it, once it is frozen. False: it is gone.
bool describe(VdiClient& client, Subject& subject) try {
  auto entry = find_vdi(client, subject.snapshot);
  for (; !entry.ready; entry = find_vdi(client, subject.snapshot)) {
    stop_if_interrupted();
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  subject.entry = entry;
  subject.saved.size = entry.size;
  subject.saved.settings = settings_of(client, subject.snapshot);
  if (!subject.saved.tag().empty()) return true;
  subject.saved.attributes = attributes_of(client, subject.saved.name);
  const auto list = client.report<client::GrantsReport>(client::VdiGrants{subject.saved.name});
  if (list.listed) subject.saved.clients = list.grants;
  return true;
} catch (const CommandError& error) {
  if (error.code != exit_code::missing) throw;
  return false;
}

Subject subject_of(const client::VdiEntry& vdi, const std::string& snapshot,
                   const std::map<std::string, EarlierDisk>& before) {
  Subject subject;
  subject.saved.name = vdi.name;
  subject.saved.copies = vdi.copies;
  subject.saved.policy = vdi.policy;
  subject.snapshot = snapshot;
  auto known = before.find(vdi.name);
  if (known == before.end()) known = before.find(subject.saved.disk());
  if (known != before.end()) subject.before = &known->second;
  return subject;
}

// Adds them to `save`. Each of the `cuts`, if there are any, is deleted once it has been read.
void store_subjects(const Context& context, VdiClient& client, Archive& archive, std::vector<Subject>& subjects,
                    Cuts* cuts, Save& save, std::int64_t verify_every_s) {
  const auto tree = vdi_tree(client);
  relate(subjects, tree);
  for (Subject& subject : subjects) note_losses(context, client, subject);
  std::map<Vid, std::uint64_t> frozen;
  for (const auto& node : tree)
    if (node.snapshot) frozen[node.vid] = node.order;
  Saving(context, client, archive, std::move(frozen), {.to_s = save.time, .period_s = verify_every_s})
      .run(subjects, cuts);

  for (Subject& subject : subjects) {
    if (subject.gone) continue;
    while (subject.base && subject.base->gone) subject.base = subject.base->base;
    if (subject.base) subject.saved.base = subject.base->saved.name;
    save.disks.push_back(subject.saved);
  }
  save.added = archive.added();
}

}  // namespace

Save save_disks(const Context& context, VdiClient& client, Archive& archive, const std::string& name,
                const std::vector<std::string>& names, std::int64_t verify_every_s) {
  Save save;
  save.time = std::time(nullptr);
  save.cluster = cluster_id(client);
  const Interruptible interruptible;
  const auto before = saved_before(archive, save.cluster);

  Cuts cuts(context, client, archive.id());
  std::vector<client::VdiEntry> disks = all_vdis(client, true);
  std::erase_if(disks, [&](const client::VdiEntry& vdi) {
    const std::string disk = vdi.name.substr(0, vdi.name.find('@'));
    if (vdi.name == cuts.of(disk)) cuts.remove(disk);
    return vdi.name.contains("@.") || (names.empty() && vdi.name.starts_with('.'));
  });
  std::vector<Subject> subjects;
  std::vector<std::string> live;
  for (const client::VdiEntry* vdi : chosen(disks, names)) {
    subjects.push_back(subject_of(*vdi, vdi->snapshot ? vdi->name : cuts.of(vdi->name), before));
    if (!vdi->snapshot) live.push_back(vdi->name);
  }
  cuts.take(live);
  for (Subject& subject : subjects) subject.gone = !describe(client, subject);
  std::erase_if(subjects, std::mem_fn(&Subject::gone));
  if (subjects.empty()) throw CommandError(exit_code::missing, "there are no VDIs to save");

  store_subjects(context, client, archive, subjects, &cuts, save, verify_every_s);
  archive.keep(name, write_save(archive, save));
  return save;
}

Save store_snapshots(const Context& context, VdiClient& client, Archive& archive, Save save,
                     const std::vector<std::string>& vdis, const std::string& tag, std::int64_t verify_every_s) {
  const auto before = latest_of(archive, save.cluster, vdis);
  std::vector<Subject> subjects;
  for (const std::string& vdi : vdis) {
    client::VdiEntry entry = find_vdi(client, vdi + "@" + tag);
    const std::string snapshot = std::exchange(entry.name, vdi);
    Subject& subject = subjects.emplace_back(subject_of(entry, snapshot, before));
    if (describe(client, subject)) continue;
    // A snapshot can outlive its VDI. Without its access list, no client gets access.
    subject.entry = find_vdi(client, snapshot);
    subject.saved.size = subject.entry.size;
    subject.saved.clients.emplace();
  }
  store_subjects(context, client, archive, subjects, nullptr, save, verify_every_s);
  return save;
}

}  // namespace sd::backup
