// Bytes of commands and of the state. Every count is bounded; the same state always gives the same bytes.
// The first of a state is its level.
#include <utility>

#include "core/base/fields.hpp"
#include "core/cluster/state.hpp"
#include "core/wire/record.hpp"

namespace sd::cluster {

struct CommandEnvelope {
  NodeId proposer = 0;
  Incarnation incarnation = 0;
  std::uint64_t number = 0, kind = 0;
  wire::Bytes body = {};
  static void fields(auto& e, auto& f) { f(e.proposer, e.incarnation, e.number, e.kind, e.body); }
};

void encode(const Command& command, std::string& out) {
  CommandEnvelope envelope{command.proposer, command.proposer_incarnation, command.number, command.body.index() + 1};
  envelope.body.value = command.body.visit([](const auto& body) { return wire::to_bytes(body); });
  out += tagged_command + wire::to_bytes(envelope);
}

std::optional<Command> decode_command(std::string_view bytes) {
  CommandEnvelope envelope;
  if (!bytes.starts_with(tagged_command) || wire::read(bytes.substr(1), envelope) != wire::Problem::none) return {};
  Command command{envelope.proposer, envelope.incarnation, envelope.number, {}};
  const auto read = [&](auto& body) { return wire::read(envelope.body.value, body); };
  if (!command.body.emplace(envelope.kind - 1) || command.body.visit(read) != wire::Problem::none) return {};
  return command;
}

void State::encode(std::string& out) const {
  Writer w(out);
  w.u8(level);
  if (level >= tagged_level) return w.string(wire::to_bytes(*this, level));
  FieldWriter f(w, level);
  fields(*this, f);
  // Left out while nobody can do more than the first level.
  std::vector<std::pair<NodeId, Level>> newest;
  for (const auto& [id, member] : members)
    if (member.newest != first_level) newest.emplace_back(id, member.newest);
  if (!newest.empty()) f.list(newest, limits::max_members);
}

std::optional<State> State::decode(std::string_view bytes, const Levels& can) {
  Reader r(bytes);
  State s;
  s.level = r.u8();
  if (!can.hold(s.level)) return {};
  FieldReader f(r, s.level);
  constexpr wire::Decoding bounds{.fields_left = 1u << 26};
  if (s.level < tagged_level)
    fields(s, f);
  else if (wire::read(r.string(bytes.size()), s, bounds, s.level) != wire::Problem::none || !r.complete())
    return {};
  std::vector<std::pair<NodeId, Level>> newest;
  if (r.remaining() > 0) f.list(newest, limits::max_members);
  for (NodeId before = 0; const auto& [id, level] : newest) {
    const auto member = s.members.find(id);
    if (id <= std::exchange(before, id) || level == first_level || member == s.members.end()) return {};
    member->second.newest = level;
  }
  if (!r.complete()) return {};
  // The first member begins the first epoch, and none is ever taken from behind.
  if (s.epochs.empty() && (s.formatted || !s.members.empty() || !s.vdis.empty())) return {};
  for (std::size_t i = 1; i < s.epochs.size(); ++i)
    if (s.epochs[i].epoch <= s.epochs[i - 1].epoch || s.epochs[i].log_index < s.epochs[i - 1].log_index) return {};
  auto lookup = DiskLookup::of(s.vdis);
  if (!lookup) return {};
  s.lookup = std::move(*lookup);
  if (!trash_is_consistent(s) || !mirrors_are_consistent(s) || !pools_are_consistent(s)) return {};
  return s;
}

}  // namespace sd::cluster
