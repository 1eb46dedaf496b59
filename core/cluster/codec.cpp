// Bytes of commands and of the state. Every count is bounded; the same state always gives the same bytes.
// The first of a state is its level.
#include <utility>

#include "core/base/fields.hpp"
#include "core/cluster/state_encoder.hpp"
#include "core/wire/record.hpp"

namespace sd::cluster {

struct CommandEnvelope {
  NodeId proposer = 0;
  Incarnation incarnation = 0;
  std::uint64_t number = 0, kind = 0;
  wire::Bytes body = {};
  static void fields(auto& e, auto& f) { f(e.proposer, e.incarnation, e.number, e.kind, e.body); }
  Origin origin = {};
  static void tagged_fields(auto& e, auto& f) {
    f.at(6)(e.origin.wall_s);
    f.at(7).text(e.origin.actor, Origin::max_actor);
    f.at(8).text(e.origin.text, Origin::max_text);
  }
};

void encode(const Command& command, std::string& out, bool with_origin) {
  CommandEnvelope envelope{command.proposer, command.proposer_incarnation, command.number, command.body.index() + 1};
  envelope.body.value = command.body.visit([](const auto& body) { return wire::to_bytes(body); });
  if (with_origin) envelope.origin = command.origin;
  out += tagged_command + wire::to_bytes(envelope);
}

std::optional<Command> decode_command(std::string_view bytes) {
  CommandEnvelope envelope;
  if (!bytes.starts_with(tagged_command) || wire::read(bytes.substr(1), envelope) != wire::Problem::none) return {};
  Command command{envelope.proposer, envelope.incarnation, envelope.number, {}, std::move(envelope.origin)};
  const auto read = [&](auto& body) { return wire::read(envelope.body.value, body); };
  if (!command.body.emplace(envelope.kind - 1) || command.body.visit(read) != wire::Problem::none) return {};
  return command;
}

// Writes the fields of a state except the VDI table, and notes where that belongs.
struct WithoutTable : wire::RecordWriter {
  WithoutTable(std::string& bytes, Level at) : RecordWriter(bytes, at), out(bytes) {}
  using RecordWriter::values;
  void values(const std::map<Vid, Vdi>&, std::size_t, Vid Vdi::*) {
    offset = out.size();
    field = skip();
  }
  std::string& out;
  std::size_t offset = 0;
  std::uint32_t field = 0;
};

static constexpr std::size_t state_prefix = sizeof(Level) + sizeof(std::uint32_t);  // the length of the record

StateEncoder::StateEncoder(const State& state) : state_(state) {
  constexpr std::size_t usual_entry = 128;
  bytes_.assign(state_prefix, static_cast<char>(state.level));
  WithoutTable f(bytes_, state.level);
  wire::visit_fields(state, f);
  after_table_ = bytes_.substr(f.offset);
  bytes_.resize(f.offset);
  bytes_.reserve(bytes_.size() + state.vdis.size() * usual_entry + after_table_.size());
  table_field_ = f.field;
}

bool StateEncoder::step(std::size_t entries) {
  auto at = state_.vdis.lower_bound(next_);
  for (; at != state_.vdis.end() && entries > 0; ++at, --entries)
    wire::append_bytes(bytes_, table_field_, wire::to_bytes(at->second, state_.level));
  if (at != state_.vdis.end()) {
    next_ = at->first;
    return false;
  }
  bytes_ += after_table_;
  std::string length;
  Writer(length).u32(static_cast<std::uint32_t>(bytes_.size() - state_prefix));
  bytes_.replace(sizeof(Level), length.size(), length);
  return true;
}

void State::encode(std::string& out) const {
  if (level >= tagged_level) {
    StateEncoder encoder(*this);
    encoder.step(SIZE_MAX);
    out += encoder.take();
    return;
  }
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
  s.heir_deletions = HeirDeletions(s.applied);
  if (!trash_is_consistent(s) || !mirrors_are_consistent(s) || !pools_are_consistent(s)) return {};
  if (!history_is_consistent(s)) return {};
  for (const auto& [id, reservation] : s.reservations)
    if (!s.member(id)) return {};
  return s;
}

}  // namespace sd::cluster
