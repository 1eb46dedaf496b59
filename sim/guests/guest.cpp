#include "sim/guests/guest.hpp"

#include <algorithm>

#include "sim/checkers/checkers.hpp"
#include "sim/checkers/flushed_data.hpp"
#include "sim/checkers/guest_errors.hpp"
#include "sim/checkers/limit_checker.hpp"
#include "sim/faults/evil.hpp"
#include "sim/faults/faults.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

using limits::sector_size;

namespace {
constexpr Time retry_pause = milliseconds(30);

DeviceModel::Kind model_kind(OpClass kind) {
  switch (kind) {
    case OpClass::read:
    case OpClass::status:
    case OpClass::cache: return DeviceModel::Kind::read;
    case OpClass::write:
    case OpClass::fua: return DeviceModel::Kind::write;
    case OpClass::flush: return DeviceModel::Kind::flush;
    default: return DeviceModel::Kind::zeros;
  }
}

std::uint16_t zero_flags(OpClass kind) {
  switch (kind) {
    case OpClass::fua_zeroes: return nbd::command_flag::fua;
    case OpClass::full_zeroes: return nbd::command_flag::no_hole;
    case OpClass::fast_zeroes: return nbd::command_flag::fast_zero;
    default: return 0;
  }
}

// For each sector of a request that begins at a sector: whether the extents say that it is a hole.
std::vector<bool> holes_in(const std::vector<nbd::Extent>& extents, std::uint32_t count) {
  std::vector<bool> hole;
  for (const nbd::Extent& extent : extents)
    for (std::uint32_t i = 0; i < extent.length / sector_size && hole.size() < count; ++i)
      hole.push_back((extent.flags & nbd::state_hole) != 0);
  return hole;
}
}  // namespace

Guest::Guest(World& world, MachineId id, std::uint32_t number, std::uint32_t vdi, DeviceModel& model,
             std::optional<Site> site)
    : world_(world),
      id_(id),
      number_(number),
      export_name_("vol" + std::to_string(vdi)),
      name_("guest" + std::to_string(number)),
      model_(&model),
      site_(site              ? *site
            : number % 3 == 0 ? Site::guest_a
            : number % 3 == 1 ? Site::guest_b
                              : Site::guest_c),
      quota_(site ? 0 : world.config.workload.ops),  // an operator's does what it is told
      fences_(!site && !world.config.break_plan),
      script_depth_(world.config.workload.depth) {
  timeout_ = world.config.workload.op_timeout;
}

std::uint64_t Guest::choose(std::uint64_t bound) { return world_.decisions.choose(site_, bound); }

void Guest::start() {
  world_.network.process_started(id_, this);
  gateway_ = static_cast<MachineId>((number_ + choose(world_.gateways())) % world_.gateways());
  connect();
}

void Guest::start_at(MachineId node) {
  pinned_ = gateway_ = node;
  world_.network.process_started(id_, this);
  connect();
}

void Guest::pin(MachineId node) {
  pinned_ = node;
  if (stream_ != 0) drop("told to use another node");
  gateway_ = node;
  if (!vhost_) return;
  end_on_vhost("told to use another node", vhost_->switch_off());
  boot_on_vhost();
}

void Guest::attach(std::string export_name, DeviceModel& model) {
  if (stream_ != 0) drop("told to use another disk");
  end_session();
  export_name_ = std::move(export_name);
  model_ = &model;
  fences_ = false;
  left_.clear();
}

void Guest::lose_disk() {
  for (const Op& op : open_) model_->fence(op.id);
}

std::size_t Guest::ask(OpClass kind, std::uint64_t first, std::uint32_t count) {
  asks_.push_back({kind, first, count, answers_.size()});
  answers_.push_back(Answer::pending);
  wake(world_.now + 1);
  return answers_.size() - 1;
}

void Guest::wake(Time at) {
  if (at >= wake_at_) return;
  wake_at_ = at;
  world_.wake_client(id_, at);
}

