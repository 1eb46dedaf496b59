// A property that entries inherit, computed for some entries without visiting the others or any ancestor twice.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "core/cluster/state.hpp"

namespace sd::cluster {

template <typename Value>
class AncestorFold {
 public:
  AncestorFold(const State& state, Value without_ancestors) : state_(state), none_(without_ancestors) {}

  // What the ancestors pass on to this entry. `pass_on(ancestor, what that one inherits)` must always be the same.
  Value inherited_by(const Vdi& entry, const auto& pass_on) {
    std::vector<const Vdi*> unknown;
    Value value = none_;
    for (const Vdi* each = state_.find(entry.parent); each; each = state_.find(each->parent)) {
      if (const auto known = passed_on_.find(each->vid); known != passed_on_.end()) {
        value = known->second;
        break;
      }
      unknown.push_back(each);
    }
    for (auto each = unknown.rbegin(); each != unknown.rend(); ++each)
      value = passed_on_[(*each)->vid] = pass_on(**each, value);
    return value;
  }

 private:
  const State& state_;
  Value none_;
  std::map<Vid, Value> passed_on_;
};

// What `finder` finds of the entries from `first` on that are neither hidden nor deleted; at most `most`.
template <typename Value>
std::map<Vid, Value> find_entries(const State& state, const std::function<std::optional<Value>(const Vdi&)>& finder,
                                  Vid first, std::size_t most) {
  std::map<Vid, Value> found;
  if (!finder) return found;
  for (auto at = state.vdis.lower_bound(first); at != state.vdis.end() && found.size() < most; ++at)
    if (at->second.is_disk() || at->second.is_snapshot())
      if (const auto value = finder(at->second)) found.emplace_hint(found.end(), at->first, *value);
  return found;
}

}  // namespace sd::cluster
