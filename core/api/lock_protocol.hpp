// Requests of the client port about locks (docs/locks.md), and their reports.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace sd::client {

// An operator keeps everybody from changing or attaching the disk, until it is unlocked. -> Success
struct VdiLock {
  static constexpr std::uint32_t number = 1050;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
// Ends whoever's exclusive attachment there is: what the holder has under way can change nothing any more. -> Success
struct VdiUnlock {
  static constexpr std::uint32_t number = 1051;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

// -> Data(HolderPage): the named VDI, or without a name all that are locked
struct VdiHolders {
  static constexpr std::uint32_t number = 1150;
  std::uint32_t first_vid = 0;  // only from this number on
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.first_vid, s.name); }
};
// -> Success; see cluster::TransferLock
struct VdiTransferLock {
  static constexpr std::uint32_t number = 1151;
  std::string name, to, from;
  static void fields(auto& s, auto&& f) { f(s.name, s.to, s.from); }
};
// -> Success; a fenced holder may attach again
struct VdiReadmitHolder {
  static constexpr std::uint32_t number = 1152;
  std::string name, holder;
  static void fields(auto& s, auto&& f) { f(s.name, s.holder); }
};
// -> Success; see cluster::RegisterHolder
struct VdiRegisterHolder {
  static constexpr std::uint32_t number = 1660;
  static constexpr bool needs_current_state = true;
  std::string name, holder, group = {};
  static void fields(auto& s, auto&& f) { f(s.name, s.holder, s.group); }
};
// -> Success, also if the holder is not registered
struct VdiUnregisterHolder {
  static constexpr std::uint32_t number = 1661;
  static constexpr bool needs_current_state = true;
  std::string name, holder;
  static void fields(auto& s, auto&& f) { f(s.name, s.holder); }
};
struct RegistrationEntry {  // see cluster::Registration
  std::string holder, group;
  std::uint64_t id = 0;
  static void fields(auto& s, auto&& f) { f(s.holder, s.group, s.id); }
};
struct HolderConnectionEntry {
  std::string node;      // its address
  std::uint64_t id = 0;  // DiskUser::id there
  std::uint64_t registration = 0;
  static void fields(auto& s, auto&& f) { f(s.node, s.id); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.registration); }
};
struct HolderEntry {
  std::string vdi;
  std::string holder;     // empty: no named holder has the lock
  bool reserved = false;  // see cluster::DiskLock
  std::vector<HolderConnectionEntry> connections;
  std::vector<std::string> fenced;
  std::vector<RegistrationEntry> registered = {};
  static void fields(auto& s, auto&& f) { f(s.vdi, s.holder, s.reserved, s.connections, s.fenced); }
  static void tagged_fields(auto& s, auto& f) { f.at(6)(s.registered); }
};
struct HolderPage {
  std::vector<HolderEntry> entries;  // by vid
  std::uint32_t next_vid = 0;        // ask again from here; 0: that was all
  static void fields(auto& s, auto&& f) { f(s.entries, s.next_vid); }
};

}  // namespace sd::client
