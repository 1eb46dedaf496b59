#include "sim/io_path/guests.hpp"

#include <algorithm>

namespace sd::sim::io_path {

using limits::block_size;
using limits::object_size;

static IoRequest request_for(Kind kind, std::uint64_t offset, std::uint64_t length) {
  IoRequest request;
  request.kind = kind;
  request.offset = offset;
  request.length = length;
  return request;
}

Guests::Guests(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {
  const Plan& plan = context.plan;
  // Neighbours, blocks of one row in each erasure code, and both sides of the ends of a chunk and of a piece.
  std::set<std::uint64_t> blocks{0, 1};
  for (const std::uint64_t block :
       {2U, 4U, 8U, 9U, 12U, 15U, 16U, 31U, 32U, 40U, context.below(used_bytes / block_size)})
    if (context.one_in(2)) blocks.insert(block);
  if (plan.ends) blocks.insert(limits::blocks_per_object - 1);
  for (const std::uint64_t object : plan.objects)
    for (const std::uint64_t block : blocks)
      for (const std::uint64_t sector : {0U, 1 + context.below(6), 7U})
        layout_.push_back(object * object_size + block * block_size + sector * limits::sector_size);
  reach_ = plan.many ? layout_.size() / plan.objects.size() : layout_.size();
  if (plan.outside) gateway_ = cluster.hosts.back().id;
  const auto add_kind = [&](bool planned, Kind kind, std::uint32_t most) {
    if (planned) kinds_.insert(kinds_.end(), 1 + most / 4 + context.below(most), kind);
  };
  add_kind(true, Kind::write, 12);
  add_kind(true, Kind::read, 12);
  add_kind(plan.trims || plan.whole_trims, Kind::zero, 8);
  add_kind(plan.flushes, Kind::flush, 4);
  add_kind(plan.maps, Kind::map, 2);
  add_kind(plan.maps, Kind::blocks, 2);
  add_kind(plan.checks, Kind::check, 1);
}

void Guests::add(std::string_view name, const Image* origin) {
  images.emplace_back(context_, cluster_, layout_, *cluster_.state().find(name), origin).follow_log();
}

void Guests::begin_burst() {
  left_ = 1 + context_.below(context_.one_in(2) ? 4 : 24);
  events_.fade();
  pace_ = 1u << context_.below(5);
  if (context_.one_in(3)) hot_ = context_.below(reach_);
  if (!context_.one_in(3)) begin_next_object();
  gateway_ = context_.one_in(2) ? context_.pick(cluster_.hosts).id : 0;
  if (context_.plan.outside && !cluster_.state().is_up(images.front().vdi()->owner))
    gateway_ = cluster_.hosts.back().id;
}

void Guests::begin_next_object() {
  if (reach_ == layout_.size()) return;
  changed_.fill(hot_ = reach_);
  reach_ += layout_.size() / context_.plan.objects.size();
}

void Guests::on_event(const std::string& kind, NodeId, NodeId) {
  if (!context_.calm && left_ == 0 && context_.one_in(2 * events_.count(kind))) left_ = 1 + context_.below(4);
}

// Each set of nodes, owner and lock should see requests.
void Guests::on_committed(const cluster::CommandBody& command) {
  if (command.is<cluster::HandOver>() && context_.one_in(2)) begin_next_object();
  if (command.is<cluster::Remove, cluster::Join, cluster::HandOver, cluster::SnapshotVdi, cluster::LockDisk,
                 cluster::UnregisterHolder>())
    left_ += context_.below(4);
  if (command.is<cluster::Remove>()) on_absence();
  if (command.is<cluster::MoveOn>() && context_.plan.retries) follow_up_with_writes();
}

// Owners have to do without a replica or strip. In a long absence they return requests that are partly applied.
void Guests::on_absence() {
  const Plan& plan = context_.plan;
  constexpr std::uint64_t piece = limits::piece_size;
  if (context_.one_in(2)) follow_up(Kind::read, layout_[context_.pick(changed_)] / piece * piece, piece);
  if (!plan.long_absences) return;
  if (plan.whole_trims && !plan.far && context_.one_in(2)) follow_up(Kind::zero, 0, plan.used_size());
  follow_up_with_writes();
}

void Guests::follow_up_with_writes() {
  const std::size_t in_first_object = layout_.size() / context_.plan.objects.size();
  for (unsigned count = 0; count < 3; ++count)
    follow_up(Kind::write, layout_[context_.below(in_first_object)], limits::sector_size);
}

void Guests::follow_up(Kind kind, std::uint64_t offset, std::uint64_t length) {
  if (!context_.calm) due_.push_back(request_for(kind, offset, length));
}

// A change is read back when a second owner has found it, even if its gateway has yet to hear that.
void Guests::on_sent(const Host& from, const Packet& packet) {
  if (!context_.plan.retries) return;
  if (const auto* request = std::get_if<peer::GatewayRequest>(&packet.message);
      request && request->op == peer::GatewayRequest::Op::write)
    forwarded_.try_emplace({from.id, request->id}, request->offset,
                           !origins_.insert({from.id, request->origin}).second);
  const auto* reply = std::get_if<peer::GatewayReply>(&packet.message);
  const auto write = reply && reply->status == Status::ok ? forwarded_.find({packet.to, reply->id}) : forwarded_.end();
  if (write != forwarded_.end() && std::exchange(write->second.is_retry, false))
    follow_up(Kind::read, write->second.offset / block_size * block_size, block_size);
}

// Others change the place of a request that is held.
void Guests::on_snag(const Packet& packet) {
  left_ += context_.below(8);
  std::uint64_t offset = UINT64_MAX;
  if (const auto* forwarded = std::get_if<peer::GatewayRequest>(&packet.message)) offset = forwarded->offset;
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message); request && request->oid.is_data())
    offset = std::uint64_t{request->oid.index()} * object_size + request->offset;
  const auto place = static_cast<std::size_t>(std::ranges::lower_bound(layout_, offset) - layout_.begin());
  if (place < reach_) changed_.fill(hot_ = place);
  if (place < reach_ && !context_.one_in(4))
    follow_up(Kind::write, layout_[place] / block_size * block_size, block_size);
  // Writes to another block of the object displace the record of the change.
  const auto* reply = std::get_if<peer::GatewayReply>(&packet.message);
  if (!reply || !context_.plan.short_memory || context_.one_in(4)) return;
  const std::uint64_t changed = forwarded_[{packet.to, reply->id}].offset;
  const std::uint64_t other =
      changed / object_size * object_size + (changed % object_size < block_size ? block_size : 0);
  for (std::size_t count = 0; count <= cluster_.options.limits.remembered_writes; ++count)
    follow_up(Kind::write, other, limits::sector_size);
}

