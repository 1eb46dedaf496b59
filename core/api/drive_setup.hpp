// What an operator may ask for when plugging a drive.
#pragma once
#include <cstdint>
#include <string>

namespace sd::client {

struct DriveSetup {
  std::string store = {};  // plain, tree or extent; empty: the node's default
  std::uint64_t size = 0;  // bytes of a new extent store in a directory; 0: the node's default
  bool wipe = false;       // destroy the drive's contents first
  bool salvage = false;    // only take from it what is recorded as lost
  friend bool operator==(const DriveSetup&, const DriveSetup&) = default;
  static void fields(auto& s, auto&& f) { f(s.store, s.size, s.wipe); }
  static void tagged_fields(auto& s, auto& f) { f.at(4)(s.salvage); }
};

}  // namespace sd::client
