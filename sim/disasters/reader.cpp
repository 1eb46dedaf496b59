#include "sim/disasters/reader.hpp"

#include <algorithm>

#include "core/health/cluster_check.hpp"

namespace sd::sim::disasters {
namespace reading {

bool is_io_error(const Reply& reply) {
  const auto* failure = reply ? std::get_if<client::Failure>(&*reply) : nullptr;
  return failure && failure->error == client::SdError::eio;
}

// False: a block of the range is unreadable.
bool read_cells(Stage& stage, Datacenter& site, const Image& image, std::size_t first, std::size_t end,
                Readings& readings) {
  const std::uint64_t offset = offset_of(first);
  const auto length = static_cast<std::uint32_t>(offset_of(end - 1) + cell_bytes - offset);
  const Reply reply = stage.call(site, client::VdiRead{image.name, offset, length});
  const client::Data* data = protection::data_of(reply);
  for (std::size_t cell = first; cell < end; ++cell) {
    readings[cell] = {is_io_error(reply) ? Reading::Kind::unreadable : Reading::Kind::no_reply};
    if (!data) continue;
    const std::optional<Stamp> stamp =
        stamp_in(std::string_view(data->bytes).substr(offset_of(cell) - offset, cell_bytes));
    readings[cell] = {Reading::Kind::data, stamp.value_or(1)};
    if (!stamp || !image.cells[cell].has_been(*stamp))
      stage.fail("no guest wrote this: " + describe(image, cell, readings[cell]));
  }
  return !is_io_error(reply);
}

std::optional<std::vector<client::LostRange>> recorded_loss(Stage& stage, const Image& image) {
  std::vector<client::LostRange> ranges;
  std::uint64_t next = 0;
  do {
    const auto page = protection::decoded<client::LossPage>(stage.call(client::VdiLoss{image.name, next}));
    if (!page) return {};
    ranges.insert(ranges.end(), page->ranges.begin(), page->ranges.end());
    next = page->next;
  } while (next != 0);
  return ranges;
}

// A read that waits for absent nodes ends with the same error as one of lost data.
bool reports_unavailable_data(Stage& stage) {
  return std::ranges::any_of(stage.main().serving(), [](const NodeMachine* machine) {
    const client::CheckReport report = client::check_cluster(machine->node()->state(), status_of(*machine));
    return std::ranges::count(report.findings, "DATA_UNAVAILABLE", &client::Finding::code) > 0;
  });
}

bool is_listed(const std::vector<client::LostRange>& ranges, std::size_t cell, const Reading& reading) {
  return std::ranges::any_of(ranges, [&, offset = offset_of(cell)](const client::LostRange& range) {
    return offset >= range.offset && offset < range.offset + range.length &&
           (range.unreadable || reading.kind == Reading::Kind::data);
  });
}

std::string text_of(const std::vector<client::LostRange>& ranges) {
  std::string text;
  for (const client::LostRange& range : ranges)
    text += (range.unreadable ? "; listed as unreadable: " : "; listed as older: ") + std::to_string(range.offset) +
            "+" + std::to_string(range.length);
  return text;
}

}  // namespace reading

std::string describe(const Image& image, std::size_t cell, const Reading& reading) {
  const Cell& model = image.cells[cell];
  return "cell " + std::to_string(cell) + " of " + image.name + " (object " + std::to_string(cell / cells_per_object) +
         ") " + (reading.kind == Reading::Kind::data ? "has " + std::to_string(reading.stamp) : "cannot be read") +
         " instead of " + std::to_string(model.history[model.flushed]);
}

Readings read_all(Stage& stage, Datacenter& site, const Image& image) {
  Readings readings(image.cells.size());
  for (std::size_t first = 0; first < readings.size() && !stage.failed(); first += cells_per_object) {
    if (!reading::read_cells(stage, site, image, first, first + cells_per_object, readings))
      for (std::size_t cell = first; cell < first + cells_per_object; cell += 2)
        reading::read_cells(stage, site, image, cell, cell + 2, readings);
    if (readings[first].kind == Reading::Kind::no_reply) break;
  }
  return readings;
}

// A copy that returns may change a cell, and end its record, between the read and the list.
Readings read_and_check(Stage& stage, const Image& image) {
  Readings readings = read_all(stage, stage.main(), image);
  std::optional<std::vector<client::LostRange>> ranges;
  for (std::size_t cell = 0; cell < readings.size() && !stage.failed(); ++cell) {
    for (unsigned tries = 0; is_wrong(image.cells[cell], readings[cell]); ++tries) {
      if (!ranges || tries > 0) ranges = reading::recorded_loss(stage, image);
      if (!ranges) return readings;
      if (reading::is_listed(*ranges, cell, readings[cell])) break;
      if (readings[cell].kind != Reading::Kind::data && reading::reports_unavailable_data(stage)) return readings;
      if (tries == 2) {
        stage.fail("a loss is silent: " + describe(image, cell, readings[cell]) + reading::text_of(*ranges));
        return readings;
      }
      reading::read_cells(stage, stage.main(), image, cell, cell + 1, readings);
    }
  }
  return readings;
}

// Zeros may have been right by chance.
void check_nothing_is_undone(Stage& stage, const Image& image, const Readings& before, const Readings& after) {
  for (std::size_t number = 0; number < before.size(); ++number) {
    const Cell& cell = image.cells[number];
    const Stamp shown = before[number].stamp;
    const bool was_newest = shown != 0 && shown == cell.history.back() && shown == cell.history[cell.flushed];
    // The other half of the block was written later, over older data. A repair can take only whole blocks.
    const std::size_t other = number ^ 1;
    const bool gains_later_half = cell.may_be_lost && is_wrong(image.cells[other], before[other]) &&
                                  !is_wrong(image.cells[other], after[other]) && after[other].stamp > shown;
    if (was_newest && !gains_later_half && after[number].kind == Reading::Kind::data && is_wrong(cell, after[number]))
      stage.fail("a repair has undone a write: " + describe(image, number, after[number]),
                 Violation::Class::durability);
  }
}

void check_unwritten_objects(Stage& stage, const Image& image) {
  const Readings readings = read_and_check(stage, image);
  const auto is_touched = [](const Cell& cell) { return cell.history.size() > 1 || cell.may_be_hidden; };
  for (std::size_t first = 0; first < readings.size(); first += cells_per_object)
    if (readings[first].kind == Reading::Kind::unreadable &&
        std::ranges::none_of(std::span(image.cells).subspan(first, cells_per_object), is_touched))
      stage.fail("an object that never existed is lost: " + describe(image, first, readings[first]));
}

}  // namespace sd::sim::disasters
