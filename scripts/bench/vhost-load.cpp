// The load generator of bench-vhost.sh: random 4 KB requests by vhost-user-blk or by NBD on a Unix socket.
//
//   vhost-load vhost|nbd SOCKET EXPORT read|write DEPTH SECONDS
//
// Both clients work alike: submit as one batch all requests that the depth allows, sleep in poll() until some complete,
// repeat. Once warm, the program prints "ready" and waits for a line, so that the caller can read the node's counters.
// It then prints the number of requests and their median latency in nanoseconds, and waits for another line.
#include <endian.h>
#include <linux/nbd.h>
#include <linux/virtio_blk.h>
#define VIRTIO_RING_NO_LEGACY  // those helpers are not valid C++
#include <linux/virtio_ring.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <new>
#include <numeric>
#include <random>
#include <string>
#include <vector>

namespace {

constexpr uint32_t block_bytes = 4096, max_depth = 128;
using Slots = std::vector<uint32_t>;

void require(bool holds, const char* problem) {
  if (holds) return;
  std::cerr << "vhost-load: " << problem << '\n';
  std::exit(1);
}

template <class... T>
std::string bytes_of(const T&... values) {
  std::string bytes;
  (bytes.append(reinterpret_cast<const char*>(&values), sizeof values), ...);
  return bytes;
}

template <class T>
T value_at(const std::string& bytes, size_t offset) {
  T value;
  std::memcpy(&value, &bytes[offset], sizeof value);
  return value;
}

void await_readable(int fd) {
  pollfd wanted{fd, POLLIN, 0};
  require(poll(&wanted, 1, 60'000) == 1, "the node does not reply");
}

struct Socket {
  int fd = socket(AF_UNIX, SOCK_STREAM, 0);
  int received_fd = -1;

  explicit Socket(const std::string& path) {
    sockaddr_un address{AF_UNIX, {}};
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    require(fd >= 0 && connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0, "cannot connect");
  }

  void send(const std::string& bytes, int file = -1) const {
    iovec part{const_cast<char*>(bytes.data()), bytes.size()};
    std::string control = file < 0 ? "" : bytes_of(cmsghdr{CMSG_LEN(sizeof file), SOL_SOCKET, SCM_RIGHTS}, file);
    msghdr message{nullptr, 0, &part, 1, control.data(), control.size(), 0};
    require(sendmsg(fd, &message, MSG_NOSIGNAL) == std::ssize(bytes), "cannot send");
  }

  std::string receive(size_t size) {
    std::string bytes(size, 0), control(CMSG_SPACE(sizeof(int)), 0);
    iovec part{bytes.data(), size};
    msghdr message{nullptr, 0, &part, 1, control.data(), control.size(), 0};
    require(recvmsg(fd, &message, MSG_WAITALL) == std::ssize(bytes), "the node refused the connection");
    if (message.msg_controllen) received_fd = value_at<int>(control, sizeof(cmsghdr));
    return bytes;
  }
};

class NbdClient {
 public:
  uint64_t size_bytes = 0;

  NbdClient(const std::string& path, const std::string& name, bool writes) : socket_(path), writes_(writes) {
    constexpr uint32_t fixed_newstyle_no_zeroes = 3, export_name = 1;
    socket_.receive(18);
    socket_.send(bytes_of(htobe32(fixed_newstyle_no_zeroes)) + "IHAVEOPT" +
                 bytes_of(htobe32(export_name), htobe32(name.size())) + name);
    size_bytes = be64toh(value_at<uint64_t>(socket_.receive(10), 0));
  }

  void add(uint32_t slot, uint64_t offset) {
    output_ += bytes_of(htobe32(NBD_REQUEST_MAGIC), htobe32(writes_ ? NBD_CMD_WRITE : NBD_CMD_READ), uint64_t{slot},
                        htobe64(offset), htobe32(block_bytes));
    if (writes_) output_.append(block_bytes, 'x');
  }

  void submit() {
    socket_.send(output_);
    output_.clear();
  }

  void wait(Slots& done) {
    const size_t reply_bytes = sizeof(nbd_reply) + (writes_ ? 0 : block_bytes);
    while (filled_ < reply_bytes) {
      await_readable(socket_.fd);
      const ssize_t got = read(socket_.fd, &input_[filled_], input_.size() - filled_);
      require(got > 0, "the node closed the connection");
      filled_ += got;
    }
    size_t at = 0;
    for (; at + reply_bytes <= filled_; at += reply_bytes) {
      require(value_at<nbd_reply>(input_, at).error == 0, "a request failed");
      done.push_back(value_at<uint64_t>(input_, at + 8));
    }
    filled_ -= at;
    std::memmove(input_.data(), &input_[at], filled_);
  }

 private:
  Socket socket_;
  bool writes_;
  std::string output_, input_ = std::string(2 * max_depth * block_bytes, 0);
  size_t filled_ = 0;
};

// Uses what Linux under QEMU uses: indirect descriptors, event indexes and in-flight tracking.
class VhostClient {
 public:
  uint64_t size_bytes = 0;

  VhostClient(const std::string& path, bool writes) : socket_(path) {
    const int file = memfd_create("guest", 0);
    require(ftruncate(file, sizeof(Memory)) == 0, "cannot create guest memory");
    void* mapped = mmap(nullptr, sizeof(Memory), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    require(mapped != MAP_FAILED, "cannot map guest memory");
    memory_ = new (mapped) Memory{};
    for (uint32_t slot = 0; slot < max_depth; slot++) prepare(slot, writes);
    handshake(file);
  }

  void add(uint32_t slot, uint64_t offset) {
    memory_->requests[slot].header.sector = offset / 512;
    memory_->requests[slot].status = VIRTIO_BLK_S_IOERR;
    memory_->avail.entries[added_++ % max_depth] = slot;
  }

  void submit() {
    const uint16_t before = memory_->avail.index.exchange(added_);
    if (vring_need_event(memory_->used.event, added_, before)) eventfd_write(kick_, 1);
  }

  void wait(Slots& done) {
    memory_->avail.event = seen_;
    while (memory_->used.index == seen_) {
      eventfd_t count = 0;
      await_readable(call_);
      eventfd_read(call_, &count);
    }
    for (const uint16_t end = memory_->used.index; seen_ != end; seen_++) {
      done.push_back(memory_->used.entries[seen_ % max_depth].id);
      require(memory_->requests[done.back()].status == VIRTIO_BLK_S_OK, "a request failed");
    }
  }

 private:
  enum Message : uint32_t {
    get_features = 1,
    set_features = 2,
    set_owner = 3,
    set_mem_table = 5,
    set_vring_num = 8,
    set_vring_addr = 9,
    set_vring_base = 10,
    set_vring_kick = 12,
    set_vring_call = 13,
    get_protocol_features = 15,
    set_protocol_features = 16,
    set_vring_enable = 18,
    get_config = 24,
    get_inflight_fd = 31,
    set_inflight_fd = 32,
  };
  template <class Entry>
  struct alignas(4096) Ring {
    std::atomic<uint16_t> flags, index;
    Entry entries[max_depth];
    std::atomic<uint16_t> event;
  };
  struct alignas(128) Request {
    vring_desc table[3];
    virtio_blk_outhdr header;
    uint8_t status;
  };
  struct Memory {
    char data[max_depth][block_bytes];
    vring_desc table[max_depth];
    Ring<uint16_t> avail;
    Ring<vring_used_elem> used;
    Request requests[max_depth];
  };

  // Serves as both guest address and user address.
  uint64_t address(const void* pointer) const { return static_cast<const char*>(pointer) - memory_->data[0]; }

  void prepare(uint32_t slot, bool writes) {
    Request& request = memory_->requests[slot];
    const uint16_t data_flags = VRING_DESC_F_NEXT | (writes ? 0 : VRING_DESC_F_WRITE);
    std::memset(memory_->data[slot], 'x', block_bytes);
    request.header.type = writes ? VIRTIO_BLK_T_OUT : VIRTIO_BLK_T_IN;
    request.table[0] = {address(&request.header), sizeof request.header, VRING_DESC_F_NEXT, 1};
    request.table[1] = {address(memory_->data[slot]), block_bytes, data_flags, 2};
    request.table[2] = {address(&request.status), 1, VRING_DESC_F_WRITE, 0};
    memory_->table[slot] = {address(request.table), sizeof request.table, VRING_DESC_F_INDIRECT, 0};
  }

  void set(Message message, const std::string& payload, int file = -1) {
    socket_.send(bytes_of(message, 1U, static_cast<uint32_t>(payload.size())) + payload, file);
  }

  std::string get(Message message, const std::string& payload = "") {
    set(message, payload);
    return socket_.receive(value_at<uint32_t>(socket_.receive(12), 8));
  }

  void handshake(int memory_file) {
    constexpr uint64_t zero = 0, has_protocol_features = 1 << 30, config = 1 << 9, inflight = 1 << 12;
    constexpr uint64_t features = has_protocol_features | 1ULL << VIRTIO_F_VERSION_1 | 1 << VIRTIO_BLK_F_FLUSH |
                                  1 << VIRTIO_RING_F_INDIRECT_DESC | 1 << VIRTIO_RING_F_EVENT_IDX;
    require((value_at<uint64_t>(get(get_features), 0) & features) == features, "the device lacks a feature");
    const uint64_t protocol = value_at<uint64_t>(get(get_protocol_features), 0) & (config | inflight);
    set(set_protocol_features, bytes_of(protocol));
    set(set_owner, "");
    size_bytes = 512 * value_at<uint64_t>(get(get_config, bytes_of(0U, 8U, 0U, zero)), 12);
    set(set_features, bytes_of(features));
    if (protocol & inflight) {
      const std::string buffer = get(get_inflight_fd, bytes_of(zero, zero, uint16_t{1}, uint16_t{max_depth}, 0U));
      set(set_inflight_fd, buffer, socket_.received_fd);
    }
    set(set_mem_table, bytes_of(1U, 0U, zero, uint64_t{sizeof(Memory)}, zero, zero), memory_file);
    set(set_vring_num, bytes_of(0U, max_depth));
    set(set_vring_base, bytes_of(0U, 0U));
    set(set_vring_addr,
        bytes_of(0U, 0U, address(memory_->table), address(&memory_->used), address(&memory_->avail), zero));
    set(set_vring_call, bytes_of(zero), call_);
    set(set_vring_kick, bytes_of(zero), kick_);
    set(set_vring_enable, bytes_of(0U, 1U));
  }

  Socket socket_;
  Memory* memory_ = nullptr;
  int kick_ = eventfd(0, EFD_NONBLOCK), call_ = eventfd(0, EFD_NONBLOCK);
  uint16_t added_ = 0, seen_ = 0;
};

int64_t now_ns() { return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count(); }

// Returns the latency of each request.
std::vector<int64_t> run(auto& client, uint32_t depth, double seconds) {
  std::mt19937_64 random(now_ns());
  std::vector<int64_t> latencies_ns;
  std::array<int64_t, max_depth> started_ns{};
  Slots idle(depth);
  std::iota(idle.begin(), idle.end(), 0);
  int64_t time_ns = now_ns();
  const int64_t end_ns = time_ns + static_cast<int64_t>(seconds * 1e9);
  size_t submitted = 0;
  while (time_ns < end_ns || latencies_ns.size() < submitted) {
    if (time_ns < end_ns) {
      for (uint32_t slot : idle) {
        started_ns[slot] = time_ns;
        client.add(slot, random() % (client.size_bytes / block_bytes) * block_bytes);
      }
      submitted += idle.size();
      client.submit();
    }
    idle.clear();
    client.wait(idle);
    time_ns = now_ns();
    for (uint32_t slot : idle) latencies_ns.push_back(time_ns - started_ns[slot]);
  }
  return latencies_ns;
}

void measure(auto client, uint32_t depth, double seconds) {
  run(client, depth, 0.3);
  std::cout << "ready" << std::endl;
  std::cin.get();
  auto latencies_ns = run(client, depth, seconds);
  const auto median = latencies_ns.begin() + latencies_ns.size() / 2;
  std::ranges::nth_element(latencies_ns, median);
  std::cout << latencies_ns.size() << ' ' << *median << std::endl;
  std::cin.get();
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> args(argv, argv + argc);
  require(argc == 7 && (args[1] == "vhost" || args[1] == "nbd") && (args[4] == "read" || args[4] == "write"),
          "usage: vhost-load vhost|nbd SOCKET EXPORT read|write DEPTH SECONDS");
  const auto depth = std::strtoul(argv[5], nullptr, 10);
  const double seconds = std::strtod(argv[6], nullptr);
  require(depth >= 1 && depth <= max_depth, "DEPTH must be 1 to 128");
  require(seconds >= 0.01 && seconds <= 600, "SECONDS must be 0.01 to 600");
  if (args[1] == "vhost") {
    measure(VhostClient(args[2], args[4] == "write"), depth, seconds);
  } else {
    measure(NbdClient(args[2], args[3], args[4] == "write"), depth, seconds);
  }
}
