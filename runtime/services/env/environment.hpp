// All that a service knows of the world: executor, clocks, randomness, VDIs and other nodes. `sheep` implements it in
// runtime/services/driver, the simulation in proptests/services. Functions run on the loop unless they say otherwise.
#pragma once
#include <expected>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "core/base/level.hpp"
#include "core/base/slice.hpp"
#include "core/base/tenure.hpp"
#include "core/base/time.hpp"
#include "core/services/host/holder.hpp"
#include "runtime/services/env/block_device.hpp"
#include "runtime/services/env/task.hpp"

namespace sd::services {

// An attached VDI. Offsets and lengths are bytes of any alignment; a read or write moves at most 32 MB. Requests that
// overlap take effect in order. Callbacks run on the loop, never inside the call. Once the attachment has ended, every
// request fails with `unavailable`, and unflushed writes may be lost. Damage is `io_error`. The destructor detaches.
class Vdi {
 public:
  using Done = std::move_only_function<void(Status)>;
  using Data = std::expected<Slice, Status>;

  virtual ~Vdi() = default;
  virtual void read(std::uint64_t offset, std::uint32_t length, std::move_only_function<void(Data)> done) = 0;
  virtual void write(std::uint64_t offset, Slice data, Done done) = 0;
  virtual void trim(std::uint64_t offset, std::uint32_t length, Done done) = 0;  // the range then reads as zeros
  virtual void flush(Done done) = 0;  // makes every completed request durable
};

// Requests to the cluster, through this node.
class Cluster {
 public:
  struct Failure {
    Status status = Status::unavailable;  // not_found: there is no such VDI
    std::string text{};
  };
  template <typename T>
  using Result = std::expected<T, Failure>;
  struct Space {
    std::uint64_t total = 0, free = 0;     // bytes of user data
    std::optional<std::uint64_t> limit{};  // as in Allowance
  };
  struct Allowance {  // of a data VDI
    std::uint64_t charged = 0;
    std::optional<std::uint64_t> limit{};  // its pool's quota, less what the other VDIs count
  };
  struct Storage {
    std::string pool;
    std::uint8_t copies = 0, policy = 0;  // 0 and 0: the pool's redundancy
  };

  virtual ~Cluster() = default;
  virtual Result<Level> level(Fiber& fiber) = 0;
  virtual Result<bool> has_vdi(Fiber& fiber, const std::string& name) = 0;
  virtual Result<std::vector<std::string>> list_vdis(Fiber& fiber, const std::string& prefix) = 0;
  // Succeeds if the VDI exists. It gets the pool and redundancy of the VDI `like`, or the defaults if that is empty.
  virtual Result<void> create_vdi(Fiber& fiber, const std::string& name, std::uint64_t size,
                                  const std::string& like) = 0;
  // Likewise. Fails with `not_enough_nodes` if the pool cannot provide the redundancy.
  virtual Result<void> create_vdi_in(Fiber& fiber, const std::string& name, std::uint64_t size,
                                     const Storage& storage) = 0;
  virtual Result<void> delete_vdi(Fiber& fiber, const std::string& name) = 0;  // refused while it is attached
  // Replaces any snapshot with that tag, and returns when the new one is durable.
  virtual Result<void> snapshot_vdi(Fiber& fiber, const std::string& name, const std::string& tag) = 0;
  // These need no attachment. A read also works while another node has the lock.
  virtual Result<std::string> read(Fiber& fiber, const std::string& name, std::uint64_t offset, std::uint32_t size) = 0;
  virtual Result<void> write(Fiber& fiber, const std::string& name, std::uint64_t offset, const std::string& bytes) = 0;
  // What the pool of each of these VDIs can store with its redundancy.
  virtual Result<std::vector<Space>> space(Fiber& fiber, const std::vector<std::string>& vdis) = 0;
  virtual Result<std::vector<std::string>> pools(Fiber& fiber) = 0;  // the default pool is the first
  virtual Result<Allowance> allowance(Fiber& fiber, const std::string& vdi) = 0;
  // Sets Allowance::charged. Without `force`, raising it above the limit fails with `no_space`.
  virtual Result<void> charge(Fiber& fiber, const std::string& vdi, std::uint64_t bytes, bool force) = 0;
};

enum class Access : std::uint8_t { exclusive, read_only };
enum class CallError : std::uint8_t {
  not_delivered,  // it is safe to retry
  no_reply,       // the request may have been carried out, or still be
};

class Environment {
 public:
  virtual ~Environment() = default;

  // Any thread may call these.
  virtual Time now() const = 0;
  virtual Tenure tenure() const = 0;
  virtual Time wall_time() const = 0;  // since 1970
  virtual std::uint64_t random() = 0;  // fit for secrets
  virtual void info(const std::string& line) = 0;
  virtual void warning(const std::string& line) = 0;

  virtual BufferPool& pool() = 0;
  // Starts a fiber, never inside the call.
  virtual void spawn(std::move_only_function<void(Fiber&)> body) = 0;
  // Runs `job` after the delay, or sooner once stopping() is true.
  virtual void after(Time delay, std::move_only_function<void()> job) = 0;
  virtual bool stopping() const = 0;  // every fiber must end soon
  virtual std::shared_ptr<Worker> make_worker() = 0;

  virtual Cluster& cluster() = 0;
  // Both wait some seconds for a lock that another node has.
  virtual Cluster::Result<std::unique_ptr<Vdi>> attach(Fiber& fiber, const std::string& name, Access access) = 0;
  // Exclusive. Call it, and the device, only in jobs of one Worker. It fails early when `cancelled` returns true.
  virtual std::expected<std::unique_ptr<catalog::BlockDevice>, Status> attach_device(
      const std::string& name, const std::function<bool()>& cancelled) = 0;

  // The admin channel: delivers the request to Host::on_call of that node, if Host::holds(holder.secret) there.
  virtual std::expected<nlohmann::json, CallError> call(Fiber& fiber, const Holder& holder,
                                                        const nlohmann::json& request, Time timeout) = 0;

  // False if the service is stopping.
  bool sleep(Fiber& fiber, Time delay) {
    fiber.await([&](Fiber::Resume resume) { after(delay, std::move(resume)); });
    return !stopping();
  }
  std::string random_text(std::size_t size, std::string_view letters = "0123456789abcdef") {
    std::string text;
    while (text.size() < size) text += letters[random() % letters.size()];
    return text;
  }
};

}  // namespace sd::services
