// Receiving requests, passing them on, and taking the answers.
#include "core/nbd/session.hpp"

#include <algorithm>
#include <bit>

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"

namespace sd::nbd {

namespace {

std::string_view explanation(Error error) {
  switch (error) {
    case Error::eperm: return "the export is read-only";
    case Error::enospc: return "beyond the end of the export";
    case Error::eoverflow: return "longer than the maximum payload";
    case Error::enotsup: return "zeroing with NO_HOLE is no faster than writing";
    case Error::eshutdown: return "shutting down";
    default: return "unknown, out of range, misaligned or not negotiated";
  }
}

bool changes_data(Command command) {
  return command == Command::write || command == Command::trim || command == Command::write_zeroes;
}

// What a request may add to the memory that is held for the client.
std::size_t cost_of(Command command, std::uint16_t flags, std::uint64_t length, const Agreement& agreed) {
  switch (command) {
    case Command::read: return length;
    case Command::write: return std::bit_ceil(length);  // as buffers are made
    case Command::write_zeroes:
      return (flags & command_flag::no_hole) ? std::min<std::uint64_t>(length, zeroing_window) : 0;
    case Command::block_status: return max_extents_per_reply * agreed.extent_size() * agreed.contexts();
    default: return 0;
  }
}

struct RequestHeader {
  bool magic_is_right = false;
  std::uint16_t flags = 0, type = 0;
  std::uint64_t cookie = 0, offset = 0, length = 0;
  Command command{};
  bool has_payload = false;
};

std::size_t request_size(const Agreement& agreed) {
  return agreed.extended ? extended_header_size : request_header_size;
}

RequestHeader read_request(std::span<const std::byte> bytes, const Agreement& agreed) {
  BigEndianReader in(bytes.first(request_size(agreed)));
  RequestHeader h;
  h.magic_is_right = in.u32() == (agreed.extended ? extended_request_magic : request_magic);
  h.flags = in.u16();
  h.type = in.u16();
  h.cookie = in.u64();
  h.offset = in.u64();
  h.length = agreed.extended ? in.u64() : in.u32();
  h.command = static_cast<Command>(std::min<std::uint16_t>(h.type, 0xff));
  // The standard wants the flag with every extended WRITE. QEMU 10 sends none.
  h.has_payload = h.command == Command::write || (agreed.extended && (h.flags & command_flag::payload_length));
  return h;
}

}  // namespace

Session::Session(const SessionOptions& options, BufferPool& pool, Allowance* allowance)
    : options_(options),
      pool_(pool),
      allowance_(allowance),
      output_(pool),
      staging_(pool, staging_size),
      handshake_(options, staging_, output_),
      replies_(pool, output_, handshake_.agreement()) {
  SD_ASSERT(options.max_in_flight_requests > 0, "at least one request can be in flight");
  SD_ASSERT(std::has_single_bit(options.minimum_block) && std::has_single_bit(options.preferred_block) &&
                options.preferred_block >= std::max(options.minimum_block, 512u) && options.minimum_block <= 65536,
            "block sizes are powers of two in the order that the standard demands");
}

Session::Session(Session& from, BufferPool& pool, Allowance* allowance)
    : options_(from.options_),
      pool_(pool),
      allowance_(allowance),
      output_(pool),
      staging_(pool, staging_size),
      handshake_(from.handshake_, staging_, output_),
      replies_(pool, output_, handshake_.agreement()) {
  SD_ASSERT(from.state_ == State::handshake, "a session with requests stays where it is");
  from.output_.move_front(from.output_.size(), output_);
  if (const std::size_t staged = from.staging_.size(); staged > 0)
    staging_.commit(from.staging_.take(staging_.writable(staged).data(), staged));
}

std::span<std::byte> Session::receive_buffer() {
  receiving_payload_ = false;
  if (!may_receive()) return {};
  switch (state_) {
    case State::payload: {
      const std::size_t left = pending_write_.length - payload_filled_;
      if (left < direct_receive_from) return staging_.writable();
      receiving_payload_ = true;
      return {pending_write_.data.mutable_data() + payload_filled_, left};
    }
    case State::handshake: return staging_.writable(handshake_staging_size);
    default: return staging_.writable();
  }
}

std::size_t Session::held() const {
  return in_flight_bytes_ + output_.size() + (state_ == State::payload ? pending_slot_.cost : 0);
}

void Session::on_received(std::size_t n, Effects& effects) {
  if (state_ == State::closed || state_ == State::disconnecting) return;
  received_ += n;
  if (receiving_payload_) {
    SD_ASSERT(state_ == State::payload && n <= pending_write_.length - payload_filled_,
              "a read fills no more than it was offered");
    payload_filled_ += n;
    receiving_payload_ = false;
  } else {
    staging_.commit(n);
  }
  parse(effects);
}

void Session::on_sent(std::size_t n, Effects& effects) {
  output_.consume(n);
  resume(effects);
}

void Session::resume(Effects& effects) {
  if (state_ == State::handshake) handshake_.ask_for_names(effects);
  if (paused_) parse(effects);
}

// Runs only when no read is outstanding: after one ended, or while none is allowed.
void Session::parse(Effects& effects) {
  paused_ = false;
  while (step(effects)) {
  }
  if (!paused_) staging_.compact();
}

// One unit of the stream. False when it is incomplete, or there is no room for it, or an answer of the driver must come
// first.
bool Session::step(Effects& effects) {
  switch (state_) {
    case State::handshake: {
      if (handshake_.state() == Handshake::State::option && output_.size() > max_handshake_output) {
        paused_ = true;
        return false;
      }
      const bool more = handshake_.step(effects);
      after_handshake();
      return more;
    }
    case State::request: return on_request_header(effects);
    case State::payload:
      payload_filled_ +=
          staging_.take(pending_write_.data.mutable_data() + payload_filled_, pending_write_.length - payload_filled_);
      if (payload_filled_ < pending_write_.length) return false;
      state_ = State::request;
      dispatch(std::move(pending_write_), pending_slot_, effects);
      return true;
    case State::drain: {
      const std::size_t n = std::min(drain_left_, staging_.size());
      staging_.consume(n);
      drain_left_ -= n;
      if (drain_left_ > 0) return false;
      state_ = State::request;
      replies_.status(pending_slot_, drain_error_, explanation(drain_error_));
      return true;
    }
    case State::disconnecting:
    case State::closed: return false;
  }
  return false;
}

void Session::after_handshake() {
  if (handshake_.state() == Handshake::State::closed) {
    state_ = State::closed;
    paused_ = false;
  }
  if (handshake_.state() != Handshake::State::agreed) return;
  state_ = State::request;
  export_ = handshake_.served();
}

bool Session::send_keepalive() {
  if (!in_transmission() || !handshake_.agreement().keepalives || !output_.empty()) return false;
  replies_.keepalive();
  return true;
}

void Session::on_tls(Effects& effects) {
  if (!awaits_tls()) return;
  handshake_.on_tls();
  parse(effects);
}

void Session::on_export_list(std::span<const std::string> names, Effects& effects, bool more) {
  if (state_ == State::closed) return;
  handshake_.on_export_list(names, effects, more);
  if (!more) parse(effects);
}

void Session::on_export(const std::expected<ExportInfo, Status>& info, Effects& effects, std::string_view why) {
  if (state_ == State::closed) return;
  handshake_.on_export(info, effects, why);
  after_handshake();
  if (state_ != State::closed) parse(effects);
}

bool Session::on_request_header(Effects& effects) {
  const Agreement& agreed = handshake_.agreement();
  const std::size_t header_size = request_size(agreed);
  if (staging_.size() < header_size) return false;
  const auto [magic_is_right, flags, type, cookie, offset, length, command, has_payload] =
      read_request(staging_.readable(), agreed);
  if (!magic_is_right) {
    close_misbehaved("a request with a wrong magic number", effects);
    return false;
  }
  if (command == Command::disconnect) {
    client_disconnected_ = true;
    staging_.consume(header_size);
    state_ = State::disconnecting;
    after_reply(effects);
    return false;
  }
  if (has_payload && length > limits::max_nbd_payload) {
    close_misbehaved("a write of " + std::to_string(length) + " bytes; the maximum is " +
                         std::to_string(limits::max_nbd_payload) + " bytes",
                     effects);
    return false;
  }
  if (!has_room_for(0)) {
    paused_ = true;
    return false;
  }
  Slot slot{.command = command,
            .one_chunk = (flags & (command_flag::df | command_flag::req_one)) != 0,
            .cookie = cookie,
            .offset = offset,
            .length = length > UINT32_MAX ? long_status_length : static_cast<std::uint32_t>(length)};
  const Error error = check(flags, type, offset, length);
  const bool nothing_to_do = length == 0 && command != Command::flush;
  if (error != Error::ok || nothing_to_do) {
    staging_.consume(header_size);
    answer_at_once(slot, error, has_payload ? length : 0);
    return true;
  }
  slot.cost = cost_of(command, flags, length, agreed);
  if (slots_.size() >= options_.max_in_flight_requests || !has_room_for(slot.cost)) {
    paused_ = true;
    return false;
  }
  if (slot.cost > 0 && allowance_ && !allowance_->take(slot.cost)) {
    paused_ = true;
    return false;
  }
  staging_.consume(header_size);
  admit(slot, flags, length, effects);
  return true;
}

bool Session::disconnects_within(std::span<const std::byte> rest) const {
  if (client_disconnected_ || !in_transmission() || state_ == State::disconnecting) return client_disconnected_;
  const Agreement& agreed = handshake_.agreement();
  std::vector<std::byte> bytes(staging_.readable().begin(), staging_.readable().end());
  bytes.insert(bytes.end(), rest.begin(), rest.end());
  std::size_t at = state_ == State::payload ? pending_write_.length - payload_filled_
                   : state_ == State::drain ? drain_left_
                                            : 0;
  while (at + request_size(agreed) <= bytes.size()) {
    const RequestHeader header = read_request(std::span(bytes).subspan(at), agreed);
    if (!header.magic_is_right) return false;
    if (header.command == Command::disconnect) return true;
    if (header.has_payload && header.length > limits::max_nbd_payload) return false;
    at += request_size(agreed) + (header.has_payload ? header.length : 0);
  }
  return false;
}

// A request that is refused, or asks for nothing. Its payload is dropped first.
void Session::answer_at_once(const Slot& slot, Error error, std::size_t payload) {
  if (error == Error::ok) {
    replies_.success(slot);
  } else if (payload > 0) {
    state_ = State::drain;
    drain_left_ = payload;
    pending_slot_ = slot;
    drain_error_ = error;
  } else {
    replies_.status(slot, error, explanation(error));
  }
}

void Session::admit(const Slot& slot, std::uint16_t flags, std::uint64_t length, Effects& effects) {
  const Agreement& agreed = handshake_.agreement();
  const Command command = slot.command;
  Request request;
  request.command = command;
  request.export_id = export_.export_id;
  request.offset = slot.offset;
  request.length = command == Command::block_status ? slot.length : length;
  request.fua = (flags & command_flag::fua) && changes_data(command);
  request.no_hole = flags & command_flag::no_hole;
  request.changes = command == Command::block_status && agreed.tells_changes;
  request.depths = command == Command::block_status && agreed.tells_depth;
  if (command == Command::write) {
    pending_write_ = std::move(request);
    pending_write_.data = pool_.allocate(length);
    pending_slot_ = slot;
    payload_filled_ = 0;
    state_ = State::payload;
  } else {
    dispatch(std::move(request), slot, effects);
  }
}

// The standard's chapters "Request types" and "Error values". FUA is accepted with every command, as the standard
// demands.
Error Session::check(std::uint16_t flags, std::uint16_t type, std::uint64_t offset, std::uint64_t length) const {
  if (type > static_cast<std::uint16_t>(Command::block_status)) return Error::einval;
  const Agreement& agreed = handshake_.agreement();
  const auto command = static_cast<Command>(type);
  std::uint16_t allowed = command_flag::fua;
  if (command == Command::read && agreed.structured) allowed |= command_flag::df;
  if (command == Command::write && agreed.extended) allowed |= command_flag::payload_length;
  if (command == Command::write_zeroes) allowed |= command_flag::no_hole | command_flag::fast_zero;
  if (command == Command::block_status) allowed |= command_flag::req_one;
  if (flags & ~allowed) return Error::einval;
  if (changes_data(command) && export_.read_only) return Error::eperm;
  if (command == Command::flush) return offset == 0 && length == 0 ? Error::ok : Error::einval;
  if (command == Command::block_status && (agreed.contexts() == 0 || length == 0)) return Error::einval;
  if (offset > export_.size || length > export_.size - offset)
    return command == Command::write || command == Command::write_zeroes ? Error::enospc : Error::einval;
  if ((offset | length) & (agreed.minimum_block - 1)) return Error::einval;
  // NO_HOLE writes the zeros as data.
  if ((flags & command_flag::fast_zero) && (flags & command_flag::no_hole)) return Error::enotsup;
  if (command == Command::read && length > limits::max_nbd_payload)
    return agreed.structured || agreed.block_size_told ? Error::eoverflow : Error::einval;
  return Error::ok;
}

// A request larger than the whole bound is served alone.
bool Session::has_room_for(std::size_t cost) const {
  const std::size_t held = in_flight_bytes_ + output_.size();
  return held == 0 || held + cost <= options_.max_in_flight_bytes;
}

void Session::dispatch(Request request, Slot slot, Effects& effects) {
  in_flight_bytes_ += slot.cost;
  request.id = slots_.insert(slot);
  effects.requests.push_back(std::move(request));
}

void Session::close(std::string_view reason, Effects& effects) {
  state_ = State::closed;
  paused_ = false;
  effects.close = true;
  effects.close_reason = reason;
}

void Session::close_misbehaved(std::string_view reason, Effects& effects) {
  close(reason, effects);
  effects.misbehaved = true;
}

// Nothing when the client is gone and no reply is wanted.
std::optional<Slot> Session::finish(std::uint64_t id) {
  auto slot = slots_.take(id);
  SD_ASSERT(slot.has_value(), "a request is answered once, by the id it came with");
  in_flight_bytes_ -= slot->cost;
  if (state_ == State::closed) return std::nullopt;
  return slot;
}

void Session::shutdown(Effects& effects) {
  if (state_ == State::closed) return;
  const bool transmission = in_transmission();
  state_ = State::disconnecting;
  paused_ = false;
  if (transmission)
    after_reply(effects);
  else
    close("the server is stopping", effects);
}

void Session::after_reply(Effects& effects) {
  if (state_ == State::disconnecting && slots_.size() == 0)
    close("nothing is in flight, and the client disconnected or the server is stopping", effects);
  else
    resume(effects);
}

void Session::reply(std::uint64_t id, Status status, std::span<const Slice> data, Effects& effects) {
  if (const auto slot = finish(id)) {
    if (status != Status::ok)
      replies_.status(*slot, to_error(status), to_string(status));
    else if (slot->command == Command::read)
      replies_.read(*slot, data);
    else if (slot->command == Command::block_status)
      replies_.blocks(*slot, {}, {}, {});
    else
      replies_.success(*slot);
  }
  after_reply(effects);
}

void Session::reply_parts(std::uint64_t id, std::span<const ReadPart> parts, Effects& effects) {
  if (const auto slot = finish(id)) {
    SD_ASSERT(slot->command == Command::read, "only reads are answered with data");
    replies_.read(*slot, parts);
  }
  after_reply(effects);
}

void Session::reply_extents(std::uint64_t id, std::span<const Extent> extents, Effects& effects,
                            std::span<const Extent> changes, std::span<const Extent> depths) {
  if (const auto slot = finish(id)) {
    SD_ASSERT(slot->command == Command::block_status, "only block status requests are answered with extents");
    replies_.blocks(*slot, extents, changes, depths);
  }
  after_reply(effects);
}

}  // namespace sd::nbd
