#include "runtime/dpdk/dpdk_port.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <rte_arp.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_ip.h>
#include <rte_lcore.h>
#include <rte_mbuf.h>
#include <rte_ring.h>
#include <rte_udp.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstring>
#include <fstream>
#include <future>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "core/datagram/packet.hpp"
#include "runtime/dpdk/pool_size.hpp"
#include "runtime/dpdk/prerequisites.hpp"

namespace sd::runtime {

namespace {

using dpdk::burst, dpdk::descriptors, dpdk::ring_size;

constexpr unsigned idle_polls = 200;  // before a thread sleeps
constexpr auto nap = std::chrono::microseconds(20);
constexpr std::size_t ip_header = sizeof(rte_ipv4_hdr), udp_header = sizeof(rte_udp_hdr);
constexpr std::size_t headers = sizeof(rte_ether_hdr) + ip_header + udp_header;
constexpr std::size_t max_neighbours = 4096;

std::uint32_t ip_of(const Endpoint& endpoint) {  // as it is on the wire
  std::uint32_t ip = 0;
  std::memcpy(&ip, endpoint.address.data() + 12, sizeof ip);
  return ip;
}

bool has_huge_pages() {
  std::ifstream file("/proc/meminfo");
  for (std::string line; std::getline(file, line);)
    if (line.starts_with("HugePages_Free:")) return std::stoul(line.substr(15)) > 0;
  return false;
}

std::size_t buffer_room(const DpdkOptions& options) {
  return RTE_PKTMBUF_HEADROOM + std::max<std::size_t>(options.mtu + 64u, RTE_MBUF_DEFAULT_DATAROOM);
}

struct Descriptors {
  std::uint16_t in = descriptors, out = descriptors;
};
// Of each queue, within the device's limits.
Descriptors descriptors_of(std::uint16_t device) {
  Descriptors count;
  rte_eth_dev_adjust_nb_rx_tx_desc(device, &count.in, &count.out);
  return count;
}

// DPDK takes its memory before it finds the devices, so their number is estimated from the arguments.
std::size_t default_memory_mb(const DpdkOptions& options, const std::vector<std::string>& arguments) {
  const auto named = static_cast<std::size_t>(std::ranges::count_if(arguments, [](const std::string& a) {
    return a.starts_with("--vdev") || a.starts_with("--allow") || a.starts_with("-a");
  }));
  const std::size_t devices = options.devices.empty() ? std::max<std::size_t>(named, 1) : options.devices.size();
  return dpdk::memory_mb(dpdk::pool_size(options.queues, devices * 2 * descriptors), buffer_room(options));
}

std::vector<std::string> arguments_of(const DpdkOptions& options) {
  std::vector<std::string> arguments = {"sheep"};
  std::istringstream words(options.eal_args);
  for (std::string word; words >> word;) arguments.push_back(word);
  const auto given = [&](std::string_view option) {
    return std::ranges::any_of(arguments, [&](const std::string& a) { return a.starts_with(option); });
  };
  if (!given("--file-prefix") && !given("--in-memory"))
    arguments.push_back(fmt::format("--file-prefix=sheep-{}", ::getpid()));
  if (!given("--no-huge") && !given("--huge") && !has_huge_pages()) {
    arguments.emplace_back("--no-huge");
    if (!given("-m") && !given("--socket-mem"))
      arguments.insert(arguments.end(), {"-m", std::to_string(default_memory_mb(options, arguments))});
  }
  return arguments;
}

// `advice` is a guess, and gives way to a cause that is known.
std::string with_cause(const DpdkOptions& options, const std::string& problem, const std::string& advice) {
  const std::string missing = dpdk::missing_prerequisites(arguments_of(options));
  return problem + ". " + (missing.empty() ? advice : missing);
}

class DpdkPort final : public PacketPort {
 public:
  explicit DpdkPort(const DpdkOptions& options) : options_(options), ip_(ip_of(options.address)) {}
  ~DpdkPort() override;
  std::expected<void, std::string> open();

