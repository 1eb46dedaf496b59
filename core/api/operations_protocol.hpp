// Requests of the client port for running a cluster: the safety check, mutes, events and tokens. Unless a comment says
// otherwise, the reply is Success. For the traits see protection_protocol.hpp.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace sd::client {

// --- Safety: docs/design/safety.md

enum class Intent : std::uint8_t { unplug, stop, maintain, drain, count_ };

// What a node has told the asker about itself, because the log does not have it.
struct NodeCondition {
  std::uint64_t id = 0;
  bool is_silent = false;
  bool lacks_space = false;          // it is full, or lacks copies for that reason
  std::uint64_t used = 0, room = 0;  // bytes that it stores at most, and that recovery may add

  static void fields(auto& s, auto&& f) { f(s.id, s.is_silent, s.lacks_space, s.used, s.room); }
};

// -> Data(SafetyReport)
struct SafetyQuery {
  static constexpr std::uint32_t number = 1700;
  static constexpr bool needs_current_state = true, observes = true;
  Intent intent = Intent::stop;
  std::vector<std::uint64_t> nodes = {};
  std::vector<NodeCondition> conditions = {};

  static void fields(auto& s, auto&& f) { f(s.intent, s.nodes, s.conditions); }
};

// The same check. If it passes, later checks count these nodes as down, or as draining.
struct ReserveNodes {
  static constexpr std::uint32_t number = 1701;
  static constexpr bool needs_current_state = true;
  SafetyQuery query;
  std::uint32_t span_s = 0;
  bool force = false;  // also after a no

  static void fields(auto& s, auto&& f) { f(s.query, s.span_s, s.force); }
};

struct ReleaseNodes {
  static constexpr std::uint32_t number = 1702;
  std::vector<std::uint64_t> nodes;

  static void fields(auto& s, auto&& f) { f(s.nodes); }
};

struct Risk {
  std::string kind;  // unknown, votes, data, min-copies, copies, domains or space
  std::string text;

  static void fields(auto& s, auto&& f) { f(s.kind, s.text); }
};

struct SafetyReport {
  static constexpr std::size_t max_vdis = 1000;
  std::vector<Risk> risks = {};        // none: it is safe
  std::vector<std::string> away = {};  // the other nodes that cannot be counted on, each with the reason
  std::vector<std::string> vdis = {};  // the first ones that are at risk
  std::uint64_t vdi_count = 0;
  bool is_reserved = false;  // never below operations_level

  static void fields(auto& s, auto&& f) { f(s.risks, s.away, s.vdis, s.vdi_count, s.is_reserved); }
};

// --- Mutes and events

// See cluster::SetMute. CheckReport lists the mutes.
struct MuteFindings {
  static constexpr std::uint32_t number = 1710;
  std::string code;
  std::uint64_t node = 0;
  std::string subject = {};
  std::uint32_t span_s = 0;

  static void fields(auto& s, auto&& f) { f(s.code, s.node, s.subject, s.span_s); }
};

// -> Data(EventReport)
struct EventList {
  static constexpr std::uint32_t number = 1711;
  static constexpr bool needs_current_state = true, observes = true;
  std::uint64_t after = 0;  // only those with a higher index
  std::uint32_t most = 0;   // only so many of the latest; 0: all

  static void fields(auto& s, auto&& f) { f(s.after, s.most); }
};

struct EventEntry {
  std::uint64_t index = 0, wall_s = 0;
  std::string actor, text, refusal;

  static void fields(auto& s, auto&& f) { f(s.index, s.wall_s, s.actor, s.text, s.refusal); }
};

struct EventReport {
  std::vector<EventEntry> events;  // the oldest first

  static void fields(auto& s, auto&& f) { f(s.events); }
};

// --- Tokens: see cluster::Invitation

enum class JoinRole : std::uint8_t { node, witness, monitor, client, count_ };

struct InvitationEntry {
  std::uint64_t id = 0;
  JoinRole role = JoinRole::node;
  std::string name = {};
  std::uint32_t span_s = 0;  // for which it is still valid

  static void fields(auto& s, auto&& f) { f(s.id, s.role, s.name, s.span_s); }
};

struct CreateInvitation {
  static constexpr std::uint32_t number = 1720;
  InvitationEntry invitation;

  static void fields(auto& s, auto&& f) { f(s.invitation); }
};

struct DeleteInvitation {
  static constexpr std::uint32_t number = 1721;
  std::uint64_t id = 0;  // 0: all

  static void fields(auto& s, auto&& f) { f(s.id); }
};

// -> Data(InvitationReport)
struct InvitationList {
  static constexpr std::uint32_t number = 1722;
  static constexpr bool needs_current_state = true, observes = true;

  static void fields(auto& /*s*/, auto&& /*f*/) {}
};

struct InvitationReport {
  std::vector<InvitationEntry> invitations;

  static void fields(auto& s, auto&& f) { f(s.invitations); }
};

// -> Data(Admission). Only on a connection that a token has authenticated.
struct RedeemInvitation {
  static constexpr std::uint32_t number = 1723;
  static constexpr bool needs_current_state = true, redeems = true;
  bool dry_run = false;  // without the key

  static void fields(auto& s, auto&& f) { f(s.dry_run); }
};

struct Admission {
  std::uint64_t cluster = 0;
  InvitationEntry invitation = {};
  std::string key_file = {};
  std::vector<std::string> nodes = {};  // the addresses of those that are up, without witnesses
  std::vector<std::string> names = {};  // of the members that are up

  static void fields(auto& s, auto&& f) { f(s.cluster, s.invitation, s.key_file, s.nodes, s.names); }
};

// The node opens a connection to that address and to the next port, and sends nothing. The sender listens there, and so
// learns whether the cluster reaches it. Only with the token of a node or witness.
struct ConnectBack {
  static constexpr std::uint32_t number = 1724;
  static constexpr bool needs_current_state = true, redeems = true;
  std::array<std::uint8_t, 16> address{};  // as in Endpoint
  std::uint16_t port = 0;

  static void fields(auto& s, auto&& f) { f(s.address, s.port); }
};

}  // namespace sd::client
