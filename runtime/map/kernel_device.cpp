#include "runtime/map/kernel_device.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/nbd-netlink.h>
#include <netlink/genl/ctrl.h>
#include <netlink/genl/genl.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/wait.h>

#include <memory>
#include <stdexcept>

namespace sd::map {

namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t no_timeout = 0;
constexpr std::uint64_t kernel_timeout_s = 30;        // the block layer's default
constexpr std::uint64_t forever_s = 365 * 24 * 3600;  // 0 would mean not to wait for a new socket at all
constexpr int drain_timeout_ms = 5000;

class NetlinkRequest {
 public:
  explicit NetlinkRequest(std::uint8_t command) {
    if (!socket_ || !message_) check(-NLE_NOMEM);
    check(genl_connect(socket_.get()));
    const int family = check(genl_ctrl_resolve(socket_.get(), NBD_GENL_FAMILY_NAME));
    if (!genlmsg_put(message_.get(), NL_AUTO_PORT, NL_AUTO_SEQ, family, 0, 0, command, NBD_GENL_VERSION))
      check(-NLE_NOMEM);
  }
  NetlinkRequest(std::uint8_t command, const Mapping& mapping) : NetlinkRequest(command) {
    if (command != NBD_CMD_CONNECT) check(nla_put_u32(message_.get(), NBD_ATTR_INDEX, mapping.index));
    check(nla_put_string(message_.get(), NBD_ATTR_BACKEND_IDENTIFIER, mapping.label().c_str()));
  }

  NetlinkRequest& with(int attribute, std::uint64_t value) {
    check(nla_put_u64(message_.get(), attribute, value));
    return *this;
  }
  NetlinkRequest& with_socket(int fd) {
    nlattr* list = nla_nest_start(message_.get(), NBD_ATTR_SOCKETS);
    nlattr* item = nla_nest_start(message_.get(), NBD_SOCK_ITEM);
    check(nla_put_u32(message_.get(), NBD_SOCK_FD, static_cast<std::uint32_t>(fd)));
    nla_nest_end(message_.get(), item);
    nla_nest_end(message_.get(), list);
    return *this;
  }

  // Returns the device index, if the reply has one.
  std::optional<std::uint32_t> send() {
    const auto on_reply = [](nl_msg* reply, void* self) -> int {
      if (const nlattr* found = nlmsg_find_attr(nlmsg_hdr(reply), GENL_HDRLEN, NBD_ATTR_INDEX))
        static_cast<NetlinkRequest*>(self)->index_ = nla_get_u32(found);
      return NL_OK;
    };
    check(nl_socket_modify_cb(socket_.get(), NL_CB_VALID, NL_CB_CUSTOM, on_reply, this));
    check(nl_send_auto(socket_.get(), message_.get()));
    check(nl_wait_for_ack(socket_.get()));
    return index_;
  }

 private:
  static int check(int result) {
    if (result >= 0) return result;
    throw std::runtime_error(fmt::format("a request to the nbd driver failed: {}; see dmesg", nl_geterror(result)));
  }

  std::unique_ptr<nl_sock, void (*)(nl_sock*)> socket_{nl_socket_alloc(), nl_socket_free};
  std::unique_ptr<nl_msg, void (*)(nl_msg*)> message_{nlmsg_alloc(), nlmsg_free};
  std::optional<std::uint32_t> index_;
};

// Processes come and go, so errors only end the list.
std::vector<fs::path> entries_of(const fs::path& directory) {
  std::vector<fs::path> entries;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    entries.push_back(at->path());
  return entries;
}

// Users of the device or a partition that an exclusive open does not detect.
std::optional<std::string> shared_user(const std::string& device) {
  const auto matches = [&](const std::string& path) { return path == device || path.starts_with(device + "p"); };
  for (const fs::path& other : entries_of("/sys/block"))
    if (matches(first_line(other / "loop/backing_file"))) return "it backs /dev/" + other.filename().string();
  std::error_code ignored;
  for (const fs::path& process : entries_of("/proc")) {
    if (fs::is_symlink(process, ignored)) continue;
    for (const fs::path& fd : entries_of(process / "fd"))
      if (matches(fs::read_symlink(fd, ignored)))
        return fmt::format("process {} ({}) has it open", process.filename().string(), first_line(process / "comm"));
  }
  return std::nullopt;
}

}  // namespace

bool nbd_driver_loaded() { return fs::exists("/sys/module/nbd"); }

void KernelDevice::create(Mapping& mapping, const nbd::ServedExport& served, int socket) {
  const std::uint64_t flags = served.flags | (mapping.read_only ? nbd::transmission_flag::read_only : 0);
  mapping.size = served.size;
  mapping.index = NetlinkRequest(NBD_CMD_CONNECT, mapping)
                      .with(NBD_ATTR_SIZE_BYTES, served.size)
                      .with(NBD_ATTR_BLOCK_SIZE_BYTES, limits::sector_size)
                      .with(NBD_ATTR_SERVER_FLAGS, flags)
                      .with(NBD_ATTR_DEAD_CONN_TIMEOUT, forever_s)
                      .with_socket(socket)
                      .send()
                      .value();
  KernelDevice device(mapping);
  if (!device.exists()) {
    NetlinkRequest(NBD_CMD_DISCONNECT, mapping).send();
    throw std::runtime_error("the nbd driver has no backend identifiers; mapping needs Linux 5.14 or later");
  }
  device.set_timeouts(no_timeout, forever_s);
  // udev makes the same link, but later, and not on every host.
  fs::create_directories(device.link().parent_path());
  fs::remove(device.link());
  if (::symlink(fmt::format("../nbd{}", mapping.index).c_str(), device.link().c_str()) != 0 && errno != EEXIST)
    throw_errno("cannot create " + device.link().string());
  std::ofstream(device.sysfs() / "uevent") << "change";
}

