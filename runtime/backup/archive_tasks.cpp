#include "runtime/backup/archive_tasks.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

static std::string unreadable_save(const std::string& name, const CommandError& error) {
  return fmt::format("cannot read the save '{}': {}", name, error.what());
}

std::vector<std::pair<std::string, Save>> all_saves(const Archive& archive, std::string* damaged) {
  std::vector<std::pair<std::string, Save>> saves;
  for (const std::string& name : archive.saves()) try {
      saves.emplace_back(name, read_save(archive, name));
    } catch (const CommandError& error) {
      // A reader of a bucket does not keep others from deleting a save.
      if (error.code == exit_code::system) throw;
      if (!archive.has(name)) continue;
      if (!damaged) throw CommandError(error.code, unreadable_save(name, error));
      *damaged = unreadable_save(name, error);
    }
  std::ranges::stable_sort(saves, {}, [](const auto& each) { return each.second.time; });
  return saves;
}

void check_disks(const Context& context, const Archive& archive, const std::vector<const SavedDisk*>& disks) {
  std::set<Content::Hash> contents;
  for (const SavedDisk* disk : disks)
    for (const auto& [number, ignored] : disk->pages)
      for (const SavedObject& object : read_page(archive, *disk, number))
        if (object.content.exists()) contents.insert(object.content.hash);
  const Interruptible interruptible;
  const ProgressMeter progress = context.progress("Checking", contents.size() * limits::object_size);
  for (const Content::Hash& hash : contents) try {
      stop_if_interrupted();
      archive.get({hash, {}});
      progress(limits::object_size);
    } catch (const ArchiveDamage& damage) {
      throw ArchiveDamage(
          fmt::format("{}; `save --check` stores again what the cluster still has, and `load "
                      "--skip-lost` loads the rest",
                      damage.what()));
    }
}

std::uint64_t delete_saves(Archive& archive, const std::vector<std::string>& names) {
  for (const std::string& name : names)
    if (!archive.has(name)) archive.description(name);  // throws
  const std::vector<std::string> listed = archive.saves();
  for (const std::string& name : names)
    if (std::ranges::count(listed, name) == 0)
      throw CommandError(exit_code::failed,
                         fmt::format("the listing of the archive lacks the save '{}'; nothing was deleted", name));
  std::set<Content::Hash> pages_read;  // saves share most pages
  std::vector<ContentKey> needed;
  const auto need = [&](const Content& content) { std::ranges::copy(content.files(), std::back_inserter(needed)); };
  for (const std::string& name : listed) try {
      if (std::ranges::find(names, name) != names.end()) continue;
      need(archive.description(name));
      for (const SavedDisk& disk : read_save(archive, name).disks)
        for (const auto& [number, page] : disk.pages) {
          need(page);
          if (!pages_read.insert(page.hash).second) continue;
          for (const SavedObject& object : read_page(archive, disk, number)) need(object.content);
        }
      std::ranges::sort(needed);
      needed.erase(std::ranges::unique(needed).begin(), needed.end());
    } catch (const ArchiveDamage& damage) {
      throw ArchiveDamage(unreadable_save(name, damage), damage.code);
    } catch (const CommandError& error) {
      throw CommandError(error.code, unreadable_save(name, error));
    }
  for (const std::string& name : std::set(names.begin(), names.end())) archive.remove(name);
  return archive.remove_others(needed);
}

}  // namespace sd::backup
