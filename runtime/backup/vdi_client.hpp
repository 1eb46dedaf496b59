// How this library reaches VDIs. dog sends the requests to a cluster; tests serve them from memory.
#pragma once
#include <map>
#include <string>
#include <string_view>
#include <vector>
#include "core/api/protocol.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/client/cluster_client.hpp"

namespace sd::backup {

// For one thread at a time. Every failure, including an error reply, is thrown as CommandError.
class VdiClient {
 public:
  virtual ~VdiClient() = default;

  // Sends the request at most once. `data` is the payload of a write.
  client::ResponseResult call(const client::SdRequest& request, std::string_view data = {}) {
    return send(request, data, false);
  }
  // Retries transient failures until a timeout. For requests that may be executed twice.
  client::ResponseResult call_until_done(const client::SdRequest& request, std::string_view data = {}) {
    return send(request, data, true);
  }

  // Data answers.
  std::string bytes(client::ResponseResult result);
  template <typename Report>
  Report report(const client::SdRequest& request) {
    return decoded<Report>(call(request));
  }
  template <typename Report>
  Report report_until_done(const client::SdRequest& request) {
    return decoded<Report>(call_until_done(request));
  }
  // All pages of a list.
  template <typename Page>
  std::vector<Page> pages(const auto& request) {
    return runtime::read_pages(request, [this](const auto& next) { return this->page<Page>(next, false); });
  }
  template <typename Page>
  std::vector<Page> pages_until_done(const auto& request) {
    return runtime::read_pages(request, [this](const auto& next) { return this->page<Page>(next, true); });
  }
  virtual CommandError invalid_reply() const = 0;

 private:
  virtual client::ResponseResult send(const client::SdRequest& request, std::string_view data, bool retry) = 0;

  template <typename Page, typename Request>
  Page page(const Request& request, bool retry) try {
    return decoded<Page>(send(request, {}, retry));
  } catch (const NotSupported&) {
    if (!runtime::OptionalPageRequest<Request>) throw;
    return {};
  }

  template <typename Report>
  Report decoded(const client::ResponseResult& result) {
    auto report = runtime::decode_report<Report>(result);
    if (!report) throw invalid_reply();
    return std::move(*report);
  }
};

// For implementations of VdiClient: the exception for an error reply.
[[noreturn]] void throw_rejection(client::SdError error, const std::string& message);

std::string cluster_id(VdiClient& client);

// Throws if there is none.
client::VdiEntry find_vdi(VdiClient& client, const std::string& name);
// As find_vdi, after a change that the cluster has accepted. It asks another sheep if need be. If none answers, the
// error begins with `done`, so that nobody repeats the change.
client::VdiEntry find_changed(VdiClient& client, const std::string& name, const std::string& done);
// Requests name a disk, and the name may pass to another one between two of them. True if it still means `vdi`. A disk
// stays the same when it is written or a snapshot of it is taken, but not when it is rolled back.
bool is_still_there(VdiClient& client, const client::VdiEntry& vdi);
void expect_still_there(VdiClient& client, const client::VdiEntry& vdi);
// By name, vm-2 before vm-10. `hidden`: also those that belong to the system, whose names begin with a dot.
std::vector<client::VdiEntry> all_vdis(VdiClient& client, bool hidden = true);

// What was made from what, in the order in which it was made.
std::vector<client::VdiTreeNode> vdi_tree(VdiClient& client);
client::VdiTreePage whole_tree(VdiClient& client);  // the same, with what else the pages tell
// Returns when the snapshot would survive a loss of power.
client::VdiEntry take_snapshot(VdiClient& client, const std::string& vdi, const std::string& tag);
std::map<std::string, std::string> attributes_of(VdiClient& client, const std::string& vdi);
// These bypass the trash, as VdiDelete and VdiRollback do only for snapshots and hidden names.
void delete_permanently(VdiClient& client, const std::string& vdi);
void roll_back_permanently(VdiClient& client, const std::string& vdi, const std::string& tag);

// As requests carry it; 0 and 0: not specified.
struct RedundancyWish {
  std::uint8_t copies = 0, policy = 0;
};

}  // namespace sd::backup
