#include "apps/dog/images/migrate_copy.hpp"

#include <fmt/format.h>

#include <deque>
#include <future>
#include <random>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/progress.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/limits.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/transfer.hpp"
#include "runtime/backup/vdi_settings.hpp"

namespace sd::dog::migrate {

namespace {

static_assert(limits::object_size % legacy::object_bytes == 0, "a piece of an old object fits into one request");

// Deletes the VDI of this name at the end of the scope, if there still is one.
class TemporaryVdi {
 public:
  TemporaryVdi(Client& client, std::string name) : client_(client), name_(std::move(name)) {}
  TemporaryVdi(const TemporaryVdi&) = delete;
  TemporaryVdi& operator=(const TemporaryVdi&) = delete;
  ~TemporaryVdi() {
    try {
      if (!name_.empty()) client_.call_until_done(client::VdiDelete{name_, true});
    } catch (const std::exception&) {  // the next run deletes it
      return;
    }
  }
  const std::string& name() const { return name_; }
  void rename(const std::string& name) {
    client_.call(client::VdiRename{name_, name});
    name_.clear();
  }

 private:
  Client& client_;
  std::string name_;
};

// Calls consume(offset, bytes, runs) for each piece of the old VDI; `runs` are its parts that are not zeros.
void for_each_piece(const char* activity, const legacy::Cluster& old, Job& job, const auto& consume) {
  Progress progress(fmt::format("{} {}", activity, client::printable(job.name)), job.survey.data_bytes);
  legacy::read_volume(old, *job.vdi, job.survey.losses, [&](std::uint64_t offset, std::string bytes) {
    stop_if_interrupted();
    const auto runs = runs_of_data(std::as_bytes(std::span(bytes)), legacy::block_bytes, legacy::object_bytes);
    consume(offset, std::move(bytes), runs);
    for (const Run& run : runs) progress.add(run.length);
  });
}

// Reads only the written ranges: the map of a very large VDI would cost more than its data.
void verify(const Options& options, const legacy::Cluster& old, Job& job, const std::string& vdi) {
  Workers workers(context_of(options));
  std::deque<std::future<void>> pending;
  const auto compare = [&](VdiClient& client, std::uint64_t offset, const std::string& expected) {
    if (read_range(client, vdi, offset, expected.size()) != expected)
      throw CommandError(exit_code::failed, fmt::format("the data read back at offset {} differ", offset));
  };
  for_each_piece("Verifying", old, job, [&](std::uint64_t offset, std::string bytes, const std::vector<Run>& runs) {
    if (runs.empty()) return;
    for (; pending.size() >= Workers::count; pending.pop_front()) pending.front().get();
    pending.push_back(std::async(std::launch::async, compare, std::ref(workers.next()), offset, std::move(bytes)));
  });
  for (auto& each : pending) each.get();
}

}  // namespace

std::string origin_of(const legacy::Cluster& old, const Job& job, bool with_losses) {
  return fmt::format("1739b1e {:016x}-{} {:016x}{}", old.id(), job.vdi->created_index, job.survey.fingerprint,
                     with_losses ? " incomplete" : "");
}

std::string temporary_prefix(const legacy::Cluster& old, const Job& job) {
  return fmt::format(".migrate-{:016x}-{}-", old.id(), job.vdi->created_index);
}

void read_only(const legacy::Cluster& old, Job& job) {
  for_each_piece("Reading", old, job, [](const auto&...) {});
}

bool copy(const Options& options, Client& client, const legacy::Cluster& old, Job& job, bool skip_lost) {
  const legacy::Losses& losses = job.survey.losses;
  const auto has_failed = [&] { return !skip_lost && !losses.damaged.empty(); };
  // The random part keeps two concurrent runs from writing to the same VDI.
  TemporaryVdi vdi(client, fmt::format("{}{:08x}", temporary_prefix(old, job), std::random_device()()));
  create_in_pool(client, vdi.name(), job.vdi->size, job.pool, job.redundancy);
  DiskWriter writer(context_of(options), vdi.name());
  bool wrote = false;
  for_each_piece("Copying", old, job,
                 [&](std::uint64_t offset, const std::string& bytes, const std::vector<Run>& runs) {
                   if (has_failed()) return;  // reading goes on, so that all damage is reported
                   for (const Run& run : runs) writer.write(offset + run.offset, bytes.substr(run.offset, run.length));
                   wrote = wrote || !runs.empty();
                 });
  if (wrote) writer.finish();
  if (!has_failed()) verify(options, old, job, vdi.name());
  if (has_failed()) return false;
  const std::string origin = origin_of(old, job, !losses.damaged.empty() || !losses.unverified.empty());
  client.call_until_done(client::VdiSetAttribute{vdi.name(), origin_attribute, origin, false, false});
  vdi.rename(job.name);
  return true;
}

}  // namespace sd::dog::migrate
