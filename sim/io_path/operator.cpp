#include "sim/io_path/operator.hpp"

namespace sd::sim::io_path {

Operator::Operator(Context& context, Cluster& cluster, Guests& guests)
    : context_(context), cluster_(cluster), guests_(guests) {
  const Plan& plan = context.plan;
  const std::string name = "v" + std::to_string(context.below(1000));
  cluster.commit(cluster::CreateVdi{name, plan.used_size() + (plan.resizes ? limits::object_size : 0)});
  guests.add(name, nullptr);
  if (plan.snapshots || plan.deletions) actions_.push_back(&Operator::take_snapshot);
  if (plan.clones) actions_.push_back(&Operator::clone);
  if (plan.deletions) actions_.push_back(&Operator::delete_some);
  if (plan.flattens) actions_.push_back(&Operator::flatten);
  if (plan.converts()) actions_.push_back(&Operator::convert);
  if (plan.handovers || plan.retries || plan.outside) actions_.push_back(&Operator::hand_over);
  if (plan.locks) actions_.push_back(&Operator::change_lock);
  if (plan.holders) actions_.push_back(&Operator::change_holders);
  if (plan.resizes) actions_.push_back(&Operator::resize);
}

void Operator::begin_episode() {
  const Plan& plan = context_.plan;
  if (plan.retries && plan.converts() && cluster_.state().converting().empty() && context_.one_in(2))
    due_.push_back(&Operator::convert);
  if (actions_.empty() || only_reacts_) return;
  left_ = context_.below(context_.plan.cancels || context_.plan.locks || context_.plan.holders ? 5 : 3);
  steps_ = 1 + context_.below(context_.one_in(2) ? 100 : 12);
  events_.fade();
}

void Operator::on_event(const std::string& kind, NodeId, NodeId) {
  if (left_ > 0 && steps_ == 0 && context_.one_in(8 * events_.count(kind))) steps_ = 1 + context_.below(8);
}

// The entry that the packet reads; 0: it is no read.
static Vid source_of(const Packet& packet) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message))
    return request->op == ObjectOp::read ? request->vid : 0;
  const auto* forwarded = std::get_if<peer::GatewayRequest>(&packet.message);
  return forwarded && !forwarded->of_client ? forwarded->vid : 0;
}

// Only another owner has to look up a retry whose reply was lost.
void Operator::on_snag(const Packet& packet) {
  if (actions_.empty()) return;
  if (const Vid source = source_of(packet); source != 0 && context_.plan.deletions && !context_.one_in(4))
    return take_away_soon(source, 0);
  // A fault may strike instead.
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (request && is_change(*request) && context_.plan.has_absences() && !context_.one_in(3)) return;
  const bool is_reply = std::holds_alternative<peer::GatewayReply>(packet.message);
  if (is_reply && (!context_.one_in(3) || !cluster_.state().converting().empty())) {
    context_.after(context_.random.below(seconds(1)), [this] { due_.push_back(actions_.front()); });
    context_.after(seconds(2) + context_.random.below(seconds(1)), [this] { due_.push_back(&Operator::hand_over); });
    return;
  }
  due_.push_back(is_reply ? &Operator::hand_over : context_.pick(actions_));
  for (std::uint32_t count = 1 + context_.below(3); count > 0; --count) soon(context_.pick(actions_));
}

// The next step towards freeing the entry's blocks: it becomes a snapshot, is deleted, and loses its children.
void Operator::take_away(Vid vid) {
  const cluster::Vdi* entry = cluster_.state().find(vid);
  if (!entry) return;
  const bool was_hidden = entry->hidden;
  for (Image& image : guests_.images) {
    if (!image.is_ready() || (was_hidden ? image.vdi()->parent : image.vdi()->vid) != vid) continue;
    if (!was_hidden && !image.is_snapshot()) {
      take_snapshot(image);
      break;
    }
    if (&image == &guests_.images.front()) continue;
    return remove(image);
  }
  if (!was_hidden && !context_.one_in(8)) take_away_soon(vid, milliseconds(200));
}

void Operator::take_away_soon(Vid vid, Time delay) {
  context_.after(delay, [this, vid] {
    if (!context_.calm) take_away(vid);
  });
}

