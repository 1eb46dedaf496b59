#include "runtime/services/rescue/saves.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <map>

#include "core/api/internal_vdis.hpp"
#include "core/services/nfs/label.hpp"
#include "runtime/backup/archive_tasks.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/services/rescue/copies.hpp"

namespace sd::rescue {

namespace {

using Names = std::vector<std::string>;

std::string save_prefix(const Service& service) { return ".save." + service.name + "."; }

std::string marker_of(const Service& service, const std::string& name) {
  if (const std::string problem = nfs::filesystem_name_problem(name); !problem.empty())
    throw CommandError(exit_code::usage, fmt::format("invalid save name '{}': {}", name, problem));
  return save_prefix(service) + name;
}

Names names_of(const std::vector<client::VdiEntry>& vdis, std::string_view prefix = {}) {
  Names names;
  for (const client::VdiEntry& vdi : vdis)
    if (!vdi.deleting && vdi.name.starts_with(prefix)) names.push_back(vdi.name);
  return names;
}

Names members_of(const Service& service, const std::string& marker) {
  Names names = names_of(backup::all_vdis(service.cluster), marker + "+");
  std::erase_if(names, [](const std::string& name) { return name.contains('@'); });
  return names;
}

CommandError no_save(const Service& service, const std::string& name) {
  return CommandError(exit_code::missing, fmt::format("there is no save '{}' of {}", name, service.name));
}

SaveInfo describe(const Service& service, const std::string& marker, const std::string& name) {
  if (!has_vdi(service.cluster, marker)) throw no_save(service, name);
  auto attributes = backup::attributes_of(service.cluster, marker);
  const std::size_t count = members_of(service, marker).size();
  return {name, attributes["time"], count, attributes["vdis"] == std::to_string(count)};
}

// The marker's name is also the tag of the temporary snapshots. It goes last, so that leftovers are always listed.
void discard(const Service& service, const std::string& marker) {
  for (const std::string& vdi : names_of(backup::all_vdis(service.cluster)))
    if (vdi.starts_with(marker + "+") || vdi.ends_with("@" + marker)) delete_if_present(service.cluster, vdi);
  delete_if_present(service.cluster, marker);
}

CommandError changed_meanwhile() {
  return CommandError(exit_code::not_now,
                      "the service's VDIs or holders changed during the save; nothing was saved, so retry");
}

bool is_catalog(const Service& service, const std::string& vdi) {
  return client::catalog_of_vdi(service.prefix, vdi).has_value();
}

void clone_snapshot(const Service& service, const std::string& name, const std::string& vdi) {
  const std::string source = vdi.contains('@') ? vdi : fmt::format("{}@{}", vdi, marker_of(service, name));
  service.cluster.call(client::VdiClone{source, saved_vdi(service, name, vdi)});
  if (source != vdi) delete_if_present(service.cluster, source);
}

// Returns all VDIs of the service, including the catalogs.
Names snapshot_data(const Service& service, const std::string& tag) {
  Names vdis = names_of(service.vdis());
  for (const std::string& vdi : vdis) {
    backup::stop_if_interrupted();
    if (!vdi.contains('@') && !is_catalog(service, vdi)) backup::take_snapshot(service.cluster, vdi, tag);
  }
  if (vdis != names_of(service.vdis())) throw changed_meanwhile();
  return vdis;
}

Names capture_offline(const Service& service, const std::string& name) {
  const std::string tag = marker_of(service, name);
  for (const CatalogId id : service.catalogs()) {
    const std::string vdi = service.catalog_vdi(id);
    if (copy_catalog_vdi(service.cluster, vdi, saved_vdi(service, name, vdi), catalog::CopyOf::last_commit)) continue;
    // Only a clone keeps unreadable blocks unreadable, which a salvage relies on.
    backup::take_snapshot(service.cluster, vdi, tag);
    clone_snapshot(service, name, vdi);
  }
  return snapshot_data(service, tag);
}

// Ends a pause or a hold. True if it lasted until now.
bool lasted(const Service& service, CatalogId id, const char* operation, const Json& pause) try {
  service.ask(id, operation, pause);
  return true;
} catch (const CommandError&) {
  return false;
}

void copy_held(const Service& service, const std::string& name, CatalogId id, const Json& pause) {
  const std::string vdi = service.catalog_vdi(id);
  const bool whole = copy_catalog_vdi(service.cluster, vdi, saved_vdi(service, name, vdi), catalog::CopyOf::checkpoint);
  if (!lasted(service, id, "catalog-release", pause))
    throw CommandError(exit_code::not_now,
                       fmt::format("{} changed while it was copied; nothing was saved, so retry", vdi));
  if (!whole)
    throw CommandError(exit_code::failed,
                       fmt::format("{} is damaged and cannot be saved; run `dog catalog check`", vdi));
}

Names capture_online(const Service& service, const std::string& name) {
  const std::vector<CatalogId> catalogs = service.catalogs();
  for (const CatalogId catalog : catalogs) service.ask_until_done(catalog, "catalog-status");
  std::map<CatalogId, Json> pauses;
  Names vdis;
  undo_on_failure(
      [&] {
        // The first catalog is paused last: the others may need it to start.
        for (auto at = catalogs.rbegin(); at != catalogs.rend(); ++at)
          pauses.emplace(*at, service.ask(*at, "catalog-pause"));
        vdis = snapshot_data(service, marker_of(service, name));
        if (catalogs != service.catalogs()) throw changed_meanwhile();
        for (const auto& [id, pause] : pauses)
          if (!lasted(service, id, "catalog-resume", pause)) throw changed_meanwhile();
        for (const auto& [id, pause] : pauses) copy_held(service, name, id, pause);
      },
      [&] {
        for (const char* operation : {"catalog-resume", "catalog-release"})
          for (const auto& [id, pause] : pauses) lasted(service, id, operation, pause);
      });
  return vdis;
}

SaveInfo make_save(const Service& service, const std::string& name,
                   Names (*capture)(const Service&, const std::string&)) {
  backup::VdiClient& cluster = service.cluster;
  const std::string marker = marker_of(service, name);
  if (service.catalogs().empty())
    throw CommandError(exit_code::missing, fmt::format("this cluster has no catalog of {}", service.name));
  if (has_vdi(cluster, marker))
    throw CommandError(exit_code::exists, fmt::format("the save '{}' already exists", name));
  cluster.call(client::VdiCreate{marker, marker_size});
  undo_on_failure(
      [&] {
        const std::string time = fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr)));
        cluster.call_until_done(client::VdiSetAttribute{marker, "time", time});
        const Names vdis = capture(service, name);
        for (const std::string& vdi : vdis)
          if (!is_catalog(service, vdi)) clone_snapshot(service, name, vdi);
        cluster.call_until_done(client::VdiSetAttribute{marker, "vdis", std::to_string(vdis.size())});
      },
      [&] { discard(service, marker); });
  return describe(service, marker, name);
}

