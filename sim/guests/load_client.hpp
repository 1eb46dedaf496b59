// An NBD client for measurements in simulated time, like a job of fio: it keeps a number of random requests in flight,
// and records their latency. It checks no data, and does not reconnect.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "core/base/random.hpp"
#include "core/nbd/client.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

class World;

struct Load {
  std::string vdi = "vol0";
  MachineId node = 0;
  nbd::Command command = nbd::Command::read;
  std::uint32_t bytes = 4096;
  std::uint32_t depth = 1;  // 0: requests are sent only by `send_one`
  bool sequential = false;
  bool keepalives = false;
};

class LoadClient final : public Host {
 public:
  LoadClient(World& world, Load load);
  ~LoadClient() override;  // resets the connection

  void set_depth(std::uint32_t depth);
  void send_one();
  std::size_t in_flight() const { return began_.size(); }
  std::size_t errors() const { return errors_; }
  std::size_t keepalives() const { return keepalives_; }
  // Of the successful requests since `reset`.
  std::size_t done() const { return latencies_.size(); }
  Time p99() const;  // never if there are none
  void reset() { latencies_.clear(); }

  // Host
  StreamId accept(Service) override { return 0; }
  void dialed(StreamId, DialResult result) override { errors_ += result != DialResult::connected ? 1 : 0; }
  std::span<std::byte> receive_buffer(StreamId) override { return client_.receive_buffer(); }
  void received(StreamId, std::size_t bytes) override;
  OutQueue* output(StreamId) override { return const_cast<OutQueue*>(&client_.output()); }
  void drained(StreamId) override {}
  void closed(StreamId) override { ++errors_; }

 private:
  static constexpr StreamId own_stream = 1;

  World& world_;
  Load load_;
  MachineId id_;
  nbd::Client client_;
  Random random_;
  Slice data_;
  std::uint64_t sent_ = 0;
  std::map<std::uint64_t, Time> began_;  // by handle
  std::vector<Time> latencies_;
  std::size_t errors_ = 0, keepalives_ = 0;
};

}  // namespace sd::sim
