// The fault classes, in families with a file each. config.hpp says what each class does.
#pragma once
#include <span>

#include "sim/faults/injector.hpp"

namespace sd::sim::faults {

struct Recipe {
  FaultClass kind;
  bool (*strike)(Injector&, FaultClass);  // false: it is not possible now
  enum Rule : std::uint8_t {
    none,
    one_at_a_time,
    may_fizzle,  // it can begin and come to nothing, so it adds itself to Injector::struck
  } rule = none;
};
using Family = std::span<const Recipe>;

Family of_network();
Family of_processes();
Family of_drives();
Family of_lost_state();
Family of_membership();
Family of_sequences();  // several faults in an order that chance hardly finds

// Parts that several files use.
void lose_nodes(Injector& in, FaultClass kind);  // kill, power or stop, of up to as many as the redundancy allows
void all_lose_power(Injector& in, Time longest_outage);
bool storage_loses_power(Injector& in, FaultClass kind);
bool rot_blocks(Injector& in, FaultClass kind);
bool stop_safely(Injector& in, FaultClass kind);
bool lose_majority(Injector& in, FaultClass kind);
// The founder of a forced recovery may have restarted. It then cannot know that the lost nodes served no more, and
// records that. The operator acknowledges it.
void acknowledge_doubts(Injector& in);

}  // namespace sd::sim::faults
