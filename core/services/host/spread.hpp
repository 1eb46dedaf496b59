// Spreads the catalogs of a service over its nodes. The holder of the first catalog runs this machine, and every node
// reports to it what it holds.
//
// An assignment is advice: only the lock makes a holder. So the state need not survive a takeover, and a node that is
// wrongly thought to be down keeps its catalogs.
#pragma once
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "core/base/service_names.hpp"
#include "core/base/time.hpp"
#include "core/services/host/holder.hpp"

namespace sd::services {

struct Assignment {
  std::string node{};  // that should hold the catalog
  Holder holder{};     // that does, if any has said so
};

class Spread {
 public:
  static constexpr Time report_interval = milliseconds(250), report_timeout = seconds(1);
  static constexpr Time settle_time = seconds(3);    // a node reports for so long before catalogs move to it
  static constexpr Time take_timeout = seconds(10);  // a node that has not taken its catalog by then ...
  static constexpr Time penalty_time = seconds(30);  // ... is the last choice for so long
  static constexpr std::size_t max_nodes = 4096;

  using Held = std::map<CatalogId, std::string>;  // the secret of each
  void on_report(Time now, const std::string& node, Held held);
  // One entry for each of `catalogs`. The first catalog never moves.
  std::vector<Assignment> plan(Time now, CatalogId catalogs);

  // The catalog for a new bucket or file system, given how many each catalog has. counts.size() means a new catalog.
  CatalogId place(std::span<const std::uint64_t> counts);

 private:
  struct Node {
    Time since = 0, heard = 0, penalised_until = 0;
    Held held;
  };
  struct Entry {
    Assignment assignment;
    Time take_by = 0;
    bool moving = false;  // away from a live holder
  };
  void follow_holder(Time now, CatalogId catalog);
  std::size_t load(const std::string& node) const;
  std::string least_loaded(Time now) const;
  void balance(Time now);

  std::map<std::string, Node> nodes_;
  std::vector<Entry> entries_;
  CatalogId last_placed_ = max_catalogs;
};

}  // namespace sd::services
