// What client and server agree on before the first request: the options of the standard's fixed newstyle negotiation.
//
// States: client_flags -> option <-> waiting for the driver's answer -> agreed; closed from any.
#pragma once
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/out_queue.hpp"
#include "core/base/staging.hpp"
#include "core/base/status.hpp"
#include "core/nbd/effects.hpp"
#include "core/nbd/replies.hpp"

namespace sd::nbd {

class Handshake {
 public:
  enum class State : std::uint8_t {
    client_flags,  // the answer to the greeting is awaited
    option,        // an option is awaited
    await_list,    // the driver looks the exports up
    await_tls,     // the driver begins TLS
    await_export,  // the driver looks one export up for `pending_option_`
    agreed,        // requests follow
    closed,
  };

  // Queues the greeting. What the client sends is taken from `staging`.
  Handshake(const SessionOptions& options, Staging& staging, OutQueue& output);
  // Continues another one with these buffers.
  Handshake(const Handshake& from, Staging& staging, OutQueue& output) : Handshake(from) {
    staging_ = &staging;
    output_ = &output;
  }

  State state() const { return state_; }
  // One option. False when it is incomplete, or an answer of the driver must come first.
  bool step(Effects& effects);
  // See Session.
  void on_tls();
  void admit_without_tls() { options_.demands_tls = false; }
  void on_export_list(std::span<const std::string> names, Effects& effects, bool more);
  void on_export(const std::expected<ExportInfo, Status>& info, Effects& effects, std::string_view why);
  // Goes on with a long list, if there is room for more of it.
  void ask_for_names(Effects& effects);

  const Agreement& agreement() const { return agreed_; }
  const ExportInfo& served() const { return export_; }  // once agreed

 private:
  bool on_client_flags(Effects& effects);
  bool on_option(Effects& effects);
  void carry_out(Option option, std::span<const std::byte> data, Effects& effects);
  void on_start_tls(std::span<const std::byte> data, Effects& effects);
  void on_go(std::span<const std::byte> data, Effects& effects);
  void on_meta_context(std::span<const std::byte> data, Effects& effects);
  void ask_for_export(std::string name, bool will_serve, Effects& effects);
  void answer_info(const ExportInfo& info);
  void answer_meta_context(const ExportInfo& info);
  void begin_transmission(const ExportInfo& info, Effects& effects);
  std::uint16_t transmission_flags(const ExportInfo& info) const;
  std::uint32_t minimum_block_for(const ExportInfo& info) const;
  void send_option_reply(OptionReply type, std::string_view data);
  void refuse_option(OptionReply type, std::string_view message);
  void close(std::string_view reason, Effects& effects);
  void close_misbehaved(std::string_view reason, Effects& effects);
  void flush_scratch();

  SessionOptions options_;
  Staging* staging_;
  OutQueue* output_;
  State state_ = State::client_flags;
  std::string scratch_;  // headers are built here
  Agreement agreed_;
  ExportInfo export_;
  bool no_zeroes_ = false;
  bool tls_ = false;
  bool more_names_ = false;  // in await_list: the driver has more, and is asked for them when there is room
  std::uint32_t options_seen_ = 0;
  Option pending_option_{};  // what an answer of the driver is for, and what option replies name
  std::string pending_name_;
  std::uint32_t wanted_infos_ = 0;  // bit per Info
  struct Contexts {
    bool allocation = false, depth = false;
    std::string since;  // a tag; empty: changes are not asked for
  };
  Contexts queried_;                           // by the pending meta context option
  std::optional<std::string> context_export_;  // contexts are selected for the export of this name ...
  Contexts selected_;                          // ... these
};

}  // namespace sd::nbd
