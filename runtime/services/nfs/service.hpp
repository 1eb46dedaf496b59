// Serves the file systems of one catalog: names by the procedures of core/services/nfs on the catalog's thread,
// contents from and to the data VDIs. docs/design/nfs.md has the rules.
//
// Files whose contents are in use are kept here ("hot"), as they are after all writes so far. They are saved to the
// catalog with the next call about names, by COMMIT, or after a second.
//
// Everything runs on one thread, in fibers. A function that takes a Fiber may wait.
#pragma once
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/services/nfs/mount.hpp"
#include "core/services/nfs/rpc.hpp"
#include "runtime/services/host/host.hpp"
#include "runtime/services/nfs/database_store.hpp"
#include "runtime/services/nfs/filesystems.hpp"

namespace sd::nfs {

using services::Fiber;
using services::Json;

// `port` is where clients reach NFS on this node; dog prints it.
services::ServiceKind service_kind(std::uint16_t port = 2049);

// What goes back: `head`, then `data` padded to whole words.
struct Reply {
  std::string head;
  Slice data;
};

class Service final : public services::Service, public std::enable_shared_from_this<Service> {
 public:
  Service(services::Host& host, services::CatalogId id, std::shared_ptr<catalog::Catalog> catalog, std::uint16_t port);

  std::expected<void, std::string> start(Fiber& fiber) override;
  void maintain(Fiber& fiber) override;
  Json call(Fiber& fiber, const Json& request) override;
  bool lost() const override { return lost_ || catalog_->lost(); }
  void stop() override;

  // A call of the NFS or MOUNT program. Nothing if the catalog is lost: the client must retry with the next holder.
  std::optional<Reply> answer(Fiber& fiber, const Call& call, const Slice& record, const Endpoint& client);

 private:
  struct File;
  struct Volume;  // a file system or snapshot
  struct Check;
  using FilePtr = std::shared_ptr<File>;
  using VolumePtr = std::shared_ptr<Volume>;
  using When = catalog::Catalog::When;
  struct Request {
    const Call& call;
    const Slice& record;
    const Endpoint& client;
    VolumePtr volume{};  // of its first handle
    XdrReader arguments() const { return XdrReader(record.bytes().subspan(call.arguments_at)); }
  };
  struct Asked {  // a file that a call names by its handle
    FilePtr file;
    Caller caller;
  };
  struct Performed {
    std::string reply;
    std::vector<Inode> changed;
    std::optional<Resize> resize;
  };
  static constexpr std::size_t max_hot_files = 16384, max_small_bytes = 64u << 20;

  // service.cpp
  static Error error_of(Status status);
  FileTime time_of_day() const;
  Reply dispatch(Fiber& fiber, const Request& request);
  std::expected<std::string, Error> names(Fiber& fiber, const Request& request);
  std::expected<Performed, Error> resize(Fiber& fiber, const Request& request, const FilePtr& file, std::uint64_t size);
  std::expected<Performed, Error> perform(Fiber& fiber, const Request& request, const FilePtr& locked);
  void adopt(const Inode& changed, std::uint64_t writes_before);
  std::optional<std::string> attributes(const Request& request);
  std::expected<Handle, Error> permitted(std::span<const std::byte> bytes, const Endpoint& client, bool changes) const;

  // contents.cpp
  std::expected<Asked, Error> ask(Fiber& fiber, const Request& request, std::span<const std::byte> bytes, bool changes);
  Reply read(Fiber& fiber, const Request& request);
  Reply write(Fiber& fiber, const Request& request);
  Reply commit(Fiber& fiber, const Request& request);
  Error take_powers(Fiber& fiber, File& file);

  // contents_layout.cpp
  Error read_contents(Fiber& fiber, File& file, std::uint64_t offset, std::uint32_t size, Slice& data);
  Error write_contents(Fiber& fiber, const FilePtr& file, std::uint64_t offset, const Slice& data);
  Error write_objects(Fiber& fiber, File& file, std::uint64_t offset, const Slice& data);
  static void undo_write(Fiber& fiber, File& file, std::uint64_t offset, std::uint64_t end);
  static Error zero(Fiber& fiber, File& file, std::uint64_t offset, std::uint64_t end);
  static Error clear_tail(Fiber& fiber, File& file);
  Error allocate(Fiber& fiber, File& file, std::uint64_t offset, std::uint64_t end);
  Error add_extents(Fiber& fiber, File& file, const std::vector<Extent>& extents);

