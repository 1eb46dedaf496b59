// The back end's side of one vhost-user connection: receives messages, configures the device and replies.
//
// Messages are handled one at a time. One that stops a queue or unmaps memory waits until the device has drained.
// After an error, which says what the front end did wrong, the connection must be closed.
//
// QEMU 7.2 overlooks a reconnect while its guest is paused, and continues without a handshake. So a device can start
// without negotiated protocol features.
#pragma once
#include <array>

#include "core/vhost/device.hpp"

namespace sd::vhost {

class Session {
 public:
  Session(Device& device, Link& link) : device_(device), link_(link) {}

  // Never reaches beyond the current message, so that passed files stay with it. Empty while that message waits.
  std::span<std::byte> receive_buffer();
  Result<> on_received(std::size_t bytes);
  bool waits() const { return received_ == sizeof(Header) + header_.size; }
  Result<> resume();  // while it waits, after the device has made progress

  // Tells the front end if the size of the disk has changed.
  void announce_size();
  // The front end began to start the device, and shared no memory.
  bool lacks_memory() { return starting_ && device_.memory().empty(); }

 private:
  Message message() const { return static_cast<Message>(header_.request); }
  template <typename T>
  T payload(std::size_t offset = 0) const;
  Result<> check_shape() const;
  bool needs_drain();
  Result<> handle();
  Result<> set_memory();
  Result<> set_log();
  Result<> configure_queue();
  Result<> set_queue_file();
  Result<> get_config();
  Result<> create_inflight();
  Result<> set_inflight();
  void reply(std::span<const std::byte> body, File* passed = nullptr);
  Result<> reply_number(std::uint64_t value);

  Device& device_;
  Link& link_;
  Header header_;  // zero until all of it has arrived
  std::array<std::byte, sizeof(Header) + max_payload> input_{};
  std::size_t received_ = 0;
  std::vector<std::unique_ptr<File>> files_;  // of the current message
  bool replied_ = false;                      // likewise
  bool send_failed_ = false, starting_ = false, owned_ = false;
  std::uint64_t protocol_features_ = 0;
  std::unique_ptr<File> channel_;                   // for messages to the front end
  std::optional<std::uint64_t> known_, announced_;  // the size that the front end has read, and was told to read
};

}  // namespace sd::vhost
