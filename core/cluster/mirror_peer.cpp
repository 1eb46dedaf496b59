// What one side of a mirror learns from the view of the other. Views may arrive late, twice, or out of order.
#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

namespace {

Objection view_objection(const State& state, const Mirror* mirror, const MirrorView& view) {
  if (view.cluster == 0 || !valid_name(view.name) || policy_objection(view.policy))
    return {Status::invalid, "the description of the mirror is invalid"};
  if (view.cluster == state.uuid) return {Status::invalid, "a cluster cannot be mirrored to itself"};
  if (mirror && mirror->id != view.id)
    return {Status::exists, "another mirror named " + in_quotes(view.name) + " exists on the target"};
  if ((view.peer_cluster != 0 && view.peer_cluster != state.uuid) ||
      (mirror && mirror->peer.cluster != 0 && mirror->peer.cluster != view.cluster))
    return {Status::invalid,
            "the mirror is paired with a different cluster; correct the address, or run `dog mirror set "
            "--forget-peer` on the primary"};
  return {};
}

bool is_new_view(const Mirror& mirror, const MirrorView& view) {
  return view.term >= mirror.peer.term && (!mirror.peer_heard || view != mirror.peer);
}

// The newest cut that both sides have is the next base. No earlier one can be needed again.
void acknowledge_cuts(State& state, std::uint64_t index, Mirror& mirror) {
  std::uint64_t common = 0;
  for (const MirrorCut& cut : mirror.cuts)
    if (std::ranges::count(mirror.peer.cuts, cut.serial) > 0) common = cut.serial;
  if (common == 0) return;
  while (mirror.cuts.front().serial != common) drop_cut(state, index, mirror, 0);
  mirror.current = common;
  if (!std::exchange(mirror.cuts.front().unsent, false)) return;
  end_verification(state, mirror, mirror.cuts.front());
  mirror.last = mirror.peer.last;
  ++mirror.transfers;
  mirror.error.clear();
}

void learn_view(State& state, std::uint64_t index, Mirror& mirror, const MirrorView& view) {
  if (!is_new_view(mirror, view)) return;
  const MirrorView before = std::exchange(mirror.peer, view);
  mirror.peer_heard = true;
  if (view.term > before.term) mirror.promotable = false;
  if (view.received_objects > before.received_objects) mirror.error.clear();
  // The peer counts our term up when it gets the final cut. It may have been promoted since.
  const bool handed_over =
      mirror.role == MirrorRole::demoting && view.peer_term == mirror.term + 1 && !mirror.cuts.empty();
  if (handed_over) mirror.peer.cuts = {mirror.cuts.back().serial};
  if (mirror.sends()) acknowledge_cuts(state, index, mirror);
  if (handed_over) {
    mirror.peer = view;
    mirror.role = MirrorRole::secondary;
    ++mirror.term;
  }
  if (SD_BUG(mirror_merges_primaries) && mirror.split()) {
    mirror.role = MirrorRole::secondary;
    supersede_cuts(mirror);
    set_members(state, index, mirror, mirror.vdis.members);
  }
  if (mirror.sends() || view.role == MirrorRole::secondary) return;
  mirror.policy = view.policy;
  mirror.error = view.error;
}

// An error of a transfer stays until the transfer advances, although each retry starts with a successful contact.
bool contact_clears_error(const Mirror& mirror) {
  return !mirror.error.empty() && (!next_to_send(mirror) || mirror.paused || mirror.split());
}

}  // namespace

MirrorView view_of(const State& state, const Mirror& mirror) {
  MirrorView view{mirror.name, mirror.id, state.uuid, mirror.term, mirror.peer.cluster, mirror.peer.term, mirror.role};
  if (mirror.sends()) {
    view.odd_serials = mirror.next_serial % 2 != 0;
    view.policy = mirror.policy;
    view.error = mirror.error;
    return view;
  }
  for (const MirrorCut& cut : mirror.cuts) view.cuts.push_back(cut.serial);
  view.receiving = mirror.transfer.manifest.serial;
  view.received_objects = mirror.transfer.progress.objects;
  view.last = mirror.last;
  return view;
}

Objection key_objection(const Mirror& mirror, const std::string& key) {
  if (key.empty() || mirror.peer_key.text.empty() || mirror.peer_key.text == key) return {};
  return {Status::forbidden, "mirror " + in_quotes(mirror.name) +
                                 " belongs to another key; `dog mirror set --forget-peer` on the target releases it"};
}

Objection objection(const State& state, const GreetMirror& greet) {
  if (Objection no = level_objection(state)) return no;
  const Mirror* mirror = find_mirror(state, greet.peer.name);
  if (Objection no = view_objection(state, mirror, greet.peer)) return no;
  if (greet.peer.role == MirrorRole::secondary) return {Status::invalid, "a secondary does not make contact"};
  // Two sides that have both forgotten each other pair again.
  if (mirror && mirror->peer.cluster == 0 &&
      (greet.peer.peer_cluster != 0 || greet.peer.odd_serials == (mirror->next_serial % 2 != 0)))
    return {Status::invalid, "the target is no longer paired with this cluster"};
  if (mirror) return key_objection(*mirror, greet.key.text);
  if (greet.peer.peer_cluster != 0)
    return {Status::not_found,
            "the mirror was deleted on the target; `dog mirror set --forget-peer` on the primary creates it again"};
  if (state.mirrors.by_name.size() >= max_mirrors) return {Status::no_space, "the table of mirrors is full"};
  return {};
}

bool has_effect(const State& state, const GreetMirror& greet) {
  const Mirror* mirror = find_mirror(state, greet.peer.name);
  return !mirror || is_new_view(*mirror, greet.peer) || (mirror->peer_key.text.empty() && !greet.key.text.empty());
}

Result perform(State& state, std::uint64_t index, const GreetMirror& greet) {
  if (const Objection no = objection(state, greet)) return {no.status};
  Mirror& mirror = state.mirrors.by_name[greet.peer.name];
  if (mirror.name.empty()) {
    mirror.name = greet.peer.name;
    mirror.id = greet.peer.id;
    mirror.role = MirrorRole::secondary;
    mirror.next_serial = greet.peer.odd_serials ? 2 : 1;
    mirror.created = state.clock;
  }
  if (mirror.peer_key.text.empty()) mirror.peer_key = greet.key;
  learn_view(state, index, mirror, greet.peer);
  return {};
}

Objection objection(const State& state, const ReportMirror& report) {
  const Mirror* mirror = find_mirror(state, report.name.text);
  if (!mirror || mirror->id != report.id) return no_such_mirror(report.name.text);
  return report.error.empty() ? view_objection(state, mirror, report.peer) : Objection{};
}

bool has_effect(const State& state, const ReportMirror& report) {
  const Mirror& mirror = *find_mirror(state, report.name.text);
  if (report.term != mirror.term) return false;
  if (!report.error.empty()) return report.error != mirror.error;
  return is_new_view(mirror, report.peer) || contact_clears_error(mirror);
}

Result perform(State& state, std::uint64_t index, const ReportMirror& report) {
  if (const Objection no = objection(state, report)) return {no.status};
  if (!has_effect(state, report)) return {};
  Mirror& mirror = state.mirrors.by_name.at(report.name.text);
  if (report.error.empty()) learn_view(state, index, mirror, report.peer);
  if (!report.error.empty() || contact_clears_error(mirror)) mirror.error = report.error;
  return {};
}

}  // namespace sd::cluster
