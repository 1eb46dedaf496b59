#include "memory_archive.hpp"

#include <algorithm>
#include <map>
#include <semaphore>
#include <thread>

#include "core/compat/frames.hpp"
#include "runtime/backup/saved_disks.hpp"
#include "runtime/backup/scheduled_saves.hpp"

namespace sd::sim {

namespace {

using backup::CommandError;
using backup::ContentHash;

struct ArchiveFiles {
  struct File {
    std::string bytes;
    std::int64_t modified = 0;
    std::uint64_t run = 0;  // of a save
  };
  std::map<std::string, File> saves;
  std::map<ContentHash, File> contents;
  std::int64_t clock = 0;
  std::uint64_t run = 0;  // of the job that has the archive
};

class MemoryStorage final : public backup::ArchiveStorage {
 public:
  // `pause` is called before and after each change, and may throw.
  MemoryStorage(ArchiveFiles& files, std::function<void()> pause) : files_(files), pause_(std::move(pause)) {}

  const std::string& id() const override { return id_; }
  std::vector<std::string> saves() override {
    std::vector<std::string> names;
    for (const auto& [name, file] : files_.saves) names.push_back(name);
    std::ranges::sort(names, {}, [this](const std::string& name) { return save_time(name); });
    return names;
  }
  std::int64_t save_time(const std::string& name) override {
    return files_.saves.contains(name) ? files_.saves.at(name).modified : 0;
  }
  std::optional<std::string> read_save(const std::string& name) override {
    return read(files_.saves, name, backup::max_line_file_bytes);
  }
  void commit_save(const std::string& name, std::string_view line) override {
    change([&] { files_.saves[name] = {std::string(line), ++files_.clock, files_.run}; });
  }
  void remove_save(const std::string& name) override {
    change([&] { files_.saves.erase(name); });
  }
  std::optional<std::string> read_content(const ContentHash& hash, std::size_t max_bytes) override {
    return read(files_.contents, hash, max_bytes);
  }
  void write_content(const ContentHash& hash, std::string_view file) override {
    change([&] { files_.contents[hash] = {std::string(file), ++files_.clock}; });
  }
  bool can_create() const override { return true; }
  bool create_content(const ContentHash& hash, std::string_view file) override {
    if (files_.contents.contains(hash)) return false;
    write_content(hash, file);
    return true;
  }
  void list_contents(const ContentVisitor& visit) override {
    for (const auto& [hash, file] : files_.contents) visit(hash, {file.bytes.size(), file.modified});
  }
  std::uint64_t remove_contents_except(const std::vector<backup::ContentKey>& needed) override {
    const auto is_unused = [&](const auto& each) {
      return !std::ranges::binary_search(needed, backup::key_of(each.first));
    };
    change([&] { std::erase_if(files_.contents, is_unused); });
    return 0;
  }

 private:
  static std::optional<std::string> read(const auto& files, const auto& key, std::size_t max_bytes) {
    const auto at = files.find(key);
    return at == files.end() ? std::nullopt : std::optional(at->second.bytes.substr(0, max_bytes));
  }
  void change(const std::function<void()>& action) {
    pause_();
    action();
    pause_();
  }

  ArchiveFiles& files_;
  const std::function<void()> pause_;
  const std::string id_ = "00000000";
};

// The job blocks, so it has a thread. That thread and the simulator take turns, which keeps a run deterministic.
class JobThread final : public protection::BackupProcess {
 public:
  JobThread(ArchiveFiles& files, const client::BackupJob& job) : thread_([this, &files, job] { run(files, job); }) {}
  ~JobThread() override {
    while (!step_.outcome) take_turn({});
  }
  Step resume(const protection::Reply& reply) override { return take_turn(reply); }

 private:
  class Client final : public backup::VdiClient {
   public:
    explicit Client(JobThread& job) : job_(job) {}
    CommandError invalid_reply() const override { return {backup::exit_code::system, "invalid reply"}; }

