#include "apps/dog/vdi/spare_watch.hpp"

#include <fmt/format.h>

#include <utility>

#include "apps/dog/client.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/name_list.hpp"
#include "core/health/wait_findings.hpp"

namespace sd::dog {

namespace {

// Without a name, of new VDIs in the default pool.
bool lacks_spare(Client& client, const std::string& vdi) try {
  return client.report<client::MinCopiesReport>(client::GetMinCopies{vdi}).no_spare;
} catch (const Client::Unreachable&) {
  throw;
} catch (const CommandError&) {
  return false;  // it was temporary, or the node is of an older release
}

void warn_of_no_spare(const std::string& vdis) {
  fmt::print(stderr,
             "warning: writes to {} stop whenever one node is down, because --min-copies leaves no spare replica; add "
             "redundancy, or set `--min-copies auto` or a lower number\n",
             client::printable(vdis));
}

}  // namespace

void SpareWatch::on_done(const client::SdRequest& request) {
  using namespace client;
  const std::lock_guard lock(mutex_);
  request.visit([&]<typename T>(const T& done) {
    if constexpr (among<T, VdiCreate, VdiClone, VdiAlterCopy, TrashRestore>) {
      vdis_.insert(done.name);
    } else if constexpr (among<T, GroupClone>) {
      vdis_.insert(done.clones.begin(), done.clones.end());
    } else if constexpr (among<T, SetMinCopies>) {
      if (!done.name.empty()) vdis_.insert(done.name);
      cluster_changed_ |= done.name.empty();
    } else if constexpr (among<T, VdiRename>) {
      if (vdis_.erase(done.name) > 0) vdis_.insert(done.new_name);
    } else if constexpr (among<T, VdiReplace>) {
      if (vdis_.erase(done.replacement) > 0) vdis_.insert(done.name);
    } else if constexpr (among<T, PoolSet>) {
      cluster_changed_ |= !done.dry_run && (done.copies + done.policy != 0 || done.node_class + done.domain != "");
    } else if constexpr (among<T, ClusterAlterCopy>) {
      cluster_changed_ = true;
    }
  });
}

void SpareWatch::warn(Client& client) try {
  NameList names;
  for (const std::string& vdi : std::exchange(vdis_, {}))
    if (!vdi.empty() && lacks_spare(client, vdi)) names.add("'" + vdi + "'");
  if (names.count() > 0) warn_of_no_spare((names.count() == 1 ? "VDI " : "VDIs ") + names.text());
  if (!cluster_changed_) return;
  if (lacks_spare(client, {})) warn_of_no_spare("new VDIs in the default pool");
  const auto report = client.report<client::CheckReport>(client::ClusterCheck{});
  for (const client::Finding& finding : report.findings)
    if (finding.code == client::no_spare_code) fmt::print(stderr, "warning: {}\n", client::printable(finding.text));
} catch (const CommandError&) {
}

}  // namespace sd::dog
