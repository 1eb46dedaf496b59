// Attachments: VDIs that a node serves on a vhost-user socket (docs/vhost-user.md), from attachments_level on.
//
// They are in the cluster log, so that one command creates the attachment and takes the lock, and so that they can be
// seen and removed while their node is down. A holder keeps its lock for as long as it has an attachment.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "core/base/status.hpp"
#include "core/cluster/holders.hpp"

namespace sd::cluster {

class State;

inline constexpr std::size_t max_attachments = 1024;  // of one VDI, and of one node
inline constexpr std::size_t max_attachments_in_all = 1u << 16;
inline constexpr std::size_t max_socket_name = 100, max_serial = 20, max_attachment_queues = 256;

struct Attachment {
  NodeId node = 0;
  std::string socket = {};  // a file name, unique at the node
  std::string holder = {};  // empty: read-only
  std::string serial = {};
  std::uint16_t queues = 0;  // 0: as many as the guest wants
  std::uint64_t id = 0;      // the log index at which it was added

  static void fields(auto& a, auto& f) {
    f(a.node);
    f.text(a.socket, max_socket_name);
    f.text(a.holder, max_holder_name);
    f.text(a.serial, max_serial);
    f(a.queues, a.id);
  }
};

struct VdiAttachments {
  Vid vid = 0;                   // for State::disk
  std::vector<Attachment> list;  // never empty
  static void fields(auto& a, auto& f) {
    f(a.vid);
    f.list(a.list, max_attachments);
  }
};

// Also gives a free lock to the attachment's holder.
struct AddAttachment {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  Attachment attachment;
  static void fields(auto& c, auto& f) { f(c.vid, c.known_as, c.attachment); }
};
// Also releases the lock, unless its holder has another attachment or a connection.
struct RemoveAttachment {
  std::uint64_t known_as = 0, id = 0;
  static void fields(auto& c, auto& f) { f(c.known_as, c.id); }
};

struct Refusal {
  Status status = Status::ok;
  std::string why = {};  // for the user
};
// Why AddAttachment would fail: in any state, and in this one.
Refusal check_settings(const Attachment& attachment);
Refusal check_attachment(const State& state, const Vdi& vdi, const Attachment& attachment);

const std::vector<Attachment>& attachments_of(const State& state, std::uint64_t known_as);
bool is_held_by_attachment(const State& state, const Vdi& vdi);

}  // namespace sd::cluster
