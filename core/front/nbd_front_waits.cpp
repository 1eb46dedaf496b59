// What keeps an NBD connection's writes from being lost: waiting for free space, and a flush at a clean disconnect.
#include "core/base/sim_bug.hpp"
#include "core/front/nbd_front.hpp"

namespace sd::front {

namespace {
constexpr Time space_retry_interval = seconds(1);
constexpr Time space_warning_interval = seconds(60);
constexpr Time final_flush_timeout = seconds(15);  // some clients wait for the close
}  // namespace

void NbdFront::start(Connection& connection, Ticket ticket, IoRequest&& io) {
  if (connection.session.waits_for_space() && !SD_BUG(mapped_write_fails_when_full))
    connection.retries.on_submitted(ticket, io);
  if (io.kind == IoRequest::Kind::flush) connection.unflushed = false;
  ++connection.submitted;
  host_.submit(ticket, std::move(io));
}

// Some clients never flush, such as Proxmox when it saves a guest's RAM. The connection keeps its lock meanwhile.
void NbdFront::end_session(Time now, Connection& connection, StreamEffects& fx) {
  const bool flushes = connection.unflushed && connection.session.client_disconnected() && !connection.closing;
  const cluster::Vdi* vdi = flushes ? disk_of_export(connection.session.export_info().export_id) : nullptr;
  if (!vdi || SD_BUG(disconnect_without_flush)) return close(connection, fx);
  IoRequest io;
  io.kind = IoRequest::Kind::flush;
  io.vid = vdi->vid;
  io.created_index = vdi->known_as;
  io.lock = connection.lock;
  connection.final_flush_until = now + final_flush_timeout;
  with_waits_.insert(connection.stream);
  start(connection, {this, connection.stream, final_flush_id, IoRequest::Kind::flush}, std::move(io));
}

void NbdFront::check_waits(Time now, StreamEffects& fx) {
  if (now < check_waits_at_) return;
  check_waits_at_ = now + space_retry_interval;
  for (const StreamId stream : std::exchange(with_waits_, {})) {
    const auto found = connections_.find(stream);
    if (found == connections_.end()) continue;
    Connection& connection = found->second;
    if (now >= connection.final_flush_until)
      close(connection, fx);
    else if (connection.final_flush_until != never)
      with_waits_.insert(stream);
    if (connection.closing || !connection.retries.any_waits()) continue;
    if (now >= warn_of_space_at_) {
      warn_of_space_at_ = now + space_warning_interval;
      fx.log.push_back({LogLine::Level::warning,
                        "writes of a mapped device wait because the cluster is full; free some space or add a drive"});
    }
    // The wait must not block a disconnect, the node's stop or other clients. The kernel resends what has no reply.
    if (connection.hung_up || connection.session.disconnecting() || budget_.short_of_room())
      close(connection, fx);
    else
      connection.submitted += connection.retries.retry(host_);
  }
  serve(now, fx);
}

}  // namespace sd::front