  int wait_fd() const override { return event_; }
  void receive(const Take& take) override;
  void send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) override;
  void flush() override;
  std::size_t largest() const override {
    return std::min<std::size_t>(options_.mtu - ip_header - udp_header, datagram::max_size);
  }
  std::size_t window() const override { return descriptors * largest(); }
  std::string description() const override {
    return fmt::format("DPDK at {}, {} devices with {} queues each, {} packet buffers, datagrams of up to {} bytes{}",
                       to_string(options_.address), devices_.size(), options_.queues, pool_->size, largest(),
                       rte_eal_has_hugepages() ? "" : "; no huge pages");
  }

 private:
  struct Neighbour {
    rte_ether_addr mac{};
    std::uint16_t device = 0;
    bool given = false;  // by an operator: ARP does not change it
  };

  // --- Of the polling threads. The first one starts and ends DPDK's environment, which ties it to a core.
  void run(std::promise<std::string>& started);
  std::string start();
  std::string start_device(std::uint16_t device);
  std::string add_neighbour(const std::string& text);
  void poll(std::uint16_t queue);
  void take_in(std::uint16_t device, std::uint16_t queue, rte_mbuf* packet);
  void take_arp(std::uint16_t device, std::uint16_t queue, rte_mbuf* packet);
  bool is_ours(const rte_mbuf* packet) const;
  void learn(std::uint32_t ip, const rte_ether_addr& mac, std::uint16_t device);
  void ask_for(std::uint32_t ip);
  unsigned send_out();
  void transmit(std::uint16_t device, std::uint16_t queue, rte_mbuf** packets, std::uint16_t count);
  void wake();

