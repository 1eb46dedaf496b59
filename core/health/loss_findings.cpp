#include "core/health/loss_findings.hpp"

#include <algorithm>
#include <set>

#include "core/api/size_text.hpp"
#include "core/base/name_list.hpp"

namespace sd::client {
namespace loss_texts {

void add(LossSummary& sum, const cluster::LossRecord& record) {
  const cluster::LossRanges& ranges = record.ranges;
  sum.has_unreadable = sum.has_unreadable || !ranges.lost.empty() || !ranges.damaged.empty() || !ranges.suspect.empty();
  sum.has_older = sum.has_older || !ranges.older.empty();
  sum.unreadable += record.bytes.unreadable;
  sum.older += record.bytes.older;
  sum.is_counted = sum.is_counted && record.is_counted();
}

}  // namespace loss_texts

LossSummary loss_summary(const cluster::State& state, const cluster::Vdi& vdi) {
  LossSummary sum;
  for (const cluster::Vdi* entry : entries_with_loss(state, vdi)) loss_texts::add(sum, *loss_of(state, entry->vid));
  sum.unreadable = std::min(sum.unreadable, vdi.size);
  if (may_lack_changes(state, vdi)) sum.has_older = true, sum.older = vdi.size;
  sum.older = std::min(sum.older, vdi.size);
  return sum;
}

std::string to_string(const LossSummary& loss) {
  const auto amount = [&](std::uint64_t bytes) { return loss.is_counted && bytes > 0 ? format_size(bytes) : "parts"; };
  const std::string unreadable = loss.has_unreadable ? amount(loss.unreadable) + " unreadable" : "";
  if (!loss.has_older) return unreadable;
  return unreadable + (unreadable.empty() ? "" : ", ") + amount(loss.older) + " may be older data";
}

const cluster::Vdi& named_reader(const cluster::State& state, const cluster::Vdi& entry) {
  const cluster::Vdi* reader = entry.predecessor != 0 ? state.find(entry.predecessor) : &entry;
  while (reader->hidden && !state.children(reader->vid).empty())
    reader = state.find(*state.children(reader->vid).begin());
  return *reader;
}

void add_loss_findings(const cluster::State& state, std::vector<Finding>& findings) {
  Finding finding{Severity::error, "DATA_LOST", {}, {}};
  NameList names;
  std::set<Vid> readers;
  LossSummary all;
  bool holds_catalog = false;
  for (const auto& [vid, record] : state.losses) {
    if (!loss_of(state, vid)) continue;
    loss_texts::add(all, record);
    const cluster::Vdi& reader = named_reader(state, *state.find(vid));
    if (!readers.insert(reader.vid).second) continue;
    holds_catalog = holds_catalog || is_held_catalog(state, reader);
    const bool is_shown = names.count() < NameList::usual_most;
    names.add(is_shown ? cluster::in_quotes(reader.full_name()) + " (" + to_string(loss_summary(state, reader)) + ")"
                       : "");
  }
  if (all.any()) {
    finding.text =
        "data is lost in " + names.counted("VDI or snapshot", "VDIs or snapshots") +
        ", and in any that share it: " + names.text() + ". " + finding.advise(remedy::list_loss) +
        " lists the ranges. Bring back a lost node or drive, overwrite the ranges from a backup or mirror, or "
        "accept the loss with " +
        finding.advise(remedy::acknowledge_loss) + " (docs/disasters.md)";
    if (holds_catalog) finding.text += ". Until then, a catalog that may have older data is not served";
    findings.push_back(std::move(finding));
  }
  if (state.lost_changes != cluster::LostChanges::found) return;
  Finding changes{Severity::error, "CHANGES_LOST", {}, {}};
  changes.text =
      "the drives hold writes to a VDI that the recovered cluster log does not know: its last changes are lost. A VDI "
      "that was being created is missing, and one that was being snapshotted, cloned or rolled back has older data. "
      "Check the VDIs, then run " +
      changes.advise(remedy::acknowledge_loss);
  findings.push_back(std::move(changes));
}

}  // namespace sd::client