void KernelDevice::remove_orphans(Mapping mapping) {
  for (const fs::path& entry : entries_of("/sys/block")) {
    const std::string name = entry.filename();
    if (!name.starts_with("nbd")) continue;
    mapping.index = static_cast<std::uint32_t>(std::stoul(name.substr(3)));
    if (KernelDevice device(mapping); device.exists() && device.claim()) device.disconnect();
  }
}

fs::path KernelDevice::sysfs() const { return fmt::format("/sys/block/nbd{}", mapping_.index); }

bool KernelDevice::exists() const { return first_line(sysfs() / "backend") == mapping_.label(); }

void KernelDevice::set_read_only(bool read_only) const {
  const int value = read_only;
  const UniqueFd fd(::open(mapping_.device().c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd || ::ioctl(fd.get(), BLKROSET, &value) != 0) throw_errno("cannot set the mode of " + mapping_.device());
}

bool KernelDevice::idle() const {
  return first_line(sysfs() / "inflight").find_first_not_of(" 0") == std::string::npos;
}

void KernelDevice::set_timeouts(std::uint64_t request_s, std::uint64_t reconnect_s) {
  NetlinkRequest(NBD_CMD_RECONFIGURE, mapping_)
      .with(NBD_ATTR_TIMEOUT, request_s)
      .with(NBD_ATTR_DEAD_CONN_TIMEOUT, reconnect_s)
      .send();
}

// The write can wait for all requests in flight. If the node fails meanwhile, those need a socket from this process.
bool KernelDevice::start_queue_write(const char* setting, const std::string& value) {
  if (queue_write_is_pending()) return false;
  const std::string path = sysfs() / "queue" / setting;
  if ((queue_writer_ = ::fork()) != 0) return queue_writer_ > 0;
  ::closefrom(0);
  const int file = ::open(path.c_str(), O_WRONLY);
  ::_exit(file < 0 || ::write(file, value.data(), value.size()) < 0);
}

bool KernelDevice::queue_write_is_pending() {
  if (queue_writer_ > 0 && ::waitpid(queue_writer_, nullptr, WNOHANG) != 0) queue_writer_ = 0;
  return queue_writer_ > 0;
}

void KernelDevice::shorten_resend_interval() {
  start_queue_write("io_timeout", std::to_string(resend_interval / milliseconds(1)));
}

// Rewriting a queue limit waits for the requests in flight as a resize does, but it does not block a reconnect.
bool KernelDevice::queue_drains(int socket) {
  if (!start_queue_write("rotational", first_line(sysfs() / "queue/rotational"))) return false;
  for (int waited_ms = 0; queue_write_is_pending(); ++waited_ms)
    if (waited_ms == drain_timeout_ms || hangs_up(socket, 1)) return false;
  return true;
}

void KernelDevice::inherit() {
  if (exists()) set_timeouts(kernel_timeout_s, forever_s);
  inherited_ = true;
}

bool KernelDevice::offer(int socket) {
  queue_write_is_pending();  // reaps the child
  NetlinkRequest(NBD_CMD_RECONFIGURE, mapping_).with_socket(socket).send();
  if (!inherited_) return true;
  // The driver reports success either way, but it copies its timeout to a socket that it takes.
  timeval timeout{};
  socklen_t length = sizeof timeout;
  ::getsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, &length);
  if (std::cmp_not_equal(timeout.tv_sec, kernel_timeout_s)) return false;
  set_timeouts(no_timeout, forever_s);
  inherited_ = false;
  return true;
}

// Linux 6.12, unlike 6.1, waits here for all requests in flight while it holds the lock that a reconnect needs. If the
// node fails at that moment, only finite timeouts prevent a deadlock. They would also fail a request that merely waits,
// so the queue must have drained just before.
bool KernelDevice::resize(std::uint64_t size, int socket) {
  set_timeouts(no_timeout, forever_s);  // new requests get the long timer
  // The first drain may see only the end of a long wait. The second sees the requests that the first held back.
  for (int drain = 0; drain < 2; ++drain)
    if (!queue_drains(socket)) return false;
  set_timeouts(kernel_timeout_s, kernel_timeout_s);
  const bool alive = !hangs_up(socket, 0);
  if (alive) NetlinkRequest(NBD_CMD_RECONFIGURE, mapping_).with(NBD_ATTR_SIZE_BYTES, size).send();
  set_timeouts(no_timeout, forever_s);
  return alive;
}

void KernelDevice::disconnect() {
  std::error_code ignored;
  fs::remove(link(), ignored);
  if (!exists()) return;
  try {
    set_timeouts(no_timeout, forever_s);  // restores the default timer for the next user
  } catch (const std::runtime_error&) {
    // It is disconnected already, but still open.
  }
  NetlinkRequest(NBD_CMD_DISCONNECT, mapping_).send();
}

std::expected<UniqueFd, std::string> KernelDevice::claim() const {
  if (const auto user = shared_user(mapping_.device())) return std::unexpected(*user);
  UniqueFd fd(::open(mapping_.device().c_str(), O_RDONLY | O_EXCL | O_CLOEXEC));
  if (fd) return fd;
  if (errno != EBUSY) throw_errno("cannot open " + mapping_.device());
  return std::unexpected("it is mounted, or held by LVM, RAID, swap or a program");
}

}  // namespace sd::map
