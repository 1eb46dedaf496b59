#include "apps/dog/guests/guest_config.hpp"

#include <fmt/format.h>

#include "core/services/http/text.hpp"

namespace sd::dog {

namespace {

std::string with_replaced(std::string_view text, char special, std::string_view replacement) {
  std::string out;
  for (const char& c : text) out += c == special ? replacement : std::string_view(&c, 1);
  return out;
}

}  // namespace

std::vector<std::string> qemu_arguments(const client::AttachmentEntry& entry, ReconnectOption reconnect) {
  return {"-chardev",
          fmt::format("socket,id=sheepdog{},path={},{}", entry.id, with_replaced(entry.status.path, ',', ",,"),
                      reconnect == ReconnectOption::seconds ? "reconnect=1" : "reconnect-ms=1000"),
          "-device",
          fmt::format("vhost-user-blk-pci,chardev=sheepdog{}{}", entry.id,
                      entry.queues == 0 ? "" : fmt::format(",num-queues={}", entry.queues))};
}

// libvirt accepts neither <readonly/> nor <serial> for this type of disk. The device reports both.
std::string libvirt_disk(const client::AttachmentEntry& entry, const std::string& target) {
  const auto attribute = [](std::string_view text) { return with_replaced(http::xml_escape(text), '\'', "&apos;"); };
  return fmt::format(
      "<disk type='vhostuser' device='disk'>\n"
      "  <driver name='qemu' type='raw'{}/>\n"
      "  <source type='unix' path='{}'>\n"
      "    <reconnect enabled='yes' timeout='1'/>\n"
      "  </source>\n"
      "  <target dev='{}' bus='virtio'/>\n"
      "</disk>",
      entry.queues == 0 ? "" : fmt::format(" queues='{}'", entry.queues), attribute(entry.status.path),
      attribute(target));
}

}  // namespace sd::dog
