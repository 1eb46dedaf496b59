#include "core/front/nbd_front.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/io_limits_rates.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/cluster/sources.hpp"
#include "core/cluster/vdi_name.hpp"
#include "core/volume/object_map.hpp"

namespace sd::front {

namespace {

constexpr std::uint32_t zero_piece = limits::object_size;
static_assert(zero_piece <= nbd::zeroing_window);
constexpr std::uint32_t trim_piece = 1u << 30;  // one at a time
constexpr std::size_t names_at_once = 200;      // each up to 255 bytes: about as much as a session has waiting
constexpr Time look_interval = seconds(1);      // at those that keep memory from others
constexpr Time export_patience = seconds(15);   // a client that connects while the cluster cannot serve waits so long
// ... and so long for whoever holds the disk: longer than it takes to remove a node that died, and with it the leader
constexpr Time lock_patience = seconds(10);
constexpr Time lock_round_trip = milliseconds(500);  // left for taking a lock that was waited for

// The number alone could come to mean another disk, once this one is deleted.
std::uint64_t export_id(const cluster::Vdi& vdi) { return vdi.known_as << 24 | vdi.vid; }

constexpr std::size_t objects_in_detail = 32;  // in one reply; the client asks again for more
constexpr std::uint32_t nothing_there = nbd::state_hole | nbd::state_zero;

// One extent for each object of the range. `flags_of` takes its number within the range.
template <typename F>
std::vector<nbd::Extent> extents(const Ticket& ticket, F&& flags_of) {
  std::vector<nbd::Extent> extents;
  const std::uint64_t first = ticket.offset / limits::object_size;
  const std::uint64_t end = ticket.offset + ticket.length;
  for (std::uint64_t at = ticket.offset; at < end;) {
    const std::uint64_t object = at / limits::object_size;
    const std::uint64_t until = std::min(end, (object + 1) * limits::object_size);
    extents.push_back({static_cast<std::uint32_t>(until - at), flags_of(object - first)});
    at = until;
  }
  return extents;
}

bool is_set(const Payload& bits, std::uint64_t bit) {
  return !bits.empty() && (bits.front().data()[bit / 8] & (std::byte{1} << (bit % 8))) != std::byte{0};
}

std::uint64_t objects_of(std::uint64_t offset, std::uint32_t length) {
  return (offset + length - 1) / limits::object_size - offset / limits::object_size + 1;
}

// As qemu:allocation-depth counts. A source that is no ancestor any more has left its data to the disk.
std::map<Vid, std::uint32_t> depths_of(const cluster::State& state, const cluster::Vdi& disk,
                                       std::span<const Vid> sources) {
  std::map<Vid, std::uint32_t> depths;
  for (const Vid source : sources) depths[source] = source == 0 ? 0 : 1;
  std::uint32_t depth = 1;
  for (const cluster::Vdi* each = &disk; each && each->parent != 0; each = state.find(each->parent)) {
    ++depth;
    if (const auto at = depths.find(each->parent); at != depths.end()) at->second = depth;
  }
  return depths;
}

}  // namespace

// --- Memory

// Requests that would only wait for the VDI's I/O limit stay unread, so that they take no memory from other VDIs.
bool NbdFront::has_backlog(const Connection& connection, std::size_t bytes) const {
  constexpr Time max_wait = milliseconds(250);
  constexpr std::size_t max_bytes = 16u << 20;
  const nbd::Session& session = connection.session;
  const auto& limits = host_.state().io_limits;
  const auto found = limits.find(session.export_info().identity);
  if (found == limits.end() || session.in_flight() == 0) return false;
  const cluster::IoWork work{session.in_flight() + 1, session.in_flight_bytes() + bytes};
  return work.bytes > max_bytes || cluster::time_for(found->second, work) > max_wait;
}

bool NbdFront::take(Connection& connection, std::size_t bytes) {
  if (connection.granted > 0) {
    SD_ASSERT(connection.granted == bytes, "a session asks again for the request that waits");
    connection.granted = 0;
    return true;
  }
  if (budget_.waits(connection.stream) || has_backlog(connection, bytes) || would_starve_others(connection, bytes))
    return false;
  budget_.want(connection.stream, bytes);
  while (const auto next = budget_.next()) {
    if (next->stream == connection.stream) return true;
    connections_.at(next->stream).granted = next->bytes;
    served_.push_back(next->stream);
  }
  return false;
}

void NbdFront::account(const Connection& connection) {
  budget_.hold(connection.stream, connection.session.held() + connection.granted);
}

// Whoever goes on may give back memory at once, and more have their turn.
void NbdFront::serve(Time now, StreamEffects& fx) {
  if (std::exchange(serving_, true)) return;
  for (;;) {
    while (const auto next = budget_.next()) {
      connections_.at(next->stream).granted = next->bytes;
      served_.push_back(next->stream);
    }
    if (served_.empty()) break;
    for (const StreamId stream : std::exchange(served_, {})) {
      const auto at = connections_.find(stream);
      if (at == connections_.end()) continue;
      nbd::Effects nfx;
      at->second.session.resume(nfx);
      carry_out(now, stream, at->second, nfx, fx);
    }
  }
  serving_ = false;
}

// Waiting for an I/O limit is no timeout, neither here nor at a client that takes keepalives.
void NbdFront::note_throttled(Time now, StreamEffects& fx) {
  for (auto& [stream, connection] : connections_) {
    nbd::Session& session = connection.session;
    if (session.in_flight() == 0 || !host_.is_throttled(session.export_info().identity)) continue;
    const bool new_second = std::exchange(connection.throttled_at, now) / seconds(1) != now / seconds(1);
    if (new_second && session.send_keepalive()) fx.output.push_back(stream);
  }
}

void NbdFront::give_up_requests(Time now, StreamEffects& fx) {
  for (auto& [stream, connection] : connections_) {
    auto& waiting = connection.waiting;
    while (!waiting.empty() && !connection.session.is_in_flight(waiting.front().second)) waiting.pop_front();
    if (waiting.empty()) continue;
    if (now < std::max(waiting.front().first, connection.throttled_at) + patience_) continue;
    fx.log.push_back({LogLine::Level::warning,
                      "requests of an NBD client failed: the cluster did not serve them within --nbd-timeout"});
    host_.abandon(*this, stream);
    connection.retries = {};
    connection.zeroings.clear();
    connection.comparisons.clear();
    connection.allocations.clear();
    nbd::Effects nfx;
    for (const auto& [since, id] : std::exchange(waiting, {}))
      if (connection.session.is_in_flight(id)) connection.session.reply(id, Status::unavailable, nfx);
    carry_out(now, stream, connection, nfx, fx);
  }
  serve(now, fx);
}

void NbdFront::close_idlers(Time now, StreamEffects& fx) {
  const bool fresh = !std::exchange(watching_, budget_.short_of_room());
  if (!watching_) return;
  const Time passed = fresh ? 0 : now - last_look_;
  if (!fresh && passed < look_interval) return;
  last_look_ = now;
  for (auto& [stream, connection] : connections_) {
    account(connection);
    const std::uint64_t moved = connection.session.moved();
    if (fresh || !connection.session.awaits_client()) {
      connection.patience.begin(moved);
    } else if (connection.patience.ends(moved, passed) && !connection.closing) {
      fx.log.push_back({LogLine::Level::warning,
                        "closed an NBD connection that was stalled while holding memory needed by other clients"});
      close(connection, fx);
    }
  }
  serve(now, fx);
}

void NbdFront::close(Connection& connection, StreamEffects& fx) {
  if (std::exchange(connection.closing, true)) return;
  nbd::Effects ignored;
  connection.session.close({}, ignored);
  if (connection.submitted > 0) host_.abandon(*this, connection.stream);
  connection.waiting.clear();
  budget_.withdraw(connection.stream);
  connection.granted = 0;
  fx.close.push_back(connection.stream);
}

void NbdFront::check_invariants() const {
  budget_.check_invariants();
  for (const auto& [stream, connection] : connections_) {
    // Sent bytes are noticed late.
    SD_ASSERT(budget_.held(stream) >= connection.session.held() + connection.granted,
              "what every session holds is counted");
    SD_ASSERT(!connection.closing || !budget_.waits(stream), "whoever is closed waits for nothing");
  }
}

// --- Streams

void NbdFront::open(StreamId stream, StreamEffects& fx) {
  budget_.open(stream);
  account(connections_.try_emplace(stream, *this, stream).first->second);
  fx.output.push_back(stream);  // the greeting
}

nbd::SessionOptions NbdFront::session_options() const {
  nbd::SessionOptions options = options_;
  options.offers_tls = options.offers_tls || host_.state().secure;
  options.demands_tls = options.offers_tls && !takes_plain();
  return options;
}

void NbdFront::on_secured(Time now, StreamId stream, const access::Principal& who, StreamEffects& fx) {
  Connection& connection = connections_.at(stream);
  connection.who = who;
  if (!connection.session.awaits_tls()) return connection.session.admit_without_tls();
  nbd::Effects nfx;
  connection.session.on_tls(nfx);
  carry_out(now, stream, connection, nfx, fx);
}

std::span<std::byte> NbdFront::receive_buffer(StreamId stream) {
  Connection& connection = connections_.at(stream);
  if (connection.closing || connection.hung_up) return {};
  const auto buffer = connection.session.receive_buffer();
  connection.stalled = buffer.empty();
  return buffer;
}

bool NbdFront::on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) {
  Connection& connection = connections_.at(stream);
  if (connection.closing) return true;
  scratch_.clear();
  account(connection);  // what was sent meanwhile
  connection.session.on_received(bytes, scratch_);
  carry_out(now, stream, connection, scratch_, fx);
  serve(now, fx);
  return true;
}

