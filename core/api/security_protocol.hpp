// Requests of the client port about access (core/access/rules.hpp), and their reports.
#pragma once
#include <cstdint>
#include <string>
#include <vector>
#include "core/api/plain_request.hpp"

namespace sd::client {

// -> Success; nothing is taken without a key from now on, on any port of any node, or it is again
struct ClusterSecure {
  static constexpr std::uint32_t number = 1090;
  bool on = false;
  static void fields(auto& s, auto&& f) { f(s.on); }
};
using SecurityStatus = Plain<1091>;  // -> Data(SecurityReport)
struct VdiGrant {                    // -> Success; who may use a disk
  static constexpr std::uint32_t number = 1092;
  std::string name, client;  // without a client the disk's list goes away
  std::uint8_t use = 0;      // access::Use
  static void fields(auto& s, auto&& f) { f(s.name, s.client, s.use); }
};
struct VdiGrants {  // -> Data(GrantsReport)
  static constexpr std::uint32_t number = 1093;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

using DiskUserKeys = Plain<1094>;  // -> Data(UserKeyList): how the NBD clients of the asked node authenticated
struct SecurityReport {
  bool secure = false;                    // the cluster takes nothing without a key
  bool takes_plain = false;               // the asked node does
  std::string asker;                      // who asked, as the node has seen it proved
  std::vector<std::string> without_keys;  // addresses of members that have none
  static void fields(auto& s, auto&& f) { f(s.secure, s.takes_plain, s.asker, s.without_keys); }
};
struct UserKey {
  std::uint64_t id = 0;  // DiskUser::id
  std::string key;       // as in the audit log: "client vm1"; empty: it has none
  static void fields(auto& s, auto&& f) { f(s.id, s.key); }
};
struct UserKeyList {
  std::vector<UserKey> users;
  static void fields(auto& s, auto&& f) { f(s.users); }
};
struct GrantEntry {
  std::string client;
  bool read_only = false;
  static void fields(auto& s, auto&& f) { f(s.client, s.read_only); }
};
struct GrantsReport {
  bool listed = false;  // it has a list, which may name nobody
  std::vector<GrantEntry> grants;
  static void fields(auto& s, auto&& f) { f(s.listed, s.grants); }
};

}  // namespace sd::client
