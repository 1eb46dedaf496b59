#include "apps/csi/node/host_keys.hpp"

#include <fstream>
#include <map>

#include "runtime/secure/key_file.hpp"

namespace sd::csi {

HostKeys::HostKeys(const ClusterAccess& cluster, const std::filesystem::path& directory) : cluster_(cluster) {
  if (!cluster.keys.cluster_key.empty()) copy_.cluster_key = directory / "cluster.key";
  if (!cluster.keys.certificates.empty()) copy_.certificates = directory;
}

void HostKeys::refresh() {
  const std::lock_guard lock(mutex_);
  const auto contents = [](const std::string& path) {
    std::ifstream file(path);
    return std::string(std::istreambuf_iterator<char>(file), {});
  };
  std::map<std::string, std::string> changes;  // by the path of the copy
  const auto compare = [&](const std::string& original, const std::string& copy) {
    if (std::string text = contents(original); text != contents(copy)) changes[copy] = std::move(text);
  };
  if (!copy_.cluster_key.empty()) compare(cluster_.keys.cluster_key, copy_.cluster_key);
  if (!copy_.certificates.empty())
    for (const char* name :
         {"/ca-cert.pem", "/ca-crl.pem", "/client-cert.pem", "/client-key.pem", "/server-cert.pem", "/server-key.pem"})
      compare(cluster_.keys.certificates + name, copy_.certificates + name);
  if (changes.empty()) return;
  const Session accepted(cluster_);
  for (const auto& [path, text] : changes) {
    if (text.empty())
      std::filesystem::remove(path);
    else if (const auto written = secure::write_file(path, text, 0600, true); !written)
      throw std::runtime_error(written.error());
  }
}

}  // namespace sd::csi