OutQueue* NbdFront::output(StreamId stream) { return &connections_.at(stream).session.output(); }

void NbdFront::on_drained(Time now, StreamId stream, StreamEffects& fx) {
  Connection& connection = connections_.at(stream);
  scratch_.clear();
  account(connection);
  connection.session.on_sent(0, scratch_);
  carry_out(now, stream, connection, scratch_, fx);
  serve(now, fx);
}

// Whoever has a key is named in the audit; others are known by where they come from.
void NbdFront::tell(const Connection& connection, const std::string& what, StreamEffects& fx) const {
  if (connection.who.role != access::Role::unknown)
    fx.log.push_back({LogLine::Level::audit, access::to_string(connection.who) + ": " + what});
  else
    fx.log.push_back({LogLine::Level::info, "an NBD client at " + host_.origin_of(connection.stream) + ": " + what});
}

void NbdFront::on_closed(Time now, StreamId stream, StreamEffects& fx) {
  const Connection& connection = connections_.at(stream);
  if (connection.attached) tell(connection, "detach VDI '" + connection.session.export_info().name + "'", fx);
  std::size_t left_behind = 0;
  if (connection.submitted > 0) {
    left_behind = connection.session.in_flight_bytes();
    orphans_[stream] = {connection.submitted, left_behind};
    host_.abandon(*this, stream);
  }
  budget_.close(stream, left_behind);
  locks_.on_closed(stream, connection.session.client_disconnected());
  connections_.erase(stream);
  serve(now, fx);
}

