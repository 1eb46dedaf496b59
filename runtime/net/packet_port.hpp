// Where datagrams come from and go to: a UDP socket, or a network card without the kernel.
#pragma once
#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/ids.hpp"
#include "core/base/slice.hpp"

namespace sd::runtime {

// Used by one thread.
class PacketPort {
 public:
  using Take = std::function<void(const Endpoint& from, std::span<const std::byte> datagram)>;

  virtual ~PacketPort() = default;
  // Readable once something has come.
  virtual int wait_fd() const = 0;
  // Hands over what has come, or a part of it: then wait_fd stays readable. The bytes stand during the call of `take`.
  virtual void receive(const Take& take) = 0;
  // Copies `head`, and holds the slices until the datagram has left, no later than at the end of `flush`. What the
  // network does not take is lost.
  virtual void send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) = 0;
  virtual void flush() = 0;

  virtual std::size_t largest() const = 0;      // datagram that may get through, in bytes behind IP and UDP
  virtual std::size_t window() const = 0;       // bytes that may come at once without being lost here
  virtual std::string description() const = 0;  // for the log
};

}  // namespace sd::runtime
