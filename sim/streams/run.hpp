// Runs one protocol machine without a cluster, against peers that act in any order: the NBD front (nbd.cpp), a
// vhost-user device (vhost.cpp), or the sessions of the UDP transport (datagrams.cpp).
//
// Not checked: locks, and what the cluster does with the requests.
#pragma once
#include "sim/switches.hpp"
#include "sim/world.hpp"

namespace sd::sim::streams {

// The first of `datagrams` and `vhost` that is on chooses the machine. Without them it is the NBD front.
struct Plan {
  bool datagrams = false, vhost = false;
  bool errors = false;  // requests fail, for NBD also for lack of space
  bool stalls = false;  // NBD: the requests of one VDI never end. vhost-user: a new connection waits for its lock
  bool little_memory = false;
};

std::string check_words(const Words& words);
Plan plan_of(std::uint64_t seed, const Words& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);
Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink = nullptr, bool remember_hashes = false);

}  // namespace sd::sim::streams
