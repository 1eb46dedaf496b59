#include "core/nbd/handshake.hpp"

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"

namespace sd::nbd {

namespace {

// 0 for a type that this server does not know.
constexpr std::uint32_t bit(Info info) {
  if (info == Info::position) return 1u << 27;
  if (info == Info::resumes) return 1u << 28;
  if (info == Info::wait_for_space) return 1u << 29;
  if (info == Info::keepalives) return 1u << 30;
  return info <= Info::block_size ? 1u << static_cast<std::uint32_t>(info) : info == Info::identity ? 1u << 31 : 0;
}

// Strings of the standard hold no zero bytes and at most 4096 others.
bool is_name(std::string_view name) { return name.size() <= max_string && name.find('\0') == std::string_view::npos; }

std::string_view text_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace

Handshake::Handshake(const SessionOptions& options, Staging& staging, OutQueue& output)
    : options_(options), staging_(&staging), output_(&output) {
  BigEndianWriter out(scratch_);
  out.u64(init_magic);
  out.u64(option_magic);
  out.u16(handshake_flag::fixed_newstyle | handshake_flag::no_zeroes);
  flush_scratch();
}

void Handshake::flush_scratch() {
  output_->append_copy(scratch_);
  scratch_.clear();
}

bool Handshake::step(Effects& effects) {
  if (state_ == State::client_flags) return on_client_flags(effects);
  return state_ == State::option && on_option(effects);
}

void Handshake::close(std::string_view reason, Effects& effects) {
  state_ = State::closed;
  effects.close = true;
  effects.close_reason = reason;
}

void Handshake::close_misbehaved(std::string_view reason, Effects& effects) {
  close(reason, effects);
  effects.misbehaved = true;
}

bool Handshake::on_client_flags(Effects& effects) {
  if (staging_->size() < 4) return false;
  const auto flags = BigEndianReader(staging_->readable().first(4)).u32();
  staging_->consume(4);
  if (flags & ~std::uint32_t{handshake_flag::fixed_newstyle | handshake_flag::no_zeroes}) {
    close_misbehaved("unknown client flags", effects);
    return false;
  }
  no_zeroes_ = flags & handshake_flag::no_zeroes;
  state_ = State::option;
  return true;
}

bool Handshake::on_option(Effects& effects) {
  if (staging_->size() < option_header_size) return false;
  BigEndianReader in(staging_->readable());
  const auto magic = in.u64();
  const auto option = static_cast<Option>(in.u32());
  const auto length = in.u32();
  if (magic != option_magic) {
    close_misbehaved("an option with a wrong magic number", effects);
    return false;
  }
  if (length > max_option_data) {
    close_misbehaved("an option with too much data", effects);
    return false;
  }
  if (staging_->size() < option_header_size + length) return false;
  if (++options_seen_ > max_options) {
    close_misbehaved("too many options", effects);
    return false;
  }
  const auto data = in.bytes(length);
  staging_->consume(option_header_size + length);
  pending_option_ = option;
  if (options_.demands_tls && !tls_ && option != Option::starttls && option != Option::abort) {
    if (option == Option::export_name)  // knows no error reply
      close("the client requested an export without TLS, which is required", effects);
    else
      refuse_option(OptionReply::error_tls_required, "TLS is required: give the client a key or certificate");
    return true;
  }
  carry_out(option, data, effects);
  return true;
}

void Handshake::carry_out(Option option, std::span<const std::byte> data, Effects& effects) {
  switch (option) {
    case Option::export_name:
      if (is_name(text_of(data))) {
        wanted_infos_ = 0;
        ask_for_export(std::string(text_of(data)), true, effects);
      } else {
        close_misbehaved("a malformed export name", effects);
      }
      break;
    case Option::abort:
      send_option_reply(OptionReply::ack, {});
      close("the client aborted the negotiation", effects);
      break;
    case Option::list:
      if (!data.empty()) {
        refuse_option(OptionReply::error_invalid, "LIST takes no data");
      } else {
        state_ = State::await_list;
        effects.list_exports = true;
      }
      break;
    case Option::info:
    case Option::go: on_go(data, effects); break;
    case Option::structured_reply:
      if (!data.empty()) {
        refuse_option(OptionReply::error_invalid, "STRUCTURED_REPLY takes no data");
      } else if (agreed_.extended) {
        refuse_option(OptionReply::error_extended_headers_required, "extended headers are already enabled");
      } else {
        agreed_.structured = true;
        send_option_reply(OptionReply::ack, {});
      }
      break;
    case Option::extended_headers:
      if (!data.empty()) {
        refuse_option(OptionReply::error_invalid, "EXTENDED_HEADERS takes no data");
      } else {
        agreed_.structured = agreed_.extended = true;
        send_option_reply(OptionReply::ack, {});
      }
      break;
    case Option::list_meta_context:
    case Option::set_meta_context: on_meta_context(data, effects); break;
    case Option::starttls: on_start_tls(data, effects); break;
    case Option::resume:
      if (data.size() != sizeof agreed_.position) {
        refuse_option(OptionReply::error_invalid, "a position has 8 bytes");
      } else {
        agreed_.position = BigEndianReader(data).u64();
        send_option_reply(OptionReply::ack, {});
      }
      break;
    default: refuse_option(OptionReply::error_unsupported, {}); break;
  }
}

// What the client sent behind this option, before it has the answer, is not under TLS: somebody else may have put it
// there.
void Handshake::on_start_tls(std::span<const std::byte> data, Effects& effects) {
  if (!options_.offers_tls) return refuse_option(OptionReply::error_unsupported, {});
  if (!data.empty()) return refuse_option(OptionReply::error_invalid, "STARTTLS takes no data");
  if (tls_) return refuse_option(OptionReply::error_invalid, "TLS is already active");
  if (staging_->size() > 0) return close_misbehaved("unexpected data after STARTTLS", effects);
  send_option_reply(OptionReply::ack, {});
  state_ = State::await_tls;
  effects.start_tls = true;
}

void Handshake::on_tls() {
  if (state_ != State::await_tls) return;
  tls_ = true;
  agreed_ = {};
  context_export_.reset();
  state_ = State::option;
}

void Handshake::on_go(std::span<const std::byte> data, Effects& effects) {
  BigEndianReader in(data);
  std::string name = in.string(max_string);
  const auto count = in.u16();
  wanted_infos_ = 0;
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) wanted_infos_ |= bit(static_cast<Info>(in.u16()));
  if (!in.complete() || !is_name(name)) {
    refuse_option(OptionReply::error_invalid, "malformed option data");
    return;
  }
  agreed_.resumes = wanted_infos_ & bit(Info::resumes);
  ask_for_export(std::move(name), pending_option_ == Option::go, effects);
}

void Handshake::on_meta_context(std::span<const std::byte> data, Effects& effects) {
  const bool listing = pending_option_ == Option::list_meta_context;
  if (!listing) context_export_.reset();
  if (!agreed_.structured) {
    refuse_option(OptionReply::error_invalid, "negotiate structured replies first");
    return;
  }
  BigEndianReader in(data);
  std::string name = in.string(max_string);
  const auto count = in.u32();
  const bool all = listing && count == 0;
  queried_ = {.allocation = all, .depth = all, .since = {}};
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    const auto query = text_of(in.bytes(in.count(max_string)));
    if (query == allocation_context || (listing && query == "base:")) queried_.allocation = true;
    if (query == depth_context || (listing && query == "qemu:")) queried_.depth = true;
    // One snapshot at a time.
    if (query.starts_with(changes_context) && queried_.since.empty())
      queried_.since = query.substr(changes_context.size());
  }
  if (!in.complete() || !is_name(name)) {
    refuse_option(OptionReply::error_invalid, "malformed option data");
    return;
  }
  ask_for_export(std::move(name), false, effects);
}

