#include "core/space/weights.hpp"

#include <algorithm>
#include <cmath>
#include <ranges>

namespace sd::client {

namespace weighing {

constexpr double usual_vnodes = 128;         // on average; of a node that says nothing else
constexpr double most_added_points = 65536;  // of all nodes, where the usual number is too coarse
constexpr double even_enough = 1.02, material_gain = 1.03;
constexpr int most_rounds = 60, most_rounds_without_gain = 12;

using Weights = std::map<NodeId, std::uint16_t>;
using Figures = std::map<NodeId, double>;

struct Candidate {
  Weights weights;
  double load = 0;  // the highest
  bool proportional = false;
};

double highest(const Figures& loads) { return std::ranges::max(loads | std::views::values); }

double sum_of(const auto& figures) {
  double sum = 0;
  for (const auto& [id, figure] : figures) sum += figure;
  return sum;
}

class Scales {
 public:
  Scales(std::span<const PoolEntry> pools, const NodeSpaces& nodes) {
    for (const PoolEntry& entry : pools) {
      Pool pool{ring_nodes(entry, nodes), redundancy_of(entry.copies, entry.policy)};
      if (pool.ring.empty() || pool.redundancy.size() == 0) continue;
      for (const RingNode& node : pool.ring) {
        present_[node.id] = node.vnodes;
        const NodeSpace& space = nodes.at(node.id);
        pool.capacity += capacity_[node.id] = std::max(1.0, double(space.total) - double(space.reserved));
      }
      pool.use = (double(entry.provisioned) + 1) * pool.redundancy.size() / pool.redundancy.data / pool.capacity;
      pools_.push_back(std::move(pool));
    }
  }

  const Weights& present() const { return present_; }

  Figures loads(const Weights& weights) const {
    Figures loads, uses;
    for (const Pool& pool : pools_) {
      std::vector<RingNode> ring = pool.ring;
      for (RingNode& node : ring) node.vnodes = weights.at(node.id);
      const auto shares = Ring(ring).shares(pool.redundancy.size());
      const double all = sum_of(shares);
      for (const auto& [id, share] : shares) {
        loads[id] += pool.use * (double(share) / all) / (capacity_.at(id) / pool.capacity);
        uses[id] += pool.use;
      }
    }
    for (auto& [id, load] : loads) load /= uses.at(id);
    return loads;
  }

  // The best weights that have this mean. Proportional ones are preferred, because they are easier to understand.
  Candidate best_around(double mean) const {
    Figures wanted = capacity_;
    Candidate first, best;
    for (int round = 0, best_round = 0; round < most_rounds && round - best_round < most_rounds_without_gain; ++round) {
      const Weights weights = rounded(wanted, mean);
      const Figures now = loads(weights);
      if (round == 0) first = best = {weights, highest(now), true};
      if (highest(now) < best.load * 0.999) {
        best = {weights, highest(now)};
        best_round = round;
      }
      if (best.load <= even_enough) break;
      for (auto& [id, weight] : wanted) weight /= std::clamp(now.at(id), 0.5, 2.0);
    }
    return first.load <= best.load * even_enough ? first : best;
  }

 private:
  struct Pool {
    std::vector<RingNode> ring;
    Redundancy redundancy;
    double capacity = 0, use = 0;
  };

  static Weights rounded(const Figures& wanted, double mean) {
    const double factor = mean * double(wanted.size()) / sum_of(wanted);
    Weights weights;
    for (const auto& [id, weight] : wanted)
      weights[id] = static_cast<std::uint16_t>(std::clamp(weight * factor + 0.5, 1.0, double{UINT16_MAX}));
    return weights;
  }

  std::vector<Pool> pools_;
  Figures capacity_;
  Weights present_;
};

// A node keeps its first points when its weight changes, so staying near the present mean moves the least data.
Candidate best_weights(const Scales& scales) {
  const double present = sum_of(scales.present()) / double(scales.present().size());
  double mean = usual_vnodes;
  while (mean * 1.5 < present) mean *= 2;
  Candidate best = scales.best_around(mean);
  for (const double finer : {512, 2048, 8192}) {
    if (finer <= mean || best.load <= material_gain || finer * double(scales.present().size()) > most_added_points)
      continue;
    if (Candidate other = scales.best_around(finer); other.load * material_gain < best.load) best = std::move(other);
  }
  return best;
}

bool differ_much(const Weights& some, const Weights& others) {
  return std::ranges::any_of(some, [&](const auto& each) {
    return std::abs(each.second - others.at(each.first)) > std::max(each.second / 16, 1);
  });
}

}  // namespace weighing

std::set<NodeId> weighed_together(std::span<const PoolEntry> pools, const PoolEntry& pool) {
  std::set<NodeId> nodes;
  const auto is_in = [&](const PoolNode& node) { return nodes.contains(node.id); };
  for (std::size_t before = SIZE_MAX; before != nodes.size();) {
    before = nodes.size();
    for (const PoolEntry& other : pools)
      if (other.id == pool.id || std::ranges::any_of(other.nodes, is_in))
        for (const PoolNode& node : other.nodes) nodes.insert(node.id);
  }
  return nodes;
}

Reweighting reweigh(std::span<const PoolEntry> pools, const NodeSpaces& nodes, double tolerated) {
  using namespace weighing;
  const Scales scales(pools, nodes);
  if (scales.present().empty()) return {};
  const Figures loads = scales.loads(scales.present());
  const auto [fullest, load] = *std::ranges::max_element(loads, {}, &Figures::value_type::second);
  Reweighting result{{}, fullest, load, load};
  if (load < tolerated) return result;
  const Candidate best = best_weights(scales);
  const bool tidies = best.proportional && best.load <= load && differ_much(best.weights, scales.present());
  if (best.load * material_gain > load && !tidies) return result;
  result.load_after = best.load;
  for (const auto& [id, vnodes] : best.weights)
    if (vnodes != scales.present().at(id)) result.vnodes[id] = vnodes;
  return result;
}

}  // namespace sd::client
