// Takes each call to the holder of its catalog, and answers the calls that concern several catalogs: MOUNT, and those
// about `/` (core/services/nfs/root.hpp). It has no sockets.
//
// A call is delivered at most once, and a connection ends when a catalog that it has used gets another holder. Only the
// client may retry: it may have done so through another node, and a late copy of a WRITE would undo newer ones.
#pragma once
#include <array>

#include "core/services/nfs/root.hpp"
#include "runtime/services/nfs/filesystems.hpp"
#include "runtime/services/nfs/service.hpp"

namespace sd::nfs {

inline constexpr Time holder_timeout = seconds(30);  // how long a call waits for its catalog to have a holder

// A client's connection, as the router sees it.
class Peer {
 public:
  virtual ~Peer() = default;
  virtual const Endpoint& client() const = 0;
  virtual bool relayed() const = 0;  // another node has routed its calls already
  virtual bool is_open() const = 0;
  virtual Time connected_at() const = 0;  // see Tenure
  // False if the holder cannot be reached, or refuses the secret.
  virtual bool connect(Fiber& fiber, services::CatalogId catalog, const services::Holder& holder) = 0;
  // After connect(). Nothing if the reply is lost.
  virtual std::optional<Slice> forward(Fiber& fiber, const services::Holder& holder, const Message& message) = 0;

  // False if earlier calls for the catalog went elsewhere.
  bool stays_with(services::CatalogId catalog, const services::Host::Route& route);

  bool mounted_root = false;

 private:
  using Destination = std::pair<const services::Service*, std::string>;  // local, or a remote holder's secret
  std::array<std::optional<Destination>, services::max_catalogs> destinations_;
};

class Router {
 public:
  // While `is_secure` returns true, no mount creates a file system.
  Router(services::Host& host, std::function<bool()> is_secure)
      : host_(host), env_(host.env()), is_secure_(std::move(is_secure)) {}

  // `catalog` is from triage(). Nothing: close the connection, so that the client retries.
  std::optional<Reply> answer(Fiber& fiber, Peer& peer, const Message& message,
                              std::optional<services::CatalogId> catalog);

 private:
  template <typename T>
  using Result = std::expected<T, services::CallError>;
  struct Mounted {
    Error error = Error::ok;
    std::string handle{};
  };

  Result<Reply> deliver(Fiber& fiber, Peer& peer, const Message& message, services::CatalogId catalog, Time timeout);
  Result<std::string> ask(Fiber& fiber, Peer& peer, const Message& message, services::CatalogId catalog,
                          Time timeout = holder_timeout);
  Result<std::string> answer_root(Fiber& fiber, Peer& peer, const Message& message);
  std::shared_ptr<const Labels> labels(Fiber& fiber, Time max_age);

  // In router_mount.cpp.
  Result<std::string> answer_mount(Fiber& fiber, Peer& peer, const Message& message);
  Result<std::string> list_exports(Fiber& fiber, const Peer& peer, const Call& call);
  std::string ask_all(Fiber& fiber, Peer& peer, const Message& message);
  std::expected<services::CatalogId, Error> locate(Fiber& fiber, std::string_view path);
  Result<Mounted> mount(Fiber& fiber, Peer& peer, const Message& message, const std::string& path);
  Result<Mounted> mount_root(Fiber& fiber, Peer& peer, const Message& message);
  void create_default(Fiber& fiber, const Endpoint& client);

  services::Host& host_;
  services::Environment& env_;
  const std::function<bool()> is_secure_;
  std::shared_ptr<const Labels> labels_;  // null if the last listing failed
  std::optional<Time> listed_at_;         // when that listing began
  bool listing_ = false, creating_ = false;
  services::Signal finished_;  // either of the two
};

}  // namespace sd::nfs
