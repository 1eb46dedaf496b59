// A guest uses a device whose process crashes, and migrates.
// - Each request completes once, and succeeds only after the backend has carried it out.
// - The guest learns of a completion whose interrupt a crash has lost, without waiting for another.
// - Changes that overlap are never in flight together, so a replay cannot reorder them.
// - While the guest has unflushed writes, each request asks to be failed if those are lost.
// - A queue stops for a migration only when it is empty, and the dirty log has every change.
#include <algorithm>
#include <map>
#include <utility>

#include "core/vhost/fake_node.hpp"
#include "sim/streams/context.hpp"

namespace sd::sim::streams {
namespace vhost_run {

using vhost::BlockHeader;
using Kind = IoRequest::Kind;

class Run {
 public:
  explicit Run(Context& context) : context_(context), guest_(draw_options()) { connect(); }

  void run() {
    for (std::uint32_t left = 50 + context_.below(400); left > 0 && step(); --left) act();
    for (std::uint32_t left = 200; left > 0 && (!open_.empty() || stage_ != Stage::running) && step(); --left) {
      node_->device.set_running(true);
      if (!node_->submitted.empty()) complete();
      migrate();
    }
    context_.expect(open_.empty() && stage_ == Stage::running, "a request or a stop never ends", Outcome::liveness);
  }

 private:
  enum class Stage : std::uint8_t { running, copying, stopping };
  struct Request {
    Kind kind{};
    std::uint64_t offset = 0;
    bool is_done = false;  // by the backend; or one that looks the same is
  };

  vhost::FakeGuest::Options draw_options() {
    vhost::FakeGuest::Options options{.slots = 2 + context_.below(7), .slot_bytes = 2048};
    options.queues = static_cast<std::uint16_t>(1 + context_.below(3));
    if (context_.one_in(3)) options.features &= ~vhost::feature::event_index;
    return options;
  }

  void connect() {
    node_ = std::make_unique<vhost::FakeNode>(guest_, vhost::Disk{.size = 64U << 20, .identity = 7}, pool_);
    node_->position = 40;
    node_->device.set_running(!context_.plan.stalls);
    if (context_.plan.little_memory) node_->device.set_memory_limit(1 + context_.below(4096));
    guest_.start(node_->link);
    writes_before_.clear();
  }

  void act() {
    const std::uint32_t what = context_.below(32);
    if (what < 14 && stage_ != Stage::stopping && guest_.has_free_slot()) return submit();
    if (what < 26 && !node_->submitted.empty()) return complete();
    if (what == 26 || what == 27) return node_->device.set_running(true);
    if (what == 28) {
      awaits_interrupt_ = stage_ == Stage::running && !node_->submitted.empty() && context_.one_in(2);
      if (awaits_interrupt_) complete();
      return crash();
    }
    if (what == 29 && stage_ == Stage::running) {
      guest_.begin_logging(node_->link);
      node_->run();
      if (node_->link.has_input() || node_->session.waits()) return crash();  // QEMU would wait
      guest_.copy_memory();
      stage_ = Stage::copying;
    } else if (what > 29) {
      migrate();
    }
  }

  void submit() {
    const auto queue = context_.below(guest_.rings.size());
    const std::uint32_t sector = context_.below(8), sectors = 1 + context_.below(4);
    const std::vector<std::byte> data(std::size_t{sectors} * limits::sector_size, std::byte{'w'});
    const Kind kind = std::array{Kind::write, Kind::write, Kind::read, Kind::zero, Kind::flush}[context_.below(5)];
    const vhost::ZeroRange range{sector, sectors, 0};
    const std::uint32_t slot =
        kind == Kind::write  ? guest_.submit(queue, {BlockHeader::write, 0, sector}, data)
        : kind == Kind::read ? guest_.submit(queue, {BlockHeader::read, 0, sector}, {}, sectors * limits::sector_size)
        : kind == Kind::zero ? guest_.submit(queue, {BlockHeader::discard}, vhost::bytes_of(range))
                             : guest_.submit(queue, {BlockHeader::flush});
    context_.trace("submits in slot", slot);
    open_[slot] = {kind, kind == Kind::flush ? 0 : std::uint64_t{sector} * limits::sector_size};
    ++context_.report.operations;
  }

  void complete() {
    const std::size_t index = context_.below(node_->submitted.size());
    const auto& [id, io] = node_->submitted[index];
    const bool succeeds = !context_.plan.errors || !context_.one_in(4);
    context_.trace(succeeds ? "completes" : "fails", id);
    for (auto& [slot, request] : open_)
      request.is_done = request.is_done || (succeeds && request.kind == io.kind && request.offset == io.offset);
    const std::uint64_t covered = writes_before_.extract(id).mapped();
    if (succeeds && io.is_change()) ++writes_;
    if (succeeds && io.kind == Kind::flush) flushed_ = std::max(flushed_, covered);
    node_->complete(index, succeeds ? Status::ok : Status::io_error);
  }

  void crash() {
    context_.trace("crashes with requests:", open_.size());
    guest_.on_disconnected(context_.one_in(2));
    if (stage_ == Stage::stopping) stage_ = Stage::copying;
    ++context_.report.restarts;
    connect();
    if (context_.one_in(2)) migrate();
  }

  void migrate() {
    if (stage_ != Stage::copying) return;
    context_.trace("stops with requests:", open_.size());
    guest_.stop(node_->link);
    stage_ = Stage::stopping;
  }

  bool step() {
    node_->run();
    context_.expect(node_->result.has_value() && (node_->problem.empty() || context_.plan.errors),
                    "the device refuses a correct guest");
    check_in_flight();
    std::vector<vhost::FakeGuest::Completion> done;
    context_.expect(guest_.reap(done), "a request completes twice");
    context_.expect(!std::exchange(awaits_interrupt_, false) || !done.empty(), "a crash hides a completion");
    for (const auto& [slot, status] : done)
      context_.expect(open_.extract(slot).mapped().is_done || status != vhost::BlockStatus::ok,
                      "a request succeeds that was not carried out");
    if (stage_ == Stage::stopping && guest_.stopped(node_->link)) {
      context_.trace("switches over with requests:", open_.size());
      context_.expect(open_.empty(), "a queue stops before its requests have ended");
      context_.expect(guest_.switch_over(), "a change to the guest's memory is not in the dirty log");
      stage_ = Stage::running;
      connect();
      return step();
    }
    return context_.step(open_.size() << 8 | node_->submitted.size());
  }

  void check_in_flight() {
    for (const auto& [id, io] : node_->submitted) {
      if (!writes_before_.try_emplace(id, writes_).second) continue;
      context_.expect(flushed_ == writes_ || io.writes_since != 0, "a request would hide the loss of earlier writes",
                      Outcome::durability);
      for (const auto& [other_id, other] : node_->submitted)
        context_.expect(other_id == id || !io.is_change() || !other.is_change() ||
                            io.offset >= other.offset + other.length || other.offset >= io.offset + io.length,
                        "changes that overlap are in flight together");
    }
  }

  Context& context_;
  BufferPool pool_;
  vhost::FakeGuest guest_;
  std::unique_ptr<vhost::FakeNode> node_;
  Stage stage_ = Stage::running;
  bool awaits_interrupt_ = false;
  std::map<std::uint32_t, Request> open_;                 // by slot
  std::uint64_t writes_ = 0, flushed_ = 0;                // acknowledged changes, and how many a flush has covered
  std::map<std::uint32_t, std::uint64_t> writes_before_;  // each request of the backend
};

}  // namespace vhost_run

void run_vhost(Context& context) { vhost_run::Run(context).run(); }

}  // namespace sd::sim::streams
