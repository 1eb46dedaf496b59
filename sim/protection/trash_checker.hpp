// The trash keeps what a deletion or rollback discards, for its whole retention time in true time and not for ever. A
// restore returns the size, snapshots, attributes and ACL; History judges the data. Nothing protected is deleted.
#pragma once
#include <map>
#include <set>
#include <string>

#include "sim/protection/cluster.hpp"

namespace sd::sim::protection {

std::string attributes_text(const cluster::State& state, const cluster::Vdi& vdi);

class TrashChecker {
 public:
  static constexpr std::uint32_t max_keep_s = 10;  // items that are kept for longer outlast the run

  TrashChecker(Context& context, Cluster& site);
  std::string waiting_for() const;

 private:
  struct Item {
    Time since = 0;
    std::uint32_t keep_s = 0;
    std::string contents;
    bool deleted = false;
  };
  void check_arrivals(const Transition& change);
  void check_departures(const Transition& change);
  void check_protection(const Transition& change);

  Context& context_;
  Cluster& site_;
  std::map<std::uint64_t, Item> items_;
  std::set<std::uint64_t> protected_;  // identities
};

}  // namespace sd::sim::protection
