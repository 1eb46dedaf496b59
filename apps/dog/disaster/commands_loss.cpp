// dog vdi loss: what a disaster has cost, and accepting that.
#include <fmt/format.h>

#include <thread>

#include "apps/dog/commands.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/health/loss_findings.hpp"

namespace sd::dog {
namespace loss {

struct Arguments {
  std::string name;
  bool acknowledge = false, all = false, yes = false;
};

std::vector<client::VdiEntry> affected(Client& client, const std::string& name) {
  std::vector<client::VdiEntry> vdis = name.empty() ? list_vdis(client).vdis : std::vector{find_vdi(client, name)};
  std::erase_if(vdis, [](const client::VdiEntry& vdi) { return !vdi.loss.any(); });
  return vdis;
}

void list_affected(const Options& options, Client& client) {
  const std::vector<client::VdiEntry> vdis = affected(client, {});
  if (options.json) {
    json out = json::array();
    for (const client::VdiEntry& vdi : vdis) out.push_back({{"name", vdi.name}, {"loss", loss_json(vdi.loss)}});
    return fmt::print("{}\n", out.dump(2));
  }
  if (vdis.empty() && options.output != "plain") return fmt::print("No VDI or snapshot has a recorded loss.\n");
  Table table({{"NAME"}, {"LOSS, AT MOST"}});
  for (const client::VdiEntry& vdi : vdis) table.add({{vdi.name}, {to_string(vdi.loss), Tone::bad}});
  print(options, table);
}

client::LossPage ranges_of(Client& client, const std::string& name) {
  client::LossPage all{.is_complete = true, .is_exact = true};
  do {
    const auto page = client.report_until_done<client::LossPage>(client::VdiLoss{name, all.next});
    if (page.next != 0 && page.next <= all.next) throw client.invalid_reply();
    for (const client::LostRange& range : page.ranges) {
      client::LostRange* last = all.ranges.empty() ? nullptr : &all.ranges.back();
      if (last && last->unreadable == range.unreadable && last->offset + last->length == range.offset)
        last->length += range.length;
      else
        all.ranges.push_back(range);
    }
    all.next = page.next;
    all.is_complete = all.is_complete && page.is_complete;
    all.is_exact = all.is_exact && page.is_exact;
  } while (all.next != 0);
  return all;
}

void list_ranges(const Options& options, Client& client, const std::string& name) {
  const client::LossPage loss = ranges_of(client, name);
  const auto kind_of = [](const client::LostRange& range) { return range.unreadable ? "unreadable" : "older"; };
  if (options.json) {
    json ranges = json::array();
    for (const client::LostRange& range : loss.ranges)
      ranges.push_back({{"offset", range.offset}, {"length", range.length}, {"kind", kind_of(range)}});
    const json out = {{"name", name}, {"complete", loss.is_complete}, {"exact", loss.is_exact}, {"ranges", ranges}};
    return fmt::print("{}\n", out.dump(2));
  }
  Table table({{"OFFSET", Table::Align::right}, {"LENGTH", Table::Align::right}, {"KIND"}});
  for (const client::LostRange& range : loss.ranges)
    table.add({{std::to_string(range.offset)}, {std::to_string(range.length)}, {kind_of(range)}});
  if (!loss.ranges.empty() || options.output == "plain")
    print(options, table);
  else if (loss.is_complete)
    fmt::print("'{}' has no recorded loss.\n", client::printable(name));
  if (!loss.is_complete)
    fmt::print(stderr, "warning: recovery has not examined every object yet, so more may be lost\n");
  if (!loss.is_exact && !loss.ranges.empty())
    fmt::print(stderr,
               "warning: the VDI is being converted, so the list has whole objects and may include intact data\n");
}

void acknowledge(const Options& options, Client& client, const Arguments& arguments) {
  std::string warning = arguments.all ? "Every recorded loss will be accepted:"
                                      : "This loss will be accepted, also for what shares the data:";
  for (const client::VdiEntry& vdi : affected(client, arguments.name))
    warning += fmt::format("\n  {}: {}", client::printable(vdi.name), to_string(vdi.loss));
  confirm_loss(warning +
                   "\n\n  - Unreadable ranges become zeros, and older data stays as it is.\n"
                   "  - A node or drive that returns later fills nothing.\n"
                   "  - Mirrors resume, and replace the secondary's copy of these ranges, which may be newer.",
               arguments.yes);
  client.call(client::AcknowledgeLoss{arguments.name});
  const auto deadline = Clock::now() + std::chrono::seconds(options.timeout_s);
  while (!affected(client, arguments.name).empty()) {
    if (Clock::now() >= deadline)
      throw CommandError(
          exit_code::not_now,
          "some loss is still recorded: its owner is still at work, waits for a node, or has found more; "
          "see `dog vdi loss` and `dog cluster check`");
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  if (options.json)
    return fmt::print("{}\n", json({{"name", text_or_null(arguments.name)}, {"acknowledged", true}}).dump(2));
  fmt::print("The loss is acknowledged.\n");
}

void run(const Options& options, Client& client, const Arguments& arguments) {
  if (arguments.acknowledge && arguments.all == !arguments.name.empty())
    throw CommandError(exit_code::usage, "--acknowledge needs either a NAME or --all");
  if (!arguments.acknowledge && (arguments.all || arguments.yes))
    throw CommandError(exit_code::usage, "--all and --yes need --acknowledge");
  if (arguments.acknowledge) return acknowledge(options, client, arguments);
  if (arguments.name.empty()) return list_affected(options, client);
  list_ranges(options, client, arguments.name);
}

}  // namespace loss

json loss_json(const client::LossSummary& loss) {
  if (!loss.any()) return {};
  const auto bytes = [&](bool has, std::uint64_t count) {
    return !has ? json(0) : loss.is_counted ? json(count) : json();
  };
  return {{"unreadable", bytes(loss.has_unreadable, loss.unreadable)}, {"older", bytes(loss.has_older, loss.older)}};
}

void add_loss_command(CLI::App& vdi, const Options& options, Client& client) {
  auto arguments = std::make_shared<loss::Arguments>();
  auto* command =
      vdi.add_subcommand("loss", "List the ranges that are unreadable or may have older data, or accept them");
  command->add_option("name", arguments->name, "A VDI or NAME@TAG; default: list all that have a loss")
      ->type_name("NAME");
  command->add_flag("--acknowledge", arguments->acknowledge, "Accept the loss: unreadable ranges become zeros");
  command->add_flag("--all", arguments->all, "With --acknowledge: every loss of the cluster");
  command->add_flag("--yes", arguments->yes, "Do not ask for confirmation");
  command->footer(examples({{"dog vdi loss", "the VDIs and snapshots that have lost data"},
                            {"dog vdi loss vm1", "its byte ranges"},
                            {"dog vdi loss --acknowledge vm1", "after you have restored what you could"}}));
  command->callback([&options, &client, arguments] { loss::run(options, client, *arguments); });
}

}  // namespace sd::dog
