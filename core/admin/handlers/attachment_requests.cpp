#include "core/admin/handlers/attachment_requests.hpp"

#include <algorithm>

#include "core/api/internal_vdis.hpp"
#include "core/base/crc32c.hpp"

namespace sd::client {

namespace {

// The defaults are the same on all nodes, as a live migration needs.
std::string default_socket(const cluster::Vdi& vdi) {
  constexpr std::size_t longest = 48;  // leaves half of a socket address for the directory
  const std::string name = vdi.full_name();
  const bool suits = name.size() <= longest && cluster::valid_holder_name(name) && !name.starts_with('.');
  return (suits ? name : "vdi-" + std::to_string(vdi.known_as)) + ".sock";
}

std::string default_serial(const cluster::State& state, const cluster::Vdi& vdi) {
  if (const auto& others = cluster::attachments_of(state, vdi.known_as); !others.empty()) return others.front().serial;
  const std::string name = vdi.full_name();
  return "sd-" + id_text(state.uuid << 32 | crc32c(std::as_bytes(std::span(name))));
}

}  // namespace

cluster::Attachment AttachmentRequests::with_defaults(const VdiAttach& request, const cluster::Vdi& vdi, NodeId self) {
  cluster::Attachment attachment{self, request.socket, request.holder, request.serial, request.queues};
  if (attachment.socket.empty()) attachment.socket = default_socket(vdi);
  if (attachment.serial.empty()) attachment.serial = default_serial(call_.backend.state(), vdi);
  if (attachment.holder.empty() && !request.read_only)
    attachment.holder = "vhost-" + id_text(call_.backend.random().next());
  return attachment;
}

void AttachmentRequests::repeat(const VdiAttach& request, const cluster::Vdi& vdi,
                                const cluster::Attachment& existing) {
  const auto agrees = []<typename T>(const T& wanted, const T& is) { return wanted == T{} || wanted == is; };
  if (!agrees(request.holder, existing.holder) || !agrees(request.serial, existing.serial) ||
      !agrees(request.queues, existing.queues))
    return call_.fail(SdError::vdi_exist, "VDI " + quoted(request.name) +
                                              " is attached here with other settings; run `dog vdi detach` first");
  const cluster::Holders& holders = call_.backend.state().holders_of(vdi);
  const cluster::Registration* registration = holders.registration(existing.holder);
  if (!existing.holder.empty() && (registration ? registration->id > existing.id : holders.current != existing.holder))
    return call_.fail(SdError::vdi_locked, "VDI " + quoted(request.name) + " is attached here, but holder " +
                                               quoted(existing.holder) + " was fenced; run `dog vdi detach` first");
  call_.done(Success{});
}

void AttachmentRequests::on(VdiAttach& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  const cluster::State& state = call_.backend.state();
  const NodeId self = call_.backend.status().id;
  request.read_only = request.read_only || !vdi->is_disk() || is_staging(*vdi);
  if (request.read_only && !request.holder.empty())
    return call_.fail(SdError::invalid_parms, "a read-only attachment takes no lock; leave out --holder");
  if (!request.read_only && is_internal_name(vdi->name))
    return call_.fail(SdError::invalid_parms,
                      "a VDI of the S3 gateway or the NFS server can only be attached with --read-only");
  for (const cluster::Attachment& each : cluster::attachments_of(state, vdi->known_as))
    if (each.node == self && each.holder.empty() == request.read_only &&
        (request.socket.empty() || request.socket == each.socket))
      return repeat(request, *vdi, each);

  Waiting waiting;
  waiting.what = "attach VDI " + quoted(request.name);
  cluster::Attachment attachment = with_defaults(request, *vdi, self);
  if (const auto refusal = cluster::check_attachment(state, *vdi, attachment); refusal.status != Status::ok)
    return call_.fail(to_error(refusal.status), "cannot " + waiting.what + ": " + refusal.why);
  if (const std::string why = call_.backend.check_socket(attachment.socket); !why.empty())
    return call_.fail(SdError::invalid_parms, why + " (see --socket and `sheep --vhost-socket-dir`)");
  call_.propose(cluster::AddAttachment{vdi->vid, vdi->known_as, std::move(attachment)}, std::move(waiting));
}

void AttachmentRequests::on(VdiDetach& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  const auto& list = cluster::attachments_of(call_.backend.state(), vdi->known_as);
  const auto at = std::ranges::find(list, request.id, &cluster::Attachment::id);
  if (at == list.end()) return call_.done(Success{});  // a retry
  if (!request.force && at->node != call_.backend.status().id)
    return call_.fail(SdError::vdi_locked, "a guest may be using VDI " + quoted(request.name) +
                                               " at that node; run the command there, or pass --force");
  if (!request.force && call_.backend.socket_status(at->socket).guest != 0)
    return call_.fail(SdError::vdi_locked, "a guest is connected to VDI " + quoted(request.name) +
                                               "; stop it first, or pass --force to make its requests fail");
  Waiting waiting;
  waiting.what = "detach VDI " + quoted(request.name);
  call_.propose(cluster::RemoveAttachment{vdi->known_as, request.id}, std::move(waiting));
}

void AttachmentRequests::on(ListAttachments& request) {
  const cluster::Vdi* named = request.name.empty() ? nullptr : call_.live(request.name);
  if (request.name.empty() ? !call_.usable() : !named) return;
  Backend& backend = call_.backend;
  const NodeId self = backend.status().id;
  AttachmentList list;
  for (const auto& [known_as, of_vdi] : backend.state().attachments) {
    const cluster::Vdi* vdi = backend.state().disk(of_vdi.vid, known_as);
    for (const cluster::Attachment& each : of_vdi.list) {
      const bool local = each.node == self;
      if (!vdi || (named ? vdi != named : !local)) continue;
      list.entries.push_back({each.id, each.node, backend.name_of(each.node), vdi->full_name(), each.socket,
                              each.holder, each.serial, each.queues, local,
                              local ? backend.socket_status(each.socket) : SocketStatus{}});
    }
  }
  call_.report(list);
}

}  // namespace sd::client
