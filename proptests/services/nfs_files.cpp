// The operations of NfsWorkload on the contents of files. Any number of them may run on one file at once.
#include <fmt/ranges.h>

#include "proptests/services/content.hpp"
#include "proptests/services/nfs_workload.hpp"

namespace sd::servicesim {

using nfs::Error, nfs::Procedure;

NfsReply NfsWorkload::call_on(Fiber& fiber, const File& file, NfsCall call, const Past& past) {
  call.title = fmt::format("{} file{}: {}", file.filesystem->name, file.number, call.title);
  call.needs.catalog = file.filesystem->catalog;
  if (call.procedure != Procedure::getattr) call.needs.contents = &file.contents;
  const bool limited = call.procedure == Procedure::write;
  const Time begin = sim_.now();
  NfsReply reply = client_.call(fiber, call, {Error::stale, limited ? Error::dquot : Error::ok});
  if (reply.error == Error::dquot && file.filesystem->quota == 0) {
    if (begin >= world_.quota_taken_until) sim_.fail("no quota explains the reply to {}", reply.title);
    sim_.reach("refused for the pool's quota");
  }
  const bool stale = reply.error == Error::stale;
  if ((stale || reply.ok()) && !file.removed.values(view_of(reply, past)).contains(stale))
    sim_.fail("{} finds {}", reply.title, stale ? "an existing file stale" : "a removed file");
  return reply;
}

// To undo a stable write that finds no space, the service drops the unstable ones too and changes its verifier.
Time NfsWorkload::lossless_since() const {
  if (!stable_writes_.empty() && *stable_writes_.begin() < world_.full_until) return sim_.now();
  return std::max(world_.lossless_since(), stable_write_refused_);
}

NfsWorkload::Write NfsWorkload::new_write() {
  const auto writable = [](std::size_t cell) { return cell < cells && edges[cell + 1] - edges[cell] < window_size; };
  std::size_t first = cells;
  // An inline file is flushed when it moves to a slot.
  while (!writable(first) || (rarely_flushes_ && edges[first] < 32768)) first = sim_.below(cells);
  std::size_t end = first + 1;
  while (writable(end) && sim_.one_in(2)) ++end;
  return {++last_id_, first, end};
}

void NfsWorkload::write(Fiber& fiber, File& file, Write what, bool stable) {
  const auto update = what.update = begin_update();
  file.contents.insert(what.id);
  for (std::size_t cell = 0; cell < what.end; ++cell) {
    file.within_size[cell].write(update, 1);
    if (cell >= what.first) file.data[cell].write(update, what.id);
  }
  const std::uint64_t offset = edges[what.first];
  const auto size = static_cast<std::uint32_t>(edges[what.end] - offset);
  if (stable) stable_writes_.insert(sim_.now());
  const NfsReply reply =
      call_on(fiber, file,
              {fmt::format("{} write {} at {}+{}", stable ? "stable" : "unstable", what.id, offset, size),
               Procedure::write,
               Arguments()
                   .opaque(file.handle)
                   .hyper(offset)
                   .words({size, stable ? 2u : 0u})
                   .opaque(content(what.id, offset, size)),
               {.space = true}});
  update->when.end = sim_.now();
  if (stable) stable_writes_.erase(stable_writes_.find(update->when.begin));
  if (stable && (reply.error == Error::nospc || (reply.retransmitted && update->when.begin < world_.full_until)))
    stable_write_refused_ = sim_.now();
  if (!reply.ok()) {
    if (reply.retransmitted || reply.error == Error::stale) return;
    // It may have changed bytes of the file, but not its size.
    sim_.reach(reply.error == Error::dquot ? "write over quota" : "refused write");
    for (std::size_t cell = 0; cell < what.end; ++cell) {
      file.within_size[cell].cancel(*update);
      if (!file.within_size[cell].values(view_of(reply)).contains(1)) file.data[cell].cancel(*update);
    }
    return get_size(fiber, file);
  }
  Results in(reply);
  if (const auto after = in.changes()) check_size(file, after->size, reply);
  const std::uint32_t written = in.u32(), committed = in.u32();
  what.verifier = in.u64();
  if (in.failed() || written != size || (stable && committed != 2)) sim_.fail("{} has a wrong reply", reply.title);
  update->succeeded = true;
  sim_.reach(stable ? "stable write" : "unstable write");
  if (committed != 0)
    update->durable = sim_.now();
  else
    file.uncommitted.push_back(std::move(what));
}

void NfsWorkload::commit(Fiber& fiber, File& file) {
  const std::vector<Write> writes = std::exchange(file.uncommitted, {});
  const NfsReply reply = call_on(
      fiber, file, {"commit", Procedure::commit, Arguments().opaque(file.handle).hyper(0).words({0}), {.space = true}});
  if (!reply.ok()) {
    file.uncommitted.insert(file.uncommitted.begin(), writes.begin(), writes.end());
    return;
  }
  sim_.reach("commit");
  Results in(reply);
  in.changes();
  const std::uint64_t verifier = in.u64();
  for (const Write& one : writes)
    if (one.verifier == verifier) one.update->durable = sim_.now();
  for (const Write& one : writes) {
    if (one.verifier == verifier || sim_.one_in(4)) continue;  // a client that has crashed resends nothing
    sim_.reach("write resent");
    write(fiber, file, one, true);
  }
}

void NfsWorkload::truncate(Fiber& fiber, File& file, std::size_t edge) {
  const auto update = begin_update();
  for (std::size_t cell = 0; cell < cells; ++cell) {
    file.within_size[cell].write(update, cell < edge);
    if (cell >= edge) file.data[cell].write(update, 0);
  }
  const NfsReply reply = call_on(fiber, file,
                                 {fmt::format("truncate to {}", edges[edge]),
                                  Procedure::setattr,
                                  Arguments().opaque(file.handle).attributes({}, edges[edge]).words({0}),
                                  {.space = edge > 0}});
  *update = {reply.when, reply.ok(), reply.ok() ? sim_.now() : never};
  if (reply.ok()) sim_.reach("truncate");
}

void NfsWorkload::read(Fiber& fiber, const File& file, const std::string& handle, std::uint64_t offset,
                       const Past& past) {
  const NfsReply reply = call_on(fiber, file,
                                 {fmt::format("read at {}", offset), Procedure::read,
                                  Arguments().opaque(handle).hyper(offset).words({window_size})},
                                 past);
  if (!reply.ok()) return;
  Results in(reply);
  if (const auto attributes = in.optional_attributes()) check_size(file, attributes->size, reply, past);
  const std::uint32_t count = in.u32();
  const bool at_end = in.boolean();
  const std::string_view bytes = in.text(window_size);
  if (in.failed() || count != bytes.size() || (!at_end && count != window_size))
    sim_.fail("{} has a wrong reply", reply.title);
  if (at_end && count > 0) check_size(file, offset + count, reply, past);
  const View view = view_of(reply, past);
  for (std::size_t cell = 0; cell < cells; ++cell) {
    const std::uint64_t from = std::max(offset, edges[cell]), to = std::min(offset + count, edges[cell + 1]);
    if (from < to) check_cell(file, cell, from, bytes.substr(from - offset, to - from), view);
    if (count == 0 && edges[cell + 1] > offset && !file.within_size[cell].values(view).contains(0))
      sim_.fail("{} returns nothing from inside the file", reply.title);
  }
}

// A power cut may tear a write at any sector.
void NfsWorkload::check_cell(const File& file, std::size_t cell, std::uint64_t offset, std::string_view bytes,
                             const View& view) {
  const auto ids = file.data[cell].values(view);
  const auto matches = [&](std::string_view part) {
    return std::ranges::any_of(ids, [&](std::uint32_t id) { return part == content(id, offset, part.size()); });
  };
  if (matches(bytes)) return sim_.reach(content_id(bytes, offset) == 0 ? "read of a hole" : "read");
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, Volume::sector - offset % Volume::sector);
    if (!matches(part))
      sim_.fail("file{} has write {} at offset {} as of {}; possible: {}", file.number, content_id(part, offset),
                offset, time_text(view.when.begin), ids);
    offset += part.size();
    bytes.remove_prefix(part.size());
  }
}

void NfsWorkload::get_size(Fiber& fiber, const File& file) {
  const NfsReply reply = call_on(fiber, file, {"getattr", Procedure::getattr, Arguments().opaque(file.handle)});
  if (reply.ok()) check_size(file, Results(reply).attributes().size, reply);
}

void NfsWorkload::check_size(const File& file, std::uint64_t size, const NfsReply& reply, const Past& past) {
  if (std::ranges::count(edges, size) == 0) sim_.fail("{} shows the size {}, which no call has set", reply.title, size);
  for (std::size_t cell = 0; cell < cells; ++cell)
    if (const bool within = edges[cell] < size; !file.within_size[cell].values(view_of(reply, past)).contains(within))
      sim_.fail("{} shows the size {}, but file{} has {} {} bytes", reply.title, size, file.number,
                within ? "at most" : "more than", edges[cell]);
}

}  // namespace sd::servicesim
