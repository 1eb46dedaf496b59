// What the machine of the data plane costs by itself: one session, over a path that is a copy in memory.
#pragma once

namespace sd::sim {

// Prints packets a second, sender and receiver on one core, for usual and for jumbo frames. Returns an exit code.
int measure_packets();

}  // namespace sd::sim
