// What `dog cluster check` reports. core/health has the rules.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/api/remedy.hpp"

namespace sd::client {

enum class Severity : std::uint32_t { note, warning, error, count_ };
// The pool, mirror or schedule that a finding is about. Both are empty if it is about a node or the cluster.
struct FindingSubject {
  std::string kind = {}, name = {};  // the kind is text, so that older programs can show later kinds
  std::string pool() const { return kind == "pool" ? name : ""; }
  friend bool operator==(const FindingSubject&, const FindingSubject&) = default;
  static void fields(auto& s, auto&& f) { f(s.kind, s.name); }
};
struct Finding {
  Severity severity = Severity::note;
  std::string code;  // what kind it is, for programs: stays the same; docs/troubleshooting.md lists them
  std::string text;  // what is wrong and what to do
  std::string node;  // its address, if it is about one
  FindingSubject subject = {};
  std::vector<Remedy> remedies = {};  // the least harmful first; only of findings about failures and their data
  bool is_muted = false;              // and therefore a note
  bool in_maintenance = false;        // a node in maintenance explains it, so it raises no alert

  Severity alert_severity() const { return in_maintenance ? Severity::note : severity; }
  // Adds a remedy, and returns its command for the text.
  std::string advise(std::string_view action, std::uint64_t of_node = 0, std::string of_subject = {}) {
    return "`" + remedies.emplace_back(Remedy{std::string(action), of_node, std::move(of_subject)}).command() + "`";
  }
  static void fields(auto& s, auto&& f) { f(s.severity, s.code, s.text, s.node); }
  static void tagged_fields(auto& s, auto& f) {
    f.at(5)(s.subject);
    f.at(6)(s.remedies, s.is_muted, s.in_maintenance);
  }
};
struct MuteEntry {
  std::string code, node, subject;  // the last two may be empty: any
  std::uint32_t left_s = 0;
  static void fields(auto& s, auto&& f) { f(s.code, s.node, s.subject, s.left_s); }
};
// What guests notice. The counts are of VDIs; `degraded` includes snapshots.
struct ServiceSummary {
  std::uint64_t waiting = 0, writes_wait = 0, degraded = 0;
  std::optional<std::uint8_t> tolerated_failures = {};  // further nodes, before some guest waits; absent: unknown
  static void fields(auto& s, auto&& f) { f(s.waiting, s.writes_wait, s.degraded, s.tolerated_failures); }
};
struct CheckReport {
  std::vector<Finding> findings;  // the worst first; none: all is well
  static void fields(auto& s, auto&& f) { f(s.findings); }
  std::vector<MuteEntry> mutes = {};
  std::vector<std::string> in_maintenance = {};  // addresses
  std::optional<ServiceSummary> summary = {};    // older nodes have none
  static void tagged_fields(auto& s, auto& f) { f.at(2)(s.mutes, s.in_maintenance, s.summary); }
};

}  // namespace sd::client
