#include "apps/dog/security/certificate_findings.hpp"

#include <algorithm>
#include <ctime>
#include <iterator>

#include "runtime/secure/expiry.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::dog {

void add_certificate_findings(const Options& options, const client::ClusterReport& cluster,
                              client::CheckReport& report) {
  const auto keys = keys_of(options);
  if (!keys) return;
  client::ClusterReport witnesses;
  std::ranges::copy_if(cluster.nodes, std::back_inserter(witnesses.nodes), &client::NodeEntry::witness);
  for (client::NodeEntry& node : witnesses.nodes) node.witness = false;  // ask_all_nodes skips witnesses
  for (const auto& answer : ask_all_nodes<client::CheckReport>(options, witnesses, client::ClusterCheck{}))
    if (answer.report)
      std::ranges::copy_if(answer.report->findings, std::back_inserter(report.findings),
                           [](const client::Finding& finding) { return finding.code == "KEYS"; });
  if (const auto own = keys->expiring(std::time(nullptr), secure::expiry_warning_days); !own.empty())
    report.findings.push_back({client::Severity::warning, "KEYS", secure::keys_finding("dog", own), {}});
}

}  // namespace sd::dog
