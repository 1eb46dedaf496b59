// A guest that writes a chain: each write begins after the previous one has ended. It has one NBD connection for each
// of its VDIs, at any gateway, and also tries to write to VDIs that are read-only.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "core/nbd/client.hpp"
#include "sim/protection/inventory.hpp"

namespace sd::sim::protection {

class Writer final : public Host {
 public:
  Writer(Context& context, Cluster& site, History& history, Inventory& inventory, const Names& vdis);
  void begin();
  void write(std::uint32_t count);  // without pauses
  bool idle() const { return !active_ && wanted_ == 0; }
  void disconnect();

  StreamId accept(Service) override { return 0; }
  void dialed(StreamId stream, DialResult result) override;
  std::span<std::byte> receive_buffer(StreamId stream) override { return link_of(stream).client->receive_buffer(); }
  void received(StreamId stream, std::size_t bytes) override;
  OutQueue* output(StreamId stream) override;
  void drained(StreamId) override {}
  void closed(StreamId stream) override { drop(link_of(stream)); }

 private:
  struct Link {
    std::string vdi;
    StreamId stream = 0;
    std::unique_ptr<nbd::Client> client = {};
    std::uint32_t filled_regions = 0;
  };
  Link& link_of(StreamId stream);
  void on_transition(const Transition& change);
  void next();
  void submit(Link& link);
  void on_completion(Link& link, Status status);
  void note_owner(const Link& link);
  void check_barrier(const Link& link) const;
  bool has_shard_before(NodeId node, std::uint64_t log_index) const;
  void drop(Link& link);
  void end_request();

  Context& context_;
  Cluster& site_;
  History& history_;
  Inventory& inventory_;
  MachineId id_;
  std::vector<Link> links_;
  StreamId last_stream_ = 0;
  std::uint32_t wanted_ = 0;

  // The request in flight.
  Link* active_ = nullptr;
  std::uint64_t number_ = 0;
  Timeline* timeline_ = nullptr;
  Write* write_ = nullptr;  // null: a flush
  Time began_ = 0;
  std::uint64_t owner_applied_ = 0;  // log index, when it began
  bool fua_ = false;
};

}  // namespace sd::sim::protection
