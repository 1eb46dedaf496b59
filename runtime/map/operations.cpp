#include "runtime/map/operations.hpp"

#include <fcntl.h>
#include <fmt/format.h>

#include <cstring>
#include <thread>

#include "core/base/shell_command.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/map/daemon.hpp"
#include "runtime/map/kernel_device.hpp"
#include "runtime/map/remote_cluster.hpp"
#include "runtime/os/clock.hpp"

namespace sd::map {

namespace {

using backup::CommandError;
namespace exit_code = backup::exit_code;

// Repeats `attempt` until its result is true or the time is over, and returns the last result.
auto poll_for(int timeout_s, const auto& attempt) {
  const Time deadline = runtime::steady_now() + seconds(static_cast<std::uint64_t>(timeout_s));
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100)))
    if (auto result = attempt(); result || runtime::steady_now() >= deadline) return result;
}

void lock_mapping(int timeout_s, Registry& registry, const Mapping& mapping) {
  if (!poll_for(timeout_s, [&] { return registry.try_lock(mapping, Registry::Role::command); }))
    throw CommandError(exit_code::not_now,
                       fmt::format("another command is mapping or unmapping '{}'; retry later", mapping.name));
}

// Waits until the device is connected and has `size`.
Mapping await_mapping(int timeout_s, Registry& registry, Mapping mapping, std::uint64_t size) {
  expect_supervisor(timeout_s, registry, mapping);
  const auto ready = [&] {
    mapping = registry.load(mapping).value_or(mapping);
    return !mapping.endpoint.empty() && mapping.size == size;
  };
  if (poll_for(timeout_s, ready)) return mapping;
  throw CommandError(exit_code::not_now,
                     fmt::format("{} is not ready: {}. See `dog vdi mapped`", mapping.device(),
                                 mapping.problem.empty() ? "it has its old size" : mapping.problem));
}

nbd::ServedExport first_connection(const MapOptions& options, Cluster& remote, Mapping& mapping) {
  std::expected<nbd::ServedExport, ConnectError> served;
  poll_for(options.timeout_s, [&] {
    const auto view = remote.view(mapping);
    if (view && !options.shared_holder && view->holder == mapping.holder) mapping.connections = view->connections;
    served = view ? connect_mapping(remote, mapping, *view) : std::unexpected(ConnectError{view.error(), true});
    return served || !served.error().waiting;
  });
  if (served) return *served;
  options.expect_attachable();
  throw CommandError(served.error().waiting ? exit_code::not_now : exit_code::system,
                     fmt::format("cannot map VDI '{}': {}", mapping.name, served.error().message));
}

// A flush cannot be interrupted, so it starts only when the cluster serves. A failed device has nothing to flush.
void flush_device(int timeout_s, Registry& registry, Mapping mapping, int fd) {
  if (mapping.failed || mapping.read_only) return;
  expect_supervisor(timeout_s, registry, mapping);
  RemoteCluster remote;
  const auto flushed = poll_for(timeout_s, [&]() -> std::expected<void, std::string> {
    mapping = registry.load(mapping).value_or(mapping);
    if (mapping.failed) return {};
    if (mapping.endpoint.empty()) return std::unexpected(mapping.problem);
    if (const auto view = remote.view(mapping); !view) return std::unexpected(view.error());
    if (::fsync(fd) != 0) return std::unexpected(std::strerror(errno));
    return {};
  });
  if (!flushed)
    throw CommandError(exit_code::not_now, fmt::format("cannot flush {}: {}. Retry later, or unmap it with --force",
                                                       mapping.device(), flushed.error()));
}

UniqueFd claim_and_flush(int timeout_s, Registry& registry, const Mapping& mapping) {
  constexpr int probe_s = 3;  // udev opens a device briefly after each change
  const KernelDevice device(mapping);
  if (!device.exists()) return UniqueFd();
  auto claimed = poll_for(probe_s, [&] { return device.claim(); });
  if (!claimed)
    throw CommandError(exit_code::in_use,
                       fmt::format("{} is in use: {}. Unmount or close it first", mapping.device(), claimed.error()));
  flush_device(timeout_s, registry, mapping, claimed->get());
  return std::move(*claimed);
}

}  // namespace