void Guest::connect() {
  nbd::ClientOptions options;
  options.export_name = export_name_;
  options.structured_replies = choose(2) == 0 || pinned_;
  options.block_status = options.structured_replies && (world_.config.workload.all_commands || pinned_);
  options.wait_for_space = world_.config.guests_wait_for_space;
  options.position = true;
  if (session_.position != 0) options.resume = session_.position;
  gateway_boot_ = world_.nodes[gateway_]->options().boot;
  process_at_connect_ = world_.nodes[gateway_]->incarnations();
  log_at_connect_ = world_.checkers->newest().applied;
  client_ = std::make_unique<nbd::Client>(options, world_.pool);
  stream_ = ++last_stream_;
  connecting_since_ = world_.now;
  if (world_.tracing()) world_.trace(name_, "connects to node" + std::to_string(gateway_));
  world_.network.dial(id_, stream_, gateway_, Service::nbd);
  wake(world_.now + timeout_);
}

void Guest::drop(const char* why) {
  if (world_.tracing()) world_.trace(name_, std::string("gives its connection up: ") + why);
  if (stream_ != 0) world_.network.close(id_, std::exchange(stream_, 0));
  for (const Op& op : open_) {
    model_->unknown(op.id);
    leave(op);
    world_.note_unanswered(op.kind, op.first, op.count, op.began);
    if (vm_.standing != Vm::Standing::no_holder) lose_as_holder(op);
    if (op.asked != no_ask) answers_[op.asked] = Answer::unknown;
    if (op.scripted) script_.push_back({op.kind, op.first, op.count});
    ++errors_;
  }
  open_.clear();
  if (!resumes()) end_session();
  answered_at_ = world_.now;
  client_.reset();
  gateway_ =
      pinned_ ? *pinned_ : static_cast<MachineId>((gateway_ + 1 + choose(world_.gateways())) % world_.gateways());
  retry_at_ = world_.now + retry_pause + choose(retry_pause);
  wake(retry_at_);
}

void Guest::leave(const Op& op) {
  if (!fences_ || model_kind(op.kind) == DeviceModel::Kind::read || op.kind == OpClass::flush) return;
  const bool knows = told_ == last_stream_ || !world_.nodes[gateway_]->running();
  left_.push_back({op.id, gateway_, last_stream_, knows ? world_.checkers->owner_index(export_name_) : 0});
}

void Guest::far_end_told(StreamId stream) {
  told_ = stream;
  gateway_knows([&](const Vm::Lost& lost) { return lost.stream == stream; });
  for (Left& left : left_)
    if (left.stream == stream && left.owner_index == 0) left.owner_index = world_.checkers->owner_index(export_name_);
}

void Guest::node_died(MachineId node, bool power) {
  if (power && vhost_ && vhost_->host() == node) host_lost_power_ = true;
  // It would send nothing more, and so get no reset. A scripted guest's timeout is longer than its test waits.
  if (power && pinned_ && gateway_ == node && stream_ != 0 && !client_->ready()) drop("its node has lost power");
  gateway_knows([&](const Vm::Lost& lost) { return lost.gateway == node; });
  for (Left& left : left_)
    if (left.gateway == node && left.owner_index == 0) left.owner_index = world_.checkers->owner_index(export_name_);
}

void Guest::served(const std::string& disk, std::uint64_t owner_index) {
  if (left_.empty() || disk != export_name_) return;
  std::erase_if(left_, [&](const Left& left) {
    const bool over = left.owner_index != 0 && left.owner_index < owner_index;
    if (over) model_->fence(left.op);
    return over;
  });
}

bool Guest::script_done() const {
  return script_.empty() && std::ranges::none_of(open_, [](const Op& op) { return op.scripted; });
}

void Guest::disconnect_cleanly() {
  client_->disconnect();
  world_.network.send(id_, stream_);
}