   private:
    client::ResponseResult send(const client::SdRequest& request, std::string_view data, bool retry) override {
      return job_.wait_for({.request = client::encode_request({.tagged = true}, request, data), .may_repeat = retry});
    }
    JobThread& job_;
  };

  Step take_turn(const protection::Reply& reply) {
    reply_ = reply;
    job_turn_.release();
    simulator_turn_.acquire();
    return step_;
  }

  client::ResponseResult wait_for(Step step) {
    step_ = std::move(step);
    simulator_turn_.release();
    job_turn_.acquire();
    if (!reply_) throw CommandError(backup::exit_code::system, "no reply");
    if (const auto* error = std::get_if<client::Failure>(&*reply_))
      backup::throw_rejection(error->error, error->message);
    if (const auto* error = std::get_if<client::Error>(&*reply_)) backup::throw_rejection(error->error, "refused");
    return std::move(*reply_);
  }

  void run(ArchiveFiles& files, const client::BackupJob& job) {
    job_turn_.acquire();
    backup::Context context;
    context.connect = [this] { return std::make_unique<Client>(*this); };
    context.progress = [](const char*, std::uint64_t) { return [](std::uint64_t) {}; };
    context.warn = [](const std::string&) {};
    context.launch = std::launch::deferred;
    Client client(*this);
    backup::Archive archive(std::make_unique<MemoryStorage>(files, [this] { wait_for({}); }));
    step_ = {backup::perform_job(context, client, archive, job)};
    simulator_turn_.release();
  }

  std::binary_semaphore job_turn_{0}, simulator_turn_{0};
  Step step_;
  protection::Reply reply_;
  std::jthread thread_;
};

class MemoryArchive final : public protection::BackupArchive {
 public:
  std::unique_ptr<protection::BackupProcess> start(const client::BackupJob& job) override {
    files_.run = job.run;
    return std::make_unique<JobThread>(files_, job);
  }
  bool has(std::uint64_t run) override { return !save_of(run).empty(); }

  std::map<std::string, std::string> restore(std::uint64_t run) override try {
    if (!has(run)) return {};
    const backup::Archive archive(std::make_unique<MemoryStorage>(files_, nullptr));
    std::map<std::string, std::string> vdis;
    for (const backup::SavedDisk& disk : backup::read_save(archive, save_of(run)).disks) {
      std::string& bytes = vdis[disk.name] = std::string(disk.size, '\0');
      for (const backup::SavedObject& object : backup::read_page(archive, disk, 0)) {
        const std::string data = object.content.exists() ? archive.get(object.content) : "";
        bytes.replace(object.index * limits::object_size, data.size(), data);
      }
    }
    return vdis;
  } catch (const CommandError&) {
    return {};
  }

  std::string damage(Damage kind, std::uint64_t choice) override {
    if (files_.contents.empty()) return {};
    const std::uint64_t number = choice % (files_.contents.size() + files_.saves.size());
    if (number < files_.saves.size()) return "saves/" + spoil(files_.saves, number, kind);
    return backup::content_path(spoil(files_.contents, number - files_.saves.size(), kind));
  }

 private:
  std::string save_of(std::uint64_t run) const {
    const auto at = std::ranges::find(files_.saves, run, [](const auto& each) { return each.second.run; });
    return at == files_.saves.end() ? "" : at->first;
  }
  template <typename Key>
  Key spoil(std::map<Key, ArchiveFiles::File>& files, std::uint64_t number, Damage kind) {
    const auto at = std::next(files.begin(), static_cast<std::ptrdiff_t>(number));
    const Key key = at->first;
    auto& [bytes, modified, run] = at->second;
    if (kind == Damage::overwritten) modified = ++files_.clock;
    if (kind == Damage::deleted)
      files.erase(at);
    else if (kind == Damage::truncated)
      bytes.resize(bytes.size() / 2);
    else if (!bytes.empty())
      bytes[bytes.size() / 2] ^= 1;
    return key;
  }

  ArchiveFiles files_;
};

}  // namespace

std::unique_ptr<protection::BackupArchive> make_memory_archive() { return std::make_unique<MemoryArchive>(); }

}  // namespace sd::sim