bool has_failed(const Mapping& mapping) { return mapping.failed || !KernelDevice(mapping).exists(); }

std::optional<Mapping> same_mapping(const Registry& registry, const Mapping& wanted) {
  for (const Mapping& other : registry.list()) {
    const bool same_vdi = other.cluster == wanted.cluster && other.identity == wanted.identity;
    if (!same_vdi && other.name != wanted.name) continue;
    const char* conflict = has_failed(other)                     ? "and has failed"
                           : !same_vdi                           ? "from another VDI of that name"
                           : other.read_only != wanted.read_only ? (other.read_only ? "read-only" : "writable")
                           : other.holder != wanted.holder       ? "with another holder"
                                                                 : nullptr;
    if (!conflict) return other;
    throw CommandError(exit_code::exists, fmt::format("'{}' is already mapped here {}; first run: {}", other.name,
                                                      conflict, shell_command("dog vdi unmap", {other.name})));
  }
  return std::nullopt;
}

void expect_supervisor(int timeout_s, Registry& registry, const Mapping& mapping, int socket) {
  if (!registry.supervisor_of(mapping)) start_supervisor(mapping, socket);
  if (!poll_for(timeout_s, [&] { return registry.supervisor_of(mapping); }))
    throw CommandError(exit_code::system, "the supervisor of the device did not start; see the system log");
}

Mapping map_device(Registry& registry, Mapping mapping, const MapOptions& options) {
  lock_mapping(options.timeout_s, registry, mapping);
  if (const auto existing = same_mapping(registry, mapping)) {
    if (!mapping.holder.empty()) options.expect_attachable();
    return await_mapping(options.timeout_s, registry, *existing, mapping.size);
  }

  RemoteCluster remote;
  const auto served = first_connection(options, remote, mapping);
  try {
    KernelDevice::create(mapping, served, remote.socket());
    registry.store(mapping);
    expect_supervisor(options.timeout_s, registry, mapping, remote.socket());
  } catch (const std::exception&) {
    KernelDevice(mapping).disconnect();
    remote.disconnect();
    registry.remove(mapping);
    throw;
  }
  // The flag may be left from the device's last user. Opening the device also reads the partition table.
  if (std::filesystem::exists(mapping.device())) KernelDevice(mapping).set_read_only(false);
  return mapping;
}

void unmap_device(Registry& registry, Mapping mapping, int timeout_s, bool force) {
  const auto stored = [&] {
    if (auto found = registry.load(mapping)) return *found;
    throw CommandError(exit_code::missing, fmt::format("'{}' is not mapped on this host any more", mapping.name));
  };
  UniqueFd claimed;
  if (!force) {  // force must get past a command that hangs in a flush
    lock_mapping(timeout_s, registry, mapping);
    claimed = claim_and_flush(timeout_s, registry, stored());
  }
  if (!poll_for(timeout_s, [&] { return replace_supervisor(registry, mapping); }))
    throw CommandError(exit_code::system, "the supervisor of the device did not stop; retry later");
  mapping = stored();
  KernelDevice(mapping).disconnect();
  claimed = UniqueFd();

  // The record stays until the lock is released, so that the command can be repeated.
  mapping.failed = true;
  mapping.problem = "the unmap is incomplete";
  registry.store(mapping);
  RemoteCluster remote;
  const auto released = poll_for(timeout_s, [&] { return release_lock(remote, mapping); });
  if (released || force) registry.remove(mapping);
  if (!released)
    throw CommandError(exit_code::failed,
                       fmt::format("the device is disconnected, but holder '{}' may still have the lock: {}",
                                   mapping.holder, released.error()));
}

}  // namespace sd::map
