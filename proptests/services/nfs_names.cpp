// The operations of NfsWorkload on directories.
#include <fmt/ranges.h>

#include "proptests/services/nfs_workload.hpp"

namespace sd::servicesim {

using nfs::Error, nfs::Procedure;

NfsWorkload::Found NfsWorkload::look_up(Fiber& fiber, const Filesystem& in, const Directories& directories,
                                        const Name& name, const Past& past, Process* node) {
  const NfsCall call{fmt::format("{} lookup {}/{}", in.name, name.directory, name.text),
                     Procedure::lookup,
                     Arguments().opaque(directories[name.directory]).opaque(name.text),
                     {in.catalog},
                     node};
  const NfsReply reply = client_.must(fiber, call, {Error::noent});
  Results results(reply);
  const std::string handle = reply.ok() ? results.handle() : "";
  const auto [file, size] = (reply.ok() ? results.optional_attributes() : std::nullopt).value_or(Results::Attributes{});
  if (const auto possible = name.history.values(view_of(reply, past));
      !possible.contains(file) || reply.ok() != (file != 0))
    sim_.fail("{} finds file{}; possible: {}", reply.title, file, possible);
  if (file != 0) check_size(files_.at(file), size, reply, past);
  return {file, handle};
}

void NfsWorkload::list(Fiber& fiber, const Filesystem& in, const Directories& directories, std::size_t directory,
                       const Past& past) {
  const NfsReply reply =
      client_.call(fiber, {fmt::format("{} readdir {}", in.name, directory),
                           Procedure::readdir,
                           Arguments().opaque(directories[directory]).hyper(0).hyper(0).words({4096}),
                           {in.catalog}});
  if (!reply.ok()) return;
  Results results(reply);
  results.optional_attributes();
  std::multiset<std::string_view> listed;
  for (results.u64(); results.boolean(); results.u64()) {  // the verifier, then each cookie
    results.u64();
    listed.insert(results.text(nfs::max_name));
  }
  for (const Name& name : in.names) {
    if (name.directory != directory) continue;
    const auto possible = name.history.values(view_of(reply, past));
    const std::size_t times = listed.erase(name.text);
    if (times > 1 || (times == 0 ? !possible.contains(0) : *possible.rbegin() == 0))
      sim_.fail("{} lists {} {} times; possible files: {}", reply.title, name.text, times, possible);
  }
  std::multiset<std::string_view> others{".", ".."};
  if (directory == 0) others.insert("sub");
  if (listed != others || !results.boolean()) sim_.fail("{} lists {} besides the files", reply.title, listed);
  sim_.reach("readdir");
}

// A retransmission must get the first reply, so EXIST and NOENT are never right. After an error, LOOKUP decides.
bool NfsWorkload::change_name(Fiber& fiber, const Filesystem& in, NfsCall call, Name& name, std::uint32_t file,
                              Name* source) {
  call.title = fmt::format("{} {} {}/{}: file{} replaces file{}", in.name, call.title, name.directory, name.text, file,
                           name.file);
  call.needs = {.catalog = in.catalog, .space = file != 0};
  std::vector<std::pair<Name*, std::uint32_t>> changes{{&name, file}};
  if (source) changes.emplace_back(source, 0);
  const auto update = begin_update();
  if (name.file != 0) files_.at(name.file).removed.write(update, 1);
  for (const auto& [changed, value] : changes) {
    changed->busy = true;
    changed->history.write(update, value);
  }
  const NfsReply reply =
      client_.call(fiber, call, {call.procedure == Procedure::create && in.quota != 0 ? Error::dquot : Error::ok});
  Found found{file};
  if (!reply.ok())
    found = look_up(fiber, in, in.directories, name);
  else if (Results results(reply); call.procedure == Procedure::create && results.boolean())
    found.handle = results.handle();
  const bool done = found.file == file;
  if (done && call.procedure == Procedure::create) files_.at(file).handle = found.handle;
  *update = done ? Update{{reply.when.begin, sim_.now()}, true, sim_.now()} : Update{{never}};
  for (const auto& [changed, value] : changes) {
    changed->busy = false;
    if (done) changed->file = value;
  }
  return done;
}

void NfsWorkload::create(Fiber& fiber, const Filesystem& in, Name& name) {
  const std::uint32_t file = ++last_id_;
  files_.emplace(file, File{file, &in});
  constexpr std::uint32_t guarded = 1;
  Arguments arguments;
  arguments.opaque(in.directories[name.directory]).opaque(name.text).words({guarded}).attributes(file, {});
  if (change_name(fiber, in, {"create", Procedure::create, arguments}, name, file)) sim_.reach("create");
}

void NfsWorkload::remove(Fiber& fiber, const Filesystem& in, Name& name) {
  Arguments arguments;
  arguments.opaque(in.directories[name.directory]).opaque(name.text);
  if (change_name(fiber, in, {"remove", Procedure::remove, arguments}, name, 0))
    sim_.reach(sim_.now() < world_.full_until ? "remove when full" : "remove");
}

void NfsWorkload::rename(Fiber& fiber, const Filesystem& in, Name& from, Name& to) {
  Arguments arguments;
  for (const Name* name : {&from, &to}) arguments.opaque(in.directories[name->directory]).opaque(name->text);
  if (change_name(fiber, in, {"rename to", Procedure::rename, arguments}, to, from.file, &from)) sim_.reach("rename");
}

}  // namespace sd::servicesim
