// Requests about vhost-user attachments (docs/vhost-user.md).
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class AttachmentRequests {
 public:
  explicit AttachmentRequests(Call& call) : call_(call) {}

  void on(VdiAttach& request);
  void on(VdiDetach& request);
  void on(ListAttachments& request);

 private:
  void repeat(const VdiAttach& request, const cluster::Vdi& vdi, const cluster::Attachment& existing);
  cluster::Attachment with_defaults(const VdiAttach& request, const cluster::Vdi& vdi, NodeId self);

  Call& call_;
};

}  // namespace sd::client