void Guest::change_gateway() {
  if (vhost_ && world_.nodes[vhost_->host()]->responds()) vhost_->disconnect();
  if (stream_ == 0) return;
  if (world_.config.workload.all_commands && client_->ready() && choose(2) == 0) disconnect_cleanly();
  if (stream_ != 0) drop("told to change its gateway");
}

void Guest::change_gateway(MachineId to) {
  if (vhost_) vhost_->migrate(to);
  if (stream_ == 0 || gateway_ == to) return;
  drop("told to change its gateway");
  gateway_ = to;
}

void Guest::on_timer() {
  if (world_.now < wake_at_) return;
  wake_at_ = never;
  if (vhost_) return step_on_vhost();
  if (vm_.standing == Vm::Standing::off) return;
  if (stream_ == 0) {
    if (world_.now >= retry_at_)
      connect();
    else
      wake(retry_at_);
    return;
  }
  if (!client_->ready()) {
    if (times_out(connecting_since_)) drop("no answer");
    return;
  }
  if (!open_.empty() && times_out(open_.front().began)) {
    if (open_.front().scripted) ask_for_less();
    return drop("a request was not answered");
  }
  work();
}

// Without an excuse it waits on, and the run fails if no reply comes.
bool Guest::times_out(Time began) {
  const bool is_due = world_.now >= began + timeout_;
  if (is_due && world_.excuses_timeout(began, world_.nodes[gateway_]->options().boot != gateway_boot_)) return true;
  wake(is_due ? world_.now + seconds(1) : began + timeout_);
  return false;
}

// The drawn request timeout may be shorter than what the path needs for so many large reads at once. That must show in
// how long reading back takes, not in requests that can never be answered in time.
void Guest::ask_for_less() {
  script_piece_ = std::max(script_piece_ / 2, least_piece);
  script_depth_ = std::max(script_depth_ / 2, 1u);
}

void Guest::stir() {
  const Workload& load = world_.config.workload;
  if (!open_.empty() || quota_ >= 2 * load.ops || vm_.standing == Vm::Standing::off || choose(3) != 0) return;
  burst_left_ = static_cast<std::uint32_t>(1 + choose(load.burst));
  quota_ += burst_left_;
  next_issue_ = world_.now + 1 + draw_pause();
  wake(next_issue_);
}

Time Guest::draw_pause() {
  const Config& config = world_.config;
  if (burst_left_ == 0) {
    burst_left_ = static_cast<std::uint32_t>(choose(config.workload.burst + 1));
    return choose(config.workload.think_max + 1);
  }
  --burst_left_;
  return choose(2) == 0 ? 0 : choose(2 * config.network.path.latency_max + config.disk.sync_max / 2);
}

Guest::Task Guest::draw_task() {
  const Workload& load = world_.config.workload;
  std::uint32_t sum = 0;
  for (const std::uint32_t weight : load.weights) sum += weight;
  std::uint64_t pick = choose(sum);
  std::size_t kind = 0;
  while (pick >= load.weights[kind]) pick -= load.weights[kind++];
  Task task;
  task.kind = static_cast<OpClass>(kind);
  if (number_ % world_.config.guests_per_vdi + load.readers >= world_.config.guests_per_vdi) task.kind = OpClass::read;
  if (task.kind == OpClass::flush) return task;
  const Region& region = load.regions[choose(load.regions.size())];
  if (world_.config.trims && task.kind != OpClass::read && choose(4) == 0) return draw_large_trim(region);
  if (load.all_commands && choose(64) == 0) {  // the end of the disk
    task.count = static_cast<std::uint32_t>(1 + choose(std::min<std::uint64_t>(16, load.vdi_sectors)));
    task.first = model_->sectors() - task.count;
    return task;
  }
  if (load.max_sectors > read_back_piece && choose(2) == 0)
    return {task.kind, region.first, std::min(region.sectors, load.max_sectors)};
  const std::uint64_t align = choose(3) == 0 ? 1 : 8;
  const std::uint64_t start = choose(region.sectors) / align * align;
  std::uint64_t longest = std::min<std::uint64_t>(region.sectors - start, load.max_sectors);
  if (choose(8) != 0) longest = std::min<std::uint64_t>(longest, 16);
  task.first = region.first + start;
  task.count = static_cast<std::uint32_t>(1 + choose(longest));
  if (align == 8 && task.count >= 8) task.count &= ~7u;
  return task;
}

