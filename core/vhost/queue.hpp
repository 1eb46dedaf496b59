// One queue of a device: what the front end has configured, and the virtqueue while it is started.
#pragma once
#include <optional>

#include "core/vhost/virtqueue.hpp"

namespace sd::vhost {

struct Queue {
  std::uint32_t index = 0;
  std::uint16_t size = 0, base = 0;
  VringAddress address;
  std::unique_ptr<File> kick, call, error;  // the front end starts a queue by passing `kick`
  bool enabled = false;

  std::optional<Virtqueue> ring;
  bool mapped = false;              // `ring` exists, and its pointers are valid
  bool failed = false;              // by the guest's fault, until it is restarted or the memory layout changes
  bool polled = false;              // kicks are off
  bool blocked = false;             // its next request waits for one in flight
  std::uint32_t empty_kicks = 0;    // before its first request
  std::uint16_t last_requests = 0;  // to be taken before it stops

  bool usable() const { return mapped && !failed; }
  void interrupt() const {
    if (call) call->signal();
  }
};

}  // namespace sd::vhost
