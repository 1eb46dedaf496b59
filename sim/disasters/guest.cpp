#include "sim/disasters/guest.hpp"

#include <algorithm>

namespace sd::sim::disasters {
namespace guests {
// Cells of one object that are adjacent.
constexpr std::array<std::pair<std::size_t, std::size_t>, 3> runs{{{0, 6}, {6, 10}, {10, 12}}};
}  // namespace guests

void Guest::resume(Time mean_gap) {
  mean_gap_ = mean_gap;
  if (mean_gap == 0 || std::exchange(is_scheduled_, true)) return;
  stage_.after(1 + stage_.decisions.choose(Site::operate, 2 * mean_gap), [this] { next(); });
}

void Guest::pause() {
  mean_gap_ = 0;
  stage_.until([this] { return is_idle(); }, seconds(30), milliseconds(stage_.plan.dense ? 5 : 50));
}

Guest::Change Guest::draw() {
  Image* image = &stage_.any_of(images_);
  if (image->is_snapshot()) image = &images_.front();
  const std::size_t object = std::size_t{stage_.below(stage_.plan.objects)} * cells_per_object;
  const auto [first, end] = stage_.any_of(guests::runs);
  const std::size_t unit = stage_.one_in(12) ? 1 : 2;
  const std::size_t from = first + unit * stage_.below((end - first) / unit);
  const Kind kind = stage_.plan.trims && stage_.one_in(2) ? Kind::trim
                    : stage_.one_in(4)                    ? static_cast<Kind>(stage_.below(4))
                                                          : Kind::flushed;
  if (kind == Kind::trim && stage_.one_in(stage_.plan.trims ? 2 : 4))
    return {image, object, object + cells_per_object, kind};
  return {image, object + from, object + from + unit * (1 + stage_.below((end - from) / unit)), kind};
}

Guest::Change Guest::draw_in(Image& image, std::size_t object, Kind kind) {
  const std::size_t base = object * cells_per_object;
  if (kind == Kind::trim && !stage_.one_in(4)) return {&image, base, base + cells_per_object, kind};
  const auto [first, end] = kind == Kind::zeros ? guests::runs.front() : stage_.any_of(guests::runs);
  const std::size_t unit = stage_.one_in(has_met_disaster || !stage_.plan.snapshots ? 24 : 3) ? 1 : 2;
  const std::size_t from = first + unit * stage_.below((end - first) / unit);
  return {&image, base + from, base + from + unit * (1 + stage_.below((end - from) / unit)), kind};
}

void Guest::begin(const Change& change) {
  const std::vector<NodeMachine*> serving = stage_.main().serving();
  if (serving.empty()) return;
  ++begun_;
  send(*stage_.any_of(serving), change, [this](bool ok) {
    --begun_;
    failures_ += ok ? 0 : 1;
  });
}

void Guest::begin_changes(Image& image) {
  const bool trims_all = stage_.plan.trims && stage_.one_in(2);
  for (std::size_t object = stage_.plan.untouched; object < stage_.plan.objects; ++object) {
    const std::size_t base = object * cells_per_object;
    const Kind kind = stage_.plan.trims && stage_.one_in(3)                               ? Kind::trim
                      : stage_.plan.coded && stage_.one_in(stage_.plan.snapshots ? 2 : 8) ? Kind::zeros
                      : stage_.one_in(8) ? static_cast<Kind>(stage_.below(4))
                                         : Kind::flushed;
    if (trims_all)
      begin({&image, base, base + cells_per_object, Kind::trim});
    else if (!stage_.one_in(5))
      begin(draw_in(image, object, kind));
  }
}

void Guest::begin_unused_trims(Image& image) {
  const std::vector<NodeMachine*> serving = stage_.main().serving();
  for (std::uint64_t end = stage_.plan.untouched + 1; end <= stage_.plan.objects && !serving.empty(); ++end) {
    ++begun_;
    // The index may now name an object that stores nothing.
    for (Cell& cell : std::span(image.cells).subspan((end - 1) * cells_per_object, cells_per_object))
      cell.may_be_hidden = true;
    stage_.main().send(
        *stage_.any_of(serving),
        client::VdiDiscard{image.name, end * limits::object_size - limits::piece_size, limits::piece_size},
        [this](const Reply&) { --begun_; });
  }
}

bool Guest::fill_thinly(Image& image) {
  const std::size_t unused =
      stage_.plan.untouched + (stage_.one_in(2) ? 0 : stage_.below(stage_.plan.objects - stage_.plan.untouched));
  for (const auto& [from, to] : guests::runs) {
    for (std::size_t object = unused; object < stage_.plan.objects; ++object)
      if (from == 0 || stage_.one_in(3))
        begin({&image, object * cells_per_object + from, object * cells_per_object + to});
    pause();
  }
  return failures_ == 0;
}

// It reads first, because a write that gets no reply may happen at any later time, which weakens the checks.
void Guest::next() {
  is_scheduled_ = false;
  const std::vector<NodeMachine*> serving = stage_.main().serving();
  if (mean_gap_ == 0 || is_busy_ || serving.empty()) return resume(mean_gap_);
  const NodeMachine& machine = *stage_.any_of(serving);
  const Change change = draw();
  const auto done = [this](bool) {
    is_busy_ = false;
    resume(mean_gap_);
  };
  is_busy_ = true;
  stage_.main().send(machine, client::VdiRead{change.image->name, offset_of(change.first), cell_bytes},
                     [=, this, &machine](const Reply& reply) {
                       reply&& machine.running() ? send(machine, change, done) : done(false);
                     });
}

void Guest::send(const NodeMachine& machine, const Change& change, const std::function<void(bool)>& done) {
  const std::span cells = std::span(change.image->cells).subspan(change.first, change.end - change.first);
  std::string data;
  for (Cell& cell : cells)
    data += bytes_of(cell.history.emplace_back(change.kind < Kind::zeros ? ++last_stamp_ << 8 | 0x5a : 0));
  // Without the index, a hole shows a snapshot's block, even if the guest never flushes the trim.
  if (change.kind == Kind::trim)
    for (Cell& cell : cells) cell.may_be_lost = cell.may_be_lost || cell.has_lost_base;
  for (const std::size_t edge : {change.first, change.end}) {
    if (edge % 2 == 0) continue;
    Cell& other_half = change.image->cells[edge == change.first ? edge - 1 : edge];
    // Nobody can tell which part of a block was overwritten, so a copy that returns fills none of it.
    if (has_met_disaster) other_half.may_be_lost = true;
    // A trim frees a block that it leaves all zeros.
    if (change.kind == Kind::trim && other_half.history[other_half.flushed] == 0) other_half.is_hole = true;
  }
  const cluster::Vdi* vdi = stage_.main().state().find(change.image->name);
  const std::uint64_t entry = vdi && vdi->successor == 0 ? vdi->created_index : 0;
  const std::string& name = change.image->name;
  const std::uint64_t offset = offset_of(change.first);
  stage_.trace("guest", "changes cells " + std::to_string(change.first) + " to " + std::to_string(change.end - 1) +
                            " of " + name + ", kind " + std::to_string(static_cast<int>(change.kind)) +
                            ", last stamp " + std::to_string(cells.back().history.back()));
  const auto on_reply = [=, this, &machine, sent = stage_.now,
                         declared_at = stage_.main().state().declared_at](const Reply& reply) {
    const bool ok = error_of(reply).empty();
    if (!ok) stage_.trace("guest", error_of(reply));
    writes_ += ok ? 1 : 0;
    // The index names an object before it is written, and a trim may store nothing in it. If its replicas are lost,
    // nobody can tell which of its blocks still were a snapshot's.
    const std::span object =
        std::span(change.image->cells).subspan(change.first / cells_per_object * cells_per_object, cells_per_object);
    const bool has_met_loss = has_met_disaster && (!reply || stage_.main().state().declared_at != declared_at);
    if (std::ranges::count(object, entry, &Cell::flushed_in) == 0)
      for (Cell& cell : object) {
        cell.may_be_lost = cell.may_be_lost || has_met_loss;
        cell.may_be_hidden = cell.may_be_hidden || change.kind == Kind::trim || (!ok && has_met_disaster);
      }
    for (Cell& cell : cells) {
      if (!reply) cell.late.push_back(cell.history.back());
      if (ok && (change.kind == Kind::flushed || change.kind == Kind::zeros)) cell.on_flushed(entry);
      // The same holds for a write that may never have been acknowledged. One that was in flight during a failure
      // may have been destroyed before its reply arrived.
      if ((!ok && has_met_disaster) || last_failure >= sent) cell.may_be_lost = true;
    }
    if (ok && change.kind == Kind::trim && machine.running() && !stage_.one_in(stage_.plan.dense ? 12 : 3))
      return flush_trim(machine, change, sent, done);
    done(ok);
  };
  if (change.kind != Kind::trim)
    return stage_.main().send(machine, client::VdiWrite{name, offset, change.kind != Kind::unflushed, {}}, on_reply,
                              data);
  const std::uint64_t length = cells.size() == cells_per_object ? limits::object_size : data.size();
  stage_.main().send(machine, client::VdiDiscard{name, offset, length}, on_reply);
}

// The flush has its own connection, so it does not report a trim that a failure has undone meanwhile.
void Guest::flush_trim(const NodeMachine& machine, const Change& change, Time sent,
                       const std::function<void(bool)>& done) {
  stage_.main().send(machine, client::VdiFlush{change.image->name}, [=, this](const Reply& reply) {
    if (error_of(reply).empty() && std::max(last_failure, last_restart) < sent) {
      stage_.trace("guest", "the trim is flushed");
      for (Cell& cell : std::span(change.image->cells).subspan(change.first, change.end - change.first))
        cell.on_trim_flushed();
    }
    done(true);
  });
}

bool Guest::fill(Image& image, std::uint32_t first, std::uint32_t end) {
  for (std::size_t object = first; object < end; ++object)
    for (const auto& [from, to] : guests::runs) {
      const std::vector<NodeMachine*> serving = stage_.main().serving();
      if (serving.empty()) return false;
      const auto result = std::make_shared<std::optional<bool>>();
      send(*stage_.any_of(serving), {&image, object * cells_per_object + from, object * cells_per_object + to},
           [result](bool ok) { *result = ok; });
      stage_.wait_for([&] { return result->has_value(); });
      if (!result->value_or(false)) return false;
    }
  return true;
}

}  // namespace sd::sim::disasters
