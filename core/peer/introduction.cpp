#include "core/peer/introduction.hpp"

#include <algorithm>

#include "core/base/rejoin_advice.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::peer {

namespace {
constexpr std::string_view mine = "this program", theirs = "its program";
}  // namespace

bool follows(Incarnation known, Incarnation incarnation, std::span<const Incarnation> earlier) {
  return known == 0 || incarnation == known || std::ranges::find(earlier, known) != earlier.end() ||
         SD_BUG(old_disk_joins);
}

Welcome welcome(const Listener& self, const Hello* hello, std::string& why) {
  if (!hello || hello->node == 0) {
    why = "closed a connection to the peer port after an invalid handshake. Is a client using the peer port?";
    return Welcome::no;
  }
  const std::string who = "refused " + to_string(hello->address) + ": ";
  if (hello->node == self.node && self.moved_here) {
    why = "this node's data directory is a copy of that of " + to_string(hello->address) + ", which is running" +
          rejoin_advice();
    return Welcome::superseded;
  }
  if (hello->node == self.node) {
    why = who + "it has the same identity as this node; is its data directory a copy of this node's?";
    return Welcome::no;
  }
  if (hello->group != 0 && self.group != 0 && hello->group != self.group) {
    if (hello->replaced_group == self.group) {
      if (hello->level >= disasters_level && self.can.hold(hello->level)) {
        why = "`dog cluster recover force` has replaced the cluster log; asking " + to_string(hello->address) +
              " whether this node can rejoin";
        return Welcome::successor;
      }
      why =
          "`dog cluster recover force` has replaced the cluster configuration, and this node is not part of the new "
          "one" +
          rejoin_advice();
      return Welcome::superseded;
    }
    const std::string next = self.level >= disasters_level ? "; it rejoins unless its log is newer" : rejoin_advice();
    why = who + (hello->group == self.replaced_group
                     ? "it belongs to the configuration that `dog cluster recover force` has replaced" + next
                     : "it belongs to another cluster; check its --seed. A node can change clusters only with a new "
                       "data directory; keep the old one while its VDIs are needed");
    return Welcome::no;
  }
  if (hello->group != 0 && !self.can.hold(hello->level)) {
    why = misfit(self.can, hello->level, mine);
    return hello->group == self.group ? Welcome::superseded : Welcome::no;
  }
  if (self.group != 0 && !hello->can.hold(self.level)) {
    why = who + misfit(hello->can, self.level, theirs);
    return Welcome::misfit;
  }
  if (self.up_at != Endpoint{}) {
    why = who + "a node with the same identity is up at " + to_string(self.up_at) +
          "; if it has just moved, it is admitted within seconds. Otherwise its data directory is a copy" +
          rejoin_advice();
    return Welcome::no;
  }
  const auto name = [](Incarnation which) { return std::to_string(starts_of(which)); };
  if (std::ranges::find(self.past_incarnations, hello->incarnation) != self.past_incarnations.end()) {
    why = who + "it is an earlier incarnation (" + name(hello->incarnation) + ") of a node that has restarted since";
    return Welcome::no;
  }
  if (!follows(self.known_incarnation, hello->incarnation, hello->earlier)) {
    why = who + "its data directory has no record of its incarnation " + name(self.known_incarnation) +
          ", and may have been restored from a backup or an image" + rejoin_advice();
    return Welcome::old_disk;
  }
  return Welcome::yes;
}

}  // namespace sd::peer
