#include "core/qos/fair_share.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::qos {

namespace {

constexpr std::uint64_t started_bit = 1ull << 63;  // of a gateway ticket that names a FairShare::Started
constexpr std::uint64_t min_paced_load = 8;
constexpr std::uint64_t load_ratio = 4;  // from which the deeper of two queues yields

// A large request is split at multiples of the piece size.
std::uint64_t count_pieces(const IoRequest& io) {
  constexpr std::uint64_t size = FairShare::piece_bytes;
  return bytes_moved(io) <= size ? 1 : (io.offset % size + io.length + size - 1) / size;
}

// Such a request must fail whole, and at once.
bool will_be_refused(const cluster::State& state, const IoRequest& io) {
  const cluster::Vdi* vdi = state.disk(io.vid, io.created_index);
  return !vdi || io.offset + io.length > vdi->size ||
         (vdi->lock.held() && io.lock == 0 && io.kind != IoRequest::Kind::read);
}

IoRequest split_off_piece(IoRequest& rest) {
  const Payload data = std::exchange(rest.payload, {});
  IoRequest piece = rest;
  piece.length = FairShare::piece_bytes - rest.offset % FairShare::piece_bytes;
  rest.offset += piece.length;
  rest.length -= piece.length;
  std::size_t missing = piece.length;
  for (const Slice& slice : data) {
    const std::size_t taken = std::min(missing, slice.size());
    if (taken > 0) piece.payload.push_back(slice.part(0, taken));
    if (taken < slice.size()) rest.payload.push_back(slice.from(taken));
    missing -= taken;
  }
  return piece;
}

}  // namespace

void FairShare::look_up(std::uint64_t known_as, Flow& flow) const {
  const cluster::Vdi* vdi = state_.disk(flow.vid, known_as);
  if (!vdi) return;
  flow.pool = vdi->pool;
  flow.of_guest = vdi->is_disk() && !vdi->name.starts_with('.') && !cluster::is_reserved_name(vdi->name);
  flow.quietest = board_.quietest_beside(flow.pool, known_as);
}

FairShare::Flow& FairShare::flow_of(const IoRequest& io) {
  const auto [at, fresh] = flows_.try_emplace(io.created_index);
  if (fresh) {
    at->second.vid = io.vid;
    look_up(io.created_index, at->second);
  }
  return at->second;
}

bool FairShare::must_yield(const Flow& flow) const {
  return flow.quietest != 0 && paces_ && !SD_BUG(share_in_arrival_order) &&
         std::ranges::max(flow.peaks) >= std::max(min_paced_load, load_ratio * flow.quietest);
}

std::uint64_t FairShare::admit(Time now, std::uint64_t ticket, IoRequest& io, Effects& out) {
  if (!is_metered(io)) return ticket;
  Flow& flow = flow_of(io);
  const std::uint64_t pieces = count_pieces(io);
  if (flow.load == 0) flow.progressed = true;
  flow.load += pieces;
  flow.peaks[0] = std::max(flow.peaks[0], flow.load);
  if (!flow.window && must_yield(flow)) flow.window.emplace(now);
  if (!flow.window || will_be_refused(state_, io)) {
    flow.in_flight += pieces;
    return started_.insert({ticket, &flow, pieces, now}) | started_bit;
  }
  ++paced_;
  flow.queue.push_back(requests_.insert({ticket, &flow, std::move(io), pieces}));
  start_pieces(now, flow, out);
  return 0;
}

void FairShare::start_pieces(Time now, Flow& flow, Effects& out) {
  while (!flow.queue.empty() && (!flow.window || flow.in_flight < flow.window->size(flow.quietest))) {
    const std::uint64_t id = flow.queue.front();
    Request& request = *requests_.find(id);
    const std::uint64_t ticket = started_.insert({request.ticket, &flow, 1, now, id, request.data.size()});
    if (request.rest.kind == IoRequest::Kind::read) request.data.emplace_back();
    ++flow.in_flight;
    ++request.in_flight;
    const bool last = --request.unstarted == 0;
    out.pieces.push_back({ticket | started_bit, last ? std::move(request.rest) : split_off_piece(request.rest)});
    if (last) flow.queue.pop_front();
  }
}