void Guests::on_stopped(const Host& at, bool) {
  for (Image& image : images) image.on_stopped(at);
}

void Guests::hang_up(Host& at) {
  for (Image& image : images) image.hang_up(at);
  cluster_.note_hang_up(at);
}

void Guests::send_follow_ups() {
  for (Image& image : images)
    for (const auto& [offset, length] : std::exchange(image.slow_changes, {}))
      if (image.is_ready()) send(image, request_for(Kind::read, offset, std::min<std::uint64_t>(length, used_bytes)));
  for (IoRequest& request : std::exchange(due_, {})) send(images.front(), std::move(request));
  for (; cuts_seen_ < images.size() && images[cuts_seen_].is_cut(); ++cuts_seen_)
    if (const auto [offset, length] = images.front().failed_change; length > 0 && images[cuts_seen_].is_ready())
      send(images[cuts_seen_], request_for(Kind::read, offset, std::min<std::uint64_t>(length, used_bytes)));
}

bool Guests::step(bool idle) {
  send_follow_ups();
  if (context_.calm || left_ == 0 || !context_.one_in(idle ? 1 + pace_ / 8 : pace_)) return false;
  // Requests that are stuck must not keep all others away.
  stuck_ = idle ? waiting() : std::min(stuck_, waiting());
  if (waiting() >= std::min<std::size_t>(stuck_, 12) + context_.plan.depth) return false;
  --left_;
  const Kind kind = context_.pick(kinds_);
  const bool any = (kind == Kind::read || kind > Kind::flush) && context_.one_in(2);
  // A node that lags behind the log also takes requests for deleted images.
  Image& chosen = context_.pick(images);
  const bool fits = (any || !chosen.is_snapshot()) && chosen.is_cut() &&
                    cluster_.some_host([&](const Host& at) { return chosen.is_known_at(at); });
  send_some(fits ? chosen : images.front(), kind);
  return true;
}