  const DpdkOptions options_;
  const std::uint32_t ip_;
  std::vector<std::uint16_t> devices_;
  int event_ = -1;
  rte_mempool* pool_ = nullptr;
  rte_ring *arrived_ = nullptr, *leaving_ = nullptr;
  std::thread thread_;
  std::atomic<bool> stopping_ = false, woken_ = false;
  std::mutex neighbours_lock_;
  std::map<std::uint32_t, Neighbour> neighbours_;
  // Of the loop's thread.
  bool registered_ = false;
  std::vector<rte_mbuf*> to_send_;
  std::vector<std::byte> whole_;  // of a packet that came in parts
};

// --- Start and end

std::expected<void, std::string> DpdkPort::open() {
  event_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (event_ < 0) return std::unexpected("cannot create an eventfd for DPDK");
  std::promise<std::string> started;
  auto outcome = started.get_future();
  thread_ = std::thread([this, &started] { run(started); });
  std::string error = outcome.get();
  if (error.empty()) return {};
  return std::unexpected(std::move(error));
}

DpdkPort::~DpdkPort() {
  stopping_ = true;
  if (thread_.joinable()) thread_.join();
  if (event_ >= 0) ::close(event_);
}

void DpdkPort::run(std::promise<std::string>& started) {
  auto arguments = arguments_of(options_);
  std::vector<char*> words;
  for (std::string& argument : arguments) words.push_back(argument.data());
  if (rte_eal_init(static_cast<int>(words.size()), words.data()) < 0)
    return started.set_value(
        with_cause(options_,
                   fmt::format("DPDK failed to start with --dpdk-eal-args \"{}\": {} (its messages are above)",
                               options_.eal_args, rte_strerror(rte_errno)),
                   "Check those arguments"));
  const std::string error = start();
  const bool good = error.empty();
  started.set_value(error);  // it is gone from here on
  if (good) {
    unsigned lcore = rte_get_next_lcore(-1, 1, 0);
    for (std::uint16_t queue = 1; queue < options_.queues; ++queue, lcore = rte_get_next_lcore(lcore, 1, 0)) {
      using Task = std::pair<DpdkPort*, std::uint16_t>;
      rte_eal_remote_launch(
          [](void* raw) {
            const std::unique_ptr<Task> task(static_cast<Task*>(raw));
            task->first->poll(task->second);
            return 0;
          },
          new Task(this, queue), lcore);
    }
    poll(0);
    rte_eal_mp_wait_lcore();
  }
  for (const std::uint16_t device : devices_) {
    rte_eth_dev_stop(device);
    rte_eth_dev_close(device);
  }
  rte_eal_cleanup();
}

std::string DpdkPort::start() {
  std::vector<std::uint16_t> there;
  std::uint16_t device = 0;
  RTE_ETH_FOREACH_DEV(device) there.push_back(device);
  if (there.empty())
    return with_cause(options_, "DPDK has no network device",
                      "Bind a card to vfio-pci (dpdk-devbind.py), install its driver (librte-net-*) and give this user "
                      "access to its file in /dev/vfio, or name a virtual device in --dpdk-eal-args (--vdev=...)");
  const auto& wanted = options_.devices.empty() ? there : options_.devices;
  if (rte_lcore_count() < options_.queues)
    return fmt::format("{} queues need as many cores, but DPDK has {}: add cores with -l in --dpdk-eal-args",
                       options_.queues, rte_lcore_count());
  std::size_t descriptors_per_queue = 0;
  for (const std::uint16_t number : wanted) {
    if (std::ranges::find(there, number) == there.end())
      return fmt::format("DPDK has no device {}: it has {}, numbered from 0", number, there.size());
    const auto [in, out] = descriptors_of(number);
    descriptors_per_queue += in + out;
  }
  const std::size_t room = buffer_room(options_), pool_size = dpdk::pool_size(options_.queues, descriptors_per_queue);
  pool_ = rte_pktmbuf_pool_create("sheep", static_cast<unsigned>(pool_size), dpdk::pool_cache, 0,
                                  static_cast<std::uint16_t>(room), SOCKET_ID_ANY);
  arrived_ = rte_ring_create("sheep-in", ring_size, SOCKET_ID_ANY, RING_F_SC_DEQ);
  leaving_ = rte_ring_create("sheep-out", ring_size, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
  if (!pool_ || !arrived_ || !leaving_)
    return with_cause(options_, fmt::format("DPDK cannot allocate {} packet buffers of {} bytes", pool_size, room),
                      "It has too little memory: raise -m in --dpdk-eal-args");
  for (const std::uint16_t number : wanted) {
    if (std::string error = start_device(number); !error.empty()) return error;
    devices_.push_back(number);
  }
  for (const std::string& neighbour : options_.neighbours)
    if (std::string error = add_neighbour(neighbour); !error.empty()) return error;
  return {};
}

std::string DpdkPort::add_neighbour(const std::string& text) {
  const auto equals = text.find('=');
  in_addr address{};
  Neighbour neighbour{{}, devices_.front(), true};
  if (equals == text.npos || ::inet_pton(AF_INET, text.substr(0, equals).c_str(), &address) != 1 ||
      rte_ether_unformat_addr(text.c_str() + equals + 1, &neighbour.mac) != 0)
    return text + " is not valid for --dpdk-neighbour: give ADDRESS=MAC, such as 10.0.0.2=52:54:00:12:34:56";
  neighbours_[address.s_addr] = neighbour;
  return {};
}

std::string DpdkPort::start_device(std::uint16_t device) {
  const auto failed = [&](std::string_view what, int code) {
    return fmt::format("DPDK device {}: {}: {}", device, what, rte_strerror(-code));
  };
  rte_eth_dev_info info{};
  if (const int code = rte_eth_dev_info_get(device, &info); code != 0)
    return failed("cannot read its properties", code);
  if (info.max_rx_queues < options_.queues || info.max_tx_queues < options_.queues)
    return fmt::format("DPDK device {} has fewer than {} queues: lower --dpdk-queues", device, options_.queues);
  rte_eth_conf configuration{};
  if (options_.queues > 1) {  // flows are spread over the queues
    configuration.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
    configuration.rx_adv_conf.rss_conf.rss_hf = info.flow_type_rss_offloads & (RTE_ETH_RSS_IP | RTE_ETH_RSS_UDP);
  }
  if (const int code = rte_eth_dev_configure(device, options_.queues, options_.queues, &configuration); code != 0)
    return failed("cannot be configured", code);
  if (const int code = options_.mtu > 1500 ? rte_eth_dev_set_mtu(device, options_.mtu) : 0;
      code != 0 && code != -ENOTSUP)
    return failed(fmt::format("does not support an MTU of {} (--dpdk-mtu)", options_.mtu), code);
  const auto [in, out] = descriptors_of(device);
  for (std::uint16_t queue = 0; queue < options_.queues; ++queue) {
    int code = rte_eth_rx_queue_setup(device, queue, in, SOCKET_ID_ANY, nullptr, pool_);
    if (code == 0) code = rte_eth_tx_queue_setup(device, queue, out, SOCKET_ID_ANY, nullptr);
    if (code != 0) return failed("cannot set up its queues", code);
  }
  if (const int code = rte_eth_dev_start(device); code != 0) return failed("cannot be started", code);
  rte_eth_promiscuous_enable(device);  // virtual devices may not know their own address
  return {};
}

// --- The polling threads

void DpdkPort::poll(std::uint16_t queue) {
  std::array<rte_mbuf*, burst> packets;
  for (unsigned idle = 0; !stopping_.load(std::memory_order_relaxed);) {
    unsigned moved = 0;
    for (const std::uint16_t device : devices_) {
      const std::uint16_t n = rte_eth_rx_burst(device, queue, packets.data(), burst);
      for (std::uint16_t i = 0; i < n; ++i) take_in(device, queue, packets[i]);
      moved += n;
    }
    if (moved > 0) wake();
    if (queue == 0) moved += send_out();
    idle = moved > 0 ? 0 : idle + 1;
    if (idle > idle_polls && !options_.spin) std::this_thread::sleep_for(nap);
  }
}

// The loop is woken once for all that came since it looked.
void DpdkPort::wake() {
  if (rte_ring_empty(arrived_) || woken_.exchange(true)) return;
  const std::uint64_t one = 1;
  [[maybe_unused]] const auto written = ::write(event_, &one, sizeof one);
}

// UDP to this node, whole, with both headers in the first part. The kernel's check sums are not looked at: each
// datagram has a better one.
bool DpdkPort::is_ours(const rte_mbuf* packet) const {
  if (rte_pktmbuf_data_len(packet) < headers) return false;
  const auto* ip = rte_pktmbuf_mtod_offset(packet, const rte_ipv4_hdr*, sizeof(rte_ether_hdr));
  const auto* udp = reinterpret_cast<const rte_udp_hdr*>(ip + 1);
  const std::size_t size = rte_be_to_cpu_16(ip->total_length);
  return ip->version_ihl == 0x45 && ip->next_proto_id == IPPROTO_UDP && ip->dst_addr == ip_ &&
         (ip->fragment_offset & rte_cpu_to_be_16(0x3fff)) == 0 && size >= ip_header + udp_header &&
         size + sizeof(rte_ether_hdr) <= rte_pktmbuf_pkt_len(packet) &&
         udp->dst_port == rte_cpu_to_be_16(options_.address.port);
}

void DpdkPort::take_in(std::uint16_t device, std::uint16_t queue, rte_mbuf* packet) {
  const auto* ethernet = rte_pktmbuf_mtod(packet, const rte_ether_hdr*);
  const bool has_header = rte_pktmbuf_data_len(packet) >= sizeof *ethernet;
  if (has_header && ethernet->ether_type == rte_cpu_to_be_16(RTE_ETHER_TYPE_ARP))
    return take_arp(device, queue, packet);
  if (has_header && ethernet->ether_type == rte_cpu_to_be_16(RTE_ETHER_TYPE_IPV4) && is_ours(packet)) {
    learn(reinterpret_cast<const rte_ipv4_hdr*>(ethernet + 1)->src_addr, ethernet->src_addr, device);
    if (rte_ring_enqueue(arrived_, packet) == 0) return;
  }
  rte_pktmbuf_free(packet);
}

void DpdkPort::take_arp(std::uint16_t device, std::uint16_t queue, rte_mbuf* packet) {
  auto* ethernet = rte_pktmbuf_mtod(packet, rte_ether_hdr*);
  auto* arp = reinterpret_cast<rte_arp_hdr*>(ethernet + 1);
  const bool for_us = rte_pktmbuf_data_len(packet) >= sizeof *ethernet + sizeof *arp && arp->arp_data.arp_tip == ip_ &&
                      arp->arp_protocol == rte_cpu_to_be_16(RTE_ETHER_TYPE_IPV4);
  if (!for_us) return rte_pktmbuf_free(packet);
  learn(arp->arp_data.arp_sip, arp->arp_data.arp_sha, device);
  if (arp->arp_opcode != rte_cpu_to_be_16(RTE_ARP_OP_REQUEST)) return rte_pktmbuf_free(packet);
  // The question becomes the answer.
  arp->arp_opcode = rte_cpu_to_be_16(RTE_ARP_OP_REPLY);
  arp->arp_data.arp_tha = arp->arp_data.arp_sha;
  arp->arp_data.arp_tip = arp->arp_data.arp_sip;
  arp->arp_data.arp_sip = ip_;
  rte_eth_macaddr_get(device, &arp->arp_data.arp_sha);
  ethernet->dst_addr = arp->arp_data.arp_tha;
  ethernet->src_addr = arp->arp_data.arp_sha;
  transmit(device, queue, &packet, 1);
}

void DpdkPort::learn(std::uint32_t ip, const rte_ether_addr& mac, std::uint16_t device) {
  const std::scoped_lock lock(neighbours_lock_);
  const auto known = neighbours_.find(ip);
  if (known == neighbours_.end() ? neighbours_.size() < max_neighbours : !known->second.given)
    neighbours_[ip] = {mac, device};
}

void DpdkPort::ask_for(std::uint32_t ip) {
  for (const std::uint16_t device : devices_) {
    rte_mbuf* packet = rte_pktmbuf_alloc(pool_);
    if (!packet) return;
    auto* ethernet =
        reinterpret_cast<rte_ether_hdr*>(rte_pktmbuf_append(packet, sizeof(rte_ether_hdr) + sizeof(rte_arp_hdr)));
    auto* arp = reinterpret_cast<rte_arp_hdr*>(ethernet + 1);
    std::memset(&ethernet->dst_addr, 0xff, sizeof ethernet->dst_addr);
    rte_eth_macaddr_get(device, &ethernet->src_addr);
    ethernet->ether_type = rte_cpu_to_be_16(RTE_ETHER_TYPE_ARP);
    *arp = {};
    arp->arp_hardware = rte_cpu_to_be_16(RTE_ARP_HRD_ETHER);
    arp->arp_protocol = rte_cpu_to_be_16(RTE_ETHER_TYPE_IPV4);
    arp->arp_hlen = sizeof(rte_ether_addr);
    arp->arp_plen = sizeof ip;
    arp->arp_opcode = rte_cpu_to_be_16(RTE_ARP_OP_REQUEST);
    arp->arp_data.arp_sha = ethernet->src_addr;
    arp->arp_data.arp_sip = ip_;
    arp->arp_data.arp_tip = ip;
    transmit(device, 0, &packet, 1);
  }
}

// What the device does not take is lost, as it would be further on.
void DpdkPort::transmit(std::uint16_t device, std::uint16_t queue, rte_mbuf** packets, std::uint16_t count) {
  std::uint16_t sent = 0;
  for (int tries = 0; sent < count && tries < 4; ++tries)
    sent = static_cast<std::uint16_t>(sent + rte_eth_tx_burst(device, queue, packets + sent, count - sent));
  if (sent < count) rte_pktmbuf_free_bulk(packets + sent, count - sent);
}

unsigned DpdkPort::send_out() {
  std::array<void*, burst> taken;
  const unsigned n = rte_ring_dequeue_burst(leaving_, taken.data(), burst, nullptr);
  std::array<rte_mbuf*, burst> run;  // packets to one device
  std::uint16_t count = 0, to = 0;
  for (unsigned i = 0; i < n; ++i) {
    auto* packet = static_cast<rte_mbuf*>(taken[i]);
    auto* ethernet = rte_pktmbuf_mtod(packet, rte_ether_hdr*);
    const std::uint32_t ip = reinterpret_cast<const rte_ipv4_hdr*>(ethernet + 1)->dst_addr;
    std::unique_lock lock(neighbours_lock_);
    const auto at = neighbours_.find(ip);
    if (at == neighbours_.end()) {  // whoever sent it tries again
      lock.unlock();
      rte_pktmbuf_free(packet);
      ask_for(ip);
      continue;
    }
    const Neighbour neighbour = at->second;
    lock.unlock();
    ethernet->dst_addr = neighbour.mac;
    rte_eth_macaddr_get(neighbour.device, &ethernet->src_addr);
    if (count > 0 && neighbour.device != to) transmit(to, 0, run.data(), std::exchange(count, std::uint16_t{0}));
    to = neighbour.device;
    run[count++] = packet;
  }
  if (count > 0) transmit(to, 0, run.data(), count);
  return n;
}

// --- The loop's thread

void DpdkPort::receive(const Take& take) {
  std::uint64_t ignored = 0;
  [[maybe_unused]] const auto got = ::read(event_, &ignored, sizeof ignored);
  woken_ = false;
  std::array<void*, dpdk::receive_batch> packets;
  const unsigned n = rte_ring_dequeue_burst(arrived_, packets.data(), packets.size(), nullptr);
  for (unsigned i = 0; i < n; ++i) {
    auto* packet = static_cast<rte_mbuf*>(packets[i]);
    const auto* ip = rte_pktmbuf_mtod_offset(packet, const rte_ipv4_hdr*, sizeof(rte_ether_hdr));
    const auto* udp = reinterpret_cast<const rte_udp_hdr*>(ip + 1);
    Endpoint from = Endpoint::v4(0, 0, 0, 0, rte_be_to_cpu_16(udp->src_port));
    std::memcpy(from.address.data() + 12, &ip->src_addr, sizeof ip->src_addr);
    const std::size_t size = rte_be_to_cpu_16(ip->total_length) - ip_header - udp_header;
    whole_.resize(std::max(whole_.size(), size));
    const void* bytes = rte_pktmbuf_read(packet, headers, static_cast<std::uint32_t>(size), whole_.data());
    if (bytes) take(from, {static_cast<const std::byte*>(bytes), size});
    rte_pktmbuf_free(packet);
  }
  wake();  // for what is left
}

void DpdkPort::send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) {
  if (!std::exchange(registered_, true)) rte_thread_register();  // so that it has a cache of packets
  std::size_t size = head.size();
  for (const Slice& slice : slices) size += slice.size();
  rte_mbuf* packet = to.is_v4() ? rte_pktmbuf_alloc(pool_) : nullptr;
  if (!packet) return;
  auto* ethernet =
      reinterpret_cast<rte_ether_hdr*>(rte_pktmbuf_append(packet, static_cast<std::uint16_t>(headers + size)));
  if (!ethernet) return rte_pktmbuf_free(packet);
  ethernet->ether_type = rte_cpu_to_be_16(RTE_ETHER_TYPE_IPV4);
  auto* ip = reinterpret_cast<rte_ipv4_hdr*>(ethernet + 1);
  *ip = {};
  ip->version_ihl = 0x45;
  ip->total_length = rte_cpu_to_be_16(static_cast<std::uint16_t>(ip_header + udp_header + size));
  ip->fragment_offset = rte_cpu_to_be_16(RTE_IPV4_HDR_DF_FLAG);
  ip->time_to_live = 64;
  ip->next_proto_id = IPPROTO_UDP;
  ip->src_addr = ip_;
  ip->dst_addr = ip_of(to);
  ip->hdr_checksum = rte_ipv4_cksum(ip);
  auto* udp = reinterpret_cast<rte_udp_hdr*>(ip + 1);
  udp->src_port = rte_cpu_to_be_16(options_.address.port);
  udp->dst_port = rte_cpu_to_be_16(to.port);
  udp->dgram_len = rte_cpu_to_be_16(static_cast<std::uint16_t>(udp_header + size));
  udp->dgram_cksum = 0;  // none: the datagram has a better one
  auto* at = reinterpret_cast<std::byte*>(udp + 1);
  std::memcpy(at, head.data(), head.size());
  at += head.size();
  for (const Slice& slice : slices) {
    std::memcpy(at, slice.data(), slice.size());
    at += slice.size();
  }
  to_send_.push_back(packet);
  if (to_send_.size() >= dpdk::send_batch) flush();
}

void DpdkPort::flush() {
  if (to_send_.empty()) return;
  const auto count = static_cast<unsigned>(to_send_.size());
  const unsigned n = rte_ring_enqueue_burst(leaving_, reinterpret_cast<void* const*>(to_send_.data()), count, nullptr);
  if (n < count) rte_pktmbuf_free_bulk(to_send_.data() + n, count - n);
  to_send_.clear();
}

}  // namespace

std::expected<std::shared_ptr<PacketPort>, std::string> open_dpdk_port(const DpdkOptions& options) {
  auto port = std::make_shared<DpdkPort>(options);
  if (auto ok = port->open(); !ok) return std::unexpected(std::move(ok.error()));
  return port;
}

}  // namespace sd::runtime
