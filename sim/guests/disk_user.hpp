// A program that uses a disk of the simulated cluster with bytes of its own, as a database does. Guests (guest.hpp)
// make up what they write, and judge what they read.
//
//   DiskUser user(scenario, 0, "name");                       // through node 0
//   user.write(0, bytes);                                     // requests are under way together,
//   scenario.until([&] { return user.idle(); });              // while the world goes on
//   user.status();                                            // what became of them
#pragma once
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/nbd/client.hpp"
#include "sim/machines/network.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {

class DiskUser final : public Host {
 public:
  // Connects, and is idle once it has. An export's name may say more than the disk's, as nodes understand it.
  DiskUser(Scenario& scenario, std::uint32_t node, const std::string& export_name);
  ~DiskUser() override;
  DiskUser(const DiskUser&) = delete;
  DiskUser& operator=(const DiskUser&) = delete;

  std::uint64_t size() const { return client_.served().size; }
  // Only while `status` is ok. `to` lives until the user is idle.
  void read(std::uint64_t offset, std::span<std::byte> to);
  void write(std::uint64_t offset, std::span<const std::byte> bytes);
  void trim(std::uint64_t offset, std::uint32_t length);
  void flush();

  bool idle() const { return status_ != Status::ok || (client_.ready() && open_.empty()); }
  // The first failure of all; the connection is given up then.
  Status status() const { return status_; }

  // Host
  StreamId accept(Service) override { return 0; }
  void dialed(StreamId stream, DialResult result) override;
  std::span<std::byte> receive_buffer(StreamId) override { return client_.receive_buffer(); }
  void received(StreamId stream, std::size_t bytes) override;
  OutQueue* output(StreamId) override { return const_cast<OutQueue*>(&client_.output()); }
  void drained(StreamId) override {}
  void closed(StreamId) override { fail(Status::unavailable); }

 private:
  static constexpr StreamId stream = 1;
  struct Request {
    std::uint64_t handle = 0;
    std::span<std::byte> to{};
  };
  void submitted(std::uint64_t handle, std::span<std::byte> to = {});
  void fail(Status status);

  World& world_;
  MachineId id_;
  nbd::Client client_;
  std::vector<Request> open_;
  Status status_ = Status::ok;
};

}  // namespace sd::sim
