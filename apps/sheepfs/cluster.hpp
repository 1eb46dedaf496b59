// The cluster as sheepfs asks it: the client protocol, to whichever node answers. Errors are errno values, since that
// is what a file system tells.
#pragma once
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/space/space_account.hpp"
#include "runtime/client/cluster_client.hpp"
#include "runtime/client/node_survey.hpp"
#include "runtime/net/address.hpp"

namespace sd::sheepfs {

// How often one request follows a VDI that keeps being renamed.
inline constexpr int max_renames = 4;

// One particular VDI, whatever becomes of its name.
struct VdiRef {
  explicit VdiRef(const client::VdiEntry& entry) : name(entry.name), identity(entry.taken), vid(entry.vid) {}
  bool is(const client::VdiEntry& entry) const {
    return identity != 0 && entry.taken != 0 ? entry.taken == identity : entry.vid == vid;
  }

  std::string name;        // when it was last seen
  std::uint64_t identity;  // 0 from the oldest nodes, where the vid has to do
  std::uint32_t vid;       // changes with every snapshot
};

// Of one pool, in bytes, without redundancy.
struct Capacity {
  std::uint64_t used = 0;      // by all VDIs and snapshots
  std::uint64_t writable = 0;  // with the pool's default redundancy, and within its quota
};

// Blocking, and for one thread at a time.
class Cluster {
 public:
  explicit Cluster(std::vector<runtime::HostPort> nodes);

  // Asks node after node until one answers; `data` is that of a write. Repeats what the cluster cannot do yet, for 30
  // s.
  std::expected<client::ResponseResult, int> call(const client::SdRequest& request, std::string_view data = {});
  template <typename Report>
  std::expected<Report, int> report(const client::SdRequest& request) {
    return with_errno(client_.report<Report>(request, retry_));
  }
  // Asks this node, and no other.
  template <typename Report>
  static std::expected<Report, int> report_of(const std::string& address, const client::SdRequest& request) {
    const auto node = runtime::split_address(address, 7000);
    if (!node) return std::unexpected(EIO);
    Cluster one({*node});
    one.retry_ = {};
    return one.report<Report>(request);
  }

  std::expected<std::vector<client::VdiEntry>, int> disks();
  std::expected<client::VdiEntry, int> disk(const std::string& name);
  // The current entry of that VDI, also if it was renamed. ESTALE if it was deleted or rolled back.
  std::expected<client::VdiEntry, int> locate(const VdiRef& vdi);
  // Sends the request that `make` builds from a name, so that it reaches that VDI or fails. Returns 0 or an errno.
  int call_on(const VdiRef& vdi, const std::function<client::SdRequest(std::string)>& make, std::string_view data = {});
  // With `replaces`, a VDI that has the new name is deleted first. Returns 0 or an errno.
  int rename(const std::string& name, const std::string& new_name, bool replaces);
  // In the order in which they are numbered below /node.
  std::expected<std::vector<client::NodeEntry>, int> nodes();
  std::expected<client::PoolEntry, int> pool(const std::string& name);

  // An upper bound of the data that the VDI shows, by the nodes' counts. In a large cluster it may be some seconds old.
  std::optional<std::uint64_t> allocated(const VdiRef& vdi);
  // It may be as old. If the cluster does not reply, the last known figures.
  Capacity capacity(const std::string& pool_name);

  const std::string& problem() const { return problem_; }  // a sentence about the last failure

 private:
  template <typename T>
  std::expected<T, int> with_errno(runtime::ClusterResult<T> result) {
    if (!result) return std::unexpected(failed(result.error()));
    return std::move(*result);
  }
  int failed(const runtime::ClusterError& error);  // records the problem and returns its errno
  bool refresh_space();                            // if a survey is due; false if that fails

  runtime::ClusterClient client_;
  runtime::RetryPolicy retry_{.timeout_ms = 30'000, .wait_for_node = true};
  std::string problem_;
  client::SpaceAccount space_;
  Capacity capacity_;
  runtime::SurveyPace survey_pace_, capacity_pace_;
};

}  // namespace sd::sheepfs