  // service_files.cpp
  std::expected<FilePtr, Error> hot(Fiber& fiber, const Handle& handle);
  Error load(Fiber& fiber, const VolumePtr& on, std::uint64_t id);
  FilePtr loaded(std::uint64_t id) const;
  void forget(File& file, std::uint64_t id);
  void discard(File& file, std::uint64_t id);
  void change_verifier();
  void mark_dirty(const FilePtr& file);
  std::vector<FilePtr> take_dirty();
  Status transact(Fiber& fiber, When when, const std::vector<FilePtr>& files,
                  const std::function<void(DatabaseStore&)>& work);
  template <typename Work>
  auto run(Fiber& fiber, When when, Work work, const std::vector<FilePtr>& files = {});
  void apply(const Effects& effects);
  Error save(Fiber& fiber, const FilePtr& file, When when);
  void save_all(Fiber& fiber);
  static Error flush(Fiber& fiber, File& file);
  Error make_durable(Fiber& fiber, const FilePtr& file);
  void evict(Fiber& fiber);

  // service_volumes.cpp
  std::shared_ptr<void> take_turn(Fiber& fiber);  // one fiber at a time refreshes, purges, repairs or takes a snapshot
  VolumePtr volume(std::uint32_t filesystem) const;
  VolumePtr volume(std::string_view name) const;
  Labels refresh(Fiber& fiber);
  bool load_volumes(Fiber& fiber);
  void reattach_if_repaired(Fiber& fiber, const VolumePtr& on);
  void measure_space(Fiber& fiber);
  void keep_attached(const VolumePtr& on);
  bool await_attached(Fiber& fiber, const VolumePtr& on);
  std::expected<void, std::string> attach(Fiber& fiber, const VolumePtr& on);
  std::optional<services::Extents> load_extents(Fiber& fiber, const Anchor& anchor);
  void detach(Volume& on);

  // requests.cpp
  static Json failure_of(Error error);
  Json contents(const Labels& labels) const;
  Json restore_label(Fiber& fiber, const std::string& name);
  Json place(Fiber& fiber);
  void serve_mailboxes(Fiber& fiber, const Labels& labels);
  Json snapshot(Fiber& fiber, const Labels& labels, const std::string& name);
  Json copy_frozen(Fiber& fiber, const VolumePtr& origin, Filesystem copy);

  // service_check.cpp
  Json check(Fiber& fiber, const Json& request);
  std::expected<std::vector<std::string>, Error> check_totals(Fiber& fiber, const VolumePtr& on);
  Error begin_check(Fiber& fiber, const VolumePtr& on, Check& state);
  Error check_entry(Fiber& fiber, const VolumePtr& on, Check& state);
  std::expected<bool, Error> check_piece(Fiber& fiber, const Handle& handle, std::uint64_t& offset);
  Json repair(Fiber& fiber);

  services::Host& host_;
  services::Environment& env_;
  const services::CatalogId id_;
  const std::shared_ptr<catalog::Catalog> catalog_;
  const std::uint16_t port_;
  bool lost_ = false;
  Error unloaded_ = Error::jukebox;  // the reply to all calls, until the file systems could be loaded
  std::shared_ptr<const Exports> exports_ = std::make_shared<Exports>();
  std::map<std::uint32_t, VolumePtr> volumes_;  // one for each export
  Mounts mounts_;                               // on the catalog's thread
  bool turn_taken_ = false;
  services::Signal turn_over_;

  std::uint64_t verifier_ = 0;  // changes when what was written and not committed may be lost
  std::map<std::uint64_t, FilePtr> files_;
  std::vector<FilePtr> dirty_;
  std::uint64_t writes_ = 0, failed_saves_ = 0;  // counted so that a call can tell what happened while it waited
  bool stored_ = false;                          // the catalog may have changes that are not durable yet
  bool catalog_full_ = false;                    // the last periodic save found no space
  std::size_t small_bytes_ = 0;                  // of the hot files, about
};

}  // namespace sd::nfs
