#include "core/front/vhost_front.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/qos/effects.hpp"

namespace sd::front {

static_assert(cluster::max_attachment_queues == vhost::max_queues && cluster::max_serial == vhost::serial_bytes);

// --- Connections

bool VhostFront::accept(Time now, StreamId stream, const std::string& name, vhost::Link& link, StreamEffects& fx) {
  VhostSockets::Socket* socket = sockets_.find(name);
  const cluster::Vdi* vdi = socket ? host_.state().disk(socket->vid, socket->known_as) : nullptr;
  if (!vdi || stopping_) return false;
  if (socket->guest != 0) {
    sockets_.report(now, *socket, "a second guest was refused; each guest needs its own attachment", fx);
    return false;
  }
  socket->guest = stream;
  Guest& guest = guests_.try_emplace(stream, *this, stream, *socket, link, now).first->second;
  vhost::Disk disk{.size = vdi->size,
                   .identity = host_.state().uuid ^ vdi->known_as,
                   .read_only = guest.attachment.holder.empty() || vdi->read_only,
                   .serial = guest.attachment.serial};
  if (guest.attachment.queues != 0) disk.queues = guest.attachment.queues;
  guest.device = std::make_unique<vhost::Device>(std::move(disk), link, guest, pool_);
  guest.session = std::make_unique<vhost::Session>(*guest.device, link);
  fx.log.push_back({LogLine::Level::info, "a guest connected to " + sockets_.path_of(name)});
  follow_state(now, guest);
  return true;
}

std::span<std::byte> VhostFront::receive_buffer(StreamId stream) {
  const Guest& guest = guests_.at(stream);
  return guest.session ? guest.session->receive_buffer() : std::span<std::byte>();
}

bool VhostFront::on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) {
  Guest& guest = guests_.at(stream);
  if (guest.session) settle(now, guest, fx, guest.session->on_received(bytes));
  return true;
}

void VhostFront::settle(Time now, Guest& guest, StreamEffects& fx, vhost::Result<> result) {
  if (result && guest.session->waits()) {
    result = guest.session->resume();
    if (!guest.session->waits()) fx.resume.push_back(guest.stream);
  }
  repay_credit(now, guest);
  if (guest.link.memory_lost()) result = std::unexpected("its shared memory was truncated or ran out of pages");
  if (!result) guest.report("the connection was closed: " + result.error());
  if (!guest.problem.empty()) report(now, guest, fx);
  if (!result || (stopping_ && guest.device->idle())) return close(guest, fx);
  wake(guest);
}

void VhostFront::repay_credit(Time now, Guest& guest) {
  if (guest.device->stopping() || (guest.rests_until == 0 && guest.on_credit.requests == 0)) return;
  const cluster::Vdi* vdi = host_.state().disk(guest.vid, guest.known_as);
  const cluster::IoLimits limits = vdi ? cluster::io_limits_of(host_.state(), *vdi) : cluster::IoLimits{};
  guest.rests_until = std::max(guest.rests_until, now + cluster::time_for(limits, std::exchange(guest.on_credit, {})));
  if (guest.rests_until <= now || (limits.iops == 0 && limits.bandwidth == 0)) guest.rests_until = 0;
  guest.device->set_resting(guest.rests_until != 0);
}

VhostSockets::Socket* VhostFront::socket_of(const Guest& guest) {
  VhostSockets::Socket* socket = sockets_.find(guest.attachment.socket);
  return socket && socket->guest == guest.stream ? socket : nullptr;
}

void VhostFront::report(Time now, Guest& guest, StreamEffects& fx) {
  std::string problem = std::exchange(guest.problem, {});
  if (auto* socket = socket_of(guest)) sockets_.report(now, *socket, std::move(problem), fx);
}

// From here on guest memory is not touched, so the requests in flight stay recorded for their replay.
void VhostFront::tear_down(Guest& guest) {
  guest.stage = Guest::Stage::closing;
  guest.session.reset();
  guest.device.reset();
  std::erase(awake_, &guest);
  if (guest.submitted > 0) host_.abandon(*this, guest.stream);
  locks_.on_closed(guest.stream, true);  // the attachment, if it still exists, keeps the lock
}

