#include "sim/guests/vhost_vm.hpp"

#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

VhostVm::VhostVm(World& world, Options options)
    : world_(world),
      options_(std::move(options)),
      write_through_(choose(4) == 0),
      guest_(draw_guest()),
      read_bytes_(world.config.workload.depth),
      submitted_at_(world.config.workload.depth) {
  for (auto& ring : guest_.rings) ring.call->on_signal = [this] { wake_soon(); };
}

VhostVm::~VhostVm() {
  for (auto& ring : guest_.rings) ring.call->on_signal = nullptr;
}

std::uint64_t VhostVm::choose(std::uint64_t bound) { return world_.decisions.choose(Site::vhost, bound); }

vhost::FakeGuest::Options VhostVm::draw_guest() {
  const Workload& load = world_.config.workload;
  vhost::FakeGuest::Options guest{.slots = load.depth,
                                  .slot_bytes = std::max(load.max_sectors, 256u) * limits::sector_size};
  guest.queues = static_cast<std::uint16_t>(1 + choose(3));
  if (choose(3) == 0) guest.features &= ~vhost::feature::event_index;
  if (write_through_) guest.features &= ~vhost::feature::flush;
  return guest;
}

void VhostVm::wake_soon() { options_.wake(world_.now + 1 + choose(microseconds(300))); }

// --- Requests

OpClass VhostVm::nearest(OpClass kind) const {
  using enum OpClass;
  switch (options_.holder.empty() ? read : kind) {
    case write:
    case fua: return write_through_ ? fua : write;
    case trim:
    case fua_trim: return write_through_ ? fua_trim : trim;
    case zeroes:
    case fast_zeroes:
    case fua_zeroes: return write_through_ ? fua_zeroes : zeroes;
    case full_zeroes:
    case flush: return kind;
    default: return read;
  }
}

std::uint64_t VhostVm::submit(OpClass kind, std::uint64_t first, std::uint32_t count, std::span<const std::byte> data) {
  using vhost::BlockHeader;
  const bool trims = kind == OpClass::trim || kind == OpClass::fua_trim;
  const std::uint32_t type = !data.empty()            ? BlockHeader::write
                             : kind == OpClass::read  ? BlockHeader::read
                             : kind == OpClass::flush ? BlockHeader::flush
                             : trims                  ? BlockHeader::discard
                                                      : BlockHeader::write_zeroes;
  const vhost::ZeroRange range{first, count, trims || kind == OpClass::full_zeroes ? 0 : vhost::ZeroRange::unmap};
  const std::uint32_t in = kind == OpClass::read ? count * limits::sector_size : 0;
  const std::uint32_t slot = guest_.submit(static_cast<std::uint32_t>(choose(guest_.rings.size())), {type, 0, first},
                                           type >= BlockHeader::discard ? vhost::bytes_of(range) : data, in);
  read_bytes_[slot] = in;
  submitted_at_[slot] = world_.now;
  wake_soon();
  return slot;
}

void VhostVm::reap(std::vector<nbd::Completion>& completions) {
  std::vector<vhost::FakeGuest::Completion> done;
  if (!guest_.reap(done)) world_.fail(Violation::Class::safety, options_.name + ": a request completed twice");
  // virtio has a single error. A write that waits for space gets it when the device must stop.
  const bool fills = (world_.config.faults & (bit(FaultClass::full) | bit(FaultClass::tight))) != 0;
  for (const auto& [slot, status] : done) {
    nbd::Completion& completion = completions.emplace_back();
    completion.handle = slot;
    const bool was_stopped = was_stopped_since(submitted_at_[slot]);
    if (status == vhost::BlockStatus::ok)
      completion.data = world_.pool.copy_of(guest_.data(slot, read_bytes_[slot]));
    else
      completion.status = fills && was_stopped ? Status::no_space : Status::io_error;
  }
}

// --- The connection

void VhostVm::step(std::vector<nbd::Completion>& completions) {
  NodeMachine& machine = *world_.nodes[host()];
  if (link_ && !machine.has_guest(stream_, *link_)) disconnect();
  if (!world_.healed() && machine.responds() && choose(256) == 0) disconnect();
  if (machine.responds()) talk();
  if (link_) advance_migration();
  if (source_ && world_.now >= source_->connect_at) reconnect_source();
  reap(completions);
  options_.wake(world_.now + milliseconds(link_ && stage_ == Stage::running ? 100 : 10));
}

void VhostVm::stay(std::vector<nbd::Completion>& completions) {
  talk();
  reap(completions);
}

void VhostVm::disconnect() {
  if (!link_) return;
  world_.trace(options_.name, "loses its connection");
  NodeMachine& machine = *world_.nodes[host()];
  if (machine.has_guest(stream_, *link_)) machine.close_guest(stream_);
  link_.reset();
  guest_.on_disconnected(choose(2) == 0);
  if (stage_ == Stage::stopping) stage_ = Stage::copying;
}

