// What the tokens of `dog cluster join` entitle to: docs/design/security.md. From operations_level on.
//
// The log holds no secret. A token is a key that is derived from the cluster key and from an invitation's id.
#pragma once

#include <cstdint>
#include <string>

#include "core/access/names.hpp"
#include "core/cluster/clock.hpp"

namespace sd::cluster {

enum class JoinAs : std::uint8_t { node, witness, monitor, client, count_ };

struct Invitee {
  JoinAs role = JoinAs::node;
  std::string name = {};  // in the key of a monitor or client

  static void fields(auto& i, auto& f) {
    f.choice(i.role, JoinAs::client);
    f.text(i.name, access::max_name);
  }
};

struct Invitation {
  static constexpr std::size_t max_count = 256;
  Invitee invitee;
  Clock until;

  // By either clock, so that it also expires while the cluster is off.
  [[nodiscard]] bool has_expired(const Clock& now) const {
    return now.uptime_ms >= until.uptime_ms || (until.wall_s != 0 && now.wall_s >= until.wall_s);
  }
  static void fields(auto& i, auto& f) { f(i.invitee, i.until); }
};

struct Invite {
  std::uint64_t id = 0;
  Invitee invitee;
  std::uint32_t span_s = 0;

  static void fields(auto& c, auto& f) { f(c.id, c.invitee, c.span_s); }
};

struct RevokeInvitation {
  std::uint64_t id = 0;  // 0: all

  static void fields(auto& c, auto& f) { f(c.id); }
};

}  // namespace sd::cluster