// By original name, descending: a VDI follows its snapshots.
using Members = std::map<std::string, std::string, std::greater<>>;

Members restorable_members(const Service& service, const std::string& marker, const std::string& name) {
  bool valid = describe(service, marker, name).complete;
  Members members;
  for (const std::string& member : members_of(service, marker)) {
    std::string vdi = member.substr(marker.size() + 1);
    if (const std::size_t at = vdi.find('='); at != vdi.npos) vdi[at] = '@';
    valid = valid && service.owns(vdi);
    members[vdi] = member;
  }
  if (!valid)
    throw CommandError(exit_code::failed, fmt::format("the save '{}' is incomplete and cannot be restored", name));
  return members;
}

std::string staged_vdi(std::string_view vdi) { return fmt::format(".restore{}", vdi); }

void discard_staged(const Service& service) {
  for (const std::string& vdi : names_of(backup::all_vdis(service.cluster), staged_vdi(service.prefix)))
    delete_if_present(service.cluster, vdi);
}

// Takes all the space that a restore needs, before anything is replaced.
void stage_catalogs(const Service& service, const Members& members) {
  discard_staged(service);
  for (const auto& [vdi, member] : members) {
    if (!is_catalog(service, vdi)) continue;
    if (copy_catalog_vdi(service.cluster, member, staged_vdi(vdi), catalog::CopyOf::last_commit))
      take_reserve(service.cluster, staged_vdi(vdi));
    else
      service.cluster.call(client::VdiClone{member, staged_vdi(vdi)});  // with its damage, for a salvage
    retire_ids(service.cluster, staged_vdi(vdi));
  }
}

