// What QEMU and libvirt need to be told about a vhost-user attachment.
#pragma once
#include <string>
#include <vector>

#include "core/api/attachment_protocol.hpp"

namespace sd::dog {

// QEMU 9.2 introduced reconnect-ms and deprecated reconnect, which later versions reject.
enum class ReconnectOption : std::uint8_t { seconds, milliseconds };

std::vector<std::string> qemu_arguments(const client::AttachmentEntry& entry, ReconnectOption reconnect);
// A <disk> element. `target` is the device's name in the domain, such as vda.
std::string libvirt_disk(const client::AttachmentEntry& entry, const std::string& target);

}  // namespace sd::dog
