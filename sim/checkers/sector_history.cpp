#include "sim/checkers/sector_history.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace sd::sim {

std::string_view to_string(SectorHistory::Verdict verdict) {
  switch (verdict) {
    case SectorHistory::Verdict::ok: return "ok";
    case SectorHistory::Verdict::never_written: return "a value that nobody had written there";
    case SectorHistory::Verdict::stale:
      return "an acknowledged or seen write was lost, undone or not yet visible (no order explains the history)";
    case SectorHistory::Verdict::lost_durable: return "a flushed write is gone after a loss of power";
    case SectorHistory::Verdict::changed_base: return "two different survivors of one loss of power were read";
    case SectorHistory::Verdict::lost_unseen:
      return "an acknowledged write is gone, and its client has seen no error or reset";
  }
  return "?";
}

bool SectorHistory::contradict(const Cluster& a, const Cluster& b) {
  if (a.finish == no_tick || b.finish == no_tick) return false;  // may still be placed anywhere later, or never
  const bool a_forward = a.finish < a.start;
  const bool b_forward = b.finish < b.start;
  if (a_forward && b_forward) return std::max(a.finish, b.finish) < std::min(a.start, b.start);
  if (a_forward) return a.finish < b.start && b.finish < a.start;
  if (b_forward) return b.finish < a.start && a.finish < b.start;
  return false;
}

bool SectorHistory::fits(const Cluster& changed) const {
  for (const Cluster& other : clusters_)
    if (other.write != changed.write && contradict(other, changed)) return false;
  return true;
}

SectorHistory::Cluster* SectorHistory::find(OpId write) {
  for (auto at = clusters_.rbegin(); at != clusters_.rend(); ++at)
    if (at->write == write) return &*at;
  return nullptr;
}

// A contradiction may come from a wrong guess about zeros, or a repeated write: then the search decides, from now on.
SectorHistory::Verdict SectorHistory::judge(Verdict verdict) {
  if (searching_) return search() ? Verdict::ok : Verdict::stale;
  if (verdict != Verdict::stale || (!guessed_ && std::ranges::none_of(clusters_, &Cluster::may_repeat))) return verdict;
  give_up_guesses();
  return search() ? Verdict::ok : verdict;
}

void SectorHistory::give_up_guesses() {
  searching_ = true;
  if (base_before_guess_.empty()) return;
  base_ = std::exchange(base_before_guess_, {});
  pinned_ = false;
}

void SectorHistory::begin_write(OpId op, bool zeros, Tick invoked, ClientId client, bool may_repeat) {
  Cluster cluster;
  cluster.may_repeat = may_repeat;
  cluster.client = client;
  cluster.write = op;
  cluster.value = zeros ? 0 : op;
  cluster.invoked = cluster.start = invoked;
  clusters_.push_back(cluster);
}

SectorHistory::Verdict SectorHistory::end_write(OpId op, Tick returned, bool durable) {
  Cluster* cluster = find(op);
  if (!cluster) return Verdict::ok;  // power was lost in between
  cluster->returned = returned;
  cluster->durable = durable;
  cluster->finish = std::min({cluster->finish, returned, cluster->limit});
  return judge(fits(*cluster) ? Verdict::ok : Verdict::stale);
}

void SectorHistory::fence(OpId op, Tick now) {
  if (Cluster* cluster = find(op); cluster && cluster->returned == no_tick) cluster->limit = now;
}

void SectorHistory::end_interrupted_write(OpId op, Tick returned) {
  const Cluster* cluster = find(op);
  if (cluster && cluster->newest && cluster->client != 0)
    claims_.push_back({cluster->client, returned, {cluster->value}});
}

void SectorHistory::on_flushed(ClientId client, Tick invoked, Tick returned) {
  for (Claim& claim : claims_) {
    if (claim.client != client || claim.since > invoked) continue;
    claim.client = 0;
    claim.since = returned;
  }
}

