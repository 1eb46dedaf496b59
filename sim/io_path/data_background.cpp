#include "sim/io_path/data_background.hpp"

#include <algorithm>
#include <optional>

#include "core/cluster/redundancy.hpp"
#include "core/cluster/target.hpp"
#include "sim/io_path/data_cluster.hpp"
#include "sim/io_path/data_guests.hpp"

namespace sd::sim {

namespace {

class BackgroundRun final : DataCluster::Observer {
 public:
  explicit BackgroundRun(const BackgroundOptions& options);
  BackgroundOutcome run();

 private:
  using Kind = IoRequest::Kind;
  static constexpr std::uint32_t objects = 3;
  static constexpr std::uint32_t object_sectors = limits::object_size / limits::sector_size;
  static constexpr std::uint32_t piece_sectors = limits::piece_size / limits::sector_size;
  static constexpr std::uint32_t used_pieces = 3;  // of each object; guests trim the last one whole
  static constexpr std::uint64_t snapshot_tickets = 1ull << 40;

  struct Snapshot {
    std::string name;
    std::unique_ptr<DeviceModel> model;
    bool sealed = false;
  };
  struct Strike {
    AimedFault fault{};
    NodeId sender = 0, member = 0;
    std::uint64_t steps = 0;  // until then
  };

  void on_stage(const std::string& stage, NodeId from, NodeId to) override;
  void on_done(const IoDone& done) override;
  void on_trace(const std::function<std::string()>& text) override {
    if (options_.trace) options_.trace(std::to_string(now_ms_) + " ms: " + text());
  }

  void prepare();
  void begin_work();
  bool work_is_done() const;
  void verify();
  void step();
  bool run_until(const char* what, const std::function<bool()>& condition);
  void rest(const char* what);
  void later(Time at_most, std::function<void()> action);

  const cluster::Vdi& vdi() const { return *cluster_.state().find(std::string_view("v")); }
  Redundancy some_redundancy();
  void take_snapshot(const std::string& tag);
  NodeId some_gateway();
  void submit(NodeId gateway, DataGuests::Asked&& asked);
  void ask_something();
  void write_to_each_object();
  void read_everything();

  void strike(const Strike& strike);
  void stop(NodeId node, bool power);
  void lose_all_power();
  void fail(const std::string& what) {
    if (outcome_.error.empty()) outcome_.error = what;
  }

  const BackgroundOptions& options_;
  Random random_;
  BufferPool pool_;
  Time now_ms_ = 0;
  DataCluster cluster_;
  std::unique_ptr<DataGuests> guests_;
  cluster::DiskId known_;  // the VDI as guests know it
  std::vector<Snapshot> snapshots_;
  std::map<std::uint64_t, std::pair<DeviceModel*, OpId>> snapshot_reads_;
  std::uint64_t last_snapshot_read_ = snapshot_tickets;
  Vid replaced_ = 0;    // the entry that reclaim or conversion gets rid of
  NodeId drained_ = 0;  // for a collection
  std::size_t tolerated_ = 0;
  std::set<NodeId> hurt_;  // since the last clean epoch