// Of a region, or of the object in which it begins. Then the guest pauses, so that the object stays empty for a while.
Guest::Task Guest::draw_large_trim(const Region& region) {
  constexpr std::uint64_t object = limits::object_size / sector_size;
  Task task{OpClass::trim, region.first, region.sectors};
  if (world_.config.snapshots && world_.config.starts_below(retries_level)) {
    // Retries of trims are exact only from retries_level on.
    task.count = std::min(task.count, limits::piece_size / sector_size - 1);
  } else if (choose(2) == 0) {
    task.first = region.first / object * object;
    task.count = static_cast<std::uint32_t>(std::min(object, world_.config.workload.vdi_sectors - task.first));
  }
  next_issue_ = world_.now + choose(milliseconds(500));
  return task;
}

std::uint64_t Guest::send_by_nbd(const Task& task, Slice data) {
  const std::uint64_t offset = task.first * sector_size;
  const std::uint32_t length = task.count * sector_size;
  switch (task.kind) {
    case OpClass::read:
      // DF: all in one chunk
      return client_->read(offset, length,
                           world_.config.workload.all_commands && client_->served().structured_replies && choose(4) == 0
                               ? nbd::command_flag::df
                               : 0);
    case OpClass::write:
    case OpClass::fua:
      return client_->write(offset, std::move(data), task.kind == OpClass::fua ? nbd::command_flag::fua : 0);
    case OpClass::flush: return client_->flush();
    case OpClass::trim: return client_->submit(nbd::Command::trim, offset, length);
    case OpClass::fua_trim: return client_->submit(nbd::Command::trim, offset, length, nbd::command_flag::fua);
    case OpClass::status: return client_->submit(nbd::Command::block_status, offset, length);
    case OpClass::cache: return client_->submit(nbd::Command::cache, offset, length);
    default: return client_->submit(nbd::Command::write_zeroes, offset, length, zero_flags(task.kind));
  }
}

void Guest::issue(Task task, bool scripted) {
  if (vhost_) task.kind = vhost_->nearest(task.kind);
  if (task.kind == OpClass::read) task.count = std::clamp(task.count, 1u, vhost_ ? read_back_piece : UINT32_MAX);
  if (vhost_ && model_kind(task.kind) == DeviceModel::Kind::write) task.count = std::min(task.count, read_back_piece);
  if (task.kind == OpClass::status && !client_->served().block_status) task.kind = OpClass::read;
  const bool has_zeros = world_.config.zeros && model_kind(task.kind) == DeviceModel::Kind::write && choose(4) == 0;
  const auto zero_blocks = static_cast<std::uint8_t>(!has_zeros ? 0 : choose(2) == 0 ? UINT8_MAX : choose(UINT8_MAX));
  if (changes_data(task.kind)) world_.faults->on_moment(Moment::request, gateway_);
  if (world_.config.guests_wait_for_space &&
      (world_.config.faults & (bit(FaultClass::full) | bit(FaultClass::tight))) != 0)
    model_->let_writes_repeat();
  Op op{
      0,
      model_->begin(model_kind(task.kind), task.first, task.count, is_durable(task.kind), session_.client, zero_blocks),
      task.kind,
      task.first,
      task.count,
      scripted,
      world_.now,
      task.asked};
  op.after_fence = vm_.standing == Vm::Standing::fenced;
  if (op.after_fence) model_->fence(op.id);
  if (world_.config.min_copies > 0) op.oldest_index = world_.checkers->oldest_index();
  if (AllocatedBlocks* blocks = allocated(); blocks && model_kind(task.kind) == DeviceModel::Kind::zeros)
    blocks->on_trim_sent(task.first, task.count);
  Slice data;
  if (model_kind(task.kind) == DeviceModel::Kind::write) {
    data = world_.pool.allocate(task.count * sector_size);
    model_->fill(op.id, {data.mutable_data(), data.size()});
  }
  op.handle =
      vhost_ ? vhost_->submit(task.kind, task.first, task.count, data.bytes()) : send_by_nbd(task, std::move(data));
  if (world_.tracing())
    world_.trace(name_, "op " + std::to_string(op.id) + " " + std::string(op_names[static_cast<std::size_t>(op.kind)]) +
                            " " + std::to_string(op.first) + "+" + std::to_string(op.count) + " via node" +
                            std::to_string(gateway_));
  open_.push_back(op);
}

