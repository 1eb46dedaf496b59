// Bytes of commands and of the state. Little-endian, every count bounded; the same state always gives the same bytes.
// The first of a state is its level.
#include <utility>

#include "core/base/fields.hpp"
#include "core/cluster/state.hpp"

namespace sd::cluster {

void encode(const Command& command, std::string& out) {
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(command.body.index()));
  w.u64(command.proposer);
  w.u64(command.proposer_incarnation);
  w.u64(command.number);
  command.body.visit([&](const auto& body) { write_fields(w, body); });
}

std::optional<Command> decode_command(std::string_view bytes) {
  Reader r(bytes);
  Command command;
  const auto kind = r.u8();
  command.proposer = r.u64();
  command.proposer_incarnation = r.u64();
  command.number = r.u64();
  if (!command.body.emplace(kind)) return {};
  command.body.visit([&](auto& body) { read_fields(r, body); });
  if (!r.complete()) return {};
  return command;
}

void State::encode(std::string& out) const {
  Writer w(out);
  w.u8(level);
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
  fields(s, f);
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
