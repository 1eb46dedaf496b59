#include "sim/io_path/work_checker.hpp"

#include <algorithm>

namespace sd::sim::io_path {

bool WorkChecker::has_removals() const {
  return std::ranges::any_of(cluster_.hosts, [](const Host& at) { return at.alive() && at.gateway->has_trimmed(); });
}

void WorkChecker::after_tick() {
  constexpr Time longest_handover = seconds(10 + 8 + 1);  // to prepare, to drain, and until the next ticks
  expect_idle_objects(idle_objects_);
  page_reads_.clear();
  for (const auto& [id, began] : handovers_) {
    const Host& at = cluster_.host(id);
    if (!at.alive() || at.gateway->handovers() == 0 || context_.now < began + longest_handover) continue;
    if (std::ranges::none_of(at.state.vdis, [&](const auto& each) { return at.gateway->is_released(each.first); }))
      fail("a handover of " + at.name() + " has outlasted its timeouts");
  }
}

void WorkChecker::on_submitted(const Host&, std::uint64_t, const IoRequest& request) {
  page_reads_.clear();
  for (std::uint64_t at = request.offset; request.kind == IoRequest::Kind::zero && at < request.offset + request.length;
       at = (at / limits::object_size + 1) * limits::object_size)
    trimmed_.insert(at / limits::object_size);
}

void WorkChecker::on_sent(const Host& from, const Packet& packet) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message)) check_request(from, packet, *request);
  if (const auto* scan = std::get_if<peer::ScanRequest>(&packet.message)) check_scan(from, *scan);
  if (const auto* request = std::get_if<peer::GatewayRequest>(&packet.message)) check_adoption(from, *request);
}

void WorkChecker::check_request(const Host& from, const Packet& packet, const peer::ObjectRequest& request) {
  if (request.op == ObjectOp::lost) reported_.insert(request.vid);
  const cluster::Vdi* vdi = from.state.find(request.vid);
  if (request.asker != peer::Asker::owner || !vdi) return;
  if (idle_objects_ && request.op == ObjectOp::query && request.oid.is_data() && request.oid.index() != 0 &&
      !cluster::is_clean(from.state, vdi->pool, ObjectRange::of(request.oid)) && pending_[request.oid].empty())
    fail("a restart makes the owner peer an unchanged object: " + describe(packet));
  constexpr unsigned most_queries = 6;  // two attempts, each to peer, to see that it is empty, and to clear it
  if (only_removals_ && request.op == ObjectOp::query && request.oid.is_data() &&
      ++queries_[{request.oid, packet.to}] > most_queries)
    fail("the removal of an empty object begins again and again: " + describe(packet));
  // An audit tries each object once. A child that cannot copy a piece tries each of its blocks.
  const std::uint64_t most_page_reads = 40 + vdi->objects();
  if (request.op == ObjectOp::read && !request.oid.is_data() && vdi->frozen == 0 &&
      ++page_reads_[{request.oid, request.offset}] > most_page_reads)
    fail("an index page is read again and again without a pause: " + describe(packet));
  const bool is_move = request.op == ObjectOp::write && request.trims && request.oid.is_data() && !vdi->hidden &&
                       vdi->predecessor == 0 && vdi->successor == 0 && !trimmed_.contains(request.oid.index());
  if (is_move && from.state.level >= reserve_moves_level && !reserves_.contains(request.vid))
    fail("blocks are moved into a reserve that no replica has confirmed: " + describe(packet));
}

void WorkChecker::on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const peer::ObjectRequest& request = arrival.request;
  if (reply.status != Status::ok) return;
  if (request.op == ObjectOp::space && request.trims) reserves_.insert(request.vid);
  if (request.strip == 0 || idle_objects_) return;
  std::map<NodeId, Version>& strips = pending_[request.oid];
  if (request.op == ObjectOp::write || request.op == ObjectOp::zero)
    strips[at.id] = std::max(strips[at.id], request.version);
  if (request.op == ObjectOp::settle && strips[at.id] <= request.version) strips.erase(at.id);
}

void WorkChecker::check_scan(const Host& leader, const peer::ScanRequest& scan) {
  const cluster::Vdi* vdi = leader.state.find(vid_at(scan.range.begin));
  if (!vdi) return;
  std::vector<ObjectRange>& earlier = scanned_[{cluster::current_period(leader.state, vdi->pool), vdi->vid}];
  if (std::ranges::any_of(earlier, [&](ObjectRange range) { return !scan.range.within(range).empty(); })) return;
  earlier.push_back(scan.range);
  if (vdi->successor != 0 || vdi->predecessor != 0) return;
  const auto history = leader.placement.of(vdi->pool).history(leader.state, scan.range);
  const Redundancy redundancy = vdi->redundancy(Oid::data(vdi->vid, 0));
  const bool is_limited = scan.most_spare != peer::not_degraded;
  if (history.size() > cluster_.options.recovery.periods) {
    if (is_limited) fail("a range with a long history waits for more urgent ones");
  } else if (!is_limited && !overdue_.contains(cluster::current_period(leader.state, vdi->pool)) &&
             cluster::fewest_intact(leader.state, history, redundancy) < redundancy.size()) {
    fail("a scan does not begin with the objects that have the fewest copies");
  }
}

void WorkChecker::check_adoption(const Host& from, const peer::GatewayRequest& request) {
  if (request.op != peer::GatewayRequest::Op::adopt || !request.of_heir || request.first_index != from.state.applied ||
      !adoptions_.emplace(from.id, request.id).second)
    return;
  const cluster::Vdi* parent = from.state.find(from.state.find(request.vid)->parent);
  if (parent && parent->hidden && from.state.children(parent->vid).size() > 1)
    context_.fail("a child copies blocks of a deleted snapshot that has other children", Violation::Class::leak);
}

void WorkChecker::on_committed(const cluster::CommandBody&) {
  const cluster::State& state = cluster_.state();
  if (state.epochs.empty()) return;
  epochs_began_.try_emplace(state.epoch(), context_.now);
  if (cluster::history_of(state, cluster::default_pool).size() > cluster_.options.recovery.periods)
    overdue_.insert(cluster::current_period(state, cluster::default_pool));
}

void WorkChecker::on_proposed(const cluster::State& state, const cluster::CommandBody& command) {
  const auto* take = command.get_if<cluster::TakeOwnership>();
  if (!take || state.level >= ranges_level || reported_.contains(take->vid)) return;
  const Host& at = cluster_.host(take->node);
  const cluster::Vdi& vdi = *state.find(take->vid);
  if (at.gateway->under_way() > 0 || vdi.hidden || !vdi.is_disk() || vdi.successor != 0 ||
      context_.now >= epochs_began_[state.epoch()] + seconds(3))
    return;
  const ActingSet ring = at.placement.of(vdi.pool).acting(Oid::inode(vdi.vid), limits::max_copies);
  if (cluster::first_reader(ring, 0) != at.id) fail(at.name() + " adopts a VDI that the ring gives to another node");
}

}  // namespace sd::sim::io_path
