#include "runtime/services/rescue/service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "core/api/internal_vdis.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::rescue {

bool has_vdi(backup::VdiClient& cluster, const std::string& name) {
  return !cluster.report_until_done<client::VdiPage>(client::VdiList{0, name}).vdis.empty();
}

void delete_if_present(backup::VdiClient& cluster, const std::string& name) try {
  cluster.call_until_done(client::VdiDelete{name, true});
} catch (const CommandError& error) {
  if (error.code != exit_code::missing) throw;
}

void undo_on_failure(const std::function<void()>& work, const std::function<void()>& undo) try {
  work();
} catch (const CommandError& error) {
  try {
    undo();
  } catch (const CommandError& second) {
    throw CommandError(error.code, fmt::format("{}; {}", error.what(), second.what()));
  }
  throw;
}

void add_problems(CatalogId catalog, const Json& reply, std::vector<Problem>& problems) {
  for (const Json& each : reply.value("problems", Json::array()))
    problems.push_back({catalog, each.value("name", ""), each.value("problem", "")});
}

bool Service::owns(std::string_view vdi) const {
  return client::catalog_of_vdi(prefix, vdi) ||
         (prefix == services::s3_prefix ? client::is_s3_data_vdi(vdi) : !client::filesystem_of_vdi(vdi).empty());
}

std::vector<client::VdiEntry> Service::vdis() const {
  auto all = backup::all_vdis(cluster);
  std::erase_if(all, [this](const client::VdiEntry& vdi) { return vdi.deleting || !owns(vdi.name); });
  return all;
}

std::vector<CatalogId> Service::catalogs() const {
  std::vector<CatalogId> found;
  for (const client::VdiEntry& vdi : vdis())
    if (const auto catalog = client::catalog_of_vdi(prefix, vdi.name)) found.push_back(*catalog);
  std::ranges::sort(found);
  return found;
}

bool Service::is_held() const {
  return std::ranges::any_of(vdis(), [this](const client::VdiEntry& vdi) {
    return vdi.lock != 0 && client::catalog_of_vdi(prefix, vdi.name);
  });
}

bool Service::is_offline() const { return has_vdi(cluster, services::offline_vdi(prefix)); }

Json Service::ask(CatalogId catalog, const char* operation, Json request) const {
  request["do"] = operation;
  request["catalog"] = catalog;
  Json reply = send(request);
  if (!reply.is_object()) throw cluster.invalid_reply();
  return reply;
}

Json Service::ask_until_done(CatalogId catalog, const char* operation, const Json& request) const {
  Json reply;
  std::string problem;
  const auto replied = [&] {
    try {
      reply = ask(catalog, operation, request);
      return true;
    } catch (const CommandError& error) {
      problem = error.what();
      // Waiting does not help if the holder cannot open the catalog.
      if ((error.code != exit_code::system && error.code != exit_code::missing) || problem.contains("cannot be served"))
        throw;
      return false;
    }
  };
  if (!wait_until(replied)) throw CommandError(exit_code::system, problem);
  return reply;
}

bool Service::wait_until(const std::function<bool()>& condition) const {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  for (; !condition(); std::this_thread::sleep_for(std::chrono::milliseconds(50))) {
    backup::stop_if_interrupted();
    if (std::chrono::steady_clock::now() >= deadline) return false;
  }
  return true;
}

void while_offline(const Service& service, const std::function<void()>& work) {
  const std::string marker = services::offline_vdi(service.prefix);
  undo_on_failure(
      [&] {
        if (!service.is_offline()) service.cluster.call(client::VdiCreate{marker, marker_size});
        if (!service.wait_until([&] { return !service.is_held(); }))
          throw CommandError(exit_code::in_use, "a node does not release its catalog; see `dog vdi lock list`");
        work();
      },
      [&] {
        if (const auto change = unfinished_change(service)) throw stays_offline(service, *change);
        delete_if_present(service.cluster, marker);
      });
  delete_if_present(service.cluster, marker);
}

void begin_change(const Service& service, const Change& change) {
  service.cluster.call_until_done(
      client::VdiSetAttribute{services::offline_vdi(service.prefix), "change", change.command + " " + change.save});
}

std::optional<Change> unfinished_change(const Service& service) {
  if (!service.is_offline()) return std::nullopt;
  const std::string note = backup::attributes_of(service.cluster, services::offline_vdi(service.prefix))["change"];
  const std::size_t space = note.find(' ');
  if (space == note.npos) return std::nullopt;
  return Change{note.substr(0, space), note.substr(space + 1)};
}

CommandError stays_offline(const Service& service, const Change& change) {
  return CommandError(
      exit_code::not_now,
      fmt::format("the service stays offline until `dog catalog {} {}` is run again", change.command, service.name));
}

}  // namespace sd::rescue
