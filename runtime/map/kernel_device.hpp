// /dev/nbdN, configured by generic netlink (drivers/block/nbd.c in Linux). Failures are thrown as std::runtime_error.
//
// The driver resends a request of a dead socket only when the request's timer expires. With NBD_ATTR_TIMEOUT, an
// expired timer also kills a live socket, so a short timeout would never let a slow flush finish. The device therefore
// has no NBD timeout, and the timer is shortened through the block layer's queue/io_timeout instead. On Linux 6.12 a
// write to that file waits for all requests in flight, so only a child process makes it.
#pragma once
#include <expected>
#include <filesystem>
#include <string>

#include "runtime/map/supervisor.hpp"
#include "runtime/map/system.hpp"

namespace sd::map {

bool nbd_driver_loaded();

class KernelDevice final : public Device {
 public:
  // Sets up a free device and its link, and sets the mapping's index and size.
  static void create(Mapping& mapping, const nbd::ServedExport& served, int socket);
  // Disconnects unused devices with the mapping's label. A process that is killed before it has stored the mapping
  // leaves one.
  static void remove_orphans(Mapping mapping);
  explicit KernelDevice(const Mapping& mapping) : mapping_(mapping) {}

  // For a supervisor that lacks the kernel's socket and so cannot break it: the kernel must time it out itself.
  void inherit();
  // Opens the device exclusively, which keeps it from being mounted. The error says what uses it.
  std::expected<UniqueFd, std::string> claim() const;
  bool is_read_only() const { return first_line(sysfs() / "ro") == "1"; }
  void set_read_only(bool read_only) const;  // as `blockdev --setro`; a read-only mapping stays so

  bool exists() const override;
  bool idle() const override;
  bool offer(int socket) override;
  bool resize(std::uint64_t size, int socket) override;
  void shorten_resend_interval() override;
  void disconnect() override;

 private:
  std::filesystem::path sysfs() const;
  std::filesystem::path link() const { return "/dev/" + mapping_.label(); }
  void set_timeouts(std::uint64_t request_s, std::uint64_t reconnect_s);
  bool start_queue_write(const char* setting, const std::string& value);  // in a child process, one at a time
  bool queue_write_is_pending();
  bool queue_drains(int socket);

  const Mapping& mapping_;
  bool inherited_ = false;
  pid_t queue_writer_ = 0;
};

}  // namespace sd::map
