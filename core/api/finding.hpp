// What `dog cluster check` reports. core/health has the rules.
#pragma once
#include <cstdint>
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

  // Adds a remedy, and returns its command for the text.
  std::string advise(std::string_view action, std::uint64_t of_node = 0, std::string of_subject = {}) {
    return "`" + remedies.emplace_back(Remedy{std::string(action), of_node, std::move(of_subject)}).command() + "`";
  }
  static void fields(auto& s, auto&& f) { f(s.severity, s.code, s.text, s.node); }
  static void tagged_fields(auto& s, auto& f) {
    f.at(5)(s.subject);
    f.at(6)(s.remedies);
  }
};
struct CheckReport {
  std::vector<Finding> findings;  // the worst first; none: all is well
  static void fields(auto& s, auto&& f) { f(s.findings); }
};

}  // namespace sd::client
