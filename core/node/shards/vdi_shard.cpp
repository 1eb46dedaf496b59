#include "core/node/shards/vdi_shard.hpp"

#include "core/base/sim_bug.hpp"
#include "core/peer/message_log.hpp"

namespace sd {

namespace {

constexpr std::size_t recovery_budget = 16;  // objects of one VDI that a scan peers at once

nbd::SessionOptions nbd_options(const NodeOptions& options) {
  nbd::SessionOptions session;
  session.preferred_block = options.nbd_preferred_block;
  session.offers_tls = options.security.nbd_tls;
  session.demands_tls = options.security.nbd_tls && !options.security.nbd_plain;
  return session;
}

replication::Limits replication_limits(const NodeOptions& options, ShardIndex shares) {
  const std::uint64_t forwarded = options.limits.forwarded_kb << 10;
  return {options.limits.known_objects,
          options.limits.writes_per_object,
          options.baseline_objects,
          options.baseline_every,
          std::max(forwarded / shares, std::min<std::uint64_t>(forwarded, 2 * limits::max_nbd_payload)),
          options.trim_delay,
          options.remembered_writes,
          milliseconds(options.limits.idle_ms),
          milliseconds(options.limits.attached_idle_ms)};
}

}  // namespace

VdiShard::VdiShard(const NodeOptions& options, const cluster::State& state, const cluster::Placement& placement,
                   BufferPool& pool, Router& router, Uplink& uplink)
    : nbd(*this, locks, pool, nbd_options(options), options.nbd_memory, options.nbd_patience),
      guests(*this, locks, pool, options.vhost_sockets, options.nbd_memory / 2, options.vhost_timeout),
      latency(std::min(options.lease / 3, seconds(1))),
      options_(options),
      state_(state),
      placement_(placement),
      pool_(pool),
      router_(router),
      uplink_(uplink) {}

void VdiShard::open(const shard_message::Start& start) {
  const auto [self, incarnation, spreads] = start;
  const ShardIndex shares = spreads ? options_.shards : 1;
  if (spreads) router_.map.spread_from(options_.first_shard);
  nbd.set_memory(options_.nbd_memory / shares);
  guests.set_memory(options_.nbd_memory / 2 / shares);
  router_.self = self;
  incarnation_ = incarnation;
  if (const std::uint64_t bytes = options_.cache_bytes / shares; bytes > 0 && router_.map.here() < shares)
    cache_ = options_.cache_in_file ? std::make_unique<BlockCache>(bytes, pool_) : std::make_unique<BlockCache>(bytes);
  gateway_ = std::make_unique<Gateway>(self, incarnation, pool_, state_, placement_,
                                       replication_limits(options_, shares), cache_.get(), &router_.map);
  const keeper::Limits kept{(options_.limits.kept_kb << 10) / shares, milliseconds(options_.limits.kept_ms),
                            milliseconds(options_.limits.shared_ms)};
  keepers_ = std::make_unique<keeper::Keepers>(self, incarnation, state_, kept, keeper_host_, keeper_fx_);
  throttle_ = std::make_unique<qos::Throttle>(incarnation, state_);
  permits_ = std::make_unique<qos::Permits>(self, state_, [this](Vid vid) { return gateway_->is_released(vid); });
  shares_ = std::make_unique<qos::FairShare>(self, state_, options_.fair_shares, router_.map.here());
}

// --- The cluster

void VdiShard::set_serving(bool serving) {
  serving_ = serving;
  gateway_->set_serving(now_, serving, gateway_fx_);
  follow_limits();
}

void VdiShard::on_state() {
  gateway_->on_state(now_, gateway_fx_);
  keepers_->on_state(now_);
  follow_limits();
  counters_.forget_deleted(state_);
}

void VdiShard::on_removed(StreamEffects& fx) {
  nbd.on_removed(now_, fx);
  guests.on_removed(fx);
}

void VdiShard::stop(StreamEffects& fx) {
  stopping_ = true;
  locks.stop(now_);
  nbd.stop(now_, fx);
  guests.stop(now_, fx);
  keepers_->stop(now_);
}

bool VdiShard::recover(bool adopt) { return gateway_->recover(now_, recovery_budget, adopt, gateway_fx_); }

bool VdiShard::hand_over(shard_message::HandOver&& move, StreamEffects& fx) {
  if (!gateway_->hand_over(now_, move.vid, move.to, move.pause_limit, gateway_fx_)) return false;
  fx.log.push_back({LogLine::Level::info, std::move(move.notice)});
  return true;
}

void VdiShard::empty_cache() {
  if (cache_) cache_->remove_all();
}

// --- Time

void VdiShard::tick() {
  gateway_->tick(now_, gateway_fx_);
  tick_limits();
}

void VdiShard::tick_fronts(StreamEffects& fx) {
  resolve_clients(fx);
  guests.tick(now_, fx);
  locks.tick(now_);
  keepers_->tick(now_);
  if (cache_ && cache_->file()) cache_->file()->tick(now_);
}

void VdiShard::resolve_clients(StreamEffects& fx) {
  nbd.tick(now_, fx);
  while (const auto moving = nbd.release()) {
    router_.outbox.move(router_.map.shard_of(*state_.find(moving->vid())),
                        {moving->stream(), MovingStream::Client{moving, origin_of(moving->stream())}});
    uplink_.on_moved_away(moving->stream());
  }
}

void VdiShard::work_in_background() {
  gateway_->drive_scans(now_, gateway_fx_);
  if (serving_ && !state_.recovery_off) gateway_->tidy(now_, recovery_budget, gateway_fx_);
  gateway_->end_idle_volumes(now_, [&](Vid vid) { return uplink_.is_used(*state_.find(vid)); }, gateway_fx_);
}

// --- Messages

void VdiShard::on_reply(NodeId from, peer::ObjectReply&& reply) {
  SD_LOG_MESSAGE(from, router_.self, reply);
  latency.on_reply(now_, from, reply);
  gateway_->on_object_reply(now_, from, std::move(reply), gateway_fx_);
}

bool VdiShard::on_message(NodeId from, peer::Message& message) {
  SD_LOG_MESSAGE(from, router_.self, message);
  if (auto* forwarded = std::get_if<peer::GatewayRequest>(&message)) {
    if (!stopping_ || from == router_.self) gateway_->on_request(now_, from, std::move(*forwarded), gateway_fx_);
  } else if (auto* answered = std::get_if<peer::GatewayReply>(&message)) {
    gateway_->on_reply(now_, from, std::move(*answered), gateway_fx_);
  } else if (const auto* request = std::get_if<peer::ObjectRequest>(&message)) {
    if (request->is_for_gateway())
      gateway_fx_.messages.emplace_back(from, gateway_->reply_to(*request));
    else
      gateway_->on_lost_copy(now_, *request, gateway_fx_);
  } else if (const auto* scan = std::get_if<peer::ScanRequest>(&message)) {
    if (!stopping_) gateway_->on_scan_request(now_, from, *scan, gateway_fx_);
  } else if (const auto* report = std::get_if<peer::QuietVdis>(&message)) {
    shares_->on_report(now_, from, *report);
    router_.forward_to_next(from, message);
  } else if (const auto* horizon = std::get_if<peer::HorizonQuery>(&message)) {
    if (gateway_->has_passed(*horizon) && (SD_BUG(horizon_skips_shards) || !router_.forward_to_next(from, message)))
      gateway_->on_retry_message(now_, from, message, gateway_fx_);
  } else if (on_permit_message(from, message)) {
    carry_limits();
  } else {
    return gateway_->on_retry_message(now_, from, message, gateway_fx_);
  }
  return true;
}

bool VdiShard::send_all(Requests& requests) {
  if (requests.empty()) return false;
  Requests& sending = carried_.volume.requests;
  sending.swap(requests);
  replica_requests_ += sending.size();
  latency.on_send(now_, sending);
  for (auto& [to, request] : sending) {
    request.shard = router_.map.here();
    if (to == router_.self && Router::is_for_replica(request))
      uplink_.send_to_own_replica(std::move(request));
    else
      uplink_.send(to, std::move(request));
  }
  sending.clear();
  return true;
}

bool VdiShard::carry_messages() {
  if (gateway_fx_.messages.empty()) return false;
  carried_.messages.swap(gateway_fx_.messages);
  for (auto& [to, message] : carried_.messages) uplink_.send(to, std::move(message));
  carried_.messages.clear();
  return true;
}

void VdiShard::on_unreadable(Oid oid) {
  gateway_fx_.volume.unreadable.push_back(oid);
  const cluster::Vdi* vdi = state_.find(oid.vid());
  if (!vdi || !oid.is_data() || state_.level < disasters_level) return;
  const cluster::LossRecord* loss = cluster::loss_of(state_, vdi->vid);
  if (loss && loss->ranges.suspect.covers(oid.index())) return;
  cluster::NoteLoss note{.disk = vdi->disk(), .is_news = true};
  note.ranges.suspect.add(oid.index());
  gateway_fx_.proposals.push_back(std::move(note));
}

bool VdiShard::carry_answers(Effects& fx) {
  for (std::string& text : gateway_fx_.volume.notices) fx.log.push_back({LogLine::Level::warning, std::move(text)});
  gateway_fx_.volume.notices.clear();
  for (const Oid oid : gateway_fx_.volume.unreadable)
    if (const cluster::NoteDamage note{oid.value}; has_effect(state_, note)) gateway_fx_.proposals.push_back(note);
  gateway_fx_.volume.unreadable.clear();
  for (cluster::CommandBody& command : gateway_fx_.volume.proposals)
    gateway_fx_.proposals.push_back(std::move(command));
  gateway_fx_.volume.proposals.clear();
  for (LogLine& line : keeper_fx_.log) fx.log.push_back(std::move(line));
  keeper_fx_.log.clear();
  if (gateway_fx_.done.empty() && keeper_fx_.done.empty() && gateway_fx_.proposals.empty()) return false;
  carried_.done.swap(gateway_fx_.done);
  for (IoDone& done : carried_.done)
    if (keepers_->on_done(now_, done)) on_done(std::move(done), fx);
  carried_.done.clear();
  carried_.done.swap(keeper_fx_.done);
  for (IoDone& done : carried_.done) on_done(std::move(done), fx);
  carried_.done.clear();
  for (auto& body : gateway_fx_.proposals) uplink_.suggest(std::move(body));
  gateway_fx_.proposals.clear();
  return true;
}

bool VdiShard::carry_cached(Effects& fx) {
  if (!cache_ || !cache_->file()) return false;
  CacheFile::Effects& from = cache_->file()->effects();
  const bool busy = !from.answers.empty();
  for (CacheFile::Answer& answer : from.answers) gateway_->on_cached(now_, std::move(answer), gateway_fx_);
  for (DiskOp& op : from.disk) {
    op.offset += router_.map.here() * cache_->stats().capacity;  // each shard has a part of the file
    fx.disk.push_back(std::move(op));
  }
  for (std::string& text : from.notices) fx.log.push_back({LogLine::Level::warning, std::move(text)});
  from.answers.clear();
  from.disk.clear();
  from.notices.clear();
  return busy;
}

std::string_view VdiShard::check_state() const {
  nbd.check_invariants();
  guests.check_invariants();
  if (!gateway_) return {};
  for (const std::string_view broken :
       {gateway_->check_state(), keepers_->check_state(), throttle_->check_state(), shares_->check_state()})
    if (!broken.empty()) return broken;
  return {};
}

// --- The driver's questions about guests

void Shard::on_kick(StreamId stream, std::uint32_t queue) { vdi_shard_->guests.on_kick(stream, queue); }
bool Shard::polls_guests() const { return vdi_shard_->guests.is_polling(); }
bool Shard::guests_have_work() const { return !vdi_shard_->stopping() && vdi_shard_->guests.has_work(); }
bool Shard::let_guests_sleep() { return vdi_shard_->stopping() || vdi_shard_->guests.sleep(); }
bool Shard::has_quiet_guests() const { return vdi_shard_->is_pacing(); }

}  // namespace sd