void Guests::choose_range(IoRequest& request) {
  const Plan& plan = context_.plan;
  const std::size_t first = context_.one_in(request.is_change() ? 4 : 2) ? context_.pick(changed_)
                            : context_.one_in(2)                         ? (hot_ + context_.below(3)) % reach_
                                                                         : context_.below(reach_);
  if (request.is_change()) context_.pick(changed_) = first;
  std::size_t last = std::min(reach_ - 1, first + context_.below(context_.one_in(6) ? 12 : 2));
  std::uint64_t longest = request.kind == Kind::write && !context_.one_in(4) ? 3 * block_size : limits::chunk_size;
  if (request.is_trim() && plan.whole_trims) longest = 2 * object_size;
  while (layout_[last] - layout_[first] > longest) --last;
  std::uint64_t unit = context_.one_in(2)                              ? limits::sector_size
                       : context_.one_in(request.is_change() ? 24 : 2) ? limits::chunk_size
                                                                       : block_size;
  if (request.is_trim() && plan.whole_trims && (!plan.trims || context_.one_in(2)))
    unit = context_.one_in(3) ? limits::piece_size : object_size;
  request.offset = layout_[first] / unit * unit;
  request.length = (layout_[last] / unit + 1) * unit - request.offset;
  if (unit == object_size && request.offset + request.length < plan.used_size() && context_.one_in(4))
    request.length += object_size;
}

void Guests::send_some(Image& image, Kind kind) {
  const Plan& plan = context_.plan;
  IoRequest request = request_for(kind, 0, 0);
  request.fua = request.is_change() && plan.fua && context_.one_in(3);
  request.keep_allocated = kind == Kind::zero && plan.trims && context_.one_in(4);
  if (kind < Kind::flush) choose_range(request);
  if (kind == Kind::read && plan.resizes && context_.one_in(4))
    request = request_for(kind, plan.used_size(), block_size);
  if (kind > Kind::flush) {
    const std::uint64_t first = context_.pick(plan.objects);
    request.offset = first * object_size;
    request.length = kind == Kind::blocks ? 1 : plan.objects.back() + 1 - first;
  }
  send(image, std::move(request), kind == Kind::write && plan.trims && context_.one_in(8));
}

void Guests::send(Image& image, IoRequest&& request, bool zeros) {
  const NodeId preferred = image.vdi() && image.vdi()->lock.held() ? image.vdi()->lock.node : gateway_;
  Host* at = cluster_.some_host([&](const Host& each) {
    return (preferred == 0 || each.id == preferred) && each.serving && image.is_known_at(each);
  });
  if (!at || context_.one_in(4)) at = cluster_.some_host([&](const Host& each) { return image.is_known_at(each); });
  if (!at) return;
  request.waits = waits_ && request.kind <= Kind::flush;
  image.submit(*at, std::move(request), zeros);
}

void Guests::write_to_each_object() {
  Image& image = *some_image([](const Image& each) { return !each.is_snapshot(); });
  const std::size_t objects = context_.plan.many ? 1 : context_.plan.objects.size();
  // A wrong hole shows only where data should be.
  if (context_.one_in(context_.plan.snags ? 2 : 3))
    for (std::size_t i = 0; i < objects; ++i)
      send(image, request_for(Kind::write, context_.plan.objects[i] * object_size, limits::chunk_size));
  for (std::size_t count = objects << context_.below(3); count > 0; --count) send_some(image, Kind::write);
}

void Guests::use_all_objects() {
  reach_ = layout_.size();
  for (const std::uint64_t object : context_.plan.objects)
    send(images.front(), request_for(Kind::write, object * object_size + context_.below(2) * block_size, block_size));
}

void Guests::write_first_block() { send(images.front(), request_for(Kind::write, 0, block_size)); }

void Guests::read_all() {
  for (Image& image : images)
    for (const std::uint64_t object : context_.plan.objects) {
      if (!image.is_ready()) continue;
      send(image, request_for(Kind::read, object * object_size, used_bytes));
      if (context_.plan.ends) send(image, request_for(Kind::read, (object + 1) * object_size - block_size, block_size));
    }
}

void Guests::send_to_each_vdi(Kind kind) {
  for (Image& image : images) {
    if (!image.is_ready() || (image.is_snapshot() && kind != Kind::check)) continue;
    if (kind == Kind::flush)
      send(image, request_for(kind, 0, 0));
    else
      for (const std::uint64_t object : context_.plan.objects)
        send(image, request_for(kind, object * object_size, kind == Kind::zero ? object_size : 1));
  }
}

Image* Guests::some_image(const std::function<bool(const Image&)>& wanted) {
  std::vector<Image*> found;
  for (Image& image : images)
    if (image.is_ready() && wanted(image)) found.push_back(&image);
  return found.empty() ? nullptr : context_.pick(found);
}

std::size_t Guests::waiting() const {
  std::size_t sum = 0;
  for (const Image& image : images) sum += image.waiting();
  return sum;
}

}  // namespace sd::sim::io_path