bool VhostVm::switch_off() {
  const NodeMachine& machine = *world_.nodes[host()];
  if (machine.running() && !machine.responds()) return false;
  disconnect();
  detach(host(), socket(migrations_));
  return true;
}

bool VhostVm::attached(MachineId node, const std::string& name) {
  NodeMachine& machine = *world_.nodes[node];
  if (!machine.responds()) return false;
  if (machine.sockets.names.contains(name)) return true;
  const cluster::Vdi* vdi = machine.node()->state().find(options_.vdi);
  if (!vdi || !machine.standing().serving || world_.now < order_at_) return false;
  order_at_ = world_.now + milliseconds(500);
  machine.order(
      cluster::AddAttachment{vdi->vid, vdi->known_as, {machine.standing().id, name, options_.holder, "serial"}});
  return false;
}

void VhostVm::detach(MachineId node, const std::string& name) {
  NodeMachine& machine = *world_.nodes[node];
  const cluster::Vdi* vdi = machine.responds() ? machine.node()->state().find(options_.vdi) : nullptr;
  if (!vdi) return;
  const auto& list = cluster::attachments_of(machine.node()->state(), vdi->known_as);
  const auto at = std::ranges::find(list, name, &cluster::Attachment::socket);
  if (at != list.end()) machine.order(cluster::RemoveAttachment{vdi->known_as, at->id});
}

// The node can die in any call.
void VhostVm::talk() {
  NodeMachine& machine = *world_.nodes[host()];
  if (!link_) {
    if (!attached(host(), socket(migrations_))) return;
    world_.trace(options_.name, "connects to " + machine.name());
    link_ = std::make_shared<vhost::FakeLink>();
    guest_.start(*link_);
    stream_ = machine.accept_guest(socket(migrations_), link_);
  }
  while (link_->has_input() && machine.has_guest(stream_, *link_)) {
    const std::span<std::byte> buffer = machine.receive_buffer(stream_);
    if (buffer.empty()) break;
    machine.received(stream_, link_->receive(buffer));
    if (choose(16) == 0) return wake_soon();
  }
  for (std::uint32_t q = 0; q < guest_.rings.size() && machine.has_guest(stream_, *link_); ++q)
    if (std::exchange(guest_.rings[q].kicked, false)) machine.kick(stream_, q);
}

// --- Live migration

void VhostVm::migrate(MachineId to) {
  if (stage_ > Stage::attaching_target || to == host()) return;
  target_ = to;
  stage_ = Stage::attaching_target;
}

void VhostVm::advance_migration() {
  switch (stage_) {
    case Stage::running:
      if (!world_.healed() && choose(256) == 0) migrate(static_cast<MachineId>(choose(world_.gateways())));
      return;
    case Stage::attaching_target:
      if (!attached(target_, socket(migrations_ + 1))) return;
      guest_.begin_logging(*link_);
      stage_ = Stage::starting_log;
      return;
    case Stage::starting_log:
      if (link_->has_input()) return;
      guest_.copy_memory();
      stop_at_ = world_.now + choose(milliseconds(300));
      stage_ = Stage::copying;
      return;
    case Stage::copying:
      if (world_.now < stop_at_) return;
      guest_.stop(*link_);
      stopped_at_ = world_.now;
      stage_ = Stage::stopping;
      return wake_soon();
    case Stage::stopping: break;
  }
  NodeMachine& source = *world_.nodes[host()];
  if (!source.responds() || !guest_.stopped(*link_)) return;
  world_.trace(options_.name, "migrates to node" + std::to_string(target_));
  const bool stays = !source_ && choose(2) == 0;
  if (stays) source_ = {guest_.left_behind(), host(), socket(migrations_), world_.now + choose(seconds(3))};
  if (!guest_.switch_over())
    world_.fail(Violation::Class::safety, options_.name + ": a change to its memory is not in the dirty log");
  if (source.has_guest(stream_, *link_)) source.close_guest(stream_);
  link_.reset();
  if (!stays) detach(host(), socket(migrations_));
  options_.host = target_;
  ++migrations_;
  stage_ = Stage::running;
}

// As after a restart of its node: QEMU starts the queues, although its guest runs elsewhere.
void VhostVm::reconnect_source() {
  NodeMachine& machine = *world_.nodes[source_->host];
  if (!machine.responds() || !machine.sockets.names.contains(source_->socket)) return;
  world_.trace(options_.name, "its former QEMU reconnects to " + machine.name());
  const auto link = std::make_shared<vhost::FakeLink>();
  source_->guest.start(*link);
  const StreamId stream = machine.accept_guest(source_->socket, link);
  source_.reset();
  while (link->has_input() && machine.has_guest(stream, *link) && !machine.receive_buffer(stream).empty())
    machine.received(stream, link->receive(machine.receive_buffer(stream)));
}

std::string VhostVm::describe() const {
  return std::string(link_ ? " is connected to" : " waits for") + " a vhost-user socket of node" +
         std::to_string(host()) + (stage_ == Stage::running ? "" : ", and migrates");
}

}  // namespace sd::sim
