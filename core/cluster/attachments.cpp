#include "core/cluster/attachments.hpp"

#include <algorithm>

#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace {

Refusal check_holder(const State& state, const Vdi& vdi, const std::string& holder) {
  const Holders& holders = state.holders_of(vdi);
  if (!vdi.is_disk()) return {Status::read_only, "a snapshot is read-only and has no holder"};
  if (needs_registration(holder) && !holders.registration(holder))
    return {Status::invalid, "holder '" + holder + "' is not registered; see `dog vdi lock register`"};
  if (holders.is_fenced(holder))
    return {Status::locked,
            "holder '" + holder + "' is fenced; choose another --holder, or see `dog vdi lock readmit`"};
  if (!vdi.lock.held() || holders.has_lock(holder)) return {};
  if (holders.current.empty()) return {Status::locked, "it is locked; see `dog vdi lock show`"};
  return {Status::locked, "it is locked by holder '" + holders.current +
                              "'; for a live migration pass that name as --holder, and for a failover run `dog vdi "
                              "lock transfer` first"};
}

}  // namespace

const std::vector<Attachment>& attachments_of(const State& state, std::uint64_t known_as) {
  static const std::vector<Attachment> none;
  const auto at = state.attachments.find(known_as);
  return at == state.attachments.end() ? none : at->second.list;
}

bool is_held_by_attachment(const State& state, const Vdi& vdi) {
  const std::string& holder = state.holders_of(vdi).current;
  return !holder.empty() && std::ranges::count(attachments_of(state, vdi.known_as), holder, &Attachment::holder) > 0;
}

Refusal check_settings(const Attachment& attachment) {
  const auto valid = [](const std::string& text, std::size_t longest) {
    return text.size() <= longest && valid_holder_name(text);
  };
  if (!valid(attachment.socket, max_socket_name) || attachment.socket.starts_with('.'))
    return {Status::invalid,
            "the socket name is invalid or too long: use up to 100 letters, digits and . _ - : @ +, without a leading "
            "dot; `sheep --vhost-socket-dir` sets the directory"};
  if (!valid(attachment.serial, max_serial))
    return {Status::invalid, "a serial number has 1 to 20 letters, digits and the characters . _ - : @ +"};
  if (attachment.queues > max_attachment_queues) return {Status::invalid, "a device has at most 256 queues"};
  if (!attachment.holder.empty() && !may_attach_as(attachment.holder))
    return {Status::invalid, std::string(holder_name_rule)};
  return {};
}

Refusal check_attachment(const State& state, const Vdi& vdi, const Attachment& attachment) {
  if (state.level < attachments_level)
    return {Status::not_supported,
            "vhost-user needs format level 4: upgrade all nodes, then run `dog upgrade finalize`"};
  if (!state.member(attachment.node)) return {Status::unavailable, "the node is not a member of the cluster"};
  if (Refusal refusal = check_settings(attachment); refusal.status != Status::ok) return refusal;
  if (!attachment.holder.empty())
    if (Refusal refusal = check_holder(state, vdi, attachment.holder); refusal.status != Status::ok) return refusal;
  std::size_t in_all = 0, at_node = 0;
  for (const auto& [known_as, of_vdi] : state.attachments) {
    in_all += of_vdi.list.size();
    for (const Attachment& other : of_vdi.list) {
      if (other.node != attachment.node) continue;
      ++at_node;
      if (other.socket == attachment.socket)
        return {Status::exists, "the socket '" + other.socket +
                                    "' is taken by another attachment; choose another --socket, or see `dog vdi "
                                    "attachments`"};
    }
  }
  if (std::max(at_node, attachments_of(state, vdi.known_as).size()) >= max_attachments ||
      in_all >= max_attachments_in_all)
    return {Status::no_space, "there are too many attachments; remove some with `dog vdi detach`"};
  return {};
}

Result perform(State& state, std::uint64_t index, const AddAttachment& add) {
  const Vdi* vdi = state.disk(add.vid, add.known_as);
  if (!vdi || vdi->hidden) return {Status::not_found};
  if (const Status status = check_attachment(state, *vdi, add.attachment).status; status != Status::ok) return {status};
  if (!add.attachment.holder.empty() && !vdi->lock.held())
    give_to_holder(state, index, state.vdis.at(vdi->vid), add.attachment.holder);
  VdiAttachments& of_vdi = state.attachments[add.known_as];
  of_vdi.vid = vdi->vid;
  of_vdi.list.emplace_back(add.attachment).id = index;
  ++state.attachments_version;
  return {};
}

Result perform(State& state, std::uint64_t index, const RemoveAttachment& remove) {
  const auto at = state.attachments.find(remove.known_as);
  if (at == state.attachments.end()) return {Status::not_found};
  const Vdi* vdi = state.disk(at->second.vid, remove.known_as);
  const bool held = vdi && state.holders_of(*vdi).registered.empty() && is_held_by_attachment(state, *vdi);
  if (std::erase_if(at->second.list, [&](const Attachment& each) { return each.id == remove.id; }) == 0)
    return {Status::not_found};
  if (at->second.list.empty()) state.attachments.erase(at);
  ++state.attachments_version;
  if (held && !is_held_by_attachment(state, *vdi) && state.holders_of(*vdi).connections.empty())
    release_lock(state, index, state.vdis.at(vdi->vid));
  return {};
}

// The locks stay: the node's guests must be fenced before others use their VDIs.
void remove_attachments_at(State& state, NodeId node) {
  for (auto& [known_as, of_vdi] : state.attachments)
    state.attachments_version += std::erase_if(of_vdi.list, [&](const Attachment& each) { return each.node == node; });
  std::erase_if(state.attachments, [](const auto& each) { return each.second.list.empty(); });
}

}  // namespace sd::cluster