void Handshake::ask_for_export(std::string name, bool will_serve, Effects& effects) {
  pending_name_ = name;
  state_ = State::await_export;
  const bool asks_for_contexts =
      pending_option_ == Option::list_meta_context || pending_option_ == Option::set_meta_context;
  effects.since = asks_for_contexts ? queried_.since : context_export_ == name ? selected_.since : std::string();
  effects.open_export = std::move(name);
  effects.will_serve = will_serve;
}

void Handshake::on_export_list(std::span<const std::string> names, Effects& effects, bool more) {
  SD_ASSERT(state_ == State::await_list, "a list of exports is given when asked for");
  std::string entry;
  for (const auto& name : names) {
    if (!is_name(name)) continue;
    entry.clear();
    BigEndianWriter(entry).string(name);
    send_option_reply(OptionReply::server, entry);
  }
  more_names_ = more;
  if (more) return ask_for_names(effects);
  send_option_reply(OptionReply::ack, {});
  state_ = State::option;
}

void Handshake::ask_for_names(Effects& effects) {
  if (!more_names_ || state_ != State::await_list || output_->size() > max_handshake_output) return;
  more_names_ = false;
  effects.list_exports = effects.list_goes_on = true;
}

void Handshake::on_export(const std::expected<ExportInfo, Status>& info, Effects& effects, std::string_view why) {
  SD_ASSERT(state_ == State::await_export, "an export is described when asked for");
  state_ = State::option;
  const bool by_name_only = pending_option_ == Option::export_name;
  if (!info && by_name_only) {
    close("the export does not exist or is currently unavailable", effects);  // this option knows no error reply
    return;
  }
  if (!info) {
    const auto type = info.error() == Status::not_found       ? OptionReply::error_unknown
                      : info.error() == Status::shutting_down ? OptionReply::error_shutdown
                                                              : OptionReply::error_policy;
    refuse_option(type,
                  !why.empty()                        ? why
                  : info.error() != Status::not_found ? to_string(info.error())
                  : pending_name_.empty()
                      ? "name a VDI: a default export exists only while there is exactly one VDI; see `dog vdi list`"
                      : "no VDI has this name; see `dog vdi list`");
  } else if (by_name_only) {
    BigEndianWriter out(scratch_);
    out.u64(info->size);
    out.u16(transmission_flags(*info));
    if (!no_zeroes_) scratch_.append(124, '\0');
    flush_scratch();
    begin_transmission(*info, effects);
  } else if (pending_option_ == Option::info || pending_option_ == Option::go) {
    answer_info(*info);
    if (pending_option_ == Option::go) begin_transmission(*info, effects);
  } else {
    answer_meta_context(*info);
  }
}

