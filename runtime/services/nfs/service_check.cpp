// The admin operations "check" and "repair".
//
// A check takes the file systems in the order of their names, or only the one under "name". It walks each tree depth
// first, with one transaction for each file, so that damage is reported with the path that it affects.
#include <fmt/format.h>

#include <algorithm>

#include "core/api/printable_text.hpp"
#include "runtime/services/nfs/service_parts.hpp"

namespace sd::nfs {

namespace {

constexpr Time check_step_time = seconds(2);
constexpr std::size_t check_step_files = 4096, check_step_problems = 256, most_repairs_listed = 1000;

Json problems_json(const std::vector<Problem>& problems) {
  Json all = Json::array();
  for (const Problem& one : problems) all.push_back({{"name", client::printable(one.name)}, {"problem", one.text}});
  return all;
}

}  // namespace

struct Service::Check {
  // The cursor: the file system, the open directories (inode, last cookie, name), and the offset in the next file.
  std::string name;
  std::vector<std::tuple<std::uint64_t, std::uint64_t, std::string>> stack;
  std::uint64_t offset = 0;

  bool data = false;
  std::vector<Problem> problems;
  std::uint64_t checked = 0;

  void report(const std::string& entry, std::string text) {
    std::string path = name + ":";
    for (const auto& directory : stack) path += std::get<2>(directory) + "/";
    problems.push_back({path + entry, std::move(text)});
  }
};

Json Service::check(Fiber& fiber, const Json& request) {
  Check state;
  state.data = request.value("data", false);
  const std::string only = request.value("name", "");
  if (const Json cursor = request.value("cursor", Json()); !cursor.is_null()) {
    cursor.at(0).get_to(state.name);
    cursor.at(1).get_to(state.stack);
    cursor.at(2).get_to(state.offset);
  } else {
    const auto turn = take_turn(fiber);
    const Json known = contents(refresh(fiber));
    for (const Json& name : known.at("names"))
      if (unloaded_ == Error::io && (only.empty() || name == only))
        state.problems.push_back({name.get<std::string>(), "the catalog's list of file systems is damaged"});
  }
  if (unloaded_ != Error::ok && state.problems.empty()) return failure_of(unloaded_);
  if (unloaded_ == Error::ok && !only.empty() && !volume(only))
    return services::failure(404, "the file system is not being served");
  bool done = false;
  const Time end = env_.now() + check_step_time;
  do {
    const VolumePtr on = volume(state.name);
    Error error = Error::ok;
    if (on && !state.stack.empty()) {
      error = check_entry(fiber, on, state);
    } else {
      const auto next = std::ranges::find_if(exports_->all, [&](const Export& one) {
        return one.name > state.name && (only.empty() || one.name == only);
      });
      done = next == exports_->all.end();
      if (!done) error = begin_check(fiber, volume(next->filesystem), state);
    }
    if (error != Error::ok || lost()) return failure_of(error);
  } while (!done && env_.now() < end && state.checked < check_step_files &&
           state.problems.size() < check_step_problems);
  Json reply{{"problems", problems_json(state.problems)}, {"checked", state.checked}};
  if (!done) reply["cursor"] = Json::array({state.name, state.stack, state.offset});
  return reply;
}

std::expected<std::vector<std::string>, Error> Service::check_totals(Fiber& fiber, const VolumePtr& on) {
  auto found =
      run(fiber, When::stored, [anchor = on->filesystem.anchor](DatabaseStore& store) { return store.check(anchor); });
  if (!found && found.error() == Error::io)
    return std::vector<std::string>{"its links and totals cannot be verified, because its catalog is damaged"};
  return found;
}

Error Service::begin_check(Fiber& fiber, const VolumePtr& on, Check& state) {
  state.name = on->filesystem.name;
  state.stack = {{on->filesystem.anchor.root, 0, ""}};
  state.offset = 0;
  ++state.checked;
  if (const auto label = read_label(fiber, env_.cluster(), state.name);
      !label && label.error().status == Status::io_error)
    state.problems.push_back({state.name, "its label is damaged; `dog fs set` writes it again"});
  if (!await_attached(fiber, on) && !on->attach_problem.empty())
    state.problems.push_back({state.name, on->attach_problem});
  const auto found = check_totals(fiber, on);
  if (!found) return found.error();
  for (const std::string& text : *found) state.problems.push_back({state.name, text});
  return Error::ok;
}

// Checks the next entry of the innermost directory, or one more piece of its data. An error ends the check.
Error Service::check_entry(Fiber& fiber, const VolumePtr& on, Check& state) {
  const std::uint64_t directory = std::get<0>(state.stack.back());
  std::uint64_t& cookie = std::get<1>(state.stack.back());
  std::vector<Entry> next;
  Inode inode;
  const auto whole = run(fiber, When::stored, [&](DatabaseStore& store) {
    next = store.list(directory, cookie, 1);
    if (next.empty()) return true;
    inode = store.load(next[0].inode).value_or(Inode{});
    return store.find(directory, next[0].name) == inode.id &&
           (inode.type != Type::regular || state.offset > 0 || !store.contents(inode).incomplete);
  });
  if (!whole && whole.error() != Error::io) return whole.error();
  if (next.empty()) {
    if (!whole) state.report("", "the directory cannot be listed, because the catalog is damaged");
    state.stack.pop_back();
    state.offset = 0;
    return Error::ok;
  }
  const std::string name = client::printable(next[0].name);
  if (!whole.value_or(false)) {
    state.report(name, "its rows in the catalog are damaged or missing");
  } else if (state.data && inode.type == Type::regular && on->attach_problem.empty()) {
    const auto more = check_piece(fiber, {inode.filesystem, inode.id}, state.offset);
    if (more.value_or(false)) return Error::ok;
    if (!more && more.error() == Error::jukebox) return Error::jukebox;
    if (!more && more.error() != Error::stale)
      state.report(name, fmt::format("its data are damaged, first in the 4 MiB from offset {}", state.offset));
  }
  ++state.checked;
  state.offset = 0;
  cookie = next[0].cookie;
  if (inode.type == Type::directory && inode.parent == directory && inode.id != directory)
    state.stack.emplace_back(inode.id, 0, name);
  return Error::ok;
}

// Reads the first piece from `offset` on that has an object, and advances `offset`. True if the file goes on.
std::expected<bool, Error> Service::check_piece(Fiber& fiber, const Handle& handle, std::uint64_t& offset) {
  const auto found = hot(fiber, handle);
  if (!found) return std::unexpected(found.error());
  File& file = **found;
  const auto piece = file.map.next_piece(offset / piece_size);
  if (!piece || *piece >= pieces_of(file.inode.size)) return false;
  offset = *piece * piece_size;
  const auto size = static_cast<std::uint32_t>(std::min<std::uint64_t>(piece_size, file.inode.size - offset));
  Slice data;
  if (const Error error = read_contents(fiber, file, offset, size, data); error != Error::ok)
    return std::unexpected(error);
  offset += piece_size;
  return offset < file.inode.size;
}

Json Service::repair(Fiber& fiber) {
  auto problems = run(fiber, When::durable, [now = time_of_day()](DatabaseStore& store) { return store.repair(now); });
  if (!problems) return failure_of(problems.error());
  for (const auto& [number, on] : volumes_) detach(*on);  // hot files and allocators are loaded again
  for (const auto& [number, on] : volumes_) restore_label(fiber, on->filesystem.name);
  refresh(fiber);
  if (const std::size_t all = problems->size(); all > most_repairs_listed) {
    for (const Problem& one : *problems)
      env_.info(fmt::format("NFS: repaired {}: {}", client::printable(one.name), one.text));
    problems->resize(most_repairs_listed);
    problems->push_back({services::catalog_vdi(services::nfs_prefix, id_),
                         fmt::format("the log of {} lists all {} repairs", host_.address(), all)});
  }
  return {{"problems", problems_json(*problems)}};
}

}  // namespace sd::nfs
