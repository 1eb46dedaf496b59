// S3 or NFS as `dog catalog` sees it: a set of VDIs and an admin channel. Everything in this folder throws
// backup::CommandError.
#pragma once
#include <chrono>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "core/base/service_names.hpp"
#include "runtime/backup/vdi_client.hpp"

namespace sd::rescue {

using backup::CommandError;
using services::CatalogId;
using Json = nlohmann::ordered_json;
namespace exit_code = backup::exit_code;

struct Problem {
  CatalogId catalog = 0;
  std::string name, text;  // the name of a bucket, object, file system, file or VDI
};

struct Service {
  std::string name;         // "s3" or "nfs"
  std::string_view prefix;  // services::s3_prefix or nfs_prefix
  backup::VdiClient& cluster;
  std::function<Json(const Json&)> send;  // exit_code::system: no holder has replied
  std::chrono::milliseconds timeout;      // for a holder to appear or to leave

  // Its catalogs, data and labels, and the data of file system snapshots.
  bool owns(std::string_view vdi) const;
  std::vector<client::VdiEntry> vdis() const;
  std::vector<CatalogId> catalogs() const;
  std::string catalog_vdi(CatalogId catalog) const { return services::catalog_vdi(prefix, catalog); }
  bool is_held() const;  // some node has locked one of its catalogs
  bool is_offline() const;

  Json ask(CatalogId catalog, const char* operation, Json request = Json::object()) const;
  // For idempotent operations: retries until the timeout while a takeover may be in progress.
  Json ask_until_done(CatalogId catalog, const char* operation, const Json& request = Json::object()) const;
  // False after the timeout.
  bool wait_until(const std::function<bool()>& condition) const;
};

// Runs `work` while the service is offline and every catalog is released. The service goes online again afterwards,
// unless `work` fails while a Change is recorded.
void while_offline(const Service& service, const std::function<void()>& work);

// Recorded before the VDIs of an offline service are replaced. `save` holds the state that a rerun starts from.
struct Change {
  std::string command, save;
};
void begin_change(const Service& service, const Change& change);
std::optional<Change> unfinished_change(const Service& service);
CommandError stays_offline(const Service& service, const Change& change);

void add_problems(CatalogId catalog, const Json& reply, std::vector<Problem>& problems);
bool has_vdi(backup::VdiClient& cluster, const std::string& name);
void delete_if_present(backup::VdiClient& cluster, const std::string& name);
// Runs `undo` if `work` throws. The error of `work` is the one that counts.
void undo_on_failure(const std::function<void()>& work, const std::function<void()>& undo);

inline constexpr std::uint64_t marker_size = 4u << 20;  // of VDIs that only carry attributes

}  // namespace sd::rescue
