// The export `/`: the top directory of the file system `default`, in which every other file system that the client may
// use appears as a subdirectory. A client without access to `default` gets an empty read-only directory in its place.
//
// The handle of `/` is a mark followed by the handle of that backing directory. The node that the client connected to
// removes the mark, has the call answered as any other, and adds the file systems to the reply. So the mark grants
// nothing, holders know nothing of `/`, and the handle is valid on every node.
#pragma once
#include <set>

#include "core/services/nfs/label.hpp"
#include "core/services/nfs/routing.hpp"

namespace sd::nfs {

inline constexpr std::string_view default_filesystem = "default";

// The settings with which this client's mount of `/` creates `default`; nothing if it may not. Once an operator has
// created file systems, only the nodes' own machines get space without asking.
std::optional<Label> default_label(const Endpoint& client, bool has_filesystems);

std::string root_handle(std::string_view backing);  // `backing` is empty for the empty directory
bool is_root_handle(std::string_view handle);
services::CatalogId catalog_behind(std::string_view handle);  // of any handle

// One NFS call with a handle of `/` among its operands.
class RootCall {
 public:
  using Names = std::set<std::string, std::less<>>;
  // `names` are the file systems and snapshots that are open to the client. The message must outlive this object.
  RootCall(const Message& message, Names names);

  // Exactly one member is set.
  struct Step {
    std::string reply{};
    std::string filesystem{};          // a LOOKUP of this file system: mount it, and reply with lookup_reply()
    std::optional<Message> backing{};  // have catalog() answer this call, and reply with finish()
  };
  Step begin(BufferPool& pool) const;
  services::CatalogId catalog() const { return catalog_behind(operands_.first.handle); }
  std::string finish(std::string reply) const;
  // The reply to a LOOKUP that found `handle`, given the reply to a GETATTR of it.
  std::string lookup_reply(std::string_view handle, std::string_view attributes) const;

 private:
  bool names_filesystem(const Operands::One& operand) const;
  bool looks_up_itself() const;
  Message without_marks(BufferPool& pool) const;
  void stamp(std::string& reply) const;
  std::string with_filesystems(std::string_view reply) const;

  const Message& message_;
  const Operands operands_;
  Names names_;
};

}  // namespace sd::nfs
