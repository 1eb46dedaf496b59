#include "sim/io_path/image.hpp"

#include <algorithm>
#include <cstring>

#include "core/volume/check.hpp"

namespace sd::sim::io_path {

using limits::sector_size;

static std::string name_of(const IoRequest& request) {
  constexpr const char* names[] = {"read", "write", "zero", "flush", "map", "check"};
  if (request.kind == Kind::blocks) return "block map";
  return std::string(request.fua ? "FUA " : "") +
         (request.is_trim() ? "trim" : names[static_cast<std::size_t>(request.kind)]);
}

Image::Image(Context& context, Cluster& cluster, const Layout& layout, const cluster::Vdi& vdi, const Image* origin)
    : context_(context),
      cluster_(cluster),
      layout_(layout),
      known_as_(vdi.known_as),
      is_snapshot_(vdi.frozen != 0),
      origin_(origin),
      model_(origin ? origin->model_->begin_cut()
                    : std::make_unique<DeviceModel>(static_cast<std::uint32_t>(known_as_), layout.size())) {}

bool Image::is_known_at(const Host& at) const {
  const cluster::Vdi* known = at.state.known(known_as_);
  return known && (!is_snapshot_ || known->sealed);
}

std::span<const std::uint64_t> Image::sectors_of(const IoRequest& request) const {
  const std::uint64_t bytes = request.length * (request.kind > Kind::flush ? limits::object_size : 1);
  return {std::ranges::lower_bound(layout_, request.offset), std::ranges::lower_bound(layout_, request.offset + bytes)};
}

std::string Image::text_of(const Pending& pending) const {
  const IoRequest& request = pending.request;
  return "operation " + std::to_string(pending.op) + " of volume " + std::to_string(known_as_) + " (" +
         name_of(request) + " " + std::to_string(request.offset) + "+" + std::to_string(request.length) + " at node" +
         std::to_string(pending.gateway) + ")";
}

// --- Requests

void Image::submit(Host& at, IoRequest&& request, bool zeros) {
  using Op = DeviceModel::Kind;
  // Below retries_level, a trim of shared data can be applied twice. Only an overlapping write could show that.
  const auto races = [&](const auto& each) {
    const IoRequest& other = each.second.request;
    return request.is_change() && other.is_change() && request.is_trim() != other.is_trim() &&
           other.overlaps(request.offset, request.offset + request.length);
  };
  const Plan& plan = context_.plan;
  if (plan.level < retries_level && plan.whole_trims && plan.has_snapshots() && std::ranges::any_of(pending_, races))
    return;
  const auto sectors = sectors_of(request);
  const Op kind = request.kind == Kind::flush           ? Op::flush
                  : !request.is_change()                ? Op::read
                  : request.kind == Kind::zero || zeros ? Op::zeros
                                                        : Op::write;
  const OpId op = model_->begin(kind, static_cast<std::uint64_t>(sectors.data() - layout_.data()),
                                static_cast<std::uint32_t>(sectors.size()), request.fua);
  request.vid = at.state.known(known_as_)->vid;
  request.created_index = known_as_;
  if (request.kind == Kind::write) {
    std::vector<std::byte> data(sectors.size() * sector_size);
    if (!zeros) model_->fill(op, data);
    Slice bytes = context_.pool.zeros(request.length);
    for (std::size_t i = 0; i < sectors.size(); ++i)
      std::memcpy(bytes.mutable_data() + (sectors[i] - request.offset), &data[i * sector_size], sector_size);
    request.payload.push_back(std::move(bytes));
  }
  Pending& pending = pending_[cluster_.next_ticket()] = {at.id, std::move(request), op, 0, context_.now};
  take_lock(at, pending);
  pending.is_fenced = pending.request.lock != 0 && owner_knows_end_of(pending.request.lock);
  context_.trace("guest", [&] { return "begins " + text_of(pending); });
  cluster_.submit(at, IoRequest(pending.request), [this](const IoDone& done) { on_done(done); });
}

// A client that has lost the lock may not know that yet.
void Image::take_lock(const Host& at, Pending& pending) {
  const cluster::DiskLock& lock = at.state.known(known_as_)->lock;
  std::uint64_t& believed = locks_[at.id];
  if (const cluster::Registration* registration =
          at.state.holders_of(*at.state.known(known_as_)).registration(at.holder()))
    believed = registration->id;
  else if (lock.held() && lock.node == at.id && lock.incarnation == at.incarnation)
    believed = lock.index;
  else if (context_.calm || context_.one_in(4))
    believed = 0;
  if (!context_.one_in(4)) pending.request.lock = believed;
  // A holder's lock outlasts the index at which it began, so its requests fence no others.
  if (!context_.plan.holders) pending.lock_index = pending.request.lock != 0 ? believed : lock.index;
}

bool Image::owner_knows_end_of(std::uint64_t lock) const {
  if (!vdi() || vdi()->owner == 0) return false;
  const cluster::State& state = cluster_.host(vdi()->owner).state;
  const cluster::Vdi* known = state.known(known_as_);
  if (!known || state.applied < lock) return false;
  return context_.plan.holders ? !state.holders_of(*known).registration(lock) : known->lock.index != lock;
}

// --- Replies

void Image::on_done(const IoDone& done) {
  const auto entry = pending_.extract(done.ticket);
  if (!entry) return;  // its guest has hung up
  const Pending& pending = entry.mapped();
  const auto text = [&] { return text_of(pending) + " ends with " + std::string(to_string(done.status)); };
  context_.trace("guest", text);
  if (done.status != Status::ok) {
    context_.report.errors += done.status != Status::locked && !context_.index_was_garbled;
    model_->unknown(pending.op);
    if (pending.request.is_change()) failed_change = {pending.request.offset, pending.request.length};
    if (!is_excused(pending, done.status)) context_.fail(text() + " without a cause (" + cluster_.last_notice() + ")");
    return;
  }
  ++context_.report.operations;
  const Host& at = cluster_.host(pending.gateway);
  if (!at.serving && at.served_until < pending.began) context_.fail(text() + " without a lease");
  if (pending.is_fenced && pending.request.kind <= Kind::zero)
    context_.fail(text() + " for a client that has lost its lock");
  cluster_.announce("end of " + name_of(pending.request), pending.gateway, pending.gateway);
  if (pending.request.is_change() && context_.now >= pending.began + seconds(1) && !context_.copies_may_differ)
    slow_changes.emplace_back(pending.request.offset, pending.request.length);
  const Slice data = joined(done.payload, context_.pool);
  switch (pending.request.kind) {
    case Kind::check: model_->unknown(pending.op); return end_check(data);
    case Kind::read: end_read(pending, data); break;
    case Kind::map:
    case Kind::blocks: end_map(pending, data); break;
    default: model_->end(pending.op);
  }
  if (const auto& violation = model_->violation()) context_.fail(violation->what, violation->kind);
  if (pending.lock_index <= fenced_lock_) return;
  // Requests under earlier locks cannot take effect any more. Those without a lock may wait for the next one.
  fenced_lock_ = pending.lock_index;
  for (const auto& [ticket, other] : pending_)
    if (other.request.lock != 0 && other.lock_index < fenced_lock_) model_->fence(other.op);
  fence(by_lock_, fenced_lock_);
}

bool Image::is_excused(const Pending& pending, Status status) const {
  const Plan& plan = context_.plan;
  if (!vdi()) return true;
  if (status == Status::no_space) return plan.full;
  if (status == Status::locked) return plan.locks || plan.holders;
  if (status == Status::invalid) return pending.request.offset >= plan.used_size();
  if (status != Status::io_error) return false;
  const bool forgets_retries = plan.old_level && (plan.short_memory || plan.conversions || plan.deletions);
  return context_.index_was_garbled || (plan.damage && plan.has_absences()) ||
         (forgets_retries && pending.request.is_change()) ||
         (!pending.request.waits && context_.now >= context_.timeouts_from);
}

void Image::end_read(const Pending& pending, const Slice& data) {
  static constexpr std::byte zeros[sector_size] = {};
  if (data.size() != pending.request.length) return context_.fail(text_of(pending) + " returns another length");
  const auto sectors = sectors_of(pending.request);
  std::vector<std::byte> known;
  known.reserve(sectors.size() * sector_size);
  auto next = sectors.begin();
  for (std::size_t at = 0; at < data.size(); at += sector_size) {
    if (next != sectors.end() && *next == pending.request.offset + at) {
      known.insert(known.end(), data.data() + at, data.data() + at + sector_size);
      ++next;
    } else if (std::memcmp(data.data() + at, zeros, sector_size) != 0) {
      context_.fail(text_of(pending) + " returns bytes that no write put there, at " + std::to_string(at));
    }
  }
  context_.trace("guest", [&] { return "has read " + model_->describe_data(pending.op, known); });
  model_->end(pending.op, known);
}

void Image::end_map(const Pending& pending, const Slice& bits) {
  const std::uint64_t unit = pending.request.kind == Kind::map ? limits::object_size : limits::block_size;
  std::vector<bool> holes;
  for (const std::uint64_t offset : sectors_of(pending.request)) {
    const std::uint64_t bit = (offset - pending.request.offset) / unit;
    holes.push_back(bit / 8 >= bits.size() || (bits.data()[bit / 8] >> (bit % 8) & std::byte{1}) == std::byte{0});
  }
  model_->end_status(pending.op, holes);
}

void Image::end_check(const Slice& reply) {
  const auto found = decode_check_answer(reply.text());
  if (!found) return context_.fail("the reply to a check is malformed");
  if ((found->counts.damaged > 0 || found->counts.lost > 0) && !context_.plan.damage)
    context_.fail("a check counts damaged blocks where none is");
  if (found->counts.misfits > 0 && !context_.copies_may_differ)
    context_.fail("a check finds copies or strips that do not fit each other");
}

// --- Clients that are gone

void Image::give_up(const Pending& pending, const cluster::State& state) {
  model_->unknown(pending.op);
  const cluster::Vdi* known = state.known(known_as_);
  if (!known) return;
  by_owner_.emplace(known->owner_since, pending.op);
  by_lock_.emplace(pending.request.lock != 0 ? pending.lock_index : known->lock.index, pending.op);
}

void Image::hang_up(Host& at) {
  for (const auto& [ticket, pending] : std::map(pending_)) {
    if (pending.gateway != at.id) continue;
    give_up(pending, at.state);
    pending_.erase(ticket);
    at.gateway->abandon(ticket, at.fx);
  }
}

void Image::on_stopped(const Host& at) {
  locks_.erase(at.id);
  std::erase_if(pending_, [&](const auto& each) {
    if (each.second.gateway == at.id) give_up(each.second, at.state);
    return each.second.gateway == at.id;
  });
}

void Image::fence(std::multimap<std::uint64_t, OpId>& abandoned, std::uint64_t before) {
  for (; !abandoned.empty() && abandoned.begin()->first < before; abandoned.erase(abandoned.begin()))
    model_->fence(abandoned.begin()->second);
}

void Image::on_power_lost(bool all) {
  if (all && !is_snapshot_)
    model_->power_lost();
  else if (!is_snapshot_ || origin_)
    model_->members_lost_power();
}

void Image::follow_log() {
  const cluster::Vdi* now = vdi();
  if (!now) return;
  if (origin_ && (!is_snapshot_ || (now->sealed && !now->unflushed)))
    model_->end_cut(*std::exchange(origin_, nullptr)->model_, static_cast<std::uint32_t>(known_as_));
  if (by_owner_.empty() || now->owner == 0) return;
  const Host& owner = cluster_.host(now->owner);
  if (owner.serving && owner.state.applied >= now->owner_since) fence(by_owner_, now->owner_since);
}

}  // namespace sd::sim::io_path
