// NFS clients. A file is written and truncated only at fixed offsets, which divide it into cells; they lie around the
// limit of inline files and the ends of blocks and slots. A file's owner is its number, which identifies it under any
// name and in snapshots.
//
// Not checked: permissions, times, links, and two changes of one name at once.
#pragma once
#include "proptests/services/nfs_client.hpp"
#include "proptests/services/register.hpp"

namespace sd::servicesim {

class NfsWorkload final : public Workload {
 public:
  explicit NfsWorkload(World& world) : world_(world), sim_(world.sim), client_(world) {}

  void set_up(Fiber& fiber) override;
  void step(Fiber& fiber) override;
  void probe_stale(Fiber& fiber, Process& former) override;
  bool send_once(Fiber& fiber, Process& to) override;
  void verify(Fiber& fiber, std::optional<Interval> saved) override;
  void delete_all(Fiber& fiber) override;
  bool fits(Fiber& fiber, std::uint32_t size) override;

 private:
  static constexpr std::uint64_t slot = Volume::object;
  static constexpr std::size_t cells = 12;
  static constexpr std::array<std::uint64_t, cells + 1> edges{
      0,           700,         4096,        5003,        20000,           32768,           40001,
      slot - 9000, slot - 3001, slot + 2500, slot + 8192, 10 * slot + 100, 10 * slot + 6000};
  static constexpr std::uint32_t window_size = 64u << 10;  // a longer cell stays a hole
  static constexpr std::array<std::uint64_t, 3> windows{0, slot - 16384, 10 * slot - 16384};  // what is read

  struct Name {
    std::size_t directory;
    std::string text;
    Register history{};
    std::uint32_t file = 0;  // after the last change that ended
    bool busy = false;
  };
  using Directories = std::array<std::string, 2>;  // the handles of the root and of "sub"
  struct Filesystem {
    std::string name;
    CatalogId catalog = 0;
    std::uint64_t quota = 0;
    Time added = 0;
    Directories directories{};
    std::vector<Name> names{{0, "a"}, {0, "b"}, {1, "a"}};
  };
  struct Write {
    std::uint32_t id;
    std::size_t first, end;  // cells
    std::shared_ptr<Update> update{};
    std::uint64_t verifier = 0;
  };
  struct File {
    std::uint32_t number;
    const Filesystem* filesystem;
    std::string handle{};
    Register removed{};
    std::array<Register, cells> data{}, within_size{};
    std::set<std::uint32_t> contents{};
    std::vector<Write> uncommitted{};
  };
  struct Snapshot {
    const Filesystem* origin;
    std::string name;
    View view;
  };
  using Past = std::optional<View>;  // of a snapshot or a save; nothing: the present

  // In nfs_files.cpp.
  NfsReply call_on(Fiber& fiber, const File& file, NfsCall call, const Past& past = {});
  Write new_write();
  void write(Fiber& fiber, File& file, Write what, bool stable);
  void commit(Fiber& fiber, File& file);
  void truncate(Fiber& fiber, File& file, std::size_t edge);
  void read(Fiber& fiber, const File& file, const std::string& handle, std::uint64_t offset, const Past& past = {});
  void get_size(Fiber& fiber, const File& file);
  void check_size(const File& file, std::uint64_t size, const NfsReply& reply, const Past& past = {});
  void check_cell(const File& file, std::size_t cell, std::uint64_t offset, std::string_view bytes, const View& view);

  // In nfs_names.cpp.
  struct Found {
    std::uint32_t file = 0;
    std::string handle{};
  };
  Found look_up(Fiber& fiber, const Filesystem& in, const Directories& directories, const Name& name,
                const Past& past = {}, Process* node = nullptr);
  void list(Fiber& fiber, const Filesystem& in, const Directories& directories, std::size_t directory,
            const Past& past = {});
  void create(Fiber& fiber, const Filesystem& in, Name& name);
  void remove(Fiber& fiber, const Filesystem& in, Name& name);
  void rename(Fiber& fiber, const Filesystem& in, Name& from, Name& to);
  bool change_name(Fiber& fiber, const Filesystem& in, NfsCall call, Name& name, std::uint32_t file,
                   Name* source = nullptr);

  void add_filesystem(Fiber& fiber);
  void mount_after_restore(Fiber& fiber, Filesystem& one);
  void reuse_slot(Fiber& fiber, const Filesystem& in, Name& name);
  void take_snapshot(Fiber& fiber, const Filesystem& of);
  void verify_tree(Fiber& fiber, const Filesystem& model, const std::string& mounted, const Past& past);
  void verify_quota(Fiber& fiber, const Filesystem& empty);

  Time lossless_since() const;
  View view_of(const NfsReply& reply, const Past& past = {}) const {
    return past.value_or(View{reply.when, lossless_since()});
  }
  std::shared_ptr<Update> begin_update() const { return std::make_shared<Update>(Update{{sim_.now()}}); }

  World& world_;
  Scheduler& sim_;
  NfsClient client_;
  std::deque<Filesystem> filesystems_;
  std::map<std::uint32_t, File> files_;
  std::vector<Snapshot> snapshots_;
  std::uint32_t last_id_ = 0;  // of files, writes and snapshots
  bool adding_filesystem_ = false;
  // In such a run few calls flush a data VDI, so that a power cut has much to lose.
  const bool rarely_flushes_ = sim_.one_in(3);
  std::multiset<Time> stable_writes_;  // when each one in flight began
  Time stable_write_refused_ = 0;
};

}  // namespace sd::servicesim
