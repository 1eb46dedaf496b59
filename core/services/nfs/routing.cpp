#include "core/services/nfs/routing.hpp"

#include <algorithm>
#include <utility>

#include "core/services/nfs/locks.hpp"
#include "core/services/nfs/record.hpp"
#include "core/services/nfs/root.hpp"

namespace sd::nfs {

namespace {

Message derived_call(const Message& from, BufferPool& pool, std::uint32_t program, std::uint32_t procedure,
                     std::string_view arguments) {
  constexpr std::size_t credentials_at = 24;
  Call call = from.call;
  call.program = program;
  call.procedure = procedure;
  std::string record = call_head(call.xid, program, version_3, procedure).substr(0, credentials_at);
  record += from.record.text().substr(credentials_at, call.arguments_at - credentials_at);
  record += arguments;
  return {std::move(call), pool.copy_of(record)};
}

}  // namespace

bool Message::is(Procedure procedure) const {
  return call.program == nfs_program && call.procedure == std::to_underlying(procedure);
}

bool Message::is(MountProcedure procedure) const {
  return call.program == mount_program && call.procedure == std::to_underlying(procedure);
}

Message Message::with(BufferPool& pool, Procedure procedure, std::string_view encoded) const {
  return derived_call(*this, pool, nfs_program, std::to_underlying(procedure), encoded);
}

Message Message::with(BufferPool& pool, MountProcedure procedure, std::string_view path) const {
  std::string encoded;
  XdrWriter(encoded).opaque(path);
  return derived_call(*this, pool, mount_program, std::to_underlying(procedure), encoded);
}

std::optional<Operands> operands_of(const Message& message) {
  const auto procedure = static_cast<Procedure>(message.call.procedure);
  XdrReader in = message.arguments();
  Operands operands{.first = {in.text(max_handle)}};
  if (procedure == Procedure::lookup || (procedure >= Procedure::create && procedure <= Procedure::rename))
    operands.first.name = in.text(max_path);
  if (procedure == Procedure::rename || procedure == Procedure::link)
    operands.second = Operands::One{in.text(max_handle), in.text(max_path)};
  return in.failed() ? std::nullopt : std::optional(operands);
}

Triage triage(const Message& message) {
  const Call& call = message.call;
  if (call.program == lock_program) return {answer_lock(call, message.record.bytes())};
  if (call.program != nfs_program && call.program != mount_program) return {reply_head(call, Accepted::no_program)};
  if (call.version != version_3) return {wrong_version(call.xid, version_3, version_3)};
  if (call.procedure == 0) return {reply_head(call)};
  if (call.program == mount_program) {
    if (call.procedure > std::to_underlying(MountProcedure::exports)) return {reply_head(call, Accepted::no_procedure)};
    XdrReader in = message.arguments();
    if (message.is(MountProcedure::mount) || message.is(MountProcedure::unmount)) in.text(max_path);
    return {in.failed() ? reply_head(call, Accepted::garbage) : ""};
  }
  if (call.procedure > std::to_underlying(Procedure::commit)) return {reply_head(call, Accepted::no_procedure)};
  const auto operands = operands_of(message);
  if (!operands) return {reply_head(call, Accepted::garbage)};
  const std::string_view first = operands->first.handle, second = operands->second.value_or(operands->first).handle;
  if (catalog_behind(first) != catalog_behind(second)) return {refusal(call, Error::xdev)};
  if (is_root_handle(first) || is_root_handle(second)) return {};
  return {.catalog = catalog_behind(first)};
}

Error status_in(std::string_view reply) {
  XdrReader in(reply);
  in.fixed(reply_head_size - 4);
  const std::uint32_t accepted = in.u32(), status = in.u32();
  return in.failed() || accepted != 0 ? Error::serverfault : static_cast<Error>(status);
}

std::string_view first_component(std::string_view path) {
  path.remove_prefix(std::min(path.find_first_not_of('/'), path.size()));
  return path.substr(0, path.find('/'));
}

std::string encode_relay_record(const RelayRecord& relay) {
  std::string record = call_head(0, relay_program, 1, 1);
  XdrWriter out(record);
  out.bytes(std::as_bytes(std::span(relay.client.address)));
  out.opaque(relay.secret);
  return record_mark(record.size()) + record;
}

std::optional<RelayRecord> decode_relay_record(const Message& message) {
  constexpr std::size_t max_secret = 256;
  XdrReader in = message.arguments();
  RelayRecord relay;
  const auto address = in.fixed(relay.client.address.size());
  relay.secret = in.text(max_secret);
  if (in.failed() || relay.secret.empty()) return std::nullopt;
  std::ranges::copy(address, std::as_writable_bytes(std::span(relay.client.address)).begin());
  return relay;
}

}  // namespace sd::nfs
