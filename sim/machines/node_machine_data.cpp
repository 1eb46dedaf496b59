// What a driver with a data plane does between the network and a node, as runtime/net/datagram_driver.cpp does it.
#include "core/datagram/fake_seal.hpp"
#include "sim/machines/node_data_plane.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

datagram::Options session_options(const NodeOptions& node) {
  datagram::Options options;
  options.window = 256u << 10;
  options.patience = node.lease;
  return options;
}

}  // namespace

NodeMachine::DataPlane::DataPlane(NodeMachine& of, std::uint64_t random_seed)
    : machine(of), sessions(*this, of.world_.pool, session_options(of.options_), random_seed) {}

void NodeMachine::DataPlane::add_key(StreamId connection, bool opens) {
  if (const access::Principal* who = machine.node_->other_end(connection))
    sessions.add_key(connection, std::make_unique<datagram::FakeSeal>(
                                     datagram::FakeSeal::Words{who->channel.high, who->channel.low}, opens));
}

void NodeMachine::DataPlane::dial(StreamId stream, const Endpoint& to, StreamId key) {
  if (key != 0 && !sessions.has_key(key)) add_key(key, true);
  if (key == 0 || sessions.has_key(key))
    sessions.dial(machine.local_time(), stream, to, key);
  else
    failed.push_back(stream);
}

void NodeMachine::DataPlane::prove(StreamId stream, StreamId key) {
  const access::Principal* who = key == 0 ? nullptr : machine.node_->other_end(key);
  if (who) machine.node_->on_secured(machine.local_time(), stream, access::Principal(*who), machine.effects_);
}

StreamId NodeMachine::DataPlane::accept(const Endpoint&, StreamId key) {
  const StreamId stream = machine.node_->on_accept(machine.local_time(), Service::peer, machine.effects_);
  if (stream != 0) prove(stream, key);
  return stream;
}

void NodeMachine::DataPlane::dialed(StreamId stream, DialResult result, StreamId key) {
  if (result == DialResult::connected) prove(stream, key);
  machine.node_->on_dialed(machine.local_time(), stream, result, machine.effects_);
}

std::span<std::byte> NodeMachine::DataPlane::receive_buffer(StreamId stream) {
  return machine.node_->receive_buffer(stream);
}

void NodeMachine::DataPlane::received(StreamId stream, std::size_t bytes) {
  machine.node_->on_received(machine.local_time(), stream, bytes, machine.effects_);
}

OutQueue* NodeMachine::DataPlane::output(StreamId stream) { return machine.said(stream); }

void NodeMachine::DataPlane::closed(StreamId stream) {
  machine.node_->on_closed(machine.local_time(), stream, machine.effects_);
}

void NodeMachine::DataPlane::send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) {
  World& world = machine.world_;
  const std::uint32_t target = to.address[15];
  if (!to.is_v4() || to.port != data_port || target < 1 || target > world.nodes.size()) return;
  std::string bytes(head);
  for (const Slice& slice : slices) bytes += slice.text();
  if (!machine.options_.security.takes_plain && !datagram::decode_sealed(std::as_bytes(std::span(bytes))))
    world.fail(Violation::Class::safety, machine.name_ + " sends a datagram that is not sealed");
  world.datagrams.send(world.now, machine.id_, target - 1, bytes, world.healed());
}

void NodeMachine::start_data_plane() {
  if (options_.data_address.port != 0)
    data_plane_ = std::make_unique<DataPlane>(*this, world_.decisions.bits(Site::node_seed));
}

void NodeMachine::on_datagram(const Event& event) {
  const Datagrams::Datagram datagram = world_.datagrams.take(event);
  if (!data_plane_ || paused_until_ > now() || world_.network.blocked(datagram.from, id_)) return;
  world_.hash.fold(datagram.bytes.size());
  Endpoint from = address_of(datagram.from);
  from.port = data_port;
  data_plane_->sessions.on_datagram(local(now()), from, std::as_bytes(std::span(datagram.bytes)));
  after_step(14);
}

// Until nothing is left that can be done at once.
void NodeMachine::settle_data_plane() {
  while (data_plane_) {
    DataPlane& plane = *data_plane_;
    for (const StreamId connection : std::exchange(plane.ended_keys, {})) plane.sessions.remove_key(connection);
    for (const StreamId stream : std::exchange(plane.failed, {}))
      node_->on_dialed(local(now()), stream, DialResult::failed, effects_);
    for (const StreamId stream : std::exchange(plane.to_resume, {})) plane.sessions.resume(stream);
    plane.sessions.flush(local(now()));
    for (const StreamId stream : std::exchange(plane.to_close, {}))
      if (plane.sessions.close(stream)) node_->on_closed(local(now()), stream, effects_);
    if (const std::string_view why = plane.sessions.check_state(); !why.empty())
      world_.fail(Violation::Class::safety, name_ + ", its data plane: " + std::string(why));
    if (effects_.empty()) return;
    perform(0);
  }
}

}  // namespace sd::sim
