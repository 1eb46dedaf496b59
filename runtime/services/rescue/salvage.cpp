#include "runtime/services/rescue/salvage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "runtime/backup/interruption.hpp"
#include "runtime/services/catalog/salvage.hpp"
#include "runtime/services/rescue/copies.hpp"
#include "runtime/services/rescue/saves.hpp"
#include "runtime/services/rescue/vdi_device.hpp"

namespace sd::rescue {

namespace {

std::string rebuilt_vdi(const Service& service, CatalogId id) { return ".salvage" + service.catalog_vdi(id); }

// Returns the tables that have lost rows.
std::vector<std::string> rebuild(const Service& service, CatalogId id, SalvageResult& result) {
  const std::string vdi = service.catalog_vdi(id), target = rebuilt_vdi(service, id);
  const client::VdiEntry source = backup::find_vdi(service.cluster, saved_vdi(service, result.save, vdi));
  delete_if_present(service.cluster, target);
  create_like(service.cluster, source, target);
  VdiDevice from(service.cluster, source.name), to(service.cluster, target);
  const auto salvaged = catalog::salvage(from, to);
  from.rethrow();
  to.rethrow();
  if (!salvaged) throw CommandError(exit_code::failed, fmt::format("cannot salvage {}: {}", vdi, salvaged.error()));
  retire_ids(service.cluster, target);
  take_reserve(service.cluster, target);
  result.rows += salvaged->rows;
  for (const std::string& loss : salvaged->losses) result.losses.push_back({id, vdi, loss});
  return salvaged->damaged_tables;
}

std::string unused_save_name(const Service& service) {
  const auto saves = list_saves(service);
  for (int n = 1;; ++n)
    if (std::string name = fmt::format("before-salvage-{}", n); std::ranges::count(saves, name, &SaveInfo::name) == 0)
      return name;
}

}  // namespace

SalvageResult salvage(const Service& service, std::optional<CatalogId> only) {
  const auto unfinished = unfinished_change(service);
  if (unfinished && unfinished->command != "salvage") throw stays_offline(service, *unfinished);
  if (unfinished) only.reset();  // any catalog may be missing
  if (only) backup::find_vdi(service.cluster, service.catalog_vdi(*only));
  const backup::Interruptible interruptible;
  SalvageResult result;
  std::vector<CatalogId> catalogs;
  std::map<CatalogId, std::vector<std::string>> damaged_tables;
  const auto rebuild_all = [&] {
    for (const CatalogId id : catalogs) damaged_tables[id] = rebuild(service, id, result);
  };
  const auto discard_all = [&] {
    for (const CatalogId id : catalogs) delete_if_present(service.cluster, rebuilt_vdi(service, id));
    if (!unfinished) delete_save(service, result.save);
  };
  while_offline(service, [&] {
    result.save = unfinished ? unfinished->save : save_while_offline(service, unused_save_name(service)).name;
    for (CatalogId id = 0; id < services::max_catalogs; ++id)
      if (only.value_or(id) == id && has_vdi(service.cluster, saved_vdi(service, result.save, service.catalog_vdi(id))))
        catalogs.push_back(id);
    undo_on_failure(rebuild_all, discard_all);
    begin_change(service, {"salvage", result.save});
    for (const CatalogId id : catalogs) {
      delete_if_present(service.cluster, service.catalog_vdi(id));
      service.cluster.call(client::VdiRename{rebuilt_vdi(service, id), service.catalog_vdi(id)});
    }
  });
  // Catalogs refer to each other, so all are repaired.
  for (const CatalogId id : service.catalogs()) {
    try {
      add_problems(id, service.ask_until_done(id, "repair", {{"damaged_tables", damaged_tables[id]}}), result.losses);
    } catch (const CommandError& error) {
      result.unrepaired.push_back({id, service.catalog_vdi(id), error.what()});
    }
  }
  return result;
}

}  // namespace sd::rescue
