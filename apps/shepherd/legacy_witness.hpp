// The first release of shepherd was only a witness, and was started as
//
//   shepherd -l HOST:7100 --seed ... [--heartbeat-interval MS] DIR
//
// Since shepherd became a monitor, a witness is started with --witness, and port 7100 and --heartbeat-interval belong
// to the monitor. A command line in the first form is still unambiguous if it has an option that only a witness takes.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace sd::daemon {

inline constexpr std::uint16_t legacy_witness_port = 7100;

// If `words` (argv) has the first form, rewrites its options to their current names and returns true.
bool rewrite_legacy_witness(std::vector<std::string>& words);

}  // namespace sd::daemon
