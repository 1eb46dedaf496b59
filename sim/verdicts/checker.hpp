// Judges each verdict against what the object's clients were promised. run.hpp lists the rules.
#pragma once
#include <map>
#include <optional>

#include "sim/verdicts/replicas.hpp"
#include "sim/world.hpp"

namespace sd::sim::verdicts {

class Checker {
 public:
  Checker(const Replicas& all, Report& report) : all_(all), report_(report) {}

  void on_write(Version version, Version previous) { writes_[version] = {previous, writes_.size()}; }
  // The version was acknowledged, or can be read.
  void on_served(Version version, const ActingSet& holders);
  void on_flushed() { flushed_ = served_; }
  void on_copy_lost(NodeId id);
  // Call it before the copy changes.
  void on_copy_replaced(NodeId id);
  // The node no longer shows what it had at the last clean mark.
  void on_witness_lost(NodeId id);

  void judge_wait();
  void judge_decision(const replication::Question& question, const replication::Verdict& verdict);
  void expect(bool holds, Outcome outcome, const char* otherwise);

 private:
  // A later winner is this version, or was written over it afterwards.
  struct Promise {
    Version version;
    std::size_t writes_before = 0;
    bool witness_lost = false;  // since then
  };
  struct Write {
    Version previous;
    std::size_t number = 0;
  };

  [[nodiscard]] bool keeps(Version winner, const Promise& promise) const;
  [[nodiscard]] bool may_keep_dropped_write(const replication::Question& question) const;
  [[nodiscard]] bool is_revived(Version winner) const;

  const Replicas& all_;
  Report& report_;
  std::map<Version, Write> writes_;
  std::optional<Promise> flushed_, served_;
  ActingSet holders_;  // of what was served
};

}  // namespace sd::sim::verdicts
