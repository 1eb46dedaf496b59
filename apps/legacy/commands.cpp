// The commands of the old Raft log. The log also holds commands that were rejected when they were applied, so each
// function repeats the checks of the old release exactly.
#include <algorithm>

#include "apps/legacy/fnv.hpp"
#include "apps/legacy/state.hpp"

namespace sd::legacy {

namespace {

enum class Command : std::uint8_t {
  format,
  join,
  remove,
  create_vdi,
  delete_vdi,
  purge_vdi,
  resize_vdi,
  take_ownership,
  mark_clean,
  shutdown,
  set_throttle,
  set_grace,
  expel,
  drain,
  give_up,
  switch_recovery,
  forget
};

template <typename Map>
Map::mapped_type* lookup(Map& map, typename Map::key_type key) {
  const auto found = map.find(key);
  return found == map.end() ? nullptr : &found->second;
}

// The member that the next two fields name, if it has not restarted since.
Member* named_member(State& state, Reader& in) {
  Member* member = lookup(state.members, in.u64());
  const std::uint64_t incarnation = in.u64();
  return member && member->incarnation == incarnation ? member : nullptr;
}

std::size_t storage_zones(const State& state, auto&& counts) {
  std::set<std::uint32_t> zones;
  for (const auto& [id, member] : state.members)
    if (member.vnodes > 0 && counts(member)) zones.insert(member.zone);
  return zones.size();
}

bool is_replaced(const State& state, const Member& member) {
  return !member.up && std::ranges::any_of(state.members, [&](const auto& other) {
    return other.second.up && other.second.address == member.address;
  });
}

void begin_epoch(State& state, std::uint64_t index) {
  Epoch epoch{state.epochs.empty() ? 1 : state.epochs.back().number + 1, index, {}};
  for (const auto& [id, member] : state.members)
    if (member.placed && !member.draining && member.vnodes > 0)
      epoch.nodes.push_back({id, member.zone, member.vnodes, member.up, false});
  if (!state.formatted) state.epochs.clear();
  state.epochs.push_back(std::move(epoch));
}

void format_cluster(State& state, Reader& in) {
  in.u64();  // UUID
  const std::size_t asked = in.u8(), zones = storage_zones(state, [](const Member& member) { return member.up; });
  const bool force = in.boolean();
  const std::size_t copies = asked == 0 ? std::min<std::size_t>(3, zones) : asked;
  if ((state.formatted && !force) || copies == 0 || copies > 31 || copies > zones) return;
  state.formatted = true;
  state.copies = static_cast<std::uint8_t>(copies);
  for (auto& [vid, vdi] : state.vdis) vdi.deleted = true;
  state.names.clear();
}

void join_member(State& state, std::uint64_t index, Reader& in) {
  Member joined = parse_member(in);
  const std::uint64_t follows = in.u64();
  const Member* known = lookup(state.members, joined.id);
  if (joined.id == 0 || (!known && state.members.size() >= max_nodes)) return;
  if (known && known->incarnation != joined.incarnation && known->incarnation != follows) return;
  joined.up = joined.placed = true;
  joined.draining = known && known->draining;
  if (known && *known == joined) return;
  state.members[joined.id] = joined;
  if (!known)
    for (auto& [id, member] : state.members)
      if (member.address == joined.address && !member.up) member.placed = false;
  begin_epoch(state, index);
}

void remove_members(State& state, std::uint64_t index, Reader& in) {
  std::vector<Member*> members{named_member(state, in)};
  in.boolean();  // it left by itself
  for (auto n = in.count(max_nodes); n > 0; --n) members.push_back(named_member(state, in));
  bool changed = false;
  for (Member* member : members) {
    if (!member || !member->up) continue;
    member->up = false;
    if (!state.formatted || state.grace_ms == 0) member->placed = false;
    changed = true;
  }
  if (changed) begin_epoch(state, index);
}

void create_vdi(State& state, std::uint64_t index, Reader& in) {
  constexpr std::uint32_t max_vid = 0xffffff;
  Vdi vdi;
  vdi.name = in.string(in.remaining());
  vdi.size = in.u64();
  vdi.copies = in.u8();
  if (vdi.copies == 0) vdi.copies = state.copies;
  vdi.created_index = index;
  if (!state.formatted || !is_valid(vdi) || state.names.contains(vdi.name) || state.vdis.size() >= max_vdis) return;
  if (vdi.copies > storage_zones(state, [](const Member&) { return true; })) return;
  vdi.vid = static_cast<std::uint32_t>(fnv(vdi.name) & max_vid);
  while (vdi.vid == 0 || state.vdis.contains(vdi.vid)) vdi.vid = (vdi.vid + 1) & max_vid;
  state.names.insert(vdi.name);
  state.vdis.emplace(vdi.vid, vdi);
}

void change_vdi(State& state, Command command, Reader& in) {
  const std::uint32_t vid = in.u32();
  const std::uint64_t size = command == Command::resize_vdi ? in.u64() : 0;
  if (command == Command::take_ownership) in.bytes(8 + 8 + 8);
  Vdi* vdi = lookup(state.vdis, vid);
  if (!vdi) return;
  if (vdi->deleted) {
    if (command == Command::purge_vdi) state.vdis.erase(vid);
  } else if (command == Command::delete_vdi) {
    vdi->deleted = true;
    state.names.erase(vdi->name);
  } else if (command == Command::take_ownership) {
    vdi->opened = true;  // also if the command was rejected, which only makes the reader more careful
  } else if (command == Command::resize_vdi) {
    Vdi resized = *vdi;
    resized.size = size;
    if (size > vdi->size && is_valid(resized)) vdi->size = size;
  }
}

void mark_clean(State& state, Reader& in) {
  const std::uint32_t epoch = in.u32();
  if (!state.epochs.empty() && epoch == state.epochs.back().number)
    state.epochs.erase(state.epochs.begin(), state.epochs.end() - 1);
}

void expel_member(State& state, std::uint64_t index, Reader& in) {
  Member* member = named_member(state, in);
  if (!member || member->up || !member->placed) return;
  member->placed = false;
  if (member->vnodes > 0 && !member->draining) begin_epoch(state, index);
}

void drain_member(State& state, std::uint64_t index, Reader& in) {
  Member* member = lookup(state.members, in.u64());
  const bool on = in.boolean();
  if (!member || member->draining == on) return;
  const bool on_ring = member->vnodes > 0 && member->placed;
  if (on && state.formatted && on_ring) {
    std::size_t needed = state.copies;
    for (const auto& [vid, vdi] : state.vdis)
      if (!vdi.deleted) needed = std::max<std::size_t>(needed, vdi.copies);
    const auto remains = [&](const Member& other) {
      return other.id != member->id && other.up && other.placed && !other.draining;
    };
    if (storage_zones(state, remains) < needed) return;
  }
  member->draining = on;
  if (on_ring) begin_epoch(state, index);
}

void give_up_members(State& state, std::uint64_t index) {
  for (Epoch& epoch : state.epochs)
    for (Epoch::Node& node : epoch.nodes)
      if (const Member* member = lookup(state.members, node.id); !member || !member->up) node.given_up = true;
  for (auto& [id, member] : state.members)
    if (!member.up) member.placed = false;
  begin_epoch(state, index);
}

void forget_member(State& state, Reader& in) {
  const Member* member = named_member(state, in);
  if (!member || member->up || state.epochs.size() != 1) return;
  if (!member->draining && (member->placed || !is_replaced(state, *member))) return;
  const NodeId id = member->id;
  state.proposers.erase(id);
  state.members.erase(id);
}

// Reads the proposer and the command's number, and remembers them. False if the command must not take effect again.
bool is_first_delivery(State& state, Reader& in) {
  const NodeId id = in.u64();
  const std::uint64_t incarnation = in.u64(), number = in.u64();
  if (number == 0) return true;
  State::Proposer& proposer = state.proposers[id];
  if (incarnation < proposer.incarnation) return false;
  if (incarnation > proposer.incarnation) proposer = {incarnation, {}};
  auto& numbers = proposer.numbers;
  const bool full = numbers.size() >= max_remembered_commands;
  if (std::ranges::find(numbers, number) != numbers.end() || (full && number < numbers.front())) return false;
  if (full) numbers.pop_front();
  numbers.push_back(number);
  return true;
}

}  // namespace

bool apply_command(State& state, std::uint64_t index, std::string_view command) {
  Reader in(command);
  const auto kind = static_cast<Command>(in.u8());
  if (!is_first_delivery(state, in)) return !in.failed();
  switch (kind) {
    case Command::format: format_cluster(state, in); break;
    case Command::join: join_member(state, index, in); break;
    case Command::remove: remove_members(state, index, in); break;
    case Command::create_vdi: create_vdi(state, index, in); break;
    case Command::delete_vdi:
    case Command::purge_vdi:
    case Command::resize_vdi:
    case Command::take_ownership: change_vdi(state, kind, in); break;
    case Command::mark_clean: mark_clean(state, in); break;
    case Command::shutdown: break;
    case Command::set_throttle: in.bytes(8 + 8); break;
    case Command::set_grace: state.grace_ms = in.u32(); break;
    case Command::expel: expel_member(state, index, in); break;
    case Command::drain: drain_member(state, index, in); break;
    case Command::give_up: give_up_members(state, index); break;
    case Command::switch_recovery: in.boolean(); break;
    case Command::forget: forget_member(state, in); break;
    default: return false;
  }
  return in.complete() && state.epochs.size() <= max_epochs;
}

bool deletes_data(std::string_view command) {
  const auto kind = static_cast<Command>(Reader(command).u8());
  return !command.empty() && (kind == Command::delete_vdi || kind == Command::format);
}

}  // namespace sd::legacy