void Handshake::answer_info(const ExportInfo& info) {
  std::string data;
  BigEndianWriter out(data);
  const auto begin = [&](Info type) {
    data.clear();
    out.u16(static_cast<std::uint16_t>(type));
  };
  begin(Info::export_);
  out.u64(info.size);
  out.u16(transmission_flags(info));
  send_option_reply(OptionReply::info, data);
  if (wanted_infos_ & bit(Info::name)) {
    begin(Info::name);
    out.raw(info.name);
    send_option_reply(OptionReply::info, data);
  }
  if (wanted_infos_ & bit(Info::description)) {
    begin(Info::description);
    out.raw(std::string_view(info.description).substr(0, max_string));
    send_option_reply(OptionReply::info, data);
  }
  if (wanted_infos_ & bit(Info::block_size)) {
    begin(Info::block_size);
    out.u32(minimum_block_for(info));
    out.u32(options_.preferred_block);
    out.u32(limits::max_nbd_payload);
    send_option_reply(OptionReply::info, data);
  }
  if (wanted_infos_ & bit(Info::identity)) {
    begin(Info::identity);
    out.u64(info.identity);
    send_option_reply(OptionReply::info, data);
  }
  if ((wanted_infos_ & bit(Info::position)) && info.position != 0) {
    begin(Info::position);
    out.u64(info.position);
    send_option_reply(OptionReply::info, data);
  }
  send_option_reply(OptionReply::ack, {});
}

void Handshake::answer_meta_context(const ExportInfo& info) {
  const bool listing = pending_option_ == Option::list_meta_context;
  const auto tell = [&](std::uint32_t id, const std::string& name) {
    std::string data;
    BigEndianWriter out(data);
    out.u32(listing ? 0 : id);
    out.raw(name);
    send_option_reply(OptionReply::meta_context, data);
  };
  if (!info.has_since) queried_.since.clear();
  if (queried_.allocation) tell(allocation_context_id, allocation_context);
  if (!queried_.since.empty()) tell(changes_context_id, std::string(changes_context) + queried_.since);
  if (queried_.depth) tell(depth_context_id, std::string(depth_context));
  if (!listing && (queried_.allocation || queried_.depth || !queried_.since.empty())) {
    context_export_ = pending_name_;
    selected_ = queried_;
  }
  send_option_reply(OptionReply::ack, {});
}

void Handshake::begin_transmission(const ExportInfo& info, Effects& effects) {
  export_ = info;
  agreed_.keepalives = agreed_.structured && (wanted_infos_ & bit(Info::keepalives));
  agreed_.waits_for_space = wanted_infos_ & bit(Info::wait_for_space);
  agreed_.block_size_told = wanted_infos_ & bit(Info::block_size);
  agreed_.minimum_block = agreed_.block_size_told ? minimum_block_for(info) : 1;
  const bool selected = context_export_ == pending_name_;
  agreed_.tells_allocation = selected && selected_.allocation;
  agreed_.tells_depth = selected && selected_.depth;
  agreed_.tells_changes = selected && !selected_.since.empty() && info.has_since;
  state_ = State::agreed;
  effects.opened = info.export_id;
}

// Reads that end at the end of an export of odd size must stay possible.
std::uint32_t Handshake::minimum_block_for(const ExportInfo& info) const {
  return info.size % options_.minimum_block == 0 ? options_.minimum_block : 1;
}

std::uint16_t Handshake::transmission_flags(const ExportInfo& info) const {
  namespace f = transmission_flag;
  std::uint16_t flags = f::has_flags | f::send_flush | f::send_fua | f::send_cache;
  if (info.multi_conn) flags |= f::can_multi_conn;
  flags |= info.read_only ? f::read_only : f::send_trim | f::send_write_zeroes | f::send_fast_zero;
  if (agreed_.structured) flags |= f::send_df;
  return flags;
}

void Handshake::send_option_reply(OptionReply type, std::string_view data) {
  BigEndianWriter out(scratch_);
  out.u64(option_reply_magic);
  out.u32(static_cast<std::uint32_t>(pending_option_));
  out.u32(static_cast<std::uint32_t>(type));
  out.string(data);
  flush_scratch();
}

// The message is for a person at the other side.
void Handshake::refuse_option(OptionReply type, std::string_view message) { send_option_reply(type, message); }

}  // namespace sd::nbd
