// What keeps an NBD connection's writes from being lost: waiting for free space and absent replicas, resuming an
// earlier connection, and a flush at a clean disconnect.
#include "core/base/sim_bug.hpp"
#include "core/front/nbd_front.hpp"

namespace sd::front {

namespace {
constexpr Time space_retry_interval = seconds(1);
constexpr Time space_warning_interval = seconds(60);
constexpr Time final_flush_timeout = seconds(15);  // some clients wait for the close
}  // namespace

std::uint64_t NbdFront::position_of(const Connection& connection, const cluster::Vdi& vdi) const {
  const nbd::Agreement& agreed = connection.session.agreement();
  const std::uint64_t here = host_.write_position(vdi.known_as);
  if (!agreed.resumes || SD_BUG(reconnect_forgets_writes)) return here;
  return std::min(here, agreed.position != 0 ? agreed.position : cluster::write_position_of_holder(host_.state(), vdi));
}

// A flush also covers the writes of the client's other connections.
static void set_waits(const nbd::Session& session, bool has_written, IoRequest& io) {
  io.waits = !session.agreement().keepalives;
  if (has_written || io.kind == IoRequest::Kind::flush) io.writes_since = session.export_info().position;
}

void NbdFront::start(Connection& connection, Ticket ticket, IoRequest&& io) {
  connection.has_written = connection.has_written || io.is_change();
  set_waits(connection.session, connection.has_written, io);
  if (connection.session.waits_for_space() && !SD_BUG(mapped_write_fails_when_full))
    connection.retries.on_submitted(ticket, io);
  if (io.kind == IoRequest::Kind::flush) connection.unflushed = false;
  ++connection.submitted;
  host_.submit(ticket, std::move(io));
}

void NbdFront::start_query(Connection& connection, const Ticket& ticket, IoRequest&& io) {
  set_waits(connection.session, connection.has_written, io);
  ++connection.submitted;
  host_.submit(ticket, std::move(io));
}

// Requests may wait for hours for absent replicas. Those of such VDIs stay unread once half of the memory is in use.
bool NbdFront::would_starve_others(const Connection& connection, std::size_t bytes) {
  const bool is_small = connection.session.in_flight() == 0 && bytes <= client::MemoryBudget::small;
  if (is_small || budget_.held() + bytes <= budget_.size() / 2 || budget_.held() == 0) return false;
  const cluster::Vdi* vdi = disk_of_export(connection.session.export_info().export_id);
  if (!vdi || !host_.may_stall(*vdi) || SD_BUG(waiting_takes_all_memory)) return false;
  held_back_.insert(connection.stream);
  return true;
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
  for (const StreamId stream : std::exchange(held_back_, {})) served_.push_back(stream);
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