void NbdFront::on_hung_up(Time now, StreamId stream, std::vector<std::byte> rest, StreamEffects& fx) {
  Connection& connection = connections_.at(stream);
  if (connection.closing) return;
  connection.hung_up = true;
  connection.stalled = false;
  if (connection.session.disconnects_within(rest) || SD_BUG(write_after_hang_up)) {
    connection.rest = std::move(rest);
    nbd::Effects nfx;
    carry_out(now, stream, connection, nfx, fx);
  } else {
    close(connection, fx);
  }
  serve(now, fx);
}

void NbdFront::receive_rest(Connection& connection, nbd::Effects& nfx) {
  while (connection.rest_taken < connection.rest.size()) {
    const std::span<std::byte> buffer = connection.session.receive_buffer();
    const std::size_t n = std::min(buffer.size(), connection.rest.size() - connection.rest_taken);
    if (n == 0) return;
    std::copy_n(connection.rest.data() + connection.rest_taken, n, buffer.data());
    connection.rest_taken += n;
    connection.session.on_received(n, nfx);
  }
}

// A client with an unnamed lock has lost it with the removal. It stays connected and gets EPERM: after a reconnect it
// could take the lock again and resend its old writes.
void NbdFront::on_removed(Time now, StreamEffects& fx) {
  std::size_t closed = 0;
  for (auto& [stream, connection] : connections_) {
    if (!connection.attached || connection.closing || connection.unnamed_lock) continue;
    close(connection, fx);
    ++closed;
  }
  if (closed > 0)
    fx.log.push_back({LogLine::Level::info,
                      "this node was removed from the cluster; NBD connections closed: " + std::to_string(closed)});
  serve(now, fx);
}

Introduction NbdFront::introduction(StreamId stream) const {
  const Connection& connection = connections_.at(stream);
  // Who has asked which disks there are may look at each of them first, on other connections (nbdinfo --list). Whoever
  // only wants to keep the place could as well choose one.
  if (connection.attached || connection.session.in_transmission() || !connection.listed.empty())
    return Introduction::done;
  return connection.wanted_deadline != 0 ? Introduction::under_way : Introduction::awaited;
}

