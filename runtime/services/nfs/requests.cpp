// Requests on the admin channel, and in the mailbox beside a label, which earlier releases of dog use instead.
//
// A snapshot is a snapshot of the data VDI and a copy of the rows. Both show the same moment, because no change of the
// file system is in flight from before the first until after the second. The snapshot exists once its last transaction
// is durable. A holder that finds none begins again.
#include <fmt/format.h>

#include <algorithm>

#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

Json Service::failure_of(Error error) {
  if (error == Error::nospc) return services::failure(507, "the cluster has no free space");
  if (error == Error::io) return services::failure(500, "the file system is damaged; run `dog catalog check`");
  return services::failure(503, "the catalog or the data VDI is not available at the moment; retry");
}

Json Service::call(Fiber& fiber, const Json& request) {
  const std::string operation = request.value("do", "");
  if (operation == "port") return {{"port", port_}};
  if (operation == "place") return place(fiber);
  if (operation == "check") return check(fiber, request);
  const auto turn = take_turn(fiber);
  const Labels labels = refresh(fiber);
  if (lost()) return failure_of(Error::jukebox);
  if (operation == "contents") return contents(labels);
  if (unloaded_ != Error::ok) return failure_of(unloaded_);
  if (operation == "snapshot") return snapshot(fiber, labels, request.at("name").get<std::string>());
  if (operation == "restore-label") return restore_label(fiber, request.at("name").get<std::string>());
  if (operation == "repair") return repair(fiber);
  return services::failure(400, "NFS has no such operation");
}

Json Service::contents(const Labels& labels) const {
  Json names = Json::array(), usage = Json::object();
  for (const Export& one : exports_->all) {
    const Used& used = volume(one.filesystem)->filesystem.used;
    names.push_back(one.name);
    usage[one.name] = {{"bytes", used.bytes}, {"files", used.files}, {"pending", used.pending}};
  }
  for (const auto& [name, blocks] : labels)
    if (unloaded_ != Error::ok && blocks && blocks->label.catalog == id_) names.push_back(name);
  return {{"names", names}, {"usage", usage}};
}

// Replaces a damaged label by the catalog's copy.
Json Service::restore_label(Fiber& fiber, const std::string& name) {
  const VolumePtr on = volume(name);
  if (!on) return services::failure(404, "the file system is not being served");
  const auto label = read_label(fiber, env_.cluster(), name);
  if (label || label.error().status != Status::io_error) return Json::object();
  const Filesystem& known = on->filesystem;
  const auto written = env_.cluster().write(fiber, disk_of(name), 0,
                                            encode(known.label) + encode(known.used, known.anchor) + encode_request(0) +
                                                encode(Answer{snapshot_request, {}}));
  return written ? Json::object() : services::failure(503, written.error().text);
}

Json Service::place(Fiber& fiber) {
  const auto labels = find_filesystems(fiber, env_.cluster());
  if (!labels) return services::failure(503, labels.error().text);
  std::vector<std::uint64_t> counts(services::max_catalogs);
  for (const auto& [name, blocks] : *labels)
    if (blocks && !is_snapshot(name)) ++counts[blocks->label.catalog];
  return {{"catalog", host_.place(fiber, std::move(counts))}};
}

void Service::serve_mailboxes(Fiber& fiber, const Labels& labels) {
  for (const auto& [name, blocks] : labels) {
    if (!blocks || blocks->label.catalog != id_ || blocks->request <= blocks->answer.request) continue;
    Answer result{blocks->request, {}};
    if (is_snapshot(name) && blocks->request == snapshot_request) {
      const Json reply = snapshot(fiber, labels, name);
      if (!reply.contains("error") || services::status_of(reply) == 503) continue;
      result.problems = {reply.at("error").get<std::string>()};
    } else if (const VolumePtr on = volume(name)) {
      const auto found = check_totals(fiber, on);
      if (!found) continue;
      result.problems = *found;
    } else {
      result.problems = {"the file system is not being served; see the log of the node that serves NFS"};
    }
    if (!lost()) (void)env_.cluster().write(fiber, disk_of(name), answer_offset, encode(result));
  }
}

// Succeeds if the snapshot exists.
Json Service::snapshot(Fiber& fiber, const Labels& labels, const std::string& name) {
  if (labels.empty()) return failure_of(Error::jukebox);
  const auto at = labels.find(name);
  const VolumePtr origin = volume(origin_of(name));
  if (!is_snapshot(name) || at == labels.end() || !origin)
    return services::failure(404, "this catalog has no such file system, or the snapshot has no label");
  const std::optional<Blocks>& blocks = at->second;
  if (!blocks) return failure_of(Error::jukebox);
  if (!volume(name)) {
    if (!await_attached(fiber, origin)) return failure_of(Error::jukebox);
    origin->frozen = true;
    while (origin->changing > 0) origin->changed.wait(fiber);
    Json reply = copy_frozen(fiber, origin, {.name = name, .label = blocks->label});
    origin->frozen = false;
    origin->changed.notify_all();
    if (reply.contains("error")) return reply;
    refresh(fiber);
  }
  const VolumePtr taken = volume(name);
  if (!taken || taken->filesystem.label.id != blocks->label.id) return failure_of(Error::jukebox);
  // To dog, this marks the snapshot as ready.
  if (blocks->answer.request == 0)
    (void)env_.cluster().write(fiber, disk_of(name), answer_offset, encode(Answer{snapshot_request, {}}));
  return Json::object();
}

Json Service::copy_frozen(Fiber& fiber, const VolumePtr& origin, Filesystem copy) {
  const auto data = origin->data;
  if (const Status status = data ? data->flush(fiber) : Status::unavailable; status != Status::ok)
    return failure_of(error_of(status));
  std::vector<FilePtr> unsaved;
  for (const auto& [id, file] : files_)
    if (file->volume == origin && (file->dirty || file->saving > 0)) unsaved.push_back(file);
  const auto number = run(fiber, When::durable, [](DatabaseStore& store) { return store.begin_snapshot(); }, unsaved);
  if (!number) return failure_of(number.error());
  copy.anchor.number = *number;
  const std::string name = origin_of(copy.name);
  if (const auto cut = env_.cluster().snapshot_vdi(fiber, data_disk_of(name), copy.name.substr(name.size() + 1)); !cut)
    return services::failure(cut.error().status == Status::unavailable ? 503 : 500, cut.error().text);
  const std::uint32_t from = origin->filesystem.anchor.number;
  for (Walk walk; walk.table != Walk::done;) {
    const auto next =
        run(fiber, When::stored, [&](DatabaseStore& store) { return store.copy_some(from, *number, walk); });
    if (!next) return failure_of(next.error());
    walk = *next;
    save_all(fiber);  // other file systems are written meanwhile
    evict(fiber);
  }
  const auto finished = run(fiber, When::durable, [&](DatabaseStore& store) { store.finish_snapshot(from, copy); });
  return finished ? Json::object() : failure_of(finished.error());
}

}  // namespace sd::nfs