  bool working_ = false;
  Time work_began_ = 0, second_began_ = 0;
  std::uint64_t pace_ = 0, asked_this_second_ = 0;
  std::uint64_t stages_to_skip_ = 0;
  unsigned aimed_ = 0;  // faults
  std::optional<Strike> strike_;
  std::multimap<Time, std::function<void()>> later_;
  BackgroundOutcome outcome_;
};

BackgroundRun::BackgroundRun(const BackgroundOptions& options)
    : options_(options), random_(options.seed), cluster_(~options.seed, pool_, *this) {
  const Redundancy redundancy = some_redundancy();
  tolerated_ = redundancy.parity;
  cluster_.append(cluster::Format{1, redundancy.size(), false, redundancy.policy()});
  cluster_.append(cluster::CreateVdi{"v", std::uint64_t{objects} * limits::object_size});
  known_ = vdi().disk();
  DataGuests::Excuses excuses;
  excuses.no_room = options.first == AimedFault::member_is_full || options.second == AimedFault::member_is_full;
  guests_ = std::make_unique<DataGuests>(known_.vid, random_.next(), std::vector<std::uint32_t>{0, 1, 2}, objects,
                                         random_.below(16) == 0, true, excuses, pool_);
  constexpr std::uint64_t paces[] = {15, 50, 200};  // steps between requests
  pace_ = paces[random_.below(std::size(paces))];
  stages_to_skip_ = random_.below(2) == 0 ? 0 : random_.below(4);
}

Redundancy BackgroundRun::some_redundancy() {
  constexpr Redundancy all[] = {{1, 0}, {1, 1}, {1, 1}, {1, 2}, {2, 1}, {2, 2}};
  return all[random_.below(std::size(all))];
}

BackgroundOutcome BackgroundRun::run() {
  prepare();
  working_ = true;
  work_began_ = cluster_.now();
  if (outcome_.error.empty()) begin_work();
  run_until("the work does not end", [&] { return !strike_ && later_.empty() && work_is_done(); });
  working_ = false;
  verify();
  outcome_.answers = guests_->answers();
  return outcome_;
}

// --- The work

void BackgroundRun::prepare() {
  rest("the cluster does not start");
  for (unsigned round = 0; round < 4; ++round) write_to_each_object();
  rest("the first writes do not end");
  submit(some_gateway(), guests_->ask_flush(0));
  rest("the first flush does not end");
  const bool needs_parent = options_.work == BackgroundWork::copy_up || options_.work == BackgroundWork::reclaim;
  if (!needs_parent && random_.below(2) == 0) return;
  if (options_.work == BackgroundWork::reclaim && random_.below(2) == 0) {
    take_snapshot("base");
    rest("the base snapshot is not sealed");
    for (unsigned round = 0; round < 2; ++round) write_to_each_object();
    rest("writes after the base snapshot do not end");
  }
  take_snapshot("old");
  rest("the first snapshot is not sealed");
  if (options_.work != BackgroundWork::reclaim) return;
  // The child grows large enough to get the deleted snapshot's data. It may be a snapshot too.
  for (unsigned round = 0; round < 8; ++round) write_to_each_object();
  rest("writes after a snapshot do not end");
  if (random_.below(2) == 0) return;
  take_snapshot("child");
  rest("the second snapshot is not sealed");
}

void BackgroundRun::begin_work() {
  write_to_each_object();
  switch (options_.work) {
    case BackgroundWork::cut:
      for (std::uint64_t steps = random_.below(60); steps > 0; --steps) step();
      take_snapshot("first");
      later(milliseconds(random_.below(2) * 500), [this] { take_snapshot("second"); });
      return;
    case BackgroundWork::copy_up: return;
    case BackgroundWork::reclaim: {
      const cluster::Vdi& old = *cluster_.state().find(std::string_view("v@old"));
      replaced_ = old.vid;
      std::erase_if(snapshots_, [](const Snapshot& snapshot) { return snapshot.name == "v@old"; });
      return cluster_.append(cluster::DeleteVdi{old.disk()});
    }
    case BackgroundWork::conversion: {
      Redundancy wanted = some_redundancy();
      while (wanted == cluster::requested_redundancy(vdi())) wanted = some_redundancy();
      tolerated_ = std::min<std::size_t>(tolerated_, wanted.parity);
      replaced_ = vdi().vid;
      return cluster_.append(cluster::AlterVdi{vdi().disk(), wanted.size(), wanted.policy()});
    }
    case BackgroundWork::collection:
      do drained_ = 1 + random_.below(DataCluster::nodes);
      while (cluster_.objects(drained_).empty());
      return cluster_.append(cluster::Drain{drained_, true});
  }
}

bool BackgroundRun::work_is_done() const {
  switch (options_.work) {
    case BackgroundWork::cut: return cluster_.state().unsealed().empty();
    case BackgroundWork::copy_up: return cluster_.now() >= work_began_ + seconds(2);
    case BackgroundWork::reclaim:
    case BackgroundWork::conversion: return cluster_.state().find(replaced_)->deleting;
    case BackgroundWork::collection: return cluster_.runs(drained_) && cluster_.objects(drained_).empty();
  }
  return true;
}

void BackgroundRun::take_snapshot(const std::string& tag) {
  snapshots_.push_back({"v@" + tag, guests_->model().begin_cut()});
  cluster_.append(cluster::SnapshotVdi{cluster::target_of(cluster_.state(), vdi()), tag});
}

// A sealed snapshot is durable without any flush of a guest.
void BackgroundRun::verify() {
  rest("the cluster does not come to rest");
  if (random_.below(2) == 0) {
    read_everything();
    submit(some_gateway(), guests_->ask_flush(0));
    rest("the last flush does not end");
  }
  lose_all_power();
  rest("the cluster does not start again");
  read_everything();
}

// --- Time

void BackgroundRun::step() {
  if (strike_ && strike_->steps-- == 0) strike(*std::exchange(strike_, {}));
  const bool busy = cluster_.step();
  if (!busy) {
    if (strike_) strike_->steps = 0;
    cluster_.pass(milliseconds(20 + random_.below(100)));
    now_ms_ = cluster_.now() / milliseconds(1);
    if (cluster_.state().epochs.size() == 1)
      std::erase_if(hurt_, [&](NodeId node) { return cluster_.runs(node) && cluster_.state().member(node)->up; });
  }
  while (!later_.empty() && later_.begin()->first <= cluster_.now()) later_.extract(later_.begin()).mapped()();
  for (Snapshot& snapshot : snapshots_)
    if (!snapshot.sealed && cluster_.state().find(snapshot.name)->sealed) {
      snapshot.model->end_cut(guests_->model(), 0);
      snapshot.sealed = true;
    }
  if (working_ && random_.below(busy ? pace_ : 20) == 0) ask_something();
  fail(cluster_.error());
}

bool BackgroundRun::run_until(const char* what, const std::function<bool()>& condition) {
  const Time limit = cluster_.now() + seconds(200);
  while (outcome_.error.empty() && !condition()) {
    if (cluster_.now() > limit) fail(std::string(what) + "; waiting: " + guests_->waiting_text());
    step();
  }
  return outcome_.error.empty();
}

void BackgroundRun::rest(const char* what) {
  run_until(what, [&] {
    for (NodeId node = 1; node <= DataCluster::nodes; ++node)
      if (!cluster_.knows_all(node)) return false;
    return guests_->waiting() == 0 && snapshot_reads_.empty() && later_.empty() && !strike_ &&
           cluster_.state().epochs.size() == 1 && cluster_.state().unsealed().empty();
  });
}

void BackgroundRun::later(Time at_most, std::function<void()> action) {
  later_.emplace(cluster_.now() + random_.below(at_most + 1), std::move(action));
}

// --- Guests

NodeId BackgroundRun::some_gateway() {
  const NodeId first = random_.below(DataCluster::nodes);
  for (NodeId i = 0; i < DataCluster::nodes; ++i)
    if (const NodeId node = 1 + (first + i) % DataCluster::nodes; cluster_.runs(node)) return node;
  return 0;
}

void BackgroundRun::submit(NodeId gateway, DataGuests::Asked&& asked) {
  on_trace([&] { return "request " + std::to_string(asked.ticket) + ": " + asked.text; });
  asked.request.created_index = known_.created_index;
  cluster_.submit(gateway, asked.ticket, std::move(asked.request));
}

void BackgroundRun::ask_something() {
  if (cluster_.now() >= second_began_ + seconds(1)) {
    second_began_ = cluster_.now();
    asked_this_second_ = 0;
  }
  const NodeId gateway = some_gateway();
  if (gateway == 0 || guests_->waiting() >= 8 || ++asked_this_second_ > 24) return;
  const auto object = static_cast<std::uint32_t>(random_.below(objects));
  const std::uint64_t start = std::uint64_t{object} * object_sectors, what = random_.below(24);
  if (what == 0) {
    cluster_.durability().on_trim(object, Pieces{1} << (used_pieces - 1));
    submit(gateway, guests_->ask(gateway, Kind::zero, start + (used_pieces - 1) * piece_sectors, piece_sectors));
  } else if (what < 8) {
    const auto count = static_cast<std::uint32_t>(1 + random_.below(48));
    const std::uint64_t first = start + random_.below(used_pieces * piece_sectors - count);
    submit(gateway, guests_->ask(gateway, what < 4 ? Kind::write : what < 5 ? Kind::zero : Kind::read, first, count));
  } else {
    submit(gateway, guests_->ask(gateway));
  }
}

// Half of them cover whole blocks, and only trims need a copy.
void BackgroundRun::write_to_each_object() {
  for (std::uint32_t object = 0; object < objects; ++object) {
    const NodeId gateway = some_gateway();
    const bool aligned = random_.below(2) == 0;
    const std::uint64_t offset = random_.below(2) == 0 ? 0 : random_.below(used_pieces * piece_sectors / 8 - 2) * 8;
    const std::uint64_t first = std::uint64_t{object} * object_sectors + offset + (aligned ? 0 : 3);
    const bool trims = working_ && options_.work == BackgroundWork::copy_up && !aligned;
    if (gateway != 0)
      submit(gateway, guests_->ask(gateway, trims ? Kind::zero : Kind::write, first, aligned ? 16 : 10));
  }
}

void BackgroundRun::read_everything() {
  if (!outcome_.error.empty()) return;
  const NodeId gateway = some_gateway();
  for (auto& asked : guests_->ask_all(gateway)) submit(gateway, std::move(asked));
  for (std::uint64_t first = 0; first < objects * object_sectors; first += object_sectors) {
    submit(gateway, guests_->ask(gateway, Kind::read, first, used_pieces * piece_sectors));
    for (const Snapshot& snapshot : snapshots_) {
      const cluster::Vdi& entry = *cluster_.state().find(snapshot.name);
      IoRequest read;
      read.vid = entry.vid;
      read.created_index = entry.known_as;
      read.offset = first * limits::sector_size;
      read.length = used_pieces * limits::piece_size;
      const OpId op = snapshot.model->begin(DeviceModel::Kind::read, first, used_pieces * piece_sectors, false);
      snapshot_reads_[++last_snapshot_read_] = {snapshot.model.get(), op};
      cluster_.submit(gateway, last_snapshot_read_, std::move(read));
    }
  }
  rest("the last reads do not end");
}

void BackgroundRun::on_done(const IoDone& done) {
  on_trace([&] { return "reply " + std::to_string(done.ticket) + ": " + std::string(to_string(done.status)); });
  if (done.ticket < snapshot_tickets) return fail(guests_->answer(done, false));
  const auto [model, op] = snapshot_reads_.extract(done.ticket).mapped();
  if (done.status != Status::ok) return fail("a snapshot cannot be read: " + std::string(to_string(done.status)));
  model->end(op, joined(done.payload, pool_).bytes());
  if (model->violation()) fail("in a snapshot: " + model->violation()->what);
}

// --- Faults

void BackgroundRun::on_stage(const std::string& stage, NodeId from, NodeId to) {
  if (!working_) return;
  if (strike_ || aimed_ == 2 || (aimed_ == 0 && stage != options_.stage)) return;
  if (stages_to_skip_ > 0) {
    --stages_to_skip_;
    return;
  }
  const AimedFault fault = aimed_++ == 0 ? options_.first : options_.second;
  const NodeId member = to != from || random_.below(2) == 0 ? to : 1 + random_.below(DataCluster::nodes);
  if (fault != AimedFault::none) strike_ = {fault, from, member, random_.below(2) == 0 ? 0 : random_.below(16)};
  stages_to_skip_ = random_.below(2) == 0 ? random_.below(6) : random_.below(60);
}

void BackgroundRun::strike(const Strike& strike) {
  const NodeId member = strike.member;
  ++outcome_.faults;
  on_trace([&] {
    return "fault " + std::to_string(static_cast<int>(strike.fault)) + ", sender " + std::to_string(strike.sender) +
           ", member " + std::to_string(member);
  });
  switch (strike.fault) {
    case AimedFault::sender_crashes: return stop(strike.sender, false);
    case AimedFault::sender_loses_power: return stop(strike.sender, true);
    case AimedFault::member_crashes: return stop(member, false);
    case AimedFault::member_loses_power: return stop(member, true);
    case AimedFault::all_lose_power: return lose_all_power();
    case AimedFault::member_is_drained:
      if (member == drained_) return;
      cluster_.append(cluster::Drain{member, true});
      return later(seconds(4), [this, member] { cluster_.append(cluster::Drain{member, false}); });
    case AimedFault::member_is_expelled:
      stop(member, true);
      cluster_.remove(member);
      return cluster_.append(cluster::Expel{member, cluster_.state().member(member)->incarnation});
    case AimedFault::member_is_full:
      cluster_.set_room(member, false);
      return later(seconds(3), [this, member] { cluster_.set_room(member, true); });
    case AimedFault::member_stalls: return cluster_.stall(member, random_.below(seconds(7)));
    case AimedFault::none: return;
  }
}

void BackgroundRun::stop(NodeId node, bool power) {
  if (!cluster_.runs(node)) return;
  cluster_.stop(node, power);
  guests_->gateway_died(node, 0, 0);
  hurt_.insert(node);
  if (power && hurt_.size() > tolerated_) {
    guests_->members_lost_power();
    for (Snapshot& snapshot : snapshots_)
      if (!snapshot.sealed) snapshot.model->members_lost_power();
  }
  later(milliseconds(300), [this, node] { cluster_.remove(node); });
  later(seconds(3), [this, node] { cluster_.start(node); });
}

void BackgroundRun::lose_all_power() {
  for (NodeId node = 1; node <= DataCluster::nodes; ++node) stop(node, true);
}

}  // namespace

BackgroundOutcome run_background_work(const BackgroundOptions& options) { return BackgroundRun(options).run(); }

}  // namespace sd::sim