void NbdFront::stop(Time now, StreamEffects& fx) {
  stopping_ = true;
  for (auto& [stream, connection] : connections_) {
    nbd::Effects nfx;
    connection.session.shutdown(nfx);
    carry_out(now, stream, connection, nfx, fx);
  }
}

void NbdFront::carry_out(Time now, StreamId stream, Connection& connection, nbd::Effects& nfx, StreamEffects& fx) {
  nbd::Session& session = connection.session;
  // Answers given on the spot may bring more requests; those stand in `more`.
  nbd::Effects more;
  for (;;) {
    auto requests = std::exchange(nfx.requests, {});
    const bool list = std::exchange(nfx.list_exports, false), goes_on = std::exchange(nfx.list_goes_on, false);
    auto wanted = std::exchange(nfx.open_export, {});
    const bool closes = nfx.close;
    if (std::exchange(nfx.start_tls, false)) fx.secure.push_back(stream);
    if (std::exchange(nfx.opened, {})) {
      connection.attached = true;
      tell(connection,
           "attach VDI '" + session.export_info().name + "'" + (session.export_info().read_only ? ", read-only" : ""),
           fx);
    }
    if (closes && nfx.misbehaved)
      fx.log.push_back({LogLine::Level::warning, "an NBD client at " + host_.origin_of(stream) +
                                                     " violated the protocol (" + nfx.close_reason +
                                                     "); its connection was closed"});
    else if (closes)
      fx.log.push_back({LogLine::Level::debug, "NBD connection closed: " + nfx.close_reason});
    for (auto& request : requests) {
      if (patience_ > 0) connection.waiting.emplace_back(now, request.id);
      submit(connection, std::move(request), more);
    }
    requests.clear();
    if (nfx.requests.empty()) nfx.requests.swap(requests);  // for its memory
    if (connection.waiting.size() > 4 * options_.max_in_flight_requests)
      std::erase_if(connection.waiting, [&](const auto& entry) { return !session.is_in_flight(entry.second); });
    if (list) {
      bool others = false;
      const auto names = exports(connection.who, goes_on ? connection.listed : std::string(), others);
      if (!names.empty()) connection.listed = names.back();
      session.on_export_list(names, more, others);
    }
    if (wanted) {
      connection.wanted = std::move(*wanted);
      connection.attaches = nfx.will_serve;
      connection.since = nfx.since;
      connection.locked_until = 0;
      connection.wanted_deadline = now + export_patience;
      resolving_.push_back(stream);
      resolve(now, stream, connection, fx);
    }
    if (closes) {
      end_session(now, connection, fx);
      break;
    }
    if (connection.hung_up) receive_rest(connection, more);
    if (more.requests.empty() && !more.list_exports && !more.open_export && !more.close) break;
    std::swap(nfx, more);
    more.clear();
  }
  account(connection);
  if (!session.output().empty() && (fx.output.empty() || fx.output.back() != stream)) fx.output.push_back(stream);
  if (connection.stalled && !connection.closing && session.may_receive()) {
    connection.stalled = false;
    fx.resume.push_back(stream);
  }
}

// --- Exports

std::vector<std::string> NbdFront::exports(const access::Principal& who, const std::string& after, bool& more) const {
  const cluster::State& state = host_.state();
  const auto& live = state.live_disks();
  std::vector<std::string> names;
  auto at = live.upper_bound(after);
  for (; at != live.end() && names.size() < names_at_once; ++at)
    if (!cluster::is_reserved_name(at->first) && use_of(who, *state.find(at->second)) != access::Use::none)
      names.push_back(at->first);
  more = at != live.end();
  return names;
}

const cluster::Vdi* NbdFront::disk_of_export(std::uint64_t export_id) const {
  const cluster::Vdi* vdi = host_.state().disk(static_cast<Vid>(export_id & max_vid), export_id >> 24);
  return vdi && (!vdi->hidden || SD_BUG(read_deleted_snapshot)) ? vdi : nullptr;
}

// Whoever has lost a disk by a change of its list loses the connection, and learns why when it connects again.
void NbdFront::judge_anew(StreamEffects& fx) {
  const cluster::State& state = host_.state();
  if (std::exchange(judged_index_, state.access_index) == state.access_index) return;
  for (auto& [stream, connection] : connections_) {
    if (!connection.session.in_transmission() || connection.closing) continue;
    const nbd::ExportInfo& served = connection.session.export_info();
    const auto* vdi = disk_of_export(served.export_id);
    if (!vdi || use_of(connection.who, *vdi) >= (served.read_only ? access::Use::read : access::Use::write)) continue;
    fx.log.push_back({LogLine::Level::info, access::to_string(connection.who) +
                                                " no longer has the same access to VDI '" + served.name +
                                                "'; its connection was closed"});
    close(connection, fx);
  }
}

