#include "sim/guests/disk_user.hpp"

#include <algorithm>
#include <cstring>

namespace sd::sim {

DiskUser::DiskUser(Scenario& scenario, std::uint32_t node, const std::string& export_name)
    : world_(scenario.world()), id_(world_.network.add_machine()), client_({.export_name = export_name}, world_.pool) {
  world_.network.process_started(id_, this);
  world_.network.dial(id_, stream, node, Service::nbd);
}

DiskUser::~DiskUser() { world_.network.process_died(id_); }

void DiskUser::submitted(std::uint64_t handle, std::span<std::byte> to) {
  open_.push_back({handle, to});
  world_.network.send(id_, stream);
}

void DiskUser::read(std::uint64_t offset, std::span<std::byte> to) {
  submitted(client_.read(offset, static_cast<std::uint32_t>(to.size())), to);
}
void DiskUser::write(std::uint64_t offset, std::span<const std::byte> bytes) {
  submitted(client_.write(offset, world_.pool.copy_of(bytes)));
}
void DiskUser::trim(std::uint64_t offset, std::uint32_t length) {
  submitted(client_.submit(nbd::Command::trim, offset, length));
}
void DiskUser::flush() { submitted(client_.flush()); }

void DiskUser::fail(Status status) {
  if (status_ == Status::ok) status_ = status;
  open_.clear();
}

void DiskUser::dialed(StreamId, DialResult result) {
  if (result != DialResult::connected) fail(Status::unavailable);
}

void DiskUser::received(StreamId, std::size_t bytes) {
  nbd::ClientEffects effects;
  client_.on_received(bytes, effects);
  for (const nbd::Completion& done : effects.completions) {
    if (done.status != Status::ok) fail(done.status);
    const auto request = std::ranges::find(open_, done.handle, &Request::handle);
    if (request == open_.end()) continue;  // given up
    if (!request->to.empty()) std::memcpy(request->to.data(), done.data.bytes().data(), request->to.size());
    open_.erase(request);
  }
  if (effects.failed) fail(Status::unavailable);
  world_.network.send(id_, stream);  // the handshake goes on
}

}  // namespace sd::sim
