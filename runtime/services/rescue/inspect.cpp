#include "runtime/services/rescue/inspect.hpp"

namespace sd::rescue {

namespace {
void expect_online(const Service& service) {
  if (service.is_offline())
    throw CommandError(exit_code::not_now, "the service is offline until a restore or salvage has finished");
}
}  // namespace

std::vector<CatalogStatus> list_catalogs(const Service& service) {
  std::vector<CatalogStatus> all;
  for (const CatalogId catalog : service.catalogs()) {
    CatalogStatus status{catalog};
    try {
      expect_online(service);
      const Json reply = service.ask(catalog, "catalog-status");
      status.holder = reply.value("holder", "");
      status.operations = reply.value("operations", status.operations);
      status.names = service.ask(catalog, "contents").value("names", status.names);
    } catch (const CommandError& error) {
      status.problem = error.what();
    }
    all.push_back(std::move(status));
  }
  return all;
}

CheckResult check_catalogs(const Service& service, const CheckOptions& options) {
  const auto begin = std::chrono::steady_clock::now();
  CheckResult result;
  const auto within_limits = [&] {
    result.complete = result.problems.size() < options.max_problems &&
                      (!options.max_time || std::chrono::steady_clock::now() - begin < *options.max_time);
    return result.complete;
  };
  for (const CatalogId catalog : service.catalogs()) {
    try {
      expect_online(service);
      for (Json request{{"data", options.data}}; within_limits();) {
        const Json reply = service.ask_until_done(catalog, "check", request);
        result.checked += reply.value("checked", std::uint64_t{0});
        add_problems(catalog, reply, result.problems);
        if (!reply.contains("cursor")) break;
        request["cursor"] = reply.at("cursor");
      }
    } catch (const CommandError& error) {
      result.problems.push_back({catalog, service.catalog_vdi(catalog), error.what()});
    }
  }
  if (result.problems.size() > options.max_problems) {
    result.problems.resize(options.max_problems);
    result.complete = false;
  }
  return result;
}

}  // namespace sd::rescue