void VhostFront::close(Guest& guest, StreamEffects& fx) {
  tear_down(guest);
  fx.close.push_back(guest.stream);
}

void VhostFront::on_closed(Time now, StreamId stream, StreamEffects& fx) {
  Guest& guest = guests_.at(stream);
  if (guest.session) {
    if (guest.session->lacks_memory()) guest.report(std::string(vhost::unshared_memory_advice));
    if (!guest.problem.empty()) report(now, guest, fx);
    tear_down(guest);
  }
  fx.log.push_back({LogLine::Level::info, "a guest disconnected from " + sockets_.path_of(guest.attachment.socket)});
  if (auto* socket = socket_of(guest)) socket->guest = 0;
  guest.stage = Guest::Stage::closed;
  if (guest.submitted == 0) guests_.erase(stream);
}

void VhostFront::on_removed(StreamEffects& fx) {
  for (auto& [stream, guest] : guests_)
    if (guest.stage == Guest::Stage::attached) close(guest, fx);
}

void VhostFront::stop(Time now, StreamEffects& fx) {
  stopping_ = true;
  sockets_.remove_all();
  for (auto& [stream, guest] : guests_) {
    if (!guest.device) continue;
    guest.device->set_running(false);
    settle(now, guest, fx);
  }
}

// --- The cluster state

void VhostFront::tick(Time now, StreamEffects& fx) {
  if (stopping_) return;
  if (!first_tick_) first_tick_ = now;
  const bool changed = !sockets_.is_current(host_.state());
  if (changed && !caught_up_) caught_up_ = host_.knows_disks(*first_tick_);
  if (!caught_up_) return;
  const bool retries = now >= retry_at_;
  if (retries) retry_at_ = now + seconds(1);
  if (changed) sockets_.follow(host_);
  if (changed || retries) sockets_.listen(now, fx);
  for (auto& [stream, guest] : guests_) {
    if (!guest.device) continue;
    follow_state(now, guest);
    if (retries) guest.device->retry();
    if (retries && timeout_ > 0) time_out(guest);
    settle(now, guest, fx);
  }
  sleep();  // a busy driver never does, and would poll idle guests forever
}

void VhostFront::time_out(Guest& guest) {
  if (!guest.device->time_out(timeout_ / seconds(1))) return;
  ++guest.timeouts;
  guest.report("requests failed: the cluster did not serve them within --vhost-timeout");
  host_.abandon(*this, guest.stream);
}

void VhostFront::follow_state(Time now, Guest& guest) {
  if (guest.stage == Guest::Stage::revoked) return;
  const cluster::Vdi* vdi = host_.state().disk(guest.vid, guest.known_as);
  if (!vdi || !socket_of(guest)) return revoke(guest, "the VDI was detached, deleted or rolled back");
  // A queue stops only when it has drained, so no more is taken from it than the VDI's limits allow in 250 ms.
  const cluster::IoLimits limits = cluster::io_limits_of(host_.state(), *vdi);
  const auto ahead = [](std::uint64_t rate) { return rate == 0 ? UINT64_MAX : rate / 4 + 1; };
  guest.device->set_request_limit(ahead(limits.iops));
  guest.device->set_memory_limit(std::min(ahead(limits.bandwidth), memory_ / std::max<std::size_t>(guests_.size(), 8)));
  guest.device->set_size(vdi->size);
  guest.session->announce_size();
  if (guest.stage == Guest::Stage::attaching) attach(now, guest, *vdi);
}

void VhostFront::attach(Time now, Guest& guest, const cluster::Vdi& vdi) {
  // Otherwise a front end could pile up requests by reconnecting.
  const auto left_requests = [&](const auto& other) {
    return other.second.attachment.id == guest.attachment.id && other.second.submitted > 0;
  };
  if (!host_.knows_disks(guest.since) || std::ranges::any_of(guests_, left_requests)) return;
  if (!guest.attachment.holder.empty()) {
    const auto* registration = host_.state().holders_of(vdi).registration(guest.attachment.holder);
    if (registration && registration->id > guest.attachment.id)
      return revoke(guest, "its holder was unregistered; detach the VDI and attach it again");
    const Locks::Verdict verdict = locks_.acquire(now, guest.stream, vdi, {{}, true, guest.attachment.holder});
    if (verdict.kind == Locks::Verdict::Kind::pending) return;
    if (verdict.kind != Locks::Verdict::Kind::granted) return revoke(guest, verdict.why);
    guest.lock = verdict.lock;
  }
  guest.stage = Guest::Stage::attached;
  guest.device->set_running(true);
}

