// The client port (`dog` and its like) as a front. What requests mean is client::Service's; this carries it.
#pragma once
#include "core/admin/service.hpp"
#include "core/front/front.hpp"

namespace sd::front {

class ClientFront final : public Front {
 public:
  ClientFront(client::Backend& backend, BufferPool& pool, std::size_t memory = client::Service::max_open_bytes)
      : backend_(backend), service_(pool, memory) {}

  void open(StreamId stream, StreamEffects&) override { service_.open(stream); }
  void on_secured(Time, StreamId stream, const access::Principal& who, StreamEffects&) override {
    service_.on_secured(stream, who);
  }
  std::span<std::byte> receive_buffer(StreamId stream) override { return service_.receive_buffer(stream); }
  bool on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) override;
  OutQueue* output(StreamId stream) override { return service_.output(stream); }
  void on_drained(Time now, StreamId stream, StreamEffects& fx) override;
  void on_closed(Time now, StreamId stream, StreamEffects& fx) override;
  Introduction introduction(StreamId stream) const override {
    return service_.has_asked(stream) ? Introduction::done : Introduction::awaited;
  }
  void on_io(Time now, Ticket ticket, IoDone&& done, StreamEffects& fx) override;
  void tick(Time now, StreamEffects& fx) override;
  void on_removed() { service_.on_removed(); }
  void stop(Time, StreamEffects&) override {}

  // Of Backend::propose.
  void on_proposed(std::uint64_t number, const cluster::Result& result, StreamEffects& fx);
  // The I/O that a request of the client port stands for.
  static IoRequest io_of(client::IoRequest&& request);
  bool waits() const { return service_.waits(); }  // somebody does, for what the node knows
  Time next_deadline() const { return service_.next_deadline(); }
  client::VdiTallies& tallies() { return service_.tallies(); }
  std::size_t connections() const { return service_.sessions(); }
  client::OpenVdis& open_vdis() { return service_.open_vdis(); }
  void check_invariants() const { service_.check_invariants(); }

 private:
  void carry_out(StreamEffects& fx);

  client::Backend& backend_;
  client::Service service_;
  client::ServiceEffects scratch_;
};

}  // namespace sd::front
