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
// Everything runs on one thread, in fibers. A function that takes `yield` may wait.
#pragma once
#include <boost/asio.hpp>
#include <boost/asio/spawn.hpp>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/services/nfs/mount.hpp"
#include "core/services/nfs/rpc.hpp"
#include "runtime/client/disk_client.hpp"
#include "runtime/os/fiber.hpp"
#include "runtime/services/catalog/catalog.hpp"
#include "runtime/services/nfs/database_store.hpp"
#include "runtime/services/nfs/filesystems.hpp"

namespace sd::nfs {

namespace asio = boost::asio;

struct ServiceOptions {
  std::vector<runtime::Gateway> gateways;  // NBD, this node's first
  Endpoint client;                         // this node's client port
  std::function<void(const std::string&)> log;
};

// What goes back: `head`, then `data` padded to whole words.
struct Reply {
  std::string head;
  Slice data;
};

class Service {
 public:
  Service(asio::io_context& io, BufferPool& pool, std::shared_ptr<catalog::Catalog> catalog, ServiceOptions options);
  // No fiber may be in it any more.
  ~Service();

  // Learns which file systems there are. To be called before anything is served, and every second from then on. False
  // if they could not be learnt.
  bool refresh(asio::yield_context yield);
  // Nothing if the catalog or a disk is lost: the client has to ask again, whoever serves then.
  std::optional<Reply> answer(const Call& call, const Slice& record, const Endpoint& client, asio::yield_context yield);
  bool lost() const { return lost_ || catalog_->lost(); }

 private:
  struct File;
  struct Volume;
  using FilePtr = std::shared_ptr<File>;
  struct Asked {  // a file that a call names by its handle
    FilePtr file;
    Caller caller;
  };

  using When = catalog::Catalog::When;
  Status await_catalog(std::move_only_function<void(catalog::Catalog::Done)> start, asio::yield_context yield);
  Status transact(catalog::Catalog::Work work, asio::yield_context yield, When when);
  template <typename F>
  auto run(F work, asio::yield_context yield, When when = When::durable);
  // As `run`, and saves what was written before.
  template <typename F>
  auto run_and_save(F work, asio::yield_context yield, When when = When::durable);
  void apply(const std::vector<Inode>& changed, const std::set<std::uint64_t>& cut);
  void forget(std::uint64_t inode);

  std::optional<Reply> dispatch(const Call& call, const Slice& record, const Endpoint& client,
                                asio::yield_context yield);
  std::optional<Reply> names(const Call& call, const Slice& record, const Endpoint& client, asio::yield_context yield);
  std::optional<std::string> attributes(const Call& call, XdrReader in, const Endpoint& client);
  std::optional<Reply> read(const Call& call, XdrReader in, const Endpoint& client, asio::yield_context yield);
  std::optional<Reply> write(const Call& call, XdrReader in, const Slice& record, const Endpoint& client,
                             asio::yield_context yield);
  std::optional<Reply> commit(const Call& call, XdrReader in, const Endpoint& client, asio::yield_context yield);

  std::expected<Handle, Error> permitted(std::span<const std::byte> handle, const Endpoint& client, bool changes) const;
  std::expected<Asked, Error> ask(std::span<const std::byte> handle, const Call& call, const Endpoint& client,
                                  bool changes, asio::yield_context yield);
  std::expected<FilePtr, Error> hot(std::uint64_t inode, asio::yield_context yield);
  Error read_contents(File& file, std::uint64_t offset, std::uint32_t size, Slice& data, asio::yield_context yield);
  Error take_powers(File& file, asio::yield_context yield);
  Error write_contents(const FilePtr& file, std::uint64_t offset, const Slice& data, asio::yield_context yield);
  Error write_objects(const FilePtr& file, std::uint64_t offset, const Slice& data, asio::yield_context yield);
  Error give_objects(const FilePtr& file, std::uint64_t offset, std::uint64_t end, asio::yield_context yield);
  Error zero_behind_end(File& file, std::uint64_t until, asio::yield_context yield);
  Error make_durable(const FilePtr& file, asio::yield_context yield);
  void before_resize(const Call& call, const Slice& record, const Endpoint& client, asio::yield_context yield);
  void mark_dirty(const FilePtr& file);
  void evict(asio::yield_context yield);
  Volume* volume(std::uint32_t filesystem);
  Error error_of(Status status);

  void collect_garbage(asio::yield_context yield);
  void write_used(asio::yield_context yield);

  const Filesystem* served(std::string_view name);
  void carry_out(const Request& request, const std::vector<Filesystem>& known, asio::yield_context yield);
  std::expected<void, std::string> take_snapshot(std::uint32_t origin, Filesystem snapshot, asio::yield_context yield);

  asio::io_context& io_;
  BufferPool& pool_;
  const std::shared_ptr<catalog::Catalog> catalog_;
  const ServiceOptions options_;
  runtime::Worker worker_;
  std::shared_ptr<const Exports> exports_;
  std::map<std::uint32_t, std::unique_ptr<Volume>> volumes_;
  std::shared_ptr<Mounts> mounts_;  // on the catalog's thread
  Usage cluster_;
  std::uint64_t verifier_ = 0;  // changes when what was written and not committed may be lost
  std::map<std::uint64_t, FilePtr> files_;
  std::vector<FilePtr> dirty_;
  bool stored_ = false;                         // the catalog has changes that are not durable yet
  std::size_t small_bytes_ = 0;                 // of the hot files, about
  std::map<std::uint32_t, unsigned> changing_;  // calls under way that change a file system, by its number
  std::optional<std::uint32_t> frozen_;         // new changes of this file system wait: a snapshot is taken
  asio::steady_timer thawed_{io_, asio::steady_timer::time_point::max()};  // cancelled when they may go on
  bool lost_ = false;
  unsigned rounds_ = 0;
};

}  // namespace sd::nfs