void Guest::work() {
  if ((!vhost_ && !connected()) || restart_if_lost()) return;
  const Workload& load = world_.config.workload;
  while (can_submit() && open_.size() < load.depth) {
    if (!vm_.resends.empty()) {
      issue(vm_.resends.front(), false);
      vm_.resends.pop_front();
    } else if (!script_.empty()) {
      if (world_.now < retry_at_ || open_.size() >= script_depth_) break;
      Task task = script_.back();
      script_.pop_back();
      if (task.kind == OpClass::read && task.count > script_piece_) {
        script_.push_back({task.kind, task.first + script_piece_, task.count - script_piece_});
        task.count = script_piece_;
      }
      issue(task, true);
    } else if (!asks_.empty()) {
      const Task task = asks_.front();
      asks_.pop_front();
      // The node may not have heard yet that the disk has grown.
      if (site_ == Site::operate && task.first + task.count > client_->served().size / sector_size)
        answers_[task.asked] = Answer::unknown;
      else
        issue(task, false);
    } else if (working_ && issued_ < quota_ && world_.now >= next_issue_) {
      ++issued_;
      issue(draw_task(), false);
      next_issue_ = std::max(next_issue_, world_.now + draw_pause());
    } else {
      break;
    }
  }
  if (!vhost_) world_.network.send(id_, stream_);
  const bool room = open_.size() < load.depth && can_submit();  // otherwise the next answer wakes it
  if (room && !script_.empty() && world_.now < retry_at_) wake(retry_at_);
  if (room && script_.empty() && working_ && issued_ < quota_) wake(std::max(next_issue_, world_.now + 1));
  if (vhost_ || open_.empty()) return;
  const Time deadline = open_.front().began + timeout_;
  wake(deadline > world_.now ? deadline : world_.now + seconds(1));
}

void Guest::begin_read_back() {
  if (vm_.standing == Vm::Standing::off && world_.in_chaos()) return;
  for (const Region& region : world_.config.workload.regions)
    for (std::uint32_t at = 0; at < region.sectors; at += read_back_piece)
      script_.push_back({OpClass::read, region.first + at, std::min(read_back_piece, region.sectors - at)});
  wake(world_.now + 1);
}

void Guest::begin_rewrite() {
  constexpr std::uint32_t piece = 64;
  for (const Region& region : world_.config.workload.regions)
    for (std::uint32_t at = 0; at < region.sectors; at += piece)
      script_.push_back({OpClass::write, region.first + at, std::min(piece, region.sectors - at)});
  wake(world_.now + 1);
}

void Guest::begin_flush() {
  if (vm_.standing == Vm::Standing::off) return;
  script_.push_back({OpClass::flush, 0, 0});
  wake(world_.now + 1);
}

AllocatedBlocks* Guest::allocated() {
  return (world_.config.faults & bit(FaultClass::tight)) != 0 ? &world_.allocated[model_] : nullptr;
}

