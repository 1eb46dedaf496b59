#include "sim/protection/writer.hpp"

#include <algorithm>

#include "sim/machines/node_machine.hpp"

namespace sd::sim::protection {

Writer::Writer(Context& context, Cluster& site, History& history, Inventory& inventory, const Names& vdis)
    : context_(context), site_(site), history_(history), inventory_(inventory), id_(site.world.network.add_machine()) {
  site.world.network.process_started(id_, this);
  for (const std::string& vdi : vdis) links_.push_back({vdi});
}

void Writer::begin() {
  write(regions * static_cast<std::uint32_t>(links_.size()));
  context_.during_faults(context_.plan.write_gap * 2, [this] { write(2); });
  site_.log.observers.emplace_back([this](const Transition& change) { on_transition(change); });
  site_.snag_observers.emplace_back([this] { write(8); });
}

// The order of writes is at risk while only some nodes know of a cut.
void Writer::on_transition(const Transition& change) {
  const cluster::Vdi* before = change.before.find(links_.front().vdi);
  const cluster::Vdi* after = change.after.find(links_.front().vdi);
  if (!context_.healed && before && !before->read_only && (!after || after->vid != before->vid))
    write(context_.plan.lagging_logs ? 6 : 3);
}

void Writer::write(std::uint32_t count) {
  wanted_ = std::max(wanted_, count);
  context_.after(1, [this] { next(); });
}

void Writer::next() {
  if (active_ || wanted_ == 0) return;
  --wanted_;
  Link& link = links_[++number_ % links_.size()];
  if (context_.plan.idle_vdis && &link == &links_[1] && link.filled_regions == regions) return end_request();
  const cluster::Vdi* vdi = site_.state().find(link.vdi);
  if (link.client && context_.one_in(24)) drop(link);
  if (!link.client && (!vdi || (vdi->read_only && !context_.one_in(8)))) return end_request();
  active_ = &link;
  context_.after(seconds(3), [this, number = number_] {
    if (active_ && number == number_) drop(*active_);
  });
  if (link.client) return submit(link);
  const nbd::ClientOptions options{
      .export_name = link.vdi, .structured_replies = false, .block_status = false, .identity = true};
  link.client = std::make_unique<nbd::Client>(options, site_.world.pool);
  link.stream = ++last_stream_;
  site_.world.network.dial(id_, link.stream, site_.any_node(), Service::nbd);
}

void Writer::submit(Link& link) {
  const Plan& plan = context_.plan;
  const auto below = [&](std::uint32_t bound) { return static_cast<std::uint32_t>(context_.below(bound)); };
  timeline_ = &inventory_.timeline(link.client->served().identity);
  began_ = context_.now;
  write_ = nullptr;
  note_owner(link);

  const bool fills = link.filled_regions < regions, at_cut = !site_.state().barriers.empty();
  const bool zeros = !fills && plan.trims && (at_cut ? !context_.one_in(3) : context_.one_in(5));
  const std::uint32_t unit = plan.unaligned ? 1 : block_cells;
  const bool whole = fills || (zeros && context_.one_in(4));
  const std::uint32_t count = whole ? region_cells : unit * (1 + below(2 * block_cells / unit));
  std::uint32_t first = region_cells * (fills ? link.filled_regions++ : below(regions));
  first += unit * below((region_cells - count) / unit + 1);

  if (first + count > plan.cells_within(link.client->served().size) || (!fills && context_.one_in(12))) {
    link.client->flush();
  } else {
    write_ = &history_.begin_write(*timeline_, first, count, zeros);
    fua_ = context_.one_in(8);
    const std::uint16_t flags = fua_ ? nbd::command_flag::fua : 0;
    if (zeros) {
      link.client->submit(nbd::Command::trim, plan.offset_of(first), count * cell_bytes, flags);
    } else {
      Slice data = site_.world.pool.allocate(std::size_t{count} * cell_bytes);
      History::fill(*write_, {data.mutable_data(), data.size()});
      link.client->write(plan.offset_of(first), std::move(data), flags);
    }
    if (context_.sink)
      site_.world.trace("guest", "write " + std::to_string(write_->value) + " to " + link.vdi + ", cells " +
                                     std::to_string(first) + "+" + std::to_string(count));
  }
  site_.world.network.send(id_, link.stream);
}

void Writer::note_owner(const Link& link) {
  owner_applied_ = 0;
  const cluster::Vdi* vdi = site_.state().find(link.vdi);
  if (!vdi || vdi->known_as != link.client->served().identity) return;
  for (const auto& machine : site_.world.nodes) {
    if (!machine->running() || machine->standing().id != vdi->owner) continue;
    if (machine->options().shards == 1) owner_applied_ = machine->node()->state().applied;
    for (const auto& [shard, state] : machine->serving_shards())  // it may lag behind shard 0
      if (NodeInvariants::serves(shard, vdi->vid)) owner_applied_ = state.applied;
  }
}

// The snapshots show a passed barrier only if the next write also reaches a lagging owner in time, which is rare.
void Writer::check_barrier(const Link& link) const {
  const cluster::State& state = site_.state();
  const cluster::Vdi* vdi = state.find(link.vdi);
  const auto barrier = state.barriers.find(link.client->served().identity);
  if (!vdi || barrier == state.barriers.end() || vdi->owner_since > owner_applied_) return;
  for (const auto& [node, cut] : barrier->second.nodes) {
    if (cut > owner_applied_) continue;
    if (node != vdi->owner)
      site_.fail(link.vdi + " is changed after a group cut that another owner has not confirmed");
    else if (has_shard_before(node, cut))
      site_.fail(link.vdi + " is changed after a group cut that another shard of its owner has not seen");
  }
}

bool Writer::has_shard_before(NodeId node, std::uint64_t log_index) const {
  return std::ranges::any_of(site_.world.nodes, [&](const auto& machine) {
    return machine->running() && machine->standing().id == node &&
           std::ranges::any_of(machine->serving_shards(),
                               [&](const auto& each) { return each.state.applied < log_index; });
  });
}

void Writer::on_completion(Link& link, Status status) {
  if (context_.sink) site_.world.trace("guest", link.vdi + " replies: " + std::string(to_string(status)));
  if (write_ && began_ > timeline_->read_only_since) {
    if (status == Status::ok) site_.fail(link.vdi + " accepts a write although it is read-only");
    context_.count(Count::writes_refused);
  }
  if (status != Status::ok) return drop(link);
  if (write_) {
    check_barrier(link);
    write_->acknowledged = context_.now;
    write_->durable = fua_;
    context_.count(Count::writes);
  } else {
    timeline_->on_flushed(began_);
  }
  end_request();
}

void Writer::end_request() {
  active_ = nullptr;
  write(0);
}

void Writer::drop(Link& link) {
  site_.world.network.close(id_, link.stream);
  link.stream = 0;
  link.client.reset();
  if (active_ == &link) end_request();
}

void Writer::disconnect() {
  for (Link& link : links_) drop(link);
}

Writer::Link& Writer::link_of(StreamId stream) { return *std::ranges::find(links_, stream, &Link::stream); }

void Writer::dialed(StreamId stream, DialResult result) {
  if (result != DialResult::connected) closed(stream);
}

void Writer::received(StreamId stream, std::size_t bytes) {
  Link& link = link_of(stream);
  nbd::ClientEffects effects;
  link.client->on_received(bytes, effects);
  if (effects.failed) return drop(link);
  if (effects.ready) return submit(link);
  if (!effects.completions.empty()) return on_completion(link, effects.completions.front().status);
  site_.world.network.send(id_, stream);
}

OutQueue* Writer::output(StreamId stream) { return const_cast<OutQueue*>(&link_of(stream).client->output()); }

}  // namespace sd::sim::protection
