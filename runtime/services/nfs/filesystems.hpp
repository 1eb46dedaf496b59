// Which file systems there are, as the cluster's list of disks and their labels say (core/services/nfs/label.hpp).
#pragma once
#include <expected>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "runtime/services/nfs/database_store.hpp"

namespace sd::nfs {

struct Request {  // that has no answer yet
  Filesystem filesystem;
  std::uint64_t number = 0;
};
struct Found {
  std::vector<Filesystem> filesystems;
  std::vector<Request> requests;
  Usage space;  // of the node that was asked
};
// Asks a node's client port. Blocks. The error is a sentence.
std::expected<Found, std::string> find_filesystems(const Endpoint& client);
// Writes it beside the label, for people. Blocks; a failure does not matter.
void tell_used(const Endpoint& client, const std::string& name, const Used& used);
// Blocks. After a failure the request is found again.
void tell_answer(const Endpoint& client, const std::string& name, const Answer& answer);
// Takes the snapshot of the data disk for NAME@TAG, in place of an earlier attempt. Blocks until it is durable.
std::expected<void, std::string> snapshot_data(const Endpoint& client, const std::string& name);

}  // namespace sd::nfs