void VhostFront::revoke(Guest& guest, const std::string& why) {
  guest.stage = Guest::Stage::revoked;
  guest.report("the guest's requests fail: " + why);
  guest.device->reject_requests();
  guest.device->set_running(true);
  host_.abandon(*this, guest.stream);
  locks_.on_closed(guest.stream, true);
}

void VhostFront::list_users(Time now, std::vector<client::DiskUser>& users) const {
  for (const auto& [stream, guest] : guests_) {
    const cluster::Vdi* vdi = host_.state().disk(guest.vid, guest.known_as);
    if (vdi && guest.stage <= Guest::Stage::attached)
      users.push_back({stream, vdi->full_name(), "", guest.lock != 0, (now - std::min(now, guest.since)) / seconds(1)});
  }
}

void VhostFront::list_used_vdis(std::vector<Vid>& vids) const {
  for (const auto& [stream, guest] : guests_) {
    if (guest.stage != Guest::Stage::attached || !guest.has_submitted || !guest.device->started()) continue;
    if (const cluster::Vdi* vdi = host_.state().disk(guest.vid, guest.known_as)) vids.push_back(vdi->vid);
  }
}

// --- Requests

void VhostFront::Guest::submit(std::uint32_t id, IoRequest&& io) {
  io.vid = vid;
  io.created_index = known_as;
  io.lock = lock;
  io.on_credit = device->stopping() && rests_until == 0 && qos::is_metered(io);
  if (io.on_credit) on_credit = {on_credit.requests + 1, on_credit.bytes + qos::bytes_moved(io)};
  ++submitted;
  has_submitted = true;
  const Ticket ticket{&front, stream, id, io.kind, io.offset, static_cast<std::uint32_t>(io.length), timeouts};
  front.host_.submit(ticket, std::move(io));
}

void VhostFront::on_io(Time now, Ticket ticket, IoDone&& done, StreamEffects& fx) {
  Guest& guest = guests_.at(ticket.stream);
  --guest.submitted;
  if (guest.device) {
    if (ticket.part == guest.timeouts)
      guest.device->on_done(static_cast<std::uint32_t>(ticket.id), done.status, done.payload);
    settle(now, guest, fx);
  } else if (guest.stage == Guest::Stage::closed && guest.submitted == 0) {
    guests_.erase(ticket.stream);
  }
}

void VhostFront::wake(Guest& guest) {
  if (!std::exchange(guest.awake, true)) awake_.push_back(&guest);
}

void VhostFront::on_kick(StreamId stream, std::uint32_t queue) {
  const auto at = guests_.find(stream);
  if (at == guests_.end() || !at->second.device) return;
  at->second.device->on_kick(queue);
  wake(at->second);
}

bool VhostFront::has_work() const {
  return std::ranges::any_of(awake_, [](const Guest* guest) { return guest->device->has_work(); });
}

void VhostFront::poll(Time now, StreamEffects& fx) {
  for (std::size_t i = awake_.size(); i-- > 0;) {  // backwards: a guest that fails leaves the list
    awake_[i]->device->poll();
    settle(now, *awake_[i], fx);
  }
}

bool VhostFront::sleep() {
  std::erase_if(awake_, [](Guest* guest) {
    guest->awake = !guest->device->sleep();
    return !guest->awake;
  });
  return awake_.empty();
}

void VhostFront::check_invariants() const {
  for (const auto& [stream, guest] : guests_) {
    SD_ASSERT(guest.stage != Guest::Stage::attaching || guest.submitted == 0, "no request starts without the lock");
    SD_ASSERT(guest.stage != Guest::Stage::closed || guest.submitted > 0, "a closed guest is forgotten");
    if (guest.device) guest.device->check_invariants();
  }
}

}  // namespace sd::front