// The default export is the only disk there is.
const cluster::Vdi* NbdFront::disk_of(std::string_view name) const {
  const cluster::State& state = host_.state();
  if (!name.empty()) return state.find(name);
  const cluster::Vdi* only = nullptr;
  for (const auto& [each, vid] : state.live_disks()) {
    if (cluster::is_reserved_name(each)) continue;
    if (only) return nullptr;
    only = state.find(vid);
  }
  return only;
}

std::expected<nbd::ExportInfo, Status> NbdFront::find(const access::Principal& who, const ExportName& name) const {
  if (!host_.state().formatted) return std::unexpected(Status::not_formatted);
  const cluster::Vdi* vdi = disk_of(name.vdi);
  // A client does not learn which names there are.
  const bool restricted =
      who.role == access::Role::client || who.role == access::Role::mirror || who.role == access::Role::token;
  if (!vdi || is_staging(*vdi)) return std::unexpected(restricted ? Status::forbidden : Status::not_found);
  const access::Use use = use_of(who, *vdi);
  if (use == access::Use::none) return std::unexpected(Status::forbidden);
  nbd::ExportInfo info;
  info.name = vdi->full_name();
  info.read_only = use == access::Use::read || !vdi->takes_writes();
  info.multi_conn = info.read_only || !name.exclusive || !name.holder.empty();
  info.size = vdi->size;
  info.description = to_string(cluster::effective_redundancy(host_.state(), *vdi));
  info.export_id = export_id(*vdi);
  info.identity = vdi->known_as;
  return info;
}

// Answers a client that waits for its disk, if the cluster can tell by now.
void NbdFront::resolve(Time now, StreamId stream, Connection& connection, StreamEffects& fx) {
  if (connection.wanted_deadline == 0) return;
  connection.moves_for = 0;
  const bool known = host_.knows_disks(connection.wanted_deadline - export_patience);
  if (!known && now < connection.wanted_deadline) return;
  const auto name = parse_export_name(connection.wanted);
  std::string why(name ? "" : name.error());
  const auto attached = !name ? Status::not_found : known ? attach(now, connection, *name, why) : Status::unavailable;
  if (!attached) return;
  connection.wanted_deadline = 0;
  connection.attached_at = now;
  nbd::Effects nfx;
  if (attached == Status::ok)
    open_export(connection, *name, nfx);
  else
    connection.session.on_export(std::unexpected(*attached), nfx, why);
  if (connection.lock == 0) locks_.cancel(stream);
  carry_out(now, stream, connection, nfx, fx);
}

void NbdFront::open_export(Connection& connection, const ExportName& name, nbd::Effects& nfx) {
  auto info = find(connection.who, name);
  if (info && !info->read_only) info->position = position_of(connection, *disk_of(name.vdi));
  connection.has_written = connection.session.agreement().resumes;
  if (info && !connection.since.empty()) {
    const std::string snapshot = info->name.substr(0, info->name.find('@')) + "@" + connection.since;
    const cluster::Vdi* vdi = host_.state().find(std::string_view(snapshot));
    info->has_since = vdi != nullptr;
    if (vdi) connection.compared = {vdi->vid, vdi->known_as};
  }
  connection.session.on_export(info, nfx);
}

std::optional<Status> NbdFront::attach(Time now, Connection& connection, const ExportName& name, std::string& why) {
  using Kind = Locks::Verdict::Kind;
  const cluster::Vdi* vdi = disk_of(name.vdi);
  if (connection.attaches && !connection.session.closed() && find(connection.who, name) && !host_.is_here(*vdi)) {
    connection.moves_for = vdi->vid;
    return std::nullopt;
  }
  // Who may not write to it has no business to keep others from it; find() says what such a client gets.
  if (!connection.attaches || !vdi || use_of(connection.who, *vdi) < access::Use::write) return Status::ok;
  if (!vdi->is_disk()) return name.exclusive ? Status::read_only : Status::ok;  // a snapshot
  if (connection.session.closed()) return Status::shutting_down;
  Locks::Verdict verdict = locks_.acquire(now, connection.stream, *vdi, name);
  why = std::move(verdict.why);
  if (verdict.kind == Kind::granted) {
    connection.lock = verdict.lock;
    connection.unnamed_lock = name.exclusive && name.holder.empty();
    return Status::ok;
  }
  if (verdict.kind == Kind::pending)
    return now < connection.wanted_deadline ? std::nullopt : std::optional(Status::unavailable);
  if (connection.locked_until == 0) connection.locked_until = now + lock_patience;
  if (verdict.kind == Kind::refused || now >= connection.locked_until) return Status::locked;
  // It is known by now which disks there are; only the holder is waited for.
  connection.wanted_deadline = std::max(connection.wanted_deadline, now + lock_round_trip);
  return std::nullopt;
}

