#include "apps/legacy/state.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace sd::legacy {

namespace {

constexpr std::uint8_t snapshot_format = 3;

std::string parse_address(Reader& in) {
  std::array<std::uint8_t, 16> address{};
  for (std::uint8_t& byte : address) byte = in.u8();
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(AF_INET6, address.data(), text.data(), text.size());
  const std::string_view host = text.data(), mapped = "::ffff:";
  const std::uint16_t port = in.u16();
  if (host.starts_with(mapped) && host.contains('.')) return fmt::format("{}:{}", host.substr(mapped.size()), port);
  return fmt::format("[{}]:{}", host, port);
}

Epoch parse_epoch(Reader& in) {
  Epoch epoch;
  epoch.number = in.u32();
  epoch.log_index = in.u64();
  for (auto n = in.count(max_nodes); n > 0 && !in.failed(); --n) {
    const NodeId id = in.u64();
    in.u64();  // incarnation
    epoch.nodes.push_back({id, in.u32(), in.u16(), in.boolean(), in.boolean()});
  }
  return epoch;
}

Vdi parse_vdi(Reader& in) {
  Vdi vdi;
  vdi.vid = in.u32();
  vdi.name = in.string(255);
  vdi.size = in.u64();
  vdi.copies = in.u8();
  vdi.created_index = in.u64();
  vdi.opened = in.u64() != 0;  // the owner
  in.u64();                    // since when
  vdi.deleted = in.boolean();
  if (!is_valid(vdi)) in.fail();
  return vdi;
}

}  // namespace

bool is_valid(const Vdi& vdi) {
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
  return !vdi.name.empty() && vdi.name.size() <= 255 && std::ranges::none_of(vdi.name, is_control) && vdi.size > 0 &&
         vdi.size <= object_bytes << 32 && vdi.size % 512 == 0 && vdi.copies >= 1 && vdi.copies <= 31 &&
         vdi.vid <= 0xffffff;
}

Member parse_member(Reader& in) {
  Member member;
  member.id = in.u64();
  member.incarnation = in.u64();
  member.address = parse_address(in);
  member.zone = in.u32();
  member.vnodes = in.u16();
  member.witness = in.boolean();
  member.up = in.boolean();
  member.placed = in.boolean();
  member.draining = in.boolean();
  in.boolean();  // it left by itself
  return member;
}

std::optional<State> parse_snapshot(std::string_view bytes) {
  Reader in(bytes);
  if (in.u8() != snapshot_format) return {};
  State state;
  state.formatted = in.boolean();
  in.bytes(1 + 1 + 8);  // shut down, recovery disabled, UUID
  state.replaced_group = in.u64();
  state.copies = in.u8();
  state.grace_ms = in.u32();
  in.bytes(8 + 8 + 8);  // two recovery rates, applied index
  for (auto n = in.count(max_nodes); n > 0 && !in.failed(); --n) {
    const Member member = parse_member(in);
    state.members[member.id] = member;
  }
  for (auto n = in.count(max_epochs); n > 0 && !in.failed(); --n) state.epochs.push_back(parse_epoch(in));
  for (auto n = in.count(max_vdis); n > 0 && !in.failed(); --n) {
    const Vdi vdi = parse_vdi(in);
    if (!state.vdis.emplace(vdi.vid, vdi).second || (!vdi.deleted && !state.names.insert(vdi.name).second)) return {};
  }
  for (auto n = in.count(1u << 16); n > 0 && !in.failed(); --n) {
    State::Proposer& proposer = state.proposers[in.u64()];
    proposer.incarnation = in.u64();
    for (auto k = in.count(max_remembered_commands); k > 0 && !in.failed(); --k) {
      proposer.numbers.push_back(in.u64());
      in.bytes(1 + 4);  // the result
    }
  }
  if (!in.complete()) return {};
  return state;
}

}  // namespace sd::legacy
