// Conversions copy a VDI while it is in use: to another redundancy (`dog vdi alter-copy`), or to another pool.
#pragma once
#include <optional>
#include <string>

#include "apps/dog/commands.hpp"

namespace sd::dog {

inline bool is_changing(const client::VdiEntry& vdi) { return vdi.next_copies != 0; }

// What the VDI has when its conversion, if any, has ended.
inline Redundancy final_redundancy(const client::VdiEntry& vdi) {
  return is_changing(vdi) && !vdi.returning ? redundancy_of(vdi.next_copies, vdi.next_policy)
                                            : redundancy_of(vdi.copies, vdi.policy);
}

// Returns the VDI whose conversion has just started. With `wait` it shows the progress and returns at the end.
client::VdiEntry follow_conversion(const Options& options, Client& client, const std::string& name, bool wait);

// Returns the VDI to the pool and redundancy that it is leaving, and prints the result.
void cancel_conversion(const Options& options, Client& client, const std::string& name, bool wait);

struct PoolMove {
  std::string name = {}, pool = {};
  RedundancyWish wish = {};  // none: the pool's
  std::optional<unsigned> min_copies = {};
  bool no_wait = false;
  bool force = false;  // skip the check of free space
};
// Prints nothing on standard output.
client::VdiEntry move_to_pool(const Options& options, Client& client, const PoolMove& move);
void print_pool_move(const Options& options, Client& client, const client::VdiEntry& vdi, const std::string& pool);

}  // namespace sd::dog
