// One contact with the other cluster about one mirror, and the transfer of the job's cut if it has one.
//
//   hello -> report -> begin -> repairs -> ([seed] -> (batch -> advance -> report)...)...
//
// An earlier transfer can commit between hello and begin, which replaces the base. So before any VDI is sent in full,
// hello and report are repeated, and begin too if the base has changed.
//
// Each view that the peer returns is reported to the local log. So is the first failure, which ends the round.
#pragma once
#include "core/mirror/transfer.hpp"

namespace sd::mirror {

class Round {
 public:
  enum class Outcome : std::uint8_t { running, done, yielded, failed };

  // The arguments outlive the round. Only the job's view may change meanwhile, and not its term.
  Round(const Options& options, const client::MirrorJob& job, History& history);

  // Returns the requests to send. To be called at the start, after each input and at next_deadline().
  Queries run(Time now);
  void on_reply(const Subject& subject, std::string bytes);
  void on_refusal(const Subject& subject, const client::Failure& failure);
  void on_failure(Step step, const std::string& why);
  void yield() { yielding_ = true; }  // ends the round after its current batch
  Time next_deadline() const { return transfer_ ? transfer_->next_deadline() : never; }
  Outcome outcome() const { return outcome_; }
  const std::string& error() const { return error_; }

 private:
  // These return false if the reply is invalid.
  bool on_view(std::string_view bytes);
  bool on_plan(std::string_view bytes);
  bool on_ticket(std::string_view bytes);
  bool on_target(Step step, std::string_view bytes);
  void greet();
  void ask_for_repairs();
  void start_transfer(const std::optional<client::MirrorTarget>& target);
  void report(const cluster::MirrorView& peer);

  const Options& options_;
  const client::MirrorJob& job_;
  History& history_;
  Queries out_;
  client::MirrorPlan plan_;
  std::optional<client::MirrorTicket> ticket_;  // for plan_
  std::uint64_t setup_bytes_ = 0;               // sent before the transfer
  std::optional<Transfer> transfer_;
  bool yielding_ = false;
  Outcome outcome_ = Outcome::running;
  std::string error_;
};

}  // namespace sd::mirror