void Guest::on_promise(const Op& op) {
  if (changes_data(op.kind)) world_.faults->on_moment(Moment::acknowledgement, gateway_);
  if (op.kind != OpClass::flush && !is_durable(op.kind)) return;
  world_.faults->on_moment(Moment::flush, gateway_);
  if (world_.config.scripted || op.asked != no_ask) return;
  if (const std::string broken = check_flushed_data(world_, *model_, op.id); !broken.empty())
    world_.fail(Violation::Class::durability, name_ + ": " + broken);
}

void Guest::complete(nbd::Completion& completion) {
  const auto at =
      std::find_if(open_.begin(), open_.end(), [&](const Op& op) { return op.handle == completion.handle; });
  if (at == open_.end()) return world_.fail(Violation::Class::safety, name_ + " got an answer to nothing");
  const Op op = *at;
  open_.erase(at);
  ++operations_;
  answered_at_ = world_.now;
  if (completion.status == Status::ok && model_kind(op.kind) == DeviceModel::Kind::write &&
      !world_.checkers->floor.may_acknowledge(export_name_, op.oldest_index))
    world_.fail(Violation::Class::safety, name_ + ": a write was acknowledged by fewer replicas than --min-copies");
  if (op.id == session_.flush && completion.status == Status::ok)
    world_.fail(Violation::Class::durability, name_ + " was told of lost writes, and then its flush succeeded");
  if (op.id == session_.flush) session_.stage = Session::Stage::must_restart;
  const bool lied_to = world_.evil && !world_.evil->is_over();
  world_.hash.fold(std::uint64_t{op.id} << 8 | static_cast<std::uint64_t>(completion.error));
  if (completion.status == Status::ok) {
    if (world_.tracing())
      world_.trace(name_,
                   "op " + std::to_string(op.id) + " done" +
                       (op.kind == OpClass::read ? ": " + model_->describe_data(op.id, completion.data.bytes()) : ""));
    if (op.kind == OpClass::status && !lied_to)
      model_->end_status(op.id, holes_in(completion.extents, op.count));
    else if (op.kind == OpClass::cache || lied_to)
      model_->unknown(op.id);  // says nothing of what is there
    else
      model_->end(op.id, completion.data.bytes());
    if (AllocatedBlocks* blocks = allocated()) {
      if (op.kind == OpClass::write || op.kind == OpClass::fua) blocks->on_written(world_.now, op.first, op.count);
      if (op.kind == OpClass::flush) blocks->on_flushed(world_.now, op.began);
    }
    if (changes_data(op.kind) || op.kind == OpClass::flush)
      session_.unflushed = op.kind != OpClass::flush && !is_durable(op.kind);
    succeeded_as_holder(op);
    on_promise(op);
    const bool on_credit = vhost_ && vhost_->was_stopped_since(op.began);
    if (world_.limit_checker && !on_credit) world_.limit_checker->on_done(export_name_, op.kind, op.count, op.began);
    if (op.asked != no_ask) extents_ = completion.extents;
    if (op.asked != no_ask) answers_[op.asked] = Answer::ok;
    return;
  }
  if (world_.tracing())
    world_.trace(name_, "op " + std::to_string(op.id) + " failed: " + std::string(to_string(completion.status)));
  ++errors_;
  model_->unknown(op.id);
  if (op.asked != no_ask) answers_[op.asked] = Answer::error;
  // virtio has a single error.
  const bool refused = vm_.standing >= Vm::Standing::doomed && (vhost_ || completion.status == Status::read_only);
  std::optional<Excuse> excuse;
  if ((op.asked == no_ask || judges_asks_) && !lied_to && !refused)  // scenarios judge for themselves
    excuse = world_.judge(name_, {op.kind, completion.status, op.began, world_.now,
                                  allocated() && allocated()->covers(op.began, op.first, op.count), op.first, op.count,
                                  lost_writes_since()});
  if (session_.stage == Session::Stage::running && lost_writes_since() && !world_.config.scripted)
    session_.stage = excuse == Excuse::lost_writes ? Session::Stage::must_flush : Session::Stage::must_restart;
  if (vm_.standing == Vm::Standing::holds || vm_.standing == Vm::Standing::doomed)
    vm_.lost.push_back({op.id, export_name_, gateway_, stream_, 0});
  if (op.scripted && !world_.config.break_plan && !world_.circumstances.damage.may_be_lost(op.first, op.count)) {
    script_.push_back({op.kind, op.first, op.count});
    retry_at_ = world_.now + retry_pause;
  } else {
    next_issue_ = std::max(next_issue_, world_.now + retry_pause / 3);
  }
}

