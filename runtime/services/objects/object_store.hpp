// The object store of the node that holds the catalog, as requests use it: work on the catalog, bodies on their way to
// the data disk and from it, and what is known without asking. One of these lives as long as the catalog is held; it is
// used on the HTTP server's loop, by fibers.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "core/base/slice.hpp"
#include "runtime/services/catalog/catalog.hpp"
#include "runtime/services/http/exchange.hpp"
#include "runtime/services/objects/data_disk.hpp"
#include "runtime/services/objects/store.hpp"

namespace sd::http {

// The cluster cannot do it now: no space, or this node holds the catalog no more.
struct Unavailable : std::exception {
  explicit Unavailable(Status s) : status(s) {}
  const char* what() const noexcept override { return "the S3 gateway's storage is unavailable"; }
  Status status;
};

Moment wall_clock();

// Memory of one request: what is on its way to the data disk or from it, in pieces of this size.
inline constexpr std::size_t transfer_size = 1u << 20, transfers = 4;
// Bodies up to this length lie in the catalog.
inline constexpr std::size_t max_inline = 64u << 10;

class ObjectStore : public std::enable_shared_from_this<ObjectStore> {
 public:
  // Attaches a data disk, as DataDisk::open does; without a name that of the cluster's redundancy.
  using OpenDisk = std::function<std::shared_ptr<DataDisk>(const std::string& name, DataDisk::Done)>;
  ObjectStore(std::shared_ptr<catalog::Catalog> catalog, OpenDisk open_disk, BufferPool& pool);
  // One for each row of the catalog, before anything else. What lies between the pieces that the catalog knows was
  // given up by a former holder, or never finished: it is trimmed.
  void add_disk(std::shared_ptr<DataDisk> disk, const store::DiskInUse& use);

  const std::shared_ptr<catalog::Catalog>& catalog() const { return catalog_; }

  // Runs `work(Database&)` and returns what it returns, once that is durable. Throws Unavailable. It is undone if the
  // work says Database::give_up, and what it returns says why.
  template <typename Work>
  auto run(Exchange& exchange, Work&& work) {
    using Returned = std::invoke_result_t<Work, catalog::Database&>;
    using Result = std::conditional_t<std::is_void_v<Returned>, std::monostate, Returned>;
    std::optional<Result> result;
    submit(exchange, [&](catalog::Database& db) {
      if constexpr (std::is_void_v<Returned>) {
        work(db);
        result.emplace();
      } else {
        result.emplace(work(db));
      }
    });
    return std::move(*result);
  }

  // Looked up once, and again after a change.
  std::shared_ptr<const Bucket> bucket(Exchange& exchange, const std::string& name);  // nullptr: there is none
  // Swift's names belong to an account. One that is somebody else's bucket already is kept as "ACCOUNT/NAME", which no
  // bucket is called: S3 does not see it.
  std::shared_ptr<const Bucket> container(Exchange& exchange, const std::string& account, const std::string& name);
  std::shared_ptr<const store::Identity> identity(Exchange& exchange, const std::string& access_key);
  std::shared_ptr<const User> user(Exchange& exchange, const std::string& id);
  std::string display_name(Exchange& exchange, const std::string& user);
  // A secret of the cluster's own, made when it is first asked for.
  std::string constant(Exchange& exchange, const std::string& name);
  // To be called after a change of buckets or users, before it is answered.
  void forget();

  // --- Bodies
  // Slots that go back unless what lies in them was committed.
  class Reservation {
   public:
    Reservation(std::shared_ptr<ObjectStore> s) : store(std::move(s)) {}
    ~Reservation() {
      if (!kept)
        for (const Run& run : runs) store->reclaim(run);
    }
    std::shared_ptr<ObjectStore> store;
    std::vector<Run> runs;
    bool kept = false;
  };
  struct Incoming {
    Body body;
    std::shared_ptr<Reservation> reservation;
    void keep() const {
      if (reservation) reservation->kept = true;
    }
  };
  // Fills some of a span; 0 is the end. What it throws is passed on.
  using Source = std::function<std::size_t(std::span<std::byte>)>;
  // Stores what comes, durably, on the disk of that bucket. `length`: as much will come, if that is known.
  Incoming receive(Exchange& exchange, const Bucket& bucket, const Source& source, std::optional<std::uint64_t> length);
  // Bodies of one bucket can be shared by objects of the other.
  static bool share_disk(const Bucket& one, const Bucket& other) { return disk_of(one) == disk_of(other); }
  // From now on buckets may keep their bodies on that disk (their setting "disk"). False: it cannot be attached.
  bool use_disk(Exchange& exchange, const std::string& name);

  // As store::put_object: `incoming` is a new body. Throws what keeps the object from being stored (s3::Error).
  Object put(Exchange& exchange, const Bucket& bucket, Object object, const Incoming* incoming,
             const store::WriteConditions& conditions);

  // Gives the bytes to `sink`, in their order. What it throws is passed on.
  using Sink = std::function<void(std::span<const std::byte>)>;
  void read(Exchange& exchange, std::vector<Extent> extents, const Sink& sink);
  // Reads and stores it anew, for that bucket; `seen` is shown the bytes.
  Incoming copy(Exchange& exchange, const Bucket& bucket, const std::vector<Extent>& extents, const Sink& seen);

  // While one of these lives, the bytes of a content stay where they are. To be made as soon as they were looked up.
  class Reading {
   public:
    Reading(std::shared_ptr<ObjectStore> store, std::int64_t content);
    ~Reading();
    Reading(const Reading&) = delete;
    Reading& operator=(const Reading&) = delete;

   private:
    std::shared_ptr<ObjectStore> store_;
    std::int64_t content_;
  };
  // After the change that freed them was committed.
  void free(const store::FreedList& list);
  void reclaim(const Run& run);  // trims the slots; then they may be taken again
  void end() { ended_ = true; }  // nothing is reclaimed any more

 private:
  struct Place {
    std::string name;
    std::shared_ptr<DataDisk> disk;
    Slots slots;
    std::uint64_t slots_end;  // as the catalog knows it: what lies in front may be in use
    std::uint64_t first_slot;
  };
  static std::string disk_of(const Bucket& bucket);
  void submit(Exchange& exchange, catalog::Catalog::Work work);
  Place& place_for(const Bucket& bucket);
  Run take_slots(Exchange& exchange, Place& place, std::uint64_t count);

  std::shared_ptr<catalog::Catalog> catalog_;
  OpenDisk open_disk_;
  BufferPool& pool_;
  std::map<std::uint64_t, Place> disks_;  // by number; none goes
  bool ended_ = false;
  std::set<std::string> opening_;  // disks that are being attached
  std::map<std::string, std::shared_ptr<const Bucket>> buckets_;
  std::map<std::string, std::shared_ptr<const store::Identity>> identities_;
  std::map<std::string, std::shared_ptr<const User>> users_;
  std::map<std::string, std::string> constants_;
  std::uint64_t changes_ = 0;
  struct Read {
    unsigned readers = 0;
    std::vector<Piece> doomed;
  };
  std::map<std::int64_t, Read> reads_;
};

}  // namespace sd::http