std::vector<NbdFront::Attachment> NbdFront::attachments() const {
  std::vector<Attachment> all;
  for (const auto& [stream, connection] : connections_) {
    if (!connection.session.in_transmission()) continue;
    if (const cluster::Vdi* vdi = disk_of_export(connection.session.export_info().export_id))
      all.push_back({stream, vdi->full_name(), connection.lock != 0, connection.attached_at});
  }
  return all;
}

void NbdFront::tick(Time now, StreamEffects& fx) {
  for (const StreamId stream : std::exchange(resolving_, {})) {
    const auto at = connections_.find(stream);
    if (at == connections_.end() || at->second.wanted_deadline == 0) continue;
    resolve(now, stream, at->second, fx);
    if (at->second.wanted_deadline != 0 && std::ranges::find(resolving_, stream) == resolving_.end())
      resolving_.push_back(stream);
  }
  judge_anew(fx);
  close_idlers(now, fx);
  check_waits(now, fx);
  if (!host_.state().io_limits.empty()) note_throttled(now, fx);
  if (patience_ > 0) give_up_requests(now, fx);
}

// --- Requests

void NbdFront::submit(Connection& connection, nbd::Request&& request, nbd::Effects& nfx) {
  nbd::Session& session = connection.session;
  if (request.command == nbd::Command::cache) {
    session.reply(request.id, Status::ok, nfx);
    return;
  }
  IoRequest io;
  io.vid = static_cast<Vid>(request.export_id & max_vid);
  io.created_index = request.export_id >> 24;
  if (!disk_of_export(request.export_id)) {
    session.reply(request.id, Status::not_found, nfx);
    return;
  }
  const auto length = static_cast<std::uint32_t>(request.length);  // longer ones are cut into pieces below
  if (request.changes || request.depths) {
    connection.comparisons[request.id].with_snapshot = request.changes;
    return ask_sources(connection, request.id, request.offset, length, *disk_of_export(request.export_id));
  }
  io.offset = request.offset;
  io.length = request.length;
  io.fua = request.fua;
  io.lock = connection.lock;
  switch (request.command) {
    case nbd::Command::read: io.kind = IoRequest::Kind::read; break;
    case nbd::Command::write:
      io.kind = IoRequest::Kind::write;
      io.payload.push_back(std::move(request.data));
      break;
    case nbd::Command::trim: io.kind = IoRequest::Kind::zero; break;
    case nbd::Command::write_zeroes:
      io.kind = IoRequest::Kind::zero;
      io.keep_allocated = request.no_hole;
      break;
    case nbd::Command::flush: io.kind = IoRequest::Kind::flush; break;
    case nbd::Command::block_status: {
      io.kind = IoRequest::Kind::map;
      io.offset = request.offset / limits::object_size * limits::object_size;
      io.length = objects_of(request.offset, length);
      break;
    }
    case nbd::Command::cache:
    case nbd::Command::disconnect: break;
  }
  if (request.length > (io.keep_allocated ? zero_piece : UINT32_MAX)) {
    connection.zeroings.emplace(request.id, Zeroing{std::move(io), request.length});
    return zero_on(connection, request.id);
  }
  const Ticket ticket{this, connection.stream, request.id, io.kind, request.offset, length};
  start(connection, ticket, std::move(io));
}

// --- What is allocated

