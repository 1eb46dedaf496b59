#include "sim/io_path/data_plane.hpp"

#include <algorithm>
#include <memory>
#include <set>
#include <vector>

#include "sim/io_path/data_copies.hpp"
#include "sim/io_path/data_plan.hpp"

namespace sd::sim {

namespace {

constexpr std::uint32_t far_objects = 1026;   // the index has a second page
constexpr NodeId inspector = 1000;            // asks members about their copies; no node
constexpr Time guest_patience = seconds(28);  // a little less than that of a volume

// Log index of the last change of owner of the one disk.
std::uint64_t owned_since(const cluster::State& state) {
  return state.vdis.empty() ? 0 : state.vdis.begin()->second.owner_index;
}

// ... of its lock.
std::uint64_t locked_since(const cluster::State& state) {
  return state.vdis.empty() ? 0 : state.vdis.begin()->second.lock.index;
}

// A question for a part of a copy, or an answer to one.
bool is_fetch(const peer::Message& message) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&message))
    return request->op == peer::ObjectRequest::Op::fetch;
  const auto* reply = std::get_if<peer::ObjectReply>(&message);
  return reply && reply->asker == peer::Asker::member;
}

class DataPlane final : DataWiring {
 public:
  DataPlane(const DataPlaneOptions& options, BufferPool& pool);
  DataPlaneOutcome run();

 private:
  struct Condition {
    bool leased = false;
    bool cut = false;        // nothing reaches it, and nothing comes from it
    std::uint64_t lock = 0;  // by which a client of it holds the disk, as that client believes
  };

  // What happens next.
  void event();
  void deliver_some();
  void deliver(DataPacket&& packet);
  void disk_step();
  void pass(Time time);
  void ask(DataNode& node, DataGuests::Asked&& asked);
  void settle(DataNode& node);
  void send(DataNode& from, NodeId to, peer::Message&& message) override;
  void on_proposal(const DataNode& from, cluster::CommandBody&& command) override;
  void on_done(const IoDone& done) override;

  // The cluster log and its leader.
  void append(cluster::CommandBody&& body);
  void follow_log(DataNode& node, std::uint64_t index);
  void refresh(DataNode& node);
  void lead();
  void watch(DataNode& node);
  void join(DataNode& node);
  void mark_clean();
  void change_lock();

  // Faults.
  void fault();
  bool may_hurt(const DataNode& node) const;
  bool lose_disk(DataNode& node);
  void stop(DataNode& node, bool power);
  void start(DataNode& node);
  void lose_all_power();
  void cut(DataNode& node);
  void change_space(DataNode& at, void (StoredMember::*set)(bool), bool scarce);
  void damage();

  // The end.
  void heal();
  void rest();
  bool work();
  bool idle() const;
  bool at_rest() const;
  void read_all();
  void compare_copies();

  DataNode* some_alive();
  void tell(const std::function<std::string()>& text) override {
    if (options_.follow) options_.follow(std::to_string(now_ / 1'000'000) + " ms: " + text());
  }
  void fail(std::string what) {
    if (outcome_.error.empty() && !what.empty()) outcome_.error = std::move(what);
  }

  DataPlaneOptions options_;
  Random random_, lock_random_, disk_random_;
  DataPlan plan_;
  Time changed_at_ = 0;  // the epoch or the owner
  std::vector<std::pair<NodeId, cluster::CommandBody>> proposals_;
  std::map<NodeId, Condition> condition_;
  std::set<NodeId> hurt_;  // they may lack something, or not have it for good, that others have
  std::unique_ptr<DataGuests> guests_;
  std::vector<peer::ObjectReply> inspected_;
  bool healed_ = false;
  DataPlaneOutcome outcome_;
};

