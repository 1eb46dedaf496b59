// dog cluster snapshot load: makes disks of a save, first under names of their own.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <future>
#include <map>
#include <mutex>
#include <random>
#include <ranges>
#include <set>

#include "core/access/rules.hpp"
#include "core/base/limits.hpp"
#include "core/cluster/vdi_name.hpp"
#include "runtime/backup/archive_tasks.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/transfer.hpp"

namespace sd::backup {

namespace {

// How one disk or snapshot comes to be.
struct Step {
  enum class How : std::uint8_t {
    create,
    clone,      // of `from`
    roll_back,  // to `from`, a snapshot
    go_on       // the disk holds what `from` was
  };
  const SavedDisk* wanted;
  How how = How::create;
  const SavedDisk* from = nullptr;
};

struct Destination {
  std::string pool;
  RedundancyWish redundancy;
};
using Destinations = std::map<std::string, Destination>;  // by disk

// Snapshots get the pool and the redundancy of their VDI.
Destinations destinations_of(const Context& context, VdiClient& client, const std::vector<const SavedDisk*>& disks,
                             const LoadWish& wish) {
  if (!wish.pool.empty()) require_pool(client, wish.pool);
  std::map<std::string, std::string> pools;  // by saved name
  Destinations found;
  for (const SavedDisk* each : disks) {
    const std::string& saved = each->settings.pool;
    std::string& pool = pools.try_emplace(saved, wish.pool).first->second;
    if (pool.empty()) pool = pool_or_default(context, client, saved);
    RedundancyWish redundancy = wish.redundancy;
    if (redundancy.copies == 0 && redundancy.policy == 0 && (wish.pool.empty() || wish.pool == saved))
      redundancy = {each->policy == 0 ? each->copies : std::uint8_t{0}, each->policy};
    found[each->disk()] = {pool, redundancy};
  }
  return found;
}

std::vector<Step> plan(const Save& save, const std::vector<const SavedDisk*>& disks, const Destinations& destinations) {
  std::map<std::string, const SavedDisk*> all, made, state;  // made: by full name; state: what each disk holds now
  for (const SavedDisk& each : save.disks) all[each.name] = &each;
  const auto nearest = [&](const SavedDisk* each) -> const SavedDisk* {
    std::size_t steps = save.disks.size();  // a base comes before, unless somebody has written nonsense there
    while (steps-- > 0 && !each->base.empty() && all.contains(each->base)) {
      each = all[each->base];
      if (made.contains(each->name)) return each;
    }
    return nullptr;
  };
  const auto same_destination = [&](const SavedDisk& a, const SavedDisk& b) {
    const Destination &one = destinations.at(a.disk()), &other = destinations.at(b.disk());
    return one.pool == other.pool && one.redundancy.copies == other.redundancy.copies &&
           one.redundancy.policy == other.redundancy.policy;
  };
  std::vector<Step> steps;
  for (const SavedDisk* each : disks) {
    const SavedDisk* base = nearest(each);
    Step step{each};
    if (const auto now = state.find(each->disk()); now != state.end()) {
      const bool back = base && base != now->second && base->disk() == each->disk() && !base->tag().empty();
      step.how = back ? Step::How::roll_back : Step::How::go_on;
      step.from = back ? base : now->second;
    } else if (base && same_destination(*base, *each) && (!base->tag().empty() || state.at(base->name) == base)) {
      step.how = Step::How::clone;
      step.from = base;
    }
    state[each->disk()] = made[each->name] = each;
    steps.push_back(step);
  }
  return steps;
}

struct Difference {
  std::uint64_t index = 0;
  Content now, before;
};

// The objects of a page that `step` has to write.
std::vector<Difference> differences(const Archive& archive, const Step& step, std::uint64_t number) {
  const auto page_of = [&](const SavedDisk* disk) {
    const auto found = disk ? disk->pages.find(number) : decltype(disk->pages.end())();
    return disk && found != disk->pages.end() ? found->second.hash : Content::Hash();
  };
  if (page_of(step.wanted) == page_of(step.from)) return {};
  std::map<std::uint64_t, Difference> all;
  if (step.from)
    for (const SavedObject& object : read_page(archive, *step.from, number))
      all[object.index] = {object.index, {}, object.content};
  for (const SavedObject& object : read_page(archive, *step.wanted, number)) {
    all[object.index].index = object.index;
    all[object.index].now = object.content;
  }
  std::vector<Difference> found;
  const std::uint64_t end = (step.wanted->size + object_size - 1) / object_size;
  for (const auto& [index, each] : all)
    if (each.now.hash != each.before.hash && index < end) found.push_back(each);
  return found;
}

class Loading {
 public:
  Loading(const Context& context, VdiClient& client, const Archive& archive, const LoadWish& wish)
      : context_(context),
        client_(client),
        archive_(archive),
        skips_lost_(wish.lost != nullptr),
        mark_(fmt::format("{}{:08x}-", wish.temporary_prefix, std::random_device()())) {}
  ~Loading();