// A change that has failed may take effect later.
void Operator::on_answered(const Host&, const IoDone& done) {
  if (done.status != Status::no_space || actions_.empty() || context_.one_in(3)) return;
  if (context_.plan.deletions)
    take_away_soon(guests_.images.front().vdi()->vid, 0);
  else
    due_.push_back(actions_.front());
}

void Operator::on_committed(const cluster::CommandBody& command) {
  if (command.is<cluster::Remove>() && context_.plan.deletions && (only_reacts_ || context_.one_in(2)))
    due_.push_back(&Operator::delete_some);
  // The former owner may get the VDI back before it has seen it go.
  if (!command.is<cluster::HandOver>() || context_.calm || context_.one_in(4)) return;
  Host& former = cluster_.host(former_owner_);
  if (former.stores() && !context_.plan.lags) return;
  former.lags_until = context_.now + seconds(1) + context_.random.below(seconds(3));
  soon(&Operator::hand_over);
}

void Operator::soon(Action action) {
  context_.after(context_.random.below(seconds(2)), [this, action] { due_.push_back(action); });
}

void Operator::step() {
  if (context_.calm) return due_.clear();
  const bool counts_down = left_ > 0 && steps_ > 0;
  if (counts_down && --steps_ == 0) {
    --left_;
    due_.push_back(context_.pick(actions_));
  }
  for (const Action action : std::exchange(due_, {}))
    (this->*action)(*guests_.some_image([](const Image& each) { return !each.is_snapshot(); }));
}

bool Operator::order(const char* what, const cluster::Vdi& vdi, cluster::CommandBody&& command) {
  context_.trace("operator", [&] { return what + (" " + vdi.full_name()) + ", " + to_string(Oid::data(vdi.vid, 0)); });
  return cluster_.commit(std::move(command));
}

void Operator::take_snapshot(Image& image) {
  const cluster::Vdi& vdi = *image.vdi();
  const std::string tag = "s" + std::to_string(guests_.images.size()), name = vdi.name + "@" + tag;
  if (cluster_.state().snapshots().size() < (context_.plan.retries ? 6U : 4U) &&
      order("snapshots", vdi, cluster::SnapshotVdi{vdi.disk(), tag}))
    guests_.add(name, &image);
}

// Names are used again, and with them the numbers of deleted VDIs.
void Operator::clone(Image& image) {
  const Image* source = guests_.some_image(&Image::is_snapshot);
  if (!source) return take_snapshot(image);
  const std::string name = "clone" + std::to_string(context_.below(2));
  if (order("clones", *source->vdi(), cluster::CloneVdi{source->vdi()->disk(), name})) guests_.add(name, source);
}

void Operator::delete_some(Image& image) {
  const bool wants_parent = context_.one_in(3);
  const Image* doomed = guests_.some_image([&](const Image& each) {
    return &each != &guests_.images.front() && (!wants_parent || each.vdi()->vid == image.vdi()->parent);
  });
  if (!doomed) return take_snapshot(image);
  remove(*doomed);
}

// Below retries_level, a write whose snapshot was reclaimed can be applied twice.
void Operator::remove(const Image& image) {
  if (context_.plan.level < retries_level && guests_.waiting() > 0) return;
  order("deletes", *image.vdi(), cluster::DeleteVdi{image.vdi()->disk()});
}

// One step, as the server of `dog vdi flatten` takes it.
void Operator::flatten(Image& image) {
  if (image.vdi()->parent == 0) return take_snapshot(image);
  Host* at = cluster_.some_host([&](const Host& each) { return each.serving && image.is_known_at(each); });
  const cluster::Vdi* vdi = at ? at->state.known(image.vdi()->known_as) : nullptr;
  if (!vdi || vdi->parent == 0 || vdi->successor != 0 || vdi->inherited == 0) return;
  const std::uint64_t end = vdi->inherited / limits::object_size;
  IoRequest request;
  request.kind = Kind::adopt;
  request.vid = vdi->vid;
  request.created_index = vdi->known_as;
  request.length = context_.one_in(3) ? 1 : end;
  request.offset = (end - request.length) * limits::object_size;
  request.fua = true;
  const cluster::UnshareVdi unshare{vdi->disk(), vdi->inherited, request.offset};
  context_.trace("operator", [&] { return "flattens " + vdi->name + " from " + std::to_string(unshare.to); });
  cluster_.submit(*at, std::move(request), [this, at, unshare](const IoDone& done) {
    if (done.status == Status::ok) cluster_.propose(at->state, unshare);
  });
}