void restore_members(const Service& service, const std::string& name, const Members& members) {
  const backup::Interruptible interruptible;
  while_offline(service, [&] {
    undo_on_failure([&] { stage_catalogs(service, members); }, [&] { discard_staged(service); });
    begin_change(service, {"restore", name});
    for (const auto& [vdi, member] : members) {
      backup::stop_if_interrupted();
      const std::size_t at = vdi.find('@');
      delete_if_present(service.cluster, vdi.substr(0, at));
      if (is_catalog(service, vdi))
        service.cluster.call(client::VdiRename{staged_vdi(vdi), vdi});
      else
        service.cluster.call(client::VdiClone{member, vdi.substr(0, at)});
      if (at == vdi.npos) continue;
      delete_if_present(service.cluster, vdi);
      backup::take_snapshot(service.cluster, vdi.substr(0, at), vdi.substr(at + 1));
    }
    for (const std::string& vdi : names_of(service.vdis()))
      if (!members.contains(vdi)) delete_if_present(service.cluster, vdi);
  });
}

}  // namespace

std::string save_name_for_now() { return fmt::format("{:%F-%H%M%S}", fmt::gmtime(std::time(nullptr))); }

std::string saved_vdi(const Service& service, const std::string& save, std::string vdi) {
  std::ranges::replace(vdi, '@', '=');
  return marker_of(service, save) + "+" + vdi;
}

std::vector<SaveInfo> list_saves(const Service& service) {
  const std::string prefix = save_prefix(service);
  std::vector<SaveInfo> saves;
  for (const std::string& vdi : names_of(backup::all_vdis(service.cluster), prefix))
    if (vdi.find_first_of("+@") == vdi.npos) saves.push_back(describe(service, vdi, vdi.substr(prefix.size())));
  std::ranges::stable_sort(saves, {}, &SaveInfo::time);
  return saves;
}

void delete_save(const Service& service, const std::string& name) {
  const std::string marker = marker_of(service, name);
  if (!has_vdi(service.cluster, marker)) throw no_save(service, name);
  if (const auto change = unfinished_change(service); change && change->save == name)
    throw stays_offline(service, *change);
  discard(service, marker);
}

SaveInfo save_while_offline(const Service& service, const std::string& name) {
  return make_save(service, name, capture_offline);
}

SaveInfo save(const Service& service, const std::string& name) {
  if (const auto change = unfinished_change(service)) throw stays_offline(service, *change);
  const backup::Interruptible interruptible;
  if (service.is_held()) return make_save(service, name, capture_online);
  if (service.is_offline()) return save_while_offline(service, name);  // the marker is another command's
  SaveInfo made;
  while_offline(service, [&] { made = save_while_offline(service, name); });
  return made;
}

void restore(const Service& service, const std::string& name, const std::function<void()>& confirm) {
  const Members members = restorable_members(service, marker_of(service, name), name);
  confirm();
  restore_members(service, name, members);
}

SaveInfo save_to(const Service& service, const std::string& name, const backup::Context& context,
                 const std::string& directory) {
  const std::string marker = marker_of(service, name), archived = service.name + "." + name;
  backup::Archive archive(directory, backup::Archive::Purpose::saving);
  if (archive.has(archived)) throw CommandError(exit_code::exists, fmt::format("the save '{}' already exists", name));
  SaveInfo made = save(service, name);
  undo_on_failure(
      [&] {
        Names vdis = members_of(service, marker);
        vdis.push_back(marker);
        backup::save_disks(context, service.cluster, archive, archived, vdis);
      },
      [&] { discard(service, marker); });
  discard(service, marker);
  return made;
}

void restore_from(const Service& service, const std::string& name, const backup::Context& context,
                  const std::string& directory, const std::function<void()>& confirm) {
  const std::string marker = marker_of(service, name), archived = service.name + "." + name;
  const backup::Archive archive(directory, backup::Archive::Purpose::reading);
  if (!archive.has(archived)) throw no_save(service, name);
  const backup::Save saved = backup::read_save(archive, archived);
  backup::LoadWish wish;
  wish.prefix = ".import";                  // the cluster may have a save of this name
  wish.temporary_prefix = ".import.load-";  // such names do not count against quotas
  wish.disks = {marker};
  for (const backup::SavedDisk& disk : saved.disks) {
    if (!disk.name.starts_with(marker + "+")) continue;
    wish.disks.push_back(disk.name);
    // The rows of buckets name their pools.
    if (client::is_s3_data_vdi(disk.name.substr(marker.size() + 1)))
      backup::require_pool(service.cluster, disk.settings.pool);
  }
  confirm();
  const auto discard_import = [&] { discard(service, wish.prefix + marker); };
  discard_import();
  undo_on_failure(
      [&] {
        backup::load_disks(context, service.cluster, archive, saved, wish);
        restore_members(service, name, restorable_members(service, wish.prefix + marker, name));
      },
      discard_import);
  discard_import();
}

}  // namespace sd::rescue