// A VDI may have been deleted, resized or rolled back through another node just before the guest connected.
void Guest::check_export_is_current() {
  const NodeMachine& gateway = *world_.nodes[gateway_];
  if (!gateway.running() || gateway.incarnations() != process_at_connect_) return;
  const cluster::State& state = gateway.node()->state();
  if (state.applied < log_at_connect_ && state.replaced_log == world_.checkers->newest().replaced_log)
    world_.fail(Violation::Class::safety, name_ + " is shown a VDI by a node that lags behind the log");
}

void Guest::take(nbd::ClientEffects& effects) {
  for (nbd::Completion& completion : effects.completions) complete(completion);
  const bool ended = effects.failed.has_value();
  const std::string reason = ended ? *effects.failed : "";
  const bool ready = effects.ready.has_value();
  if (ready && !model_->has_been(effects.ready->size / sector_size))
    world_.fail(Violation::Class::safety, name_ + " is shown a disk of another size");
  if (ready && !vhost_) check_export_is_current();
  if (ready && vm_.standing == Vm::Standing::fenced && vm_.fenced_at < stream_)
    world_.fail(Violation::Class::safety, name_ + " was replaced, and has attached " + export_name_ + " again");
  if (ready && session_.position == 0) begin_session(effects.ready->position);
  // Its next writes may fall into an earlier term, which this node is still keeping.
  if (ready && effects.ready->position != 0) session_.position = std::min(session_.position, effects.ready->position);
  effects.clear();
  if (ended) return drop(reason.c_str());
  work();
}

void Guest::dialed(StreamId stream, DialResult result) {
  if (stream != stream_) return;
  if (result == DialResult::connected) return;
  stream_ = 0;
  drop(result == DialResult::refused ? "refused" : "no route");
}

std::span<std::byte> Guest::receive_buffer(StreamId stream) {
  return stream == stream_ && !takes_nothing_ ? client_->receive_buffer() : std::span<std::byte>{};
}

void Guest::take_nothing(bool on) {
  takes_nothing_ = on;
  if (!on && stream_ != 0) world_.network.resume(id_, stream_);
}

void Guest::received(StreamId stream, std::size_t bytes) {
  if (stream != stream_) return;
  client_->on_received(bytes, effects_);
  take(effects_);
  if (stream_ != 0) world_.network.send(id_, stream_);
}

OutQueue* Guest::output(StreamId stream) {
  return stream == stream_ && client_ ? const_cast<OutQueue*>(&client_->output()) : nullptr;
}

void Guest::closed(StreamId stream) {
  if (stream != stream_) return;
  stream_ = 0;
  drop("the other side closed it");
}

std::string Guest::waiting_for() const {
  std::string text = name_ + (vhost_             ? vhost_->describe()
                              : stream_ == 0     ? " is not connected"
                              : client_->ready() ? " is connected to node"
                                                 : " is connecting to node");
  if (stream_ != 0) text += std::to_string(gateway_);
  for (const Op& op : open_)
    text += ", op " + std::to_string(op.id) + " " + std::string(op_names[static_cast<std::size_t>(op.kind)]) +
            " since " + std::to_string(op.began / 1'000'000) + " ms";
  if (!script_.empty()) text += ", " + std::to_string(script_.size()) + " requests to repeat";
  return text;
}

}  // namespace sd::sim
