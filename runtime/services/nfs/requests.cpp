// What operators ask for on the disk of a label: snapshots and checks.
//
// A snapshot is a snapshot of the data disk and a copy of the rows. Both show the same moment, because no change of the
// file system is under way from before the first until after the second. Garbage is collected by this same fiber.
// The snapshot exists once its last transaction is durable. A server that finds none begins anew.
#include <algorithm>

#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {

constexpr Time drain_interval = milliseconds(2);

std::string catalog_problem(Error error) {
  return error == Error::nospc ? "the cluster has no free space" : "the catalog transaction failed";
}

}  // namespace

const Filesystem* Service::served(std::string_view name) {
  const Export* exported = exports_->find(name);
  return exported ? &volume(exported->filesystem)->filesystem : nullptr;
}

void Service::carry_out(const Request& request, const std::vector<Filesystem>& known, Fiber& fiber) {
  const std::string& name = request.filesystem.name;
  const Filesystem* filesystem = served(name);
  Answer result{request.number, {}};
  if (is_snapshot(name) && request.number == snapshot_request) {
    if (std::ranges::count(known, name, &Filesystem::name) == 0) {
      const Filesystem* origin = served(origin_of(name));
      if (!origin) return;
      frozen_ = origin->number;
      const auto taken = take_snapshot(origin->number, request.filesystem, fiber);
      frozen_.reset();
      thawed_.notify_all();
      if (!taken) result.problems.push_back(taken.error());
    }
    if (!filesystem && result.problems.empty()) return;  // answered in a later round, when it can be mounted
  } else if (filesystem) {
    const auto found = run([one = *filesystem](DatabaseStore& store) { return store.check(one); }, fiber, When::stored);
    if (!found) return;
    result.problems = *found;
  } else {
    result.problems.push_back("the file system is not being served; see the log of the node that serves NFS");
  }
  if (lost()) return;  // the next server answers
  write_used(fiber);
  env_.cluster().write(fiber, disk_of(name), answer_offset, encode(result));
}

std::expected<void, std::string> Service::take_snapshot(std::uint32_t origin, Filesystem snapshot, Fiber& fiber) {
  while (changing_.contains(origin)) env_.sleep(fiber, drain_interval);
  const auto number = run_and_save([](DatabaseStore& store) { return store.begin_snapshot(); }, fiber);
  if (!number) return std::unexpected(catalog_problem(number.error()));
  snapshot.number = *number;
  const auto cut = env_.cluster().snapshot_vdi(fiber, data_disk_of(origin_of(snapshot.name)),
                                               snapshot.name.substr(snapshot.name.find('@') + 1));
  if (!cut) return std::unexpected(cut.error().text);
  for (Walk walk; walk.table != Walk::done;) {
    const auto next =
        run_and_save([origin, to = *number, walk](DatabaseStore& store) { return store.copy_some(origin, to, walk); },
                     fiber, When::stored);
    if (!next) return std::unexpected(catalog_problem(next.error()));
    walk = *next;
    evict(fiber);  // other file systems are written meanwhile
  }
  const auto finished = run(
      [origin, snapshot](DatabaseStore& store) {
        store.finish_snapshot(origin, snapshot);
        return true;
      },
      fiber);
  if (!finished) return std::unexpected(catalog_problem(finished.error()));
  return {};
}

}  // namespace sd::nfs
