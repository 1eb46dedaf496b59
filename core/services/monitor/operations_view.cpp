// What operators have done: the cluster's events, the mutes and the trash.
#include <ranges>

#include "core/services/monitor/view_json.hpp"
#include "core/services/monitor/views.hpp"

namespace sd::monitor {

json operations_view(const Look& look) {
  constexpr std::size_t max_trash_rows = 100;
  json events = json::array();
  for (const client::EventEntry& event : look.events)
    events.push_back({{"index", event.index},
                      {"time", if_known(event.wall_s != 0, event.wall_s * 1000)},
                      {"actor", event.actor},
                      {"text", event.text},
                      {"refusal", event.refusal}});
  json mutes = json::array();
  for (const client::MuteEntry& mute : look.findings.mutes)
    mutes.push_back(
        {{"code", mute.code}, {"node", mute.node}, {"subject", mute.subject}, {"seconds_left", mute.left_s}});
  json trash = json::array();
  for (const client::TrashEntry& entry : look.trash.entries | std::views::take(max_trash_rows))
    trash.push_back({{"id", entry.id},
                     {"name", entry.name},
                     {"deleted", entry.deleted},
                     {"size", entry.size},
                     {"seconds_left", entry.remaining_s}});
  const bool has_more = look.trash.next != 0 || look.trash.entries.size() > max_trash_rows;
  return {{"events", std::move(events)},
          {"mutes", std::move(mutes)},
          {"trash", std::move(trash)},
          {"trash_has_more", has_more}};
}

}  // namespace sd::monitor
