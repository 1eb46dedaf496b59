// A save is a copy of each catalog of a service and a clone of each of its other VDIs, all from one moment, and a
// marker that says when it is complete:
//
//   .save.s3.monday                          the marker
//   .save.s3.monday+.http.catalog
//   .save.nfs.monday+.fs..data.home=daily    the clone of .fs..data.home@daily
//
// Unlike snapshots, clones are unaffected by what later happens to the name of their source.
#pragma once
#include "runtime/backup/context.hpp"
#include "runtime/services/rescue/service.hpp"

namespace sd::rescue {

struct SaveInfo {
  std::string name;
  std::string time;  // as 2026-01-31T12:00:00Z
  std::size_t vdis = 0;
  bool complete = false;
};

std::string save_name_for_now();
std::string saved_vdi(const Service& service, const std::string& save, std::string vdi);
std::vector<SaveInfo> list_saves(const Service& service);  // oldest first
void delete_save(const Service& service, const std::string& name);

// Requests wait while the snapshots are taken. A failed save leaves nothing.
SaveInfo save(const Service& service, const std::string& name);
SaveInfo save_while_offline(const Service& service, const std::string& name);
// Replaces all VDIs of the service. `confirm` runs before anything changes, and throws to refuse.
void restore(const Service& service, const std::string& name, const std::function<void()>& confirm);

// The same with an archive directory (backup/archive.hpp). No save stays in the cluster.
SaveInfo save_to(const Service& service, const std::string& name, const backup::Context& context,
                 const std::string& directory);
void restore_from(const Service& service, const std::string& name, const backup::Context& context,
                  const std::string& directory, const std::function<void()>& confirm);

}  // namespace sd::rescue