void NbdFront::on_map(Connection& connection, const Ticket& ticket, const Payload& bits, nbd::Effects& nfx) {
  Connection::Allocation& allocation = connection.allocations[ticket.id];
  const std::uint64_t first = ticket.offset / limits::object_size, count = objects_of(ticket.offset, ticket.length);
  const cluster::Vdi* disk = disk_of_export(connection.session.export_info().export_id);
  for (std::uint64_t i = 0; i < count; ++i) {
    const bool data = is_set(bits, i);
    if (data && allocation.open == objects_in_detail) break;
    allocation.objects.emplace_back(data, Payload{});
    if (!data || !disk) continue;
    IoRequest io;
    io.kind = IoRequest::Kind::blocks;
    io.vid = disk->vid;
    io.created_index = disk->known_as;
    io.offset = (first + i) * limits::object_size;
    io.length = 1;
    io.lock = connection.lock;
    ++allocation.open;
    start_query(connection, {this, connection.stream, ticket.id, io.kind, ticket.offset, ticket.length, i},
                std::move(io));
  }
  if (allocation.open == 0) tell_allocation(connection, ticket, nfx);
}

// An object of which nothing is known counts as data.
void NbdFront::on_blocks(Connection& connection, const Ticket& ticket, IoDone&& done, nbd::Effects& nfx) {
  Connection::Allocation& allocation = connection.allocations.at(ticket.id);
  if (done.status == Status::ok) allocation.objects.at(ticket.part).second = std::move(done.payload);
  if (--allocation.open == 0) tell_allocation(connection, ticket, nfx);
}

void NbdFront::tell_allocation(Connection& connection, const Ticket& ticket, nbd::Effects& nfx) {
  const auto allocation = connection.allocations.extract(ticket.id);
  const std::uint64_t end = ticket.offset + ticket.length;
  std::vector<nbd::Extent> extents;
  std::uint64_t at = ticket.offset;
  for (const auto& [data, blocks] : allocation.mapped().objects) {
    const std::uint64_t until = std::min(end, (at / limits::object_size + 1) * limits::object_size);
    const std::uint64_t unit = blocks.empty() ? limits::object_size : limits::block_size;
    while (at < until) {
      const std::uint64_t next = std::min(until, (at / unit + 1) * unit);
      const bool used = data && (blocks.empty() || is_set(blocks, at % limits::object_size / limits::block_size));
      extents.push_back({static_cast<std::uint32_t>(next - at), used ? 0 : nothing_there});
      at = next;
    }
  }
  connection.session.reply_extents(ticket.id, extents, nfx);
}

// --- What has changed

void NbdFront::ask_sources(Connection& connection, std::uint64_t id, std::uint64_t offset, std::uint32_t length,
                           const cluster::Vdi& disk) {
  IoRequest io;
  io.kind = IoRequest::Kind::owners;
  io.vid = disk.vid;
  io.created_index = disk.known_as;
  io.offset = offset / limits::object_size * limits::object_size;
  io.length = std::min(objects_of(offset, length), disk.objects() - offset / limits::object_size);
  start_query(connection, {this, connection.stream, id, io.kind, offset, length, disk.vid}, std::move(io));
}

void NbdFront::on_sources(Connection& connection, const Ticket& ticket, const IoDone& done, nbd::Effects& nfx) {
  Connection::Comparison& comparison = connection.comparisons.at(ticket.id);
  std::vector<Vid>& now = comparison.sources;
  const cluster::State& state = host_.state();
  const std::uint64_t first = ticket.offset / limits::object_size;
  const cluster::Vdi* disk = disk_of_export(connection.session.export_info().export_id);
  const cluster::Vdi* snapshot = state.disk(connection.compared.vid, connection.compared.created_index);
  if (done.status != Status::ok || !disk || (comparison.with_snapshot && !snapshot)) {
    connection.comparisons.erase(ticket.id);
    connection.session.reply(ticket.id, done.status == Status::ok ? Status::not_found : done.status, nfx);
    return;
  }
  const bool of_disk = now.empty();
  const cluster::Vdi& asked = of_disk ? *disk : *snapshot;
  // A snapshot or a conversion replaced the entry while the request was in flight: the reply may be of either one.
  if (asked.vid != ticket.part && first < asked.objects())
    return ask_sources(connection, ticket.id, ticket.offset, ticket.length, asked);
  std::vector<Vid> sources = ObjectMap::decode_owners(done.payload), before;
  cluster::correct_sources(state, asked.vid, first, sources);
  if (of_disk) {
    now = std::move(sources);
    if (comparison.with_snapshot && first < snapshot->objects())
      return ask_sources(connection, ticket.id, ticket.offset, ticket.length, *snapshot);
  } else {
    before = std::move(sources);
  }
  // Behind the end there is nothing. The disk may have shrunk since the client was told its size.
  now.resize(objects_of(ticket.offset, ticket.length));
  before.resize(now.size());
  const auto data = extents(ticket, [&](std::uint64_t i) { return now[i] != 0 ? 0 : nothing_there; });
  const std::uint64_t compared_size = snapshot ? std::min(snapshot->size, disk->size) : 0;
  // The client's copy of a snapshot that a loss has changed may differ anywhere.
  const bool is_revised = snapshot && cluster::is_revised(state, *snapshot);
  const auto changes = extents(ticket, [&](std::uint64_t i) {
    return !is_revised && cluster::same_view({now[i], disk->size}, {before[i], compared_size}, first + i)
               ? 0
               : nbd::state_changed;
  });
  const auto depth_of = depths_of(state, *disk, now);
  const auto depths = extents(ticket, [&](std::uint64_t i) { return depth_of.at(now[i]); });
  connection.comparisons.erase(ticket.id);
  connection.session.reply_extents(ticket.id, data, nfx, changes, depths);
}