bool SectorHistory::breaks_claim(OpId value, Tick invoked, ClientId client) const {
  const auto forbids = [&](const Claim& claim) {
    return (claim.client == 0 || claim.client == client) && claim.since < invoked &&
           std::ranges::count(claim.values, value) == 0;
  };
  return std::ranges::any_of(claims_, forbids) &&
         std::ranges::none_of(clusters_, [&](const Cluster& c) { return !c.base && c.value == value; });
}

bool SectorHistory::base_may_be(OpId value) const {
  return base_.empty() ? value == 0 : std::find(base_.begin(), base_.end(), value) != base_.end();
}

void SectorHistory::pin_base(OpId value) {
  pinned_ = true;
  base_ = {value};
}

bool SectorHistory::add_read(Cluster& cluster, Tick invoked, Tick returned) {
  const Cluster before = cluster;
  cluster.start = std::max(cluster.start, invoked);
  cluster.finish = std::min({cluster.finish, returned, cluster.limit});
  ++cluster.reads;
  if (fits(cluster)) return true;
  cluster = before;
  return false;
}

SectorHistory::Verdict SectorHistory::read(OpId value, Tick invoked, Tick returned, ClientId client) {
  if (invoked < base_tick_) return Verdict::ok;  // begun before the loss of power: its answer belongs to no period
  if (base_may_be(value) && breaks_claim(value, invoked, client)) return Verdict::lost_unseen;
  reads_.push_back({value, invoked, returned});
  if (value == 0) return judge(read_zeros(invoked, returned));
  Cluster* cluster = find(value);
  if (!cluster) {
    if (base_.empty()) return Verdict::never_written;
    if (std::ranges::count(base_before_guess_, value) > 0) give_up_guesses();
    if (!base_may_be(value)) return pinned_ ? Verdict::changed_base : Verdict::lost_durable;
    if (pinned_) {
      cluster = find(0);
    } else {
      base_present_ = true;
      pin_base(value);
      Cluster base;
      base.value = value;
      base.base = true;
      base.invoked = base.start = base.returned = base.finish = base_tick_;
      cluster = &*clusters_.insert(clusters_.begin(), base);
    }
  }
  if (searching_) return judge(Verdict::ok);
  return judge(add_read(*cluster, invoked, returned) ? Verdict::ok : Verdict::stale);
}

SectorHistory::Verdict SectorHistory::read_zeros(Tick invoked, Tick returned) {
  if (searching_) return Verdict::ok;
  std::size_t writers = base_may_be(0) ? 1 : 0;
  for (const Cluster& cluster : clusters_) writers += !cluster.base && cluster.value == 0;
  if (writers == 0) return base_.empty() || pinned_ ? Verdict::changed_base : Verdict::lost_durable;
  const bool follows_guess = std::exchange(guessed_, guessed_ || writers > 1);
  for (auto at = clusters_.rbegin(); at != clusters_.rend(); ++at)
    if (at->value == 0 && add_read(*at, invoked, returned)) return Verdict::ok;
  if (!base_present_ && base_may_be(0)) {
    base_present_ = true;
    if (follows_guess) base_before_guess_ = base_;
    if (!base_.empty()) pin_base(0);
    Cluster base;
    base.base = true;
    base.invoked = base.start = base.returned = base.finish = base_tick_;
    clusters_.insert(clusters_.begin(), base);
    if (add_read(clusters_.front(), invoked, returned)) return Verdict::ok;
  }
  return Verdict::stale;
}