  // `notes`: the disks themselves, without snapshots.
  void run(const std::vector<Step>& steps, const Destinations& destinations,
           const std::map<std::string, const SavedDisk*>& notes);
  // Gives the disk its name at last. `in_the_way`: there is a disk of that name, which goes away.
  void name(const std::string& disk, const std::string& name, bool in_the_way, bool only_snapshots);
  void add_lost(const SavedDisk& disk, std::vector<LostRange>& lost) const;

 private:
  std::optional<std::string> fetch(const Content& content);  // nothing: it is skipped
  std::string place(const std::string& disk);                // under which name it is until then
  void begin(const Step& step, const Destination& destination);
  void note(const SavedDisk& disk, const std::string& place);
  void write(const Step& step, const ProgressMeter& progress);

  const Context& context_;
  VdiClient& client_;
  const Archive& archive_;
  const bool skips_lost_;
  std::mutex lost_mutex_;
  std::set<Content::Hash> lost_;
  const std::string mark_;  // with which the names begin of all that is to go away in the end
  std::map<std::string, std::string> places_;
};

std::string Loading::place(const std::string& disk) {
  return places_.try_emplace(disk, fmt::format("{}{}", mark_, places_.size())).first->second;
}

// What did not get another name.
Loading::~Loading() {
  if (places_.empty()) return;
  try {
    std::vector<std::string> names;
    for (const auto& vdi : all_vdis(client_))
      if (vdi.name.starts_with(mark_)) names.push_back(vdi.name);
    for (const std::string& name : names) client_.call_until_done(client::VdiDelete{name, true});
  } catch (const CommandError& error) {
    context_.warn(fmt::format("{}; temporary VDIs named {}... remain; see `dog vdi list --all`", error.what(), mark_));
  }
}

void Loading::begin(const Step& step, const Destination& destination) {
  const std::string name = place(step.wanted->disk());
  const std::uint64_t size = step.wanted->size;
  switch (step.how) {
    case Step::How::create: create_in_pool(client_, name, size, destination.pool, destination.redundancy); return;
    case Step::How::clone: {
      const std::string tag = step.from->tag();
      client_.call(client::VdiClone{place(step.from->disk()) + (tag.empty() ? "" : "@" + tag), name});
      break;
    }
    case Step::How::roll_back: client_.call(client::VdiRollback{name, step.from->tag()}); break;
    case Step::How::go_on: break;
  }
  if (size > step.from->size) client_.call(client::VdiResize{name, size});
  if (size < step.from->size) client_.call(client::VdiShrink{name, size});
}

std::optional<std::string> Loading::fetch(const Content& content) try {
  return content.exists() ? archive_.get(content) : std::string();
} catch (const ArchiveDamage&) {
  if (!skips_lost_) throw;
  const std::lock_guard guard(lost_mutex_);
  lost_.insert(content.hash);
  return std::nullopt;
}

void Loading::add_lost(const SavedDisk& disk, std::vector<LostRange>& lost) const {
  for (const auto& [number, ignored] : disk.pages)
    for (const SavedObject& object : lost_.empty() ? Page() : read_page(archive_, disk, number))
      if (const std::uint64_t offset = object.index * object_size; lost_.contains(object.content.hash))
        lost.push_back({disk.name, offset, std::min(object_size, disk.size - offset)});
}

// Only what differs, so that holes stay holes, and the rest is shared with what it was made of.
void Loading::write(const Step& step, const ProgressMeter& progress) {
  const SavedDisk& disk = *step.wanted;
  DiskWriter writer(context_, place(disk.disk()));
  const auto fetch_both = [&](const Difference& each) {
    return std::tuple(each.index, fetch(each.now).value_or(""), fetch(each.before));
  };
  std::deque<std::future<decltype(fetch_both({}))>> in_flight;  // hides the latency of a bucket
  bool wrote = false;
  const auto write_first = [&] {
    auto [index, now, before] = in_flight.front().get();
    in_flight.pop_front();
    const std::uint64_t offset = index * object_size, length = std::min(object_size, disk.size - offset);
    if (now.size() > length)
      throw CommandError(exit_code::failed, "the archive is damaged: an object is larger than expected");
    now.resize(length);
    if (!before) {  // then everything differs
      before = now;
      for (char& byte : *before) byte = static_cast<char>(~byte);
    }
    for (const Change& change : changes_of(now, *before, limits::piece_size))
      if (change.zeros)
        writer.zeros(offset + change.begin, change.length);
      else
        writer.write(offset + change.begin, now.substr(change.begin, change.length));
    progress(object_size);
    wrote = true;
  };
  for (std::uint64_t number = 0; number < disk.page_count(); ++number)
    for (const Difference& each : differences(archive_, step, number)) {
      if (in_flight.size() == Workers::count) write_first();
      in_flight.push_back(std::async(std::launch::async, fetch_both, each));
    }
  while (!in_flight.empty()) write_first();
  if (wrote) writer.finish();
}

// What the cluster keeps about a disk beside its data.
void Loading::note(const SavedDisk& disk, const std::string& place) {
  const auto list = client_.report<client::GrantsReport>(client::VdiGrants{place});
  if (list.listed) client_.call(client::VdiGrant{place, "", 0});  // a clone has that of its parent
  const auto allow = [&](const std::string& client, access::Use use) {
    client_.call(client::VdiGrant{place, client, static_cast<std::uint8_t>(use)});
  };
  if (disk.clients) allow("nobody", access::Use::none);  // there is a list, though it may be empty
  for (const auto& grant : disk.clients.value_or(std::vector<client::GrantEntry>()))
    allow(grant.client, grant.read_only ? access::Use::read : access::Use::write);
  for (const auto& [key, value] : disk.attributes)
    client_.call(client::VdiSetAttribute{place, key, value, false, false});
}

void Loading::run(const std::vector<Step>& steps, const Destinations& destinations,
                  const std::map<std::string, const SavedDisk*>& notes) {
  std::uint64_t objects = 0;
  for (const Step& step : steps)
    for (std::uint64_t number = 0; number < step.wanted->page_count(); ++number)
      objects += differences(archive_, step, number).size();
  const ProgressMeter progress = context_.progress("Loading", objects * object_size);
  for (const Step& step : steps) {
    stop_if_interrupted();
    const std::string disk = step.wanted->disk(), tag = step.wanted->tag();
    begin(step, destinations.at(disk));
    const bool is_new = step.how == Step::How::create || step.how == Step::How::clone;
    if (is_new && notes.contains(disk)) note(*notes.at(disk), place(disk));
    write(step, progress);
    if (!tag.empty()) take_snapshot(client_, place(disk), tag);
  }
  // Last, so that they do not slow the load.
  for (const auto& [disk, saved] : notes) restore_settings(context_, client_, place(disk), saved->settings);
}

// Below format level 4 it takes two steps, and the old VDI is left under a temporary name.
void replace_vdi(VdiClient& client, const std::string& name, const std::string& replacement) try {
  client.call(client::VdiReplace{name, replacement});
} catch (const NotSupported&) {
  const std::string old = replacement + "-old";
  client.call(client::VdiRename{name, old});
  try {
    client.call(client::VdiRename{replacement, name});
  } catch (const CommandError&) {
    client.call(client::VdiRename{old, name});
    throw;
  }
}

void Loading::name(const std::string& disk, const std::string& name, bool in_the_way, bool only_snapshots) {
  if (in_the_way)
    replace_vdi(client_, name, places_.at(disk));
  else
    client_.call(client::VdiRename{places_.at(disk), name});
  if (only_snapshots) delete_permanently(client_, name);
}

// Throws if one of the VDIs or their snapshots is protected, mirrored, or cannot enter the trash.
void expect_removable(VdiClient& client, const std::set<std::string>& disks) try {
  for (const auto& vdi : all_vdis(client))
    if (disks.contains(vdi.name.substr(0, vdi.name.find('@'))))
      client.call(client::VdiDelete{vdi.name, true, client::usual_keep_s, true});
} catch (const NotSupported&) {
  return;  // that release protects nothing
}

// Names that are taken, and what to do about them.
std::set<std::string> disks_in_the_way(const Context& context, VdiClient& client, const std::set<std::string>& names,
                                       bool replace) {
  std::set<std::string> disks, snapshots;
  for (const auto& vdi : all_vdis(client)) {
    const std::string disk = vdi.name.substr(0, vdi.name.find('@'));
    if (names.contains(disk)) (vdi.snapshot ? snapshots : disks).insert(disk);
  }
  const auto list = [](const std::set<std::string>& all) {
    std::string text;
    for (const std::string& each : all | std::views::take(10)) text += (text.empty() ? "'" : ", '") + each + "'";
    return text + (all.size() > 10 ? fmt::format(" and {} more", all.size() - 10) : "");
  };
  std::erase_if(snapshots, [&](const std::string& disk) { return disks.contains(disk); });
  if (!snapshots.empty())
    throw CommandError(exit_code::exists, fmt::format("snapshots of deleted VDIs with these names already exist: {}; "
                                                      "delete them first, or load under other names with --prefix",
                                                      list(snapshots)));
  if (!disks.empty() && !replace)
    throw CommandError(
        exit_code::exists,
        fmt::format("these VDIs already exist: {}; load under other names with --prefix, or replace them with --force",
                    list(disks)));
  if (!disks.empty())
    for (const Attachment& attached : context.attachments())
      if (disks.contains(attached.vdi))
        throw CommandError(exit_code::in_use,
                           fmt::format("VDI '{}' is in use: {}; nothing was changed", attached.vdi, attached.user));
  return disks;
}

void drop_lost_pages(const Archive& archive, SavedDisk& disk, std::vector<LostRange>& lost) {
  constexpr std::uint64_t page_bytes = SavedDisk::page_objects * object_size;
  std::erase_if(disk.pages, [&](const auto& page) {
    if (archive.verify(page.second.hash)) return false;
    lost.push_back({disk.name, page.first * page_bytes, std::min(page_bytes, disk.size - page.first * page_bytes)});
    return true;
  });
}

}  // namespace

std::vector<std::string> load_disks(const Context& context, VdiClient& client, const Archive& archive,
                                    const Save& saved, const LoadWish& wish) {
  Save save = saved;
  const auto disks = chosen(save.disks, wish.disks);
  for (SavedDisk& each : save.disks)
    if (wish.lost && std::ranges::count(disks, &each) > 0) drop_lost_pages(archive, each, *wish.lost);
  std::set<std::string> names;
  std::map<std::string, const SavedDisk*> live;
  for (const SavedDisk* each : disks) {
    names.insert(wish.prefix + each->disk());
    if (each->tag().empty()) live[each->name] = each;
  }
  for (const std::string& name : names)
    if (const std::string problem = cluster::name_problem(name); !problem.empty())
      throw CommandError(exit_code::usage, fmt::format("invalid VDI name '{}': {}", name, problem));
  const auto in_the_way = disks_in_the_way(context, client, names, wish.replace);
  if (!in_the_way.empty()) expect_removable(client, in_the_way);
  if (!in_the_way.empty() && wish.confirm) wish.confirm(in_the_way.size());
  for (const auto& [name, disk] : live) warn_if_protected(context, wish.prefix + name, disk->settings);
  const auto destinations = destinations_of(context, client, disks, wish);
  const auto steps = plan(save, disks, destinations);

  const Interruptible interruptible;
  Loading loading(context, client, archive, wish);
  try {
    loading.run(steps, destinations, live);
    for (const SavedDisk* each : disks)
      if (wish.lost) loading.add_lost(*each, *wish.lost);
  } catch (const CommandError& error) {
    throw CommandError(error.code, fmt::format("{}; nothing was loaded", error.what()));
  }
  std::vector<std::string> done;
  for (const auto& [disk, how] : destinations) try {
      const std::string name = wish.prefix + disk;
      loading.name(disk, name, in_the_way.contains(name), !live.contains(disk));
      done.push_back(name);
    } catch (const CommandError& error) {
      throw CommandError(
          error.code,
          fmt::format("{}; {} loaded before the error", error.what(),
                      done.empty() ? "nothing was"
                                   : fmt::format("{} {}", done.size(), done.size() == 1 ? "VDI was" : "VDIs were")));
    }
  return done;
}

}  // namespace sd::backup