// --- Zeroing

// Pieces end at the borders of objects.
void NbdFront::zero_on(Connection& connection, std::uint64_t id) {
  Zeroing& zeroing = connection.zeroings.at(id);
  const std::uint32_t most = zeroing.rest.keep_allocated ? zero_piece : trim_piece;
  while (zeroing.rest_length > 0 && zeroing.status == Status::ok) {
    const auto length =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(zeroing.rest_length, most - zeroing.rest.offset % most));
    if (zeroing.in_flight + length > std::max(most, nbd::zeroing_window)) return;
    IoRequest piece = zeroing.rest;
    piece.length = length;
    const Ticket ticket{this, connection.stream, id, piece.kind, piece.offset, length};
    zeroing.rest.continues = true;
    zeroing.rest.offset += length;
    zeroing.rest_length -= length;
    zeroing.in_flight += length;
    start(connection, ticket, std::move(piece));
  }
}

void NbdFront::on_zeroed(Connection& connection, std::uint64_t id, Status status, nbd::Effects& nfx) {
  Zeroing& zeroing = connection.zeroings.at(id);
  if (zeroing.status == Status::ok) zeroing.status = status;
  zero_on(connection, id);
  if (zeroing.in_flight > 0) return;
  const Status result = zeroing.status;
  connection.zeroings.erase(id);
  connection.session.reply(id, result, nfx);
}

void NbdFront::on_io(Time now, Ticket ticket, IoDone&& done, StreamEffects& fx) {
  const auto at = connections_.find(ticket.stream);
  if (at == connections_.end()) return on_orphan(now, ticket.stream, std::move(done), fx);
  --at->second.submitted;
  nbd::Session& session = at->second.session;
  nbd::Effects nfx;
  if (ticket.id == final_flush_id) return close(at->second, fx);
  if (at->second.closing || !session.is_in_flight(ticket.id)) return;  // it was given up
  if (at->second.retries.on_done(ticket, done.status)) {
    with_waits_.insert(ticket.stream);
    return;
  }
  if (SD_BUG(lose_reply) && ticket.kind == IoRequest::Kind::write && now / 997 % 50 == 0) return;
  if (ticket.kind == IoRequest::Kind::write || ticket.kind == IoRequest::Kind::zero) at->second.unflushed = true;
  if (const auto zeroing = at->second.zeroings.find(ticket.id); zeroing != at->second.zeroings.end()) {
    zeroing->second.in_flight -= ticket.length;
    on_zeroed(at->second, ticket.id, done.status, nfx);
  } else if (ticket.kind == IoRequest::Kind::owners)
    on_sources(at->second, ticket, done, nfx);
  else if (done.status == Status::ok && ticket.kind == IoRequest::Kind::map)
    on_map(at->second, ticket, done.payload, nfx);
  else if (ticket.kind == IoRequest::Kind::blocks)
    on_blocks(at->second, ticket, std::move(done), nfx);
  else
    session.reply(ticket.id, done.status, std::span<const Slice>(done.payload.data(), done.payload.size()), nfx);
  // A service starts afresh on a new connection. A guest must not: it would take the next flush for a success.
  if (done.status == Status::lost_writes && session.agreement().keepalives) session.shutdown(nfx);
  done.payload.clear();
  carry_out(now, ticket.stream, at->second, nfx, fx);
  serve(now, fx);
}

void NbdFront::on_orphan(Time now, StreamId stream, IoDone&& done, StreamEffects& fx) {
  const auto at = orphans_.find(stream);
  if (at == orphans_.end()) return;
  done.payload.clear();
  if (--at->second.requests > 0) return;
  budget_.release(at->second.bytes);
  orphans_.erase(at);
  serve(now, fx);
}

}  // namespace sd::front
