// What operators ask for on the disk of a label: snapshots and checks.
//
// A snapshot is a snapshot of the data disk and a copy of the rows. Both show the same moment, because no change of the
// file system is under way from before the first until after the second. Garbage is collected by this same fiber.
// The snapshot exists once its last transaction is durable. A server that finds none begins anew.
#include <algorithm>

#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {

constexpr std::chrono::milliseconds drain_interval{2};

std::string catalog_problem(Error error) {
  return error == Error::nospc ? "the cluster has no free space" : "the catalog transaction failed";
}

}  // namespace

const Filesystem* Service::served(std::string_view name) {
  const Export* exported = exports_->find(name);
  return exported ? &volume(exported->filesystem)->filesystem : nullptr;
}

void Service::carry_out(const Request& request, const std::vector<Filesystem>& known, asio::yield_context yield) {
  const std::string& name = request.filesystem.name;
  const Filesystem* filesystem = served(name);
  Answer result{request.number, {}};
  if (is_snapshot(name) && request.number == snapshot_request) {
    if (std::ranges::count(known, name, &Filesystem::name) == 0) {
      const Filesystem* origin = served(origin_of(name));
      if (!origin) return;
      frozen_ = origin->number;
      const auto taken = take_snapshot(origin->number, request.filesystem, yield);
      frozen_.reset();
      thawed_.cancel();
      if (!taken) result.problems.push_back(taken.error());
    }
    if (!filesystem && result.problems.empty()) return;  // answered in a later round, when it can be mounted
  } else if (filesystem) {
    const auto found = run([one = *filesystem](DatabaseStore& store) { return store.check(one); }, yield, When::stored);
    if (!found) return;
    result.problems = *found;
  } else {
    result.problems.push_back("the file system is not being served; see the log of the node that serves NFS");
  }
  if (lost()) return;  // the next server answers
  write_used(yield);
  worker_.run(
      [node = options_.client, name, result] {
        tell_answer(node, name, result);
        return true;
      },
      yield);
}

std::expected<void, std::string> Service::take_snapshot(std::uint32_t origin, Filesystem snapshot,
                                                        asio::yield_context yield) {
  for (asio::steady_timer pause(io_); changing_.contains(origin);) {
    boost::system::error_code ignored;
    pause.expires_after(drain_interval);
    pause.async_wait(yield[ignored]);
  }
  const auto number = run_and_save([](DatabaseStore& store) { return store.begin_snapshot(); }, yield);
  if (!number) return std::unexpected(catalog_problem(number.error()));
  snapshot.number = *number;
  const auto cut =
      worker_.run([node = options_.client, name = snapshot.name] { return snapshot_data(node, name); }, yield);
  if (!cut) return cut;
  for (Walk walk; walk.table != Walk::done;) {
    const auto next =
        run_and_save([origin, to = *number, walk](DatabaseStore& store) { return store.copy_some(origin, to, walk); },
                     yield, When::stored);
    if (!next) return std::unexpected(catalog_problem(next.error()));
    walk = *next;
    evict(yield);  // other file systems are written meanwhile
  }
  const auto finished = run(
      [origin, snapshot](DatabaseStore& store) {
        store.finish_snapshot(origin, snapshot);
        return true;
      },
      yield);
  if (!finished) return std::unexpected(catalog_problem(finished.error()));
  return {};
}

}  // namespace sd::nfs