void Operator::convert(Image& image) {
  const Plan& plan = context_.plan;
  const cluster::Vdi& vdi = *image.vdi();
  if (vdi.successor != 0) {
    if (plan.cancels && (vdi.moved > 0 || !plan.retries))
      order("cancels the conversion of", vdi, cluster::AlterVdi{vdi.disk(), 0, 0, {}, true});
    return;
  }
  const bool coded = context_.one_in(3);
  const bool single = plan.single && context_.one_in(2);
  const Redundancy wanted = draw_redundancy(context_.random, coded, single, plan.members);
  order("converts", vdi, cluster::AlterVdi{vdi.disk(), wanted.size(), wanted.policy()});
}

void Operator::hand_over(Image& image) {
  const cluster::Vdi& vdi = *(!context_.one_in(4) ? &image : guests_.some_image(&Image::is_ready))->vdi();
  if (vdi.owner == 0 || !cluster_.host(vdi.owner).alive()) return;
  Host& owner = cluster_.host(vdi.owner);
  const Host& any = context_.pick(cluster_.hosts);
  const NodeId usual = context_.plan.outside ? cluster_.hosts.back().id : former_owner_;
  const Host& to = usual == 0 || usual == owner.id || context_.one_in(4) ? any : cluster_.host(usual);
  former_owner_ = owner.id;
  context_.trace("operator", [&] { return "moves " + vdi.full_name() + " to " + to.name(); });
  cluster_.hand_over(owner, vdi.vid, to.id);
}

void Operator::change_lock(Image& image) {
  const cluster::Vdi& vdi = *image.vdi();
  if (vdi.lock.held()) {
    order("unlocks", vdi, cluster::UnlockDisk{vdi.vid, vdi.known_as, vdi.lock.index});
    if (context_.one_in(2)) return;
  }
  const Host& at = context_.pick(cluster_.hosts);
  order("locks", vdi,
        cluster::LockDisk{vdi.vid, vdi.known_as, {at.id, at.incarnation, 1 + cluster_.state().applied, 0}});
}

// A node may learn late that it is no holder any more.
void Operator::change_holders(Image& image) {
  const cluster::Vdi& vdi = *image.vdi();
  const cluster::State& state = cluster_.state();
  Host& at = context_.pick(cluster_.hosts);
  if (!state.holders_of(vdi).registration(at.holder())) {
    order("registers a holder of", vdi, cluster::RegisterHolder{vdi.disk(), {at.holder(), "group"}, state.applied});
    return;
  }
  if (!context_.one_in(4)) at.lags_until = context_.now + context_.random.below(seconds(4));
  order("unregisters a holder of", vdi, cluster::UnregisterHolder{vdi.disk(), at.holder(), state.applied});
}

void Operator::resize(Image& image) {
  const cluster::Vdi& vdi = *image.vdi();
  const std::uint64_t used = context_.plan.used_size();
  if (vdi.size == used)
    order("grows", vdi, cluster::ResizeVdi{vdi.disk(), used + limits::object_size});
  else
    order("shrinks", vdi, cluster::ShrinkVdi{vdi.disk(), used});
}

void Operator::unlock_all() {
  const cluster::State& state = cluster_.state();
  for (const Image& image : guests_.images) {
    const cluster::Vdi* vdi = image.vdi();
    if (!vdi) continue;
    for (const cluster::Registration& each : std::vector(state.holders_of(*vdi).registered))
      order("unregisters a holder of", *vdi, cluster::UnregisterHolder{vdi->disk(), each.holder, state.applied});
    if (vdi->lock.held()) order("unlocks", *vdi, cluster::UnlockDisk{vdi->vid, vdi->known_as, vdi->lock.index});
  }
}

void Operator::delete_all_but_first() {
  for (std::size_t i = guests_.images.size() - 1; i > 0; --i)
    if (const cluster::Vdi* vdi = guests_.images[i].vdi()) order("deletes", *vdi, cluster::DeleteVdi{vdi->disk()});
}

}  // namespace sd::sim::io_path
