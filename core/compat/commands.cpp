#include "core/compat/commands.hpp"

#include "core/base/fields.hpp"
#include "core/compat/released_commands.hpp"

namespace sd::compat {

namespace released_commands {

template <typename T>
std::optional<Body> body_of(const T& command) {
  if constexpr (std::is_same_v<T, Join>) {
    return command.labels ? Body(JoinWithLabels{command.member, *command.labels}) : PlainJoin{command};
  } else if constexpr (std::is_same_v<T, Format>) {
    return command.tree ? Body(FormatTree{command}) : command;
  } else if constexpr (among<T, DeleteVdi, RollbackVdi, ShrinkVdi>) {
    return command.unless_locked ? Body(UnlessLocked<T>{command}) : command;
  } else if constexpr (among<T, CreateVdi, CloneVdi, AlterVdi>) {
    return command.pool ? Body(InPool<T>{*command.pool, command}) : command;
  } else if constexpr (std::is_same_v<T, SetVdi>) {
    if (command.to.is_protected) return ProtectVdi{command.vdi, *command.to.is_protected};
    if (command.to.pin) return PinVdi{command.vdi, *command.to.pin};
    if (command.to.limits) return SetIoLimits{command.vdi, *command.to.limits};
    return command.to.charge ? std::optional<Body>(ChargeVdi{command.vdi, *command.to.charge}) : std::nullopt;
  } else if constexpr (std::is_constructible_v<Body, T>) {
    return command;
  } else {
    return std::nullopt;
  }
}

std::string to_bytes(const Command& command, const Body& body) {
  std::string out;
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(body.index()));
  w.u64(command.proposer);
  w.u64(command.proposer_incarnation);
  w.u64(command.number);
  body.visit([&](const auto& each) { write_fields(w, each); });
  return out;
}

std::optional<Command> from_bytes(std::string_view bytes) {
  Reader r(bytes);
  Body body;
  if (!body.emplace(r.u8())) return {};
  Command command{r.u64(), r.u64(), r.u64(), {}};
  body.visit([&](auto& each) {
    read_fields(r, each);
    if constexpr (requires { each.current(); })
      command.body = each.current();
    else
      command.body = std::move(each);
  });
  if (!r.complete()) return {};
  return command;
}

}  // namespace released_commands

// A mirror's manifest is limited by its positional size, so its tagged form can be too large for a log entry.
std::optional<std::string> encode_command(const cluster::Command& command, Level level) {
  std::string tagged, kept;
  if (level >= operations_level) {
    encode(command, tagged);
    if (tagged.size() <= limits::max_command) return tagged;
    tagged.clear();
  }
  encode(command, tagged, false);
  if (level >= tagged_level && tagged.size() <= limits::max_command) return tagged;
  const auto body = command.body.visit([](const auto& each) { return released_commands::body_of(each); });
  if (!body) return std::nullopt;
  std::string bytes = released_commands::to_bytes(command, *body);
  if (const auto decoded = released_commands::from_bytes(bytes)) encode(*decoded, kept);
  if (kept != tagged) return std::nullopt;
  return bytes;
}

std::optional<cluster::Command> decode_command(std::string_view bytes, Level level) {
  const bool tagged = level >= tagged_level && bytes.starts_with(cluster::tagged_command);
  return tagged ? cluster::decode_command(bytes) : released_commands::from_bytes(bytes);
}

}  // namespace sd::compat