DataPlane::DataPlane(const DataPlaneOptions& options, BufferPool& pool)
    : DataWiring(pool),
      options_(options),
      random_(options.seed),
      lock_random_(~options.seed),
      disk_random_(options.seed * 77 + 5),
      plan_(random_, options.coded) {
  plan_.draw_locks(Random(~options.seed));
  plan_.draw_disks(disk_random_);
  plan_.draw_tight(Random(options.seed * 31 + 7));
  StoredMember::Options member;
  member.store = store_options(random_, plan_.redundancy.coded());
  member.store.remembered_writes = plan_.remembered;
  member.disks = plan_.disks;
  for (NodeId id = 1; id <= plan_.members + plan_.gateways; ++id) {
    if (options.extents) {
      member.extent_drives = static_cast<std::uint8_t>(random_.next());
      member.store.memory_bytes = std::uint64_t{1024} << random_.below(12);
    }
    DataNode& made = add_node(random_.next(), member);
    made.stores = id <= plan_.members;
    if (options.seed % 3 == 0) made.cache = std::make_unique<BlockCache>(256u << 10);
  }
  for (auto& one : nodes_) {
    start(*one);
    join(*one);
    condition_[one->id].leased = true;
  }
  append(cluster::Format{1, plan_.redundancy.size(), false, plan_.redundancy.policy()});
  append(cluster::SetGrace{plan_.moves && random_.below(2) == 0 ? 0 : 600'000u});
  const std::uint64_t disk_objects = plan_.objects.back() >= 1024 ? far_objects : plan_.objects.size();
  append(cluster::CreateVdi{"disk", disk_objects * limits::object_size, 0});
  DataGuests::Excuses excuses;
  excuses.no_room = plan_.no_room;
  excuses.damage = plan_.damage;
  excuses.lost_blocks = plan_.damage && !plan_.quiet;
  excuses.forgotten = plan_.remembered < max_recent;
  excuses.locks = plan_.locks;
  guests_ = std::make_unique<DataGuests>(state_.vdis.begin()->first, random_.next(), plan_.objects, disk_objects,
                                         plan_.ends, plan_.redundancy.coded(), excuses, pool_);
  if (random_.below(4) != 0) {
    const DataNode& owner = *nodes_[random_.below(nodes_.size())];
    append(cluster::TakeOwnership{state_.vdis.begin()->first, owner.id, owner.incarnation, 0});
  }
  for (auto& one : nodes_) follow_log(*one, log_.size());
}

DataPlaneOutcome DataPlane::run() {
  tell([&] { return plan_.text(); });
  for (; outcome_.steps < options_.steps && outcome_.error.empty(); ++outcome_.steps) event();
  heal();
  rest();
  if (outcome_.error.empty()) compare_copies();
  read_all();
  if (outcome_.error.empty()) {
    // What was flushed survives; then again all is as it should be.
    ask(*nodes_.front(), guests_->ask_flush(1));
    rest();
    lose_all_power();
    heal();
    rest();
    read_all();
  }
  outcome_.answers = guests_->answers();
  outcome_.refusals = guests_->refusals();
  outcome_.epochs = state_.epoch();
  outcome_.sectors = guests_->model().checked_sectors();
  outcome_.undecided = guests_->model().inconclusive();
  return outcome_;
}

// --- Events

void DataPlane::event() {
  const auto what = random_.below(100 + plan_.fault_weight);
  if (what < 66) {
    // Messages and disks are at work most of the time; if they are not, only guests and the clock can move things.
    const bool disks = std::ranges::any_of(nodes_, &DataNode::busy);
    if (!packets_.empty() && (!disks || what < 36)) return deliver_some();
    if (disks) return disk_step();
  }
  if (what < 78) {
    DataNode* at = some_alive();
    if (at && guests_->waiting() < plan_.guests) ask(*at, guests_->ask(at->id));
  } else if (what < 84) {
    // Mostly too little for anything to be tried again.
    pass(milliseconds(random_.below(random_.below(12) != 0 ? 20 : random_.below(4) != 0 ? 300 : 1500)));
  } else if (what < 92) {
    if (DataNode* at = some_alive(); at && !condition_[at->id].cut && random_.below(8) >= plan_.lazy)
      follow_log(*at, at->state.applied + 1 + random_.below(3));
  } else if (what < 100) {
    lead();
  } else {
    fault();
  }
}

DataNode* DataPlane::some_alive() {
  const auto alive = nodes_where(&DataNode::alive);
  return alive.empty() ? nullptr : alive[random_.below(alive.size())];
}

void DataPlane::deliver_some() {
  if (packets_.empty()) return;
  std::size_t at = random_.below(packets_.size());
  const NodeId from = packets_[at].from, to = packets_[at].to;
  const auto first = [&](bool fetch) {
    const auto fits = [&](const DataPacket& p) {
      return p.from == from && p.to == to && (!fetch || is_fetch(p.message));
    };
    return static_cast<std::size_t>(std::ranges::find_if(packets_, fits) - packets_.begin());
  };
  // Or else those from one node to another stay in order.
  if (!plan_.overtakes) at = first(false);
  if (condition_[to].cut || condition_[from].cut) return;
  if (!healed_ && random_.below(1000) < plan_.repeated) return deliver(DataPacket(packets_[at]));
  // A copy is fetched by sixty-four messages and as many answers: they mostly travel in groups.
  const bool part_of_copy = is_fetch(packets_[at].message);
  do {
    DataPacket packet = std::move(packets_[at]);
    packets_.erase(packets_.begin() + static_cast<std::ptrdiff_t>(at));
    if (healed_ || random_.below(1000) >= plan_.lost) deliver(std::move(packet));
    at = first(true);
  } while (part_of_copy && at < packets_.size() && random_.below(16) != 0);
}

void DataPlane::deliver(DataPacket&& packet) {
  DataNode& to = node(packet.to);
  tell([&] { return "  " + describe(packet); });
  dispatch(std::move(packet));
  settle(to);
}

void DataPlane::send(DataNode& from, NodeId to, peer::Message&& message) {
  const auto* request = std::get_if<peer::ObjectRequest>(&message);
  if (to == inspector)
    inspected_.push_back(std::get<peer::ObjectReply>(std::move(message)));
  else if (to == from.id && request && request->is_for_gateway())
    dispatch({to, to, from.gateway->reply_to(*request)});
  else if (to == from.id)
    dispatch({to, to, std::move(message)});
  else if (node(to).alive())
    packets_.push_back({from.id, to, std::move(message)});
}

void DataPlane::disk_step() {
  const auto busy = nodes_where(&DataNode::busy);
  DataNode& at = *busy[random_.below(busy.size())];
  do {
    at.member->step(now_);
    settle(at);
  } while (at.member->busy() && random_.below(4) != 0);
}

void DataPlane::pass(Time time) {
  now_ += time;
  const auto adopts = std::ranges::find_if(nodes_, &DataNode::serving);
  for (DataNode* one : nodes_where(&DataNode::alive)) {
    tick(*one, plan_.budget, one->serving && one == adopts->get());
    if (one->member->wants_new_epoch(now_) && !condition_[one->id].cut)
      proposals_.emplace_back(one->id, cluster::LoseDisk{one->id, one->incarnation});
    settle(*one);
  }
}

void DataPlane::ask(DataNode& at, DataGuests::Asked&& asked) {
  tell([&] { return "asks " + std::to_string(asked.ticket) + ": " + asked.text; });
  asked.request.created_index = state_.find(asked.request.vid)->known_as;
  if (const cluster::Vdi* vdi = at.state.find(asked.request.vid); vdi && plan_.locks) {
    if (condition_[at.id].lock != 0 && lock_random_.below(4) != 0) asked.request.lock = condition_[at.id].lock;
    const bool exclusive = asked.request.lock != 0;
    guests_->made_under(asked.ticket, exclusive ? condition_[at.id].lock : vdi->lock.index, exclusive);
  }
  at.gateway->submit(now_, asked.ticket, std::move(asked.request), at.fx);
  settle(at);
}

// Carries what one machine of a node has for the others, as Node does it.
void DataPlane::settle(DataNode& at) {
  for (bool more = true; more;) {
    more = at.member->settle(now_);
    more = take_effects(at) || more;
  }
  fail(std::string(at.gateway->check_state()));
  fail(std::string(at.member->check_state()));
  if (at.member->failed()) fail("the store of node " + std::to_string(at.id) + " failed without a cause");
  if (at.serving && !at.state.vdis.empty() && at.state.vdis.begin()->second.owner == at.id)
    guests_->served(owned_since(at.state));
}

void DataPlane::on_done(const IoDone& done) {
  tell([&] { return "answer " + std::to_string(done.ticket) + ": " + std::string(to_string(done.status)); });
  std::string wrong = guests_->answer(done, now_ - changed_at_ >= guest_patience);
  if (!wrong.empty() && done.status != Status::ok) wrong += " (" + last_notice_ + ")";
  fail(std::move(wrong));
}

void DataPlane::on_proposal(const DataNode& from, cluster::CommandBody&& command) {
  if (!condition_[from.id].cut) proposals_.emplace_back(from.id, std::move(command));
}

// --- The log

void DataPlane::append(cluster::CommandBody&& body) {
  const std::uint64_t generation = state_.vdis.empty() ? 0 : state_.generation(state_.vdis.begin()->first);
  const bool marks = body.is<cluster::MarkClean, cluster::MarkRangesClean>() && state_.epochs.size() > 1;
  commit(std::move(body));
  // Who is part of a clean epoch holds everything, for good.
  if (marks && state_.epochs.size() == 1)
    std::erase_if(hurt_, [&](NodeId id) {
      return state_.is_up(id, node(id).incarnation) && node(id).alive() && !node(id).member->may_lack_copies();
    });
  if (!state_.vdis.empty() && state_.generation(state_.vdis.begin()->first) != generation) changed_at_ = now_;
}

void DataPlane::follow_log(DataNode& at, std::uint64_t index) {
  if (!apply_log(at, index)) return;
  if (!at.state.vdis.empty() && !healed_) {
    const cluster::DiskLock& lock = at.state.vdis.begin()->second.lock;
    if (lock.held() && lock.node == at.id && lock.incarnation == at.incarnation)
      condition_[at.id].lock = lock.index;
    else if (condition_[at.id].lock != 0 && lock_random_.below(4) == 0)
      condition_[at.id].lock = 0;
  }
  tell([&] { return "node " + std::to_string(at.id) + " has applied " + std::to_string(at.state.applied); });
  refresh(at);
  at.gateway->on_state(now_, at.fx);
  at.member->on_state(now_, at.in_cluster());
  settle(at);
}

void DataPlane::refresh(DataNode& at) {
  const bool may = at.alive() && condition_[at.id].leased && at.in_cluster();
  if (may == at.serving) return;
  at.serving = may;
  tell([&] { return "node " + std::to_string(at.id) + (may ? " serves" : " does not serve"); });
  at.gateway->set_serving(now_, may, at.fx);
  settle(at);
}

// A client attaches the disk exclusively, or is made to let it go, and does not know that yet.
void DataPlane::change_lock() {
  const cluster::Vdi& vdi = state_.vdis.begin()->second;
  if (vdi.lock.held()) return append(cluster::UnlockDisk{vdi.vid, vdi.known_as, vdi.lock.index});
  const DataNode& at = *nodes_[lock_random_.below(nodes_.size())];
  append(cluster::LockDisk{vdi.vid, vdi.known_as, {at.id, at.incarnation, 1 + log_.size(), 0}});
}

void DataPlane::lead() {
  if (plan_.locks && !healed_ && lock_random_.below(4) == 0) change_lock();
  if (!proposals_.empty() && random_.below(2) == 0) {
    const std::size_t at = random_.below(proposals_.size());
    tell([&] { return "node " + std::to_string(proposals_[at].first) + " may take the disk"; });
    append(std::move(proposals_[at].second));
    proposals_.erase(proposals_.begin() + static_cast<std::ptrdiff_t>(at));
    return;
  }
  mark_clean();
  watch(*nodes_[random_.below(nodes_.size())]);
}

void DataPlane::watch(DataNode& at) {
  const bool up = state_.is_up(at.id, at.incarnation);
  const cluster::Member* known = state_.member(at.id);
  if (at.alive() && !condition_[at.id].cut) {
    if (!up && !at.in_cluster()) {
      join(at);
    } else if (up && !condition_[at.id].leased) {
      condition_[at.id].leased = true;
      refresh(at);
    }
    return;
  }
  if (condition_[at.id].leased) {
    // It cannot reach the leader any more.
    condition_[at.id].leased = false;
    if (at.alive()) refresh(at);
    return;
  }
  if (known && known->up) {
    cluster::Remove remove{at.id, known->incarnation, false, {}};
    for (const auto& other : nodes_)
      if (other != nodes_[at.id - 1] && (!other->alive() || condition_[other->id].cut) &&
          !condition_[other->id].leased && random_.below(2) == 0)
        if (const auto* m = state_.member(other->id); m && m->up) remove.with.emplace_back(m->id, m->incarnation);
    hurt_.insert(at.id);
    for (const auto& [id, incarnation] : remove.with) hurt_.insert(id);
    tell([&] { return "node " + std::to_string(at.id) + " is taken out"; });
    append(std::move(remove));
  } else if (known && known->placed && plan_.moves && random_.below(4) == 0) {
    append(cluster::Expel{at.id, known->incarnation});
  }
}

void DataPlane::join(DataNode& at) {
  cluster::Join join = join_of(at);
  if (options_.seed % 2 != 0 && !plan_.tight) join.member.newest = first_level;  // their recovery scans differ
  hurt_.insert(at.id);
  tell([&] { return "node " + std::to_string(at.id) + " is let in"; });
  append(std::move(join));
}

void DataPlane::mark_clean() {
  if (!may_mark_clean()) return;
  tell([&] { return "history ends before epoch " + std::to_string(state_.epoch()); });
  append(cluster::MarkClean{state_.epoch()});
}

// --- Faults

bool DataPlane::may_hurt(const DataNode& at) const {
  if (!plan_.strict || !at.stores) return true;
  std::set<NodeId> hurt = hurt_;
  hurt.insert(at.id);
  return !plan_.too_many(
      static_cast<std::size_t>(std::ranges::count_if(hurt, [&](NodeId id) { return nodes_[id - 1]->stores; })));
}

// Only while everybody else has all of it: a copy that is being made anew is none.
bool DataPlane::lose_disk(DataNode& at) {
  if (!plan_.lose_disks || disk_random_.below(2) != 0) return false;
  const bool all_whole =
      state_.epochs.size() == 1 && std::ranges::none_of(hurt_, [&](NodeId id) { return node(id).stores; });
  if (!at.alive() || !at.stores || !at.in_cluster() || !all_whole) return false;
  if (!at.member->lose_disk(now_, at.state.applied)) return false;
  tell([&] { return "node " + std::to_string(at.id) + " loses a disk"; });
  hurt_.insert(at.id);
  proposals_.emplace_back(at.id, cluster::LoseDisk{at.id, at.incarnation});
  settle(at);
  return true;
}

void DataPlane::fault() {
  const NodeId owner = state_.vdis.begin()->second.owner;
  DataNode& at = owner != 0 && random_.below(3) == 0 ? node(owner) : *nodes_[random_.below(nodes_.size())];
  if (lose_disk(at)) return;
  if (plan_.tight && random_.below(3) == 0) return change_space(at, &StoredMember::set_tight, true);
  const auto what = random_.below(12);
  if (!at.alive()) {
    if (what < 8) start(at);
  } else if (what < 2) {
    if (plan_.kills && may_hurt(at)) stop(at, false);
  } else if (what < 4) {
    if (plan_.power && may_hurt(at)) stop(at, true);
  } else if (what < 7) {
    if (condition_[at.id].cut)
      condition_[at.id].cut = false;
    else if (plan_.cuts && may_hurt(at))
      cut(at);
  } else if (what < 8) {
    if (plan_.all_power && random_.below(3) == 0) lose_all_power();
  } else if (what < 9) {
    // A lease that is not renewed in time, for whatever reason.
    if (!plan_.quiet) condition_[at.id].leased = false;
    refresh(at);
  } else if (what < 10) {
    if (const std::uint64_t ticket = guests_->hang_up(at.id, owned_since(at.state), locked_since(at.state));
        ticket != 0)
      at.gateway->abandon(ticket, at.fx);
    settle(at);
  } else if (what < 11) {
    if (plan_.no_room) change_space(at, &StoredMember::set_room, false);
  } else if (plan_.damage) {
    damage();
  }
}

// A member without space may be excluded from writes, like one that is down. `scarce`: the argument that takes it away.
void DataPlane::change_space(DataNode& at, void (StoredMember::*set)(bool), bool scarce) {
  const bool takes = random_.below(2) == 0 && at.stores && may_hurt(at);
  tell([&] { return "node " + std::to_string(at.id) + (takes ? " lacks space" : " has space"); });
  if (takes) hurt_.insert(at.id);
  (*at.member.*set)(takes == scarce);
}

// Of one bad disk. If nobody is ever away, then only of what has other copies.
void DataPlane::damage() {
  DataNode& at = node(1);
  if (!at.alive() || (plan_.quiet && !idle())) return;
  const Vid vid = state_.vdis.begin()->first;
  std::vector<std::pair<Oid, std::uint32_t>> blocks;
  // A disk whose index has lost a block never becomes redundant.
  if (plan_.quiet) blocks.emplace_back(Oid::index_object(vid, 0), 0);
  for (const std::uint32_t index : guests_->objects())
    for (const auto& [offset, length] : guests_->used_ranges())
      for (std::uint32_t block = offset / limits::block_size; block * limits::block_size < offset + length; ++block)
        blocks.emplace_back(Oid::data(vid, index), block);
  tell([] { return std::string("damage"); });
  at.member->damage(random_, blocks);
}

void DataPlane::stop(DataNode& at, bool power) {
  tell([&] { return "node " + std::to_string(at.id) + (power ? " loses power" : " dies"); });
  condition_[at.id] = {};
  stop_process(at, power);
  hurt_.insert(at.id);
  guests_->gateway_died(at.id, owned_since(state_), locked_since(state_));
  std::erase_if(proposals_, [&](const auto& proposal) { return proposal.first == at.id && random_.below(2) == 0; });
  std::erase_if(packets_, [&](const DataPacket& p) { return p.from == at.id && (power || random_.below(2) == 0); });
  if (!power) return;
  const auto hurt = std::ranges::count_if(hurt_, [&](NodeId id) { return node(id).stores; });
  if (plan_.too_many(static_cast<std::size_t>(hurt))) guests_->members_lost_power();
}

void DataPlane::start(DataNode& at) {
  tell([&] { return "node " + std::to_string(at.id) + " starts"; });
  start_process(at, random_.next(), plan_.limits);
}

void DataPlane::lose_all_power() {
  for (DataNode* one : nodes_where(&DataNode::alive)) stop(*one, true);
  tell([] { return std::string("all power is lost"); });
  packets_.clear();
  proposals_.clear();
  guests_->all_lost_power();
}

void DataPlane::cut(DataNode& at) {
  tell([&] { return "node " + std::to_string(at.id) + " is cut off"; });
  condition_[at.id].cut = true;
  hurt_.insert(at.id);
  // What is under way is lost, or only late.
  if (random_.below(2) == 0)
    std::erase_if(packets_, [&](const DataPacket& p) { return p.to == at.id || p.from == at.id; });
}

// --- The end

void DataPlane::heal() {
  healed_ = true;
  tell([] { return std::string("all is healed"); });
  for (auto& one : nodes_) {
    condition_[one->id].cut = false;
    condition_[one->id].lock = 0;
    if (!one->alive()) start(*one);
    one->member->set_room(true);
    one->member->set_tight(false);
  }
  if (state_.vdis.begin()->second.lock.held()) change_lock();
}

// No request is under way, and no message.
bool DataPlane::idle() const {
  return guests_->waiting() == 0 && packets_.empty() &&
         std::ranges::all_of(nodes_, [](const auto& one) { return !one->alive() || one->gateway->under_way() == 0; });
}

bool DataPlane::at_rest() const {
  if (!idle() || state_.epochs.size() != 1) return false;
  return std::ranges::all_of(nodes_, [&](const auto& one) {
    return state_.is_up(one->id, one->incarnation) && one->state.applied == log_.size() && one->serving &&
           !one->member->busy() && one->gateway->next_deadline() == never;
  });
}

// Until all is done, and stays so for a while: what is tried again after a pause is part of it.
void DataPlane::rest() {
  const Time until = now_ + seconds(100);
  for (unsigned quiet = 0; outcome_.error.empty() && quiet < 6;) {
    ++outcome_.steps;
    const bool moved = work();
    if (moved && random_.below(8) != 0) continue;
    for (auto& one : nodes_) {
      watch(*one);
      follow_log(*one, log_.size());
    }
    lead();
    if (moved && random_.below(16) != 0) continue;
    if (now_ > until) {
      fail("all is healed and delivered, and still " +
           (guests_->waiting() > 0 ? "nobody answered: " + guests_->waiting_text() : "history does not end") + " (" +
           last_notice_ + ")");
      return;
    }
    quiet = at_rest() ? quiet + 1 : 0;
    pass(milliseconds(50 + random_.below(100)));
  }
}

// A message, and an operation of each disk. False if there is none.
bool DataPlane::work() {
  bool moved = !packets_.empty();
  if (moved) deliver_some();
  for (auto& one : nodes_) {
    if (!one->member->busy()) continue;
    one->member->step(now_);
    settle(*one);
    moved = true;
  }
  return moved;
}

void DataPlane::read_all() {
  if (!outcome_.error.empty()) return;
  DataNode& at = *nodes_[random_.below(nodes_.size())];
  for (auto& asked : guests_->ask_all(at.id)) ask(at, std::move(asked));
  rest();
}

void DataPlane::compare_copies() {
  const auto inspect = [&](NodeId id, peer::ObjectRequest&& request) {
    DataNode& at = node(id);
    inspected_.clear();
    at.member->on_request(now_, inspector, std::move(request), true);
    settle(at);
    while (inspected_.empty() && at.member->busy()) {
      at.member->step(now_);
      settle(at);
    }
    return inspected_.empty() ? nullptr : &inspected_.front();
  };
  CopyChecker checker{state_, *guests_, pool_, plan_.damage, inspect};
  checker.compare_copies();
  fail(checker.error);
}

}  // namespace

DataPlaneOutcome run_data_plane(const DataPlaneOptions& options) {
  BufferPool pool;
  return DataPlane(options, pool).run();
}

}  // namespace sd::sim