bool FairShare::on_done(Time now, IoDone& done, Effects& out) {
  if ((done.ticket & started_bit) == 0) return true;
  const auto started = started_.take(done.ticket & ~started_bit);
  SD_ASSERT(started, "the gateway replies once");
  Flow& flow = *started->flow;
  flow.load -= started->pieces;
  flow.in_flight -= started->pieces;
  flow.progressed = true;
  if (flow.window && started->request != 0 && done.status == Status::ok)
    flow.window->on_done(now, started->at, flow.load);
  done.ticket = started->ticket;
  const bool whole = started->request == 0 || on_piece(*started, done);
  start_pieces(now, flow, out);
  return whole;
}

bool FairShare::on_piece(const Started& piece, IoDone& done) {
  Request& request = *requests_.find(piece.request);
  if (done.status != Status::ok) fail(piece.request, request, done.status);
  if (!request.data.empty()) request.data[piece.index] = std::exchange(done.payload, {});
  if (--request.in_flight + request.unstarted > 0) return false;
  done.status = request.status;
  if (done.status == Status::ok)
    for (Payload& part : request.data)
      for (Slice& slice : part) done.payload.push_back(std::move(slice));
  requests_.erase(piece.request);
  return true;
}

void FairShare::fail(std::uint64_t id, Request& request, Status status) {
  if (request.status == Status::ok) request.status = status;
  request.flow->load -= std::exchange(request.unstarted, 0);
  std::erase(request.flow->queue, id);
}

std::vector<std::uint64_t> FairShare::abandon(std::uint64_t ticket, Effects& out) {
  requests_.each([&](std::uint64_t id, Request& request) {
    if (request.ticket != ticket || request.unstarted == 0) return;
    fail(id, request, Status::unavailable);
    if (request.in_flight > 0) return;
    out.dropped.push_back(ticket);
    requests_.erase(id);
  });
  std::vector<std::uint64_t> tickets;
  started_.each([&](std::uint64_t id, const Started& started) {
    if (started.ticket == ticket) tickets.push_back(id | started_bit);
  });
  if (tickets.empty()) tickets.push_back(ticket);
  return tickets;
}

void FairShare::on_report(Time now, NodeId from, const peer::QuietVdis& report) {
  if (!board_.on_report(now, from, report)) return;
  for (auto& [known_as, flow] : flows_)
    if (flow.window) flow.window->probe(now);
}

void FairShare::on_limit_reached(Time now, std::uint64_t known_as) {
  if (const auto found = flows_.find(known_as); found != flows_.end()) found->second.at_limit_until = now + seconds(1);
}

// A stray or stuck request does not make a VDI active. No load is too high: a starved guest's requests pile up.
QuietBoard::ByPool FairShare::quietest_flows(Time now) const {
  QuietBoard::ByPool found;
  if (state_.vdis.size() < 2) return found;
  for (const auto& [known_as, flow] : flows_) {
    const std::uint64_t load = std::ranges::max(flow.peaks);
    const auto busy_ticks = std::ranges::count_if(flow.peaks, [](std::uint64_t peak) { return peak > 0; });
    if (!flow.of_guest || busy_ticks < 2 || now < flow.at_limit_until || now > flow.progressed_at + seconds(5))
      continue;
    QuietBoard::Entry& entry = found[flow.pool];
    if (entry.load == 0 || load < entry.load) entry = {flow.pool, known_as, static_cast<std::uint32_t>(load)};
  }
  return found;
}

void FairShare::tick(Time now, Effects& out) {
  board_.tick(now, quietest_flows(now), out);
  for (auto& [known_as, flow] : flows_) {
    look_up(known_as, flow);
    if (!must_yield(flow)) flow.window.reset();
    if (flow.progressed) flow.progressed_at = now;
    if (!std::exchange(flow.progressed, false) && flow.window) flow.window->on_stall(now, flow.in_flight);
    start_pieces(now, flow, out);
    std::shift_right(flow.peaks.begin(), flow.peaks.end(), 1);
    flow.peaks[0] = flow.load;
  }
  std::erase_if(flows_, [](const auto& entry) { return std::ranges::max(entry.second.peaks) == 0; });
}

std::string_view FairShare::check_state() const {
  for (const auto& [known_as, flow] : flows_) {
    if (flow.queue.empty() != (flow.load == flow.in_flight)) return "a VDI's load is queued or in flight";
    if (!flow.queue.empty() && (!flow.window || flow.in_flight == 0)) return "a piece waits only for a full window";
  }
  return {};
}

}  // namespace sd::qos
