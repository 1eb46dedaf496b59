#include "sim/guests/load_client.hpp"

#include <algorithm>

#include "sim/world.hpp"

namespace sd::sim {

LoadClient::LoadClient(World& world, Load load)
    : world_(world),
      load_(std::move(load)),
      id_(world.network.add_machine()),
      client_({.export_name = load_.vdi, .keepalives = load_.keepalives}, world.pool),
      random_(id_) {
  if (load_.command == nbd::Command::write) data_ = world_.pool.copy_of(std::string(load_.bytes, 'x'));
  world_.network.set_now(world_.now);
  world_.network.process_started(id_, this);
  world_.network.dial(id_, own_stream, load_.node, Service::nbd);
}

LoadClient::~LoadClient() {
  world_.network.set_now(world_.now);
  world_.network.process_died(id_);
}

void LoadClient::set_depth(std::uint32_t depth) {
  load_.depth = depth;
  while (in_flight() < depth && client_.can_submit()) send_one();
}

void LoadClient::send_one() {
  if (!client_.can_submit()) return;
  const std::uint64_t places = client_.served().size / load_.bytes;
  const std::uint64_t offset = (load_.sequential ? sent_++ % places : random_.below(places)) * load_.bytes;
  const bool writes = load_.command == nbd::Command::write;
  const std::uint16_t flags = load_.command == nbd::Command::write_zeroes ? nbd::command_flag::no_hole : 0;
  began_[writes ? client_.write(offset, data_) : client_.submit(load_.command, offset, load_.bytes, flags)] =
      world_.now;
  world_.network.set_now(world_.now);
  world_.network.send(id_, own_stream);
}

void LoadClient::received(StreamId, std::size_t bytes) {
  nbd::ClientEffects effects;
  client_.on_received(bytes, effects);
  if (effects.keepalive) ++keepalives_;
  for (const nbd::Completion& completion : effects.completions) {
    if (completion.status == Status::ok)
      latencies_.push_back(world_.now - began_.at(completion.handle));
    else
      ++errors_;
    began_.erase(completion.handle);
  }
  set_depth(load_.depth);
  world_.network.send(id_, own_stream);
}

Time LoadClient::p99() const {
  if (latencies_.empty()) return never;
  std::vector<Time> sorted = latencies_;
  std::ranges::sort(sorted);
  return sorted[sorted.size() * 99 / 100];
}

}  // namespace sd::sim
