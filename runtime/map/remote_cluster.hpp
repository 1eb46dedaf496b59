// The cluster of a mapping over real sockets: requests on the client port, and NBD handshakes for the kernel.
#pragma once
#include <optional>

#include "runtime/client/cluster_client.hpp"
#include "runtime/map/supervisor.hpp"
#include "runtime/map/system.hpp"

namespace sd::map {

class RemoteCluster final : public Cluster {
 public:
  explicit RemoteCluster(UniqueFd connection = UniqueFd()) : socket_(std::move(connection)) {}

  // Asks the mapping's nodes until one that serves replies. With identity 0, any VDI of the name matches.
  std::expected<View, std::string> view(const Mapping& mapping) override;
  std::expected<nbd::ServedExport, std::string> connect(const std::string& endpoint, const Mapping& mapping) override;
  bool is_full(const std::string& node, const Mapping& mapping) override;
  bool connected() const override { return socket_ && !hangs_up(socket_.get(), 0); }
  int socket() const override { return socket_.get(); }
  void drop() override;
  void disconnect() override;

 private:
  std::optional<runtime::ClusterClient> client_;  // of Mapping::nodes[asked_]
  std::size_t asked_ = 0;
  UniqueFd socket_;
};

}  // namespace sd::map
