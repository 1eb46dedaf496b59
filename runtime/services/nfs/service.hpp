// Serves NFS while this node holds the catalog: names by the procedures of core/services/nfs on the catalog's thread, contents
// from and to the file systems' data disks.
//
// Files whose contents are in use are kept here ("hot"), as they are after all writes so far. What the catalog does not
// know of them yet goes there with the next change of names, a COMMIT, or after a second; so a change of names saves
// what was written before it. A file that the catalog cuts off or releases is forgotten here, and read anew.
//
// A change of names or attributes is durable when it is answered, and so is everything before it; changes that come at
// the same time share a flush. Nothing is written to an object before it is durable whose it is.
//
// Everything runs on one thread, in fibers. A function that takes `fiber` may wait.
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

services::ServiceKind service_kind(std::uint16_t port = 2049);

// What goes back: `head`, then `data` padded to whole words.
struct Reply {
  std::string head;
  Slice data;
};

class Service final : public services::Service {
 public:
  Service(services::Host& host, services::CatalogId id, std::shared_ptr<catalog::Catalog> catalog);
  ~Service() override;

  std::expected<void, std::string> start(Fiber& fiber) override;
  void maintain(Fiber& fiber) override;
  Json call(Fiber& fiber, const Json& request) override;
  bool lost() const override { return lost_ || catalog_->lost(); }
  void stop() override;

  // A call of the NFS or MOUNT program. Nothing if the catalog is lost: the client must retry with the next holder.
  std::optional<Reply> answer(Fiber& fiber, const Call& call, const Slice& record, const Endpoint& client);

 private:
  struct Request {
    Filesystem filesystem;
    std::uint64_t number = 0;
  };
  bool refresh(Fiber& fiber);
  FileTime time_of_day() const;
  struct File;
  struct Volume;
  using FilePtr = std::shared_ptr<File>;
  struct Asked {  // a file that a call names by its handle
    FilePtr file;
    Caller caller;
  };

  using When = catalog::Catalog::When;
  Status await_catalog(std::move_only_function<void(catalog::Catalog::Done)> start, Fiber& fiber);
  Status transact(catalog::Catalog::Work work, Fiber& fiber, When when);
  template <typename F>
  auto run(F work, Fiber& fiber, When when = When::durable);
  // As `run`, and saves what was written before.
  template <typename F>
  auto run_and_save(F work, Fiber& fiber, When when = When::durable);
  void apply(const std::vector<Inode>& changed, const std::set<std::uint64_t>& cut);
  void forget(std::uint64_t inode);

  std::optional<Reply> dispatch(const Call& call, const Slice& record, const Endpoint& client, Fiber& fiber);
  std::optional<Reply> names(const Call& call, const Slice& record, const Endpoint& client, Fiber& fiber);
  std::optional<std::string> attributes(const Call& call, XdrReader in, const Endpoint& client);
  std::optional<Reply> read(const Call& call, XdrReader in, const Endpoint& client, Fiber& fiber);
  std::optional<Reply> write(const Call& call, XdrReader in, const Slice& record, const Endpoint& client, Fiber& fiber);
  std::optional<Reply> commit(const Call& call, XdrReader in, const Endpoint& client, Fiber& fiber);

  std::expected<Handle, Error> permitted(std::span<const std::byte> handle, const Endpoint& client, bool changes) const;
  std::expected<Asked, Error> ask(std::span<const std::byte> handle, const Call& call, const Endpoint& client,
                                  bool changes, Fiber& fiber);
  std::expected<FilePtr, Error> hot(std::uint64_t inode, Fiber& fiber);
  Error read_contents(File& file, std::uint64_t offset, std::uint32_t size, Slice& data, Fiber& fiber);
  Error take_powers(File& file, Fiber& fiber);
  Error write_contents(const FilePtr& file, std::uint64_t offset, const Slice& data, Fiber& fiber);
  Error write_objects(const FilePtr& file, std::uint64_t offset, const Slice& data, Fiber& fiber);
  Error give_objects(const FilePtr& file, std::uint64_t offset, std::uint64_t end, Fiber& fiber);
  Error zero_behind_end(File& file, std::uint64_t until, Fiber& fiber);
  Error make_durable(const FilePtr& file, Fiber& fiber);
  void before_resize(const Call& call, const Slice& record, const Endpoint& client, Fiber& fiber);
  void mark_dirty(const FilePtr& file);
  void evict(Fiber& fiber);
  std::shared_ptr<Volume> volume(std::uint32_t filesystem);
  Error error_of(Status status);

  void collect_garbage(Fiber& fiber);
  void write_used(Fiber& fiber);

  const Filesystem* served(std::string_view name);
  void carry_out(const Request& request, const std::vector<Filesystem>& known, Fiber& fiber);
  std::expected<void, std::string> take_snapshot(std::uint32_t origin, Filesystem snapshot, Fiber& fiber);

  services::Environment& env_;
  const services::CatalogId id_;
  BufferPool& pool_;
  const std::shared_ptr<catalog::Catalog> catalog_;
  std::shared_ptr<const Exports> exports_;
  std::map<std::uint32_t, std::shared_ptr<Volume>> volumes_;
  std::shared_ptr<Mounts> mounts_;  // on the catalog's thread
  Usage cluster_;
  std::uint64_t verifier_ = 0;  // changes when what was written and not committed may be lost
  std::map<std::uint64_t, FilePtr> files_;
  std::vector<FilePtr> dirty_;
  bool stored_ = false;                         // the catalog has changes that are not durable yet
  std::size_t small_bytes_ = 0;                 // of the hot files, about
  std::map<std::uint32_t, unsigned> changing_;  // calls under way that change a file system, by its number
  std::optional<std::uint32_t> frozen_;         // new changes of this file system wait: a snapshot is taken
  services::Signal thawed_;
  bool lost_ = false;
  unsigned rounds_ = 0;
};

}  // namespace sd::nfs
