// Requests of the client port about vhost-user attachments (core/cluster/attachments.hpp).
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace sd::client {

// -> Success. Attaches the VDI at this node. Empty or zero settings get defaults. Repeating it changes nothing.
struct VdiAttach {
  static constexpr std::uint32_t number = 1290;
  std::string name = {}, socket = {}, holder = {}, serial = {};
  std::uint16_t queues = 0;
  bool read_only = false;
  static void fields(auto& s, auto&& f) { f(s.name, s.socket, s.holder, s.serial, s.queues, s.read_only); }
};

// -> Success. Without `force`, the attachment must be at this node and have no guest.
struct VdiDetach {
  static constexpr std::uint32_t number = 1291;
  std::string name;
  std::uint64_t id = 0;
  bool force = false;
  static void fields(auto& s, auto&& f) { f(s.name, s.id, s.force); }
};

// -> Data(AttachmentList): those of the named VDI at all nodes, or without a name all at this node.
struct ListAttachments {
  static constexpr std::uint32_t number = 1292;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

// What only the attachment's own node knows.
struct SocketStatus {
  std::string path;
  bool listening = false;
  std::uint64_t guest = 0;  // DiskUser::id; 0: none is connected
  std::string problem;      // the last one
  static void fields(auto& s, auto&& f) { f(s.path, s.listening, s.guest, s.problem); }
};

struct AttachmentEntry {
  std::uint64_t id = 0, node = 0;
  std::string address, vdi, socket, holder, serial;
  std::uint16_t queues = 0;
  bool local = false;
  SocketStatus status;  // if local
  static void fields(auto& s, auto&& f) {
    f(s.id, s.node, s.address, s.vdi, s.socket, s.holder, s.serial, s.queues, s.local, s.status);
  }
};

struct AttachmentList {
  std::vector<AttachmentEntry> entries;
  static void fields(auto& s, auto&& f) { f(s.entries); }
};

}  // namespace sd::client
