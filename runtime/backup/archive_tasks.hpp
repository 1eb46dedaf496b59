// Saving disks of the cluster in an archive, and bringing them back.
#pragma once
#include <string>
#include <vector>

#include <fmt/format.h>
#include <functional>
#include "runtime/backup/context.hpp"
#include "runtime/backup/saved_disks.hpp"

namespace sd::backup {

// The disks of these names with their snapshots, and snapshots that are named as NAME@TAG; or, without names, all but
// the system's. `disks` must outlive the result. Throws if there is one that is not there.
template <typename Disk>
std::vector<const Disk*> chosen(const std::vector<Disk>& disks, const std::vector<std::string>& names) {
  std::vector<bool> found(names.size());
  std::vector<const Disk*> result;
  for (const Disk& disk : disks) {
    bool wanted = names.empty();
    for (std::size_t i = 0; i < names.size(); ++i)
      if (disk.name == names[i] || disk.name.starts_with(names[i] + "@")) wanted = found[i] = true;
    if (wanted) result.push_back(&disk);
  }
  for (std::size_t i = 0; i < names.size(); ++i)
    if (!found[i]) throw CommandError(exit_code::missing, fmt::format("VDI '{}' not found", names[i]));
  return result;
}

// Each disk as it is at one moment, and its snapshots. What an earlier save has of them is not read again. Afterwards
// the archive has all of it, or nothing. What it takes over is verified once in `verify_every_s`, or always with 0.
Save save_disks(const Context& context, VdiClient& client, Archive& archive, const std::string& name,
                const std::vector<std::string>& disks, std::int64_t verify_every_s = Scrutiny::default_period_s);
// Stores the existing snapshot VDI@`tag` of each VDI as that VDI, and returns `save` with them. The caller keeps it.
Save store_snapshots(const Context& context, VdiClient& client, Archive& archive, Save save,
                     const std::vector<std::string>& vdis, const std::string& tag, std::int64_t verify_every_s);

struct LostRange {
  std::string disk;  // as in the save
  std::uint64_t offset = 0, length = 0;
};

struct LoadWish {
  std::vector<std::string> disks;  // as for `chosen`
  std::string prefix;              // of their new names
  RedundancyWish redundancy;       // 0 and 0: what they had
  bool replace = false;            // disks that have these names
  // Called before anything changes, with the number of VDIs to be replaced, if there are any. It throws to refuse.
  std::function<void(std::size_t)> confirm{};
  std::string pool{};                       // empty: what they had
  std::string temporary_prefix = ".load-";  // of their names until all are loaded
  std::vector<LostRange>* lost = nullptr;   // if set, damaged data are loaded as zeros, and added here
};
// Returns the names of the disks that were made. All of them are there afterwards, or none, unless the error says how
// many.
std::vector<std::string> load_disks(const Context& context, VdiClient& client, const Archive& archive, const Save& save,
                                    const LoadWish& wish);

// With their names, oldest first. Throws if one is damaged, unless `damaged` is given: that then gets the error.
std::vector<std::pair<std::string, Save>> all_saves(const Archive& archive, std::string* damaged = nullptr);
// Reads all data of these VDIs of a save, and throws if any is damaged.
void check_disks(const Context& context, const Archive& archive, const std::vector<const SavedDisk*>& disks);
// Also deletes the data that no other save uses, and returns its size. Deletes nothing if a name is unknown or another
// save cannot be read.
std::uint64_t delete_saves(Archive& archive, const std::vector<std::string>& names);

}  // namespace sd::backup
