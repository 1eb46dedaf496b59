// The drives of a node as shard 0 manages them: it opens, plugs, checks and closes them, and tells the node of their
// space and delays. Whatever may wait for a data drive runs on that drive's thread.
#pragma once
#include <map>
#include <set>

#include "runtime/node/boot_mark.hpp"
#include "runtime/node/drive_check.hpp"
#include "runtime/node/loop.hpp"
#include "runtime/node/shard_disks.hpp"

namespace sd::runtime {

class NodeDrives {
 public:
  // All must outlive it.
  struct Parts {
    LoopOptions& options;
    Node& node;
    Effects& effects;
    Reactor& reactor;
    ShardDisks& disks;
    BootMark& mark;
    const Log& log;
  };
  // What a worker needs to open a drive.
  struct Access {
    DiskDriverOptions options;
    std::shared_ptr<void> lock;
  };

  explicit NodeDrives(const Parts& parts) : at_(parts) {}

  // The data directory, the cache and the data drives of the options. The error is a sentence for the user.
  std::expected<void, std::string> open();
  void plug(const Effects::Attach& wanted);
  void close(std::uint8_t number);
  // See ShardDisks::close_all.
  bool close_all();
  // Once for a drive's store; any number of times for the cache.
  std::optional<Access> take_access(std::uint8_t number);
  // Once a second. `of_workers`: the delay of each drive in the other shards.
  void watch(const std::map<std::uint8_t, Time>& of_workers);

 private:
  struct Entry {
    std::string path;
    std::string real_path;              // without links
    std::shared_ptr<DriveCheck> check;  // null: the cache
    std::optional<Access> for_store;
    bool checking = false;
    bool short_of_inodes = false;  // as the log said last
  };
  // The drive's thread fills it in.
  struct Plugging {
    std::expected<Drive, std::string> drive;
    bool follows_cluster = false;
    bool is_salvage = false;
  };

  std::expected<void, std::string> open_cache();
  std::expected<void, std::string> add(std::uint8_t number, Access access, std::string real_path,
                                       std::shared_ptr<DriveCheck> check);
  void add_data_drive(std::uint8_t number, Drive found, bool follows_cluster);
  std::expected<void, std::string> record(const Drive& drive);
  void forget_departed();
  void on_plugged(std::uint8_t number);
  void refuse_plug(std::uint8_t number, std::string why);
  void check(std::uint8_t number, Entry& entry);
  void on_state(std::uint8_t number, const DriveState& state);
  void post(std::move_only_function<void()> handler);  // from a drive's thread

  const Parts at_;
  std::map<std::uint8_t, Entry> entries_;
  std::map<std::uint8_t, std::shared_ptr<Plugging>> plugging_;
  std::map<std::uint8_t, Time> delays_;  // as of the last `watch`
  std::set<std::uint8_t> salvaged_;      // they are only read
};

}  // namespace sd::runtime
