// The names and other labels of nodes, and finding the node that a command line means.
#pragma once
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "apps/dog/client.hpp"

namespace sd::dog {

// Below format level 4 the log has no labels, so each node is asked for its own. A node has none if it does not reply
// then, if it runs an older release, or if the caller's key may not list them.
class NodeNames {
 public:
  struct Labels : client::NodeLabelEntry {
    std::string host_name = {};  // set if the name is neither recorded nor given, and was derived from this
  };

  NodeNames(const Options& options, Client& client);

  bool recorded() const { return recorded_; }
  Labels of(NodeId id) const { return labels_.contains(id) ? labels_.at(id) : Labels{}; }
  bool is_called(const client::NodeEntry& node, const std::string& name) const {
    return !name.empty() && of(node.id).name == name;
  }

  // "NAME (ADDRESS)", printable. Only the address if the node has no name, and under `-o plain`.
  std::string text(NodeId id, const std::string& address) const;
  std::string text(const client::NodeEntry& node) const { return text(node.id, node.address); }
  std::string text(const std::string& address) const { return text(id_at(address), address); }
  std::string with_id(NodeId id) const { return text(id, id_text(id)); }

  // The name, or null.
  nlohmann::ordered_json as_json(NodeId id) const;
  nlohmann::ordered_json as_json(const client::NodeEntry& node) const;
  nlohmann::ordered_json as_json(const std::string& address) const;
  // Adds "name", "class" and "location".
  void add_to(nlohmann::ordered_json& out, NodeId id) const;

 private:
  void ask_each_node(const Options& options, client::ClusterReport cluster);
  NodeId id_at(const std::string& address) const { return ids_.contains(address) ? ids_.at(address) : 0; }

  std::map<NodeId, Labels> labels_;
  std::map<std::string, NodeId> ids_;  // by address; of several, the node that is up
  bool plain_, recorded_ = false;
};

// By its name, else its address in any form, its ID or a prefix of that. Of the nodes that have had an address, the one
// that is up. Throws if there is none, or several.
const client::NodeEntry& find_node(const Options& options, Client& client, const client::ClusterReport& report,
                                   const std::string& wanted);
Client client_of(const Options& options, const client::NodeEntry& node);

}  // namespace sd::dog