// The values that are not certainly older than a durable one, or than an acknowledged one of `client`.
SectorHistory::Values SectorHistory::survivors(Tick flushed_before, ClientId client, const Values& base) const {
  // Zeros may have been given to the wrong writer, so for them only the write itself counts as evidence.
  const auto is_vague = [this](const Cluster& c) { return c.may_repeat || (c.value == 0 && guessed_); };
  const auto finish = [&](const Cluster& c) { return is_vague(c) ? c.returned : c.finish; };
  const auto start = [&](const Cluster& c) { return is_vague(c) ? c.invoked : c.start; };
  const auto durable = [&](const Cluster& c) {
    const bool kept = c.durable || (client != 0 && c.client == client);
    return !c.base && ((kept && c.returned != no_tick) || finish(c) < flushed_before);
  };
  const Cluster* newest = nullptr;  // the durable write known to be the latest, and the next
  const Cluster* second = nullptr;
  for (const Cluster& cluster : clusters_) {
    if (!durable(cluster)) continue;
    if (!newest || start(cluster) > start(*newest))
      second = std::exchange(newest, &cluster);
    else if (!second || start(cluster) > start(*second))
      second = &cluster;
  }
  Values values;
  for (const Cluster& cluster : clusters_) {
    const Cluster* later = newest == &cluster ? second : newest;
    const bool older = later && finish(cluster) != no_tick && finish(cluster) < start(*later);
    if (!cluster.base && !older) values.push_back(cluster.value);
  }
  if (!newest && base.empty()) values.push_back(0);
  if (!newest) values.insert(values.end(), base.begin(), base.end());
  std::sort(values.begin(), values.end());
  values.erase(std::unique(values.begin(), values.end()), values.end());
  return values;
}

void SectorHistory::lose_power(Tick now, Tick flushed_before, bool all, std::span<const ClientId> clients) {
  if (!base_before_guess_.empty()) base_ = std::exchange(base_before_guess_, {});
  const Values& base = flushed_before > base_tick_ || volatile_base_.empty() ? base_ : volatile_base_;
  std::erase_if(claims_, [&](const Claim& c) { return c.client != 0 && std::ranges::count(clients, c.client) == 0; });
  for (const ClientId client : clients)
    if (std::ranges::count(claims_, client, &Claim::client) == 0) claims_.push_back({client, now, base});
  for (Claim& claim : claims_) claim = {claim.client, now, survivors(flushed_before, claim.client, claim.values)};
  base_ = survivors(flushed_before, 0, base);
  std::erase_if(claims_, [&](const Claim& claim) { return std::ranges::includes(claim.values, base_); });
  Tick last_end = 0;
  for (const Cluster& cluster : clusters_)
    if (const Tick end = std::min(cluster.returned, cluster.limit); end != no_tick && !cluster.base)
      last_end = std::max(last_end, end);
  for (Cluster& cluster : clusters_)
    cluster.newest = (cluster.newest || cluster.invoked > base_tick_) && cluster.invoked > last_end;
  volatile_base_ = all ? Values() : base_;
  base_tick_ = now;
  pinned_ = base_present_ = guessed_ = searching_ = false;
  // Whether it happened before, or not, or happened and was lost: it may happen now.
  const auto over = [&](const Cluster& c) { return all || c.base || c.returned != no_tick || c.limit != no_tick; };
  clusters_.erase(std::remove_if(clusters_.begin(), clusters_.end(), over), clusters_.end());
  for (Cluster& cluster : clusters_) {
    cluster.start = now;
    cluster.finish = no_tick;
    cluster.reads = 0;
  }
  reads_.clear();
}

namespace {

// Wing and Gong's search over one sector, with the states already tried remembered.
struct Search {
  struct Op {
    bool read;
    OpId value;
    Tick invoked, returned;
    bool optional;
  };
  std::vector<Op> ops;  // by invocation
  std::set<std::pair<OpId, std::string>> tried;
  std::string done;  // a flag for each operation; vector<bool> would be compared bit by bit
  std::size_t budget = 100'000;
  std::map<OpId, std::vector<std::size_t>> by_value;

  static constexpr OpId unread = UINT32_MAX;  // stands for all data that no read has returned

