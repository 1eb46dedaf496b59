#include "apps/dog/disaster/exposure.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"

namespace sd::dog {
namespace exposures {

using ByEntry = std::map<std::uint32_t, client::Exposure>;

// An index may wait for another node that is down. The count then includes unwritten objects.
ByEntry ask(const Options& options, const client::NodeEntry& node, client::LossPreview request) {
  ByEntry found;
  const Options briefly = impatient(options);
  do {
    client::ExposurePage page;
    try {
      page = client_of(request.reads_indexes ? briefly : options, node).report<client::ExposurePage>(request);
    } catch (const CommandError&) {
      if (!std::exchange(request.reads_indexes, false)) throw;
      page = client_of(options, node).report<client::ExposurePage>(request);
    }
    for (client::Exposure& each : page.entries) found.emplace(each.vid, std::move(each));
    request.first_vid = page.next_vid > request.first_vid ? page.next_vid : 0;
  } while (request.first_vid != 0);
  return found;
}

}  // namespace exposures

// Only a node knows which objects were on its missing drives. Each reply is an upper bound, so the lowest counts.
std::vector<client::Exposure> exposure_of(const Options& options, Client& client, const client::ClusterReport& cluster,
                                          const client::DeclareLoss& loss) {
  client::LossPreview request{.nodes = loss.nodes};
  for (const client::MissingDrives& missing : loss.drives) request.nodes.push_back(missing.node);
  if (request.nodes.empty()) return {};
  std::optional<exposures::ByEntry> least;
  if (loss.drives.empty()) least = exposures::ask(options, {.id = cluster.node, .address = client.where()}, request);
  for (const client::MissingDrives& missing : loss.drives) {
    exposures::ByEntry found =
        exposures::ask(options, *std::ranges::find(cluster.nodes, missing.node, &client::NodeEntry::id), request);
    for (auto& [vid, each] : found)
      if (least) each.bytes = least->contains(vid) ? std::min(each.bytes, least->at(vid).bytes) : 0;
    least = std::move(found);
  }
  std::map<std::string, client::Exposure> by_name;
  for (const auto& [vid, each] : least.value_or(exposures::ByEntry{})) {
    if (each.bytes == 0) continue;
    if (const auto [at, is_new] = by_name.try_emplace(each.name, each); !is_new) at->second.bytes += each.bytes;
  }
  std::vector<client::Exposure> all;
  all.reserve(by_name.size());
  for (auto& [name, each] : by_name) all.push_back(std::move(each));
  return all;
}

std::string exposure_text(const std::vector<client::Exposure>& exposure) {
  if (exposure.empty()) return "Every object has enough copies on other nodes or drives.";
  std::string text = "This data may have no current copy elsewhere. Clones and later snapshots share it:";
  for (const client::Exposure& each : exposure) {
    std::string line = fmt::format("{}: up to {}", each.name, client::format_size(each.bytes));
    if (!each.mirrors.empty()) line += fmt::format("; mirrored by {}", fmt::join(each.mirrors, ", "));
    if (!each.backups.empty()) line += fmt::format("; backed up by {}", fmt::join(each.backups, ", "));
    text += "\n  " + client::printable(line);
  }
  return text;
}

json exposure_json(const std::vector<client::Exposure>& exposure) {
  json out = json::array();
  for (const client::Exposure& each : exposure)
    out.push_back({{"name", each.name}, {"bytes", each.bytes}, {"mirrors", each.mirrors}, {"backups", each.backups}});
  return out;
}

}  // namespace sd::dog
