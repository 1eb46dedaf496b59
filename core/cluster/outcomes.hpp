// The outcomes of each proposer's last commands. A command may be in the log twice, and takes effect once.
#pragma once
#include <deque>
#include <map>
#include <optional>

#include "core/cluster/commands.hpp"

namespace sd::cluster {

class Outcomes {
 public:
  // The command's answer if it must not be carried out. Otherwise `note` has to follow.
  std::optional<Result> admit(const Command& command);
  void note(const Command& command, const Result& result, Level level);
  std::optional<Result> find(NodeId proposer, Incarnation incarnation, std::uint64_t number) const;
  void forget(NodeId proposer) { proposers_.erase(proposer); }

  static void fields(auto& o, auto& f) { f.map(o.proposers_, limits::max_proposers); }

 private:
  // Of one proposer, which never has more commands under way than this.
  static constexpr std::size_t remembered = 64;
  struct Outcome {
    std::uint64_t number = 0;
    Result result;
    static void fields(auto& o, auto& f) {
      f(o.number);
      f.choice(o.result.status, last_status);
      f(o.result.vid);
    }
  };
  struct Proposer {
    Incarnation incarnation = 0;
    std::deque<Outcome> outcomes;
    static void fields(auto& p, auto& f) {
      f(p.incarnation);
      f.list(p.outcomes, remembered);
    }
  };
  std::map<NodeId, Proposer> proposers_;
};

}  // namespace sd::cluster