  void prepare() {
    std::ranges::sort(ops, {}, &Op::invoked);
    done.assign(ops.size(), false);
    for (std::size_t i = 0; i < ops.size(); ++i) by_value[ops[i].value].push_back(i);
    for (Op& op : ops)
      if (!op.read && op.value != 0 && by_value[op.value].size() == 1) op.value = unread;
  }

  bool run(OpId value) {
    if (budget == 0) return true;
    --budget;
    // Reads of the present value can be taken at once: that never spoils a later choice.
    std::vector<std::size_t> taken;
    Tick horizon = 0;
    for (bool again = true; again;) {
      again = false;
      horizon = earliest_return();
      for (std::size_t i = next_open(0); i < ops.size() && ops[i].invoked < horizon; i = next_open(i + 1))
        if (ops[i].read && ops[i].value == value) {
          done[i] = true;
          taken.push_back(i);
          again = true;
        }
    }
    bool found = horizon == no_tick;
    if (!found && may_overwrite(value) && tried.insert({value, done}).second) {
      for (const std::size_t i : next_writes(horizon)) {
        done[i] = true;
        found = found || run(ops[i].value);
        done[i] = false;
      }
    }
    for (const std::size_t i : taken) done[i] = false;
    return found;
  }
  std::size_t next_open(std::size_t from) const { return done.find('\0', from); }
  Tick deadline(std::size_t i) const { return ops[i].optional ? no_tick : ops[i].returned; }
  // Everything that begins after this must wait; no_tick if all that must happen has happened.
  Tick earliest_return() const {
    Tick earliest = no_tick;
    for (std::size_t i = next_open(0); i < ops.size() && ops[i].invoked < earliest; i = next_open(i + 1))
      earliest = std::min(earliest, deadline(i));
    return earliest;
  }
  // Not if a read still needs the data, and no write can bring it back.
  bool may_overwrite(OpId value) {
    const auto any_open = [&](bool read) {
      return std::ranges::any_of(by_value[value], [&](std::size_t i) { return !done[i] && ops[i].read == read; });
    };
    return value == 0 || !any_open(true) || any_open(false);
  }
  // Writes of one value can change places, so only the most urgent one is tried.
  std::vector<std::size_t> next_writes(Tick horizon) const {
    std::vector<std::size_t> writes;
    for (std::size_t i = next_open(0); i < ops.size() && ops[i].invoked < horizon; i = next_open(i + 1)) {
      if (ops[i].read) continue;
      const auto same = std::ranges::find(writes, ops[i].value, [&](std::size_t each) { return ops[each].value; });
      if (same == writes.end())
        writes.push_back(i);
      else if (deadline(i) < deadline(*same))
        *same = i;
    }
    std::ranges::sort(writes, {}, [&](std::size_t i) { return std::pair(deadline(i), i); });
    return writes;
  }
};

}  // namespace

bool SectorHistory::search() {
  constexpr std::size_t most_attempts = 4;  // that reads can tell apart
  Search search;
  for (const Cluster& cluster : clusters_) {
    if (cluster.base) continue;
    const bool answered = cluster.returned != no_tick;
    if (!answered && cluster.value != 0 && cluster.reads == 0 &&
        std::none_of(reads_.begin(), reads_.end(), [&](const Read& r) { return r.value == cluster.value; }))
      continue;
    const Search::Op write{false, cluster.value, cluster.invoked, std::min(cluster.returned, cluster.limit), !answered};
    search.ops.insert(search.ops.end(), cluster.may_repeat ? most_attempts : 1, write);
  }
  for (const Read& read : reads_) search.ops.push_back({true, read.value, read.invoked, read.returned, false});
  search.prepare();
  Values first = base_;
  if (first.empty()) first.push_back(0);
  for (const OpId value : first) {
    if (search.run(value)) {
      if (search.budget == 0) ++inconclusive_;
      return true;
    }
  }
  return false;
}

}  // namespace sd::sim
