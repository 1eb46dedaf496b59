// Runs one service on one node: takes part in the election of each catalog, knows who holds the others, and routes
// requests and admin calls. docs/design/services.md has the protocol.
#pragma once
#include <deque>

#include "core/services/host/spread.hpp"
#include "runtime/services/host/candidate.hpp"

namespace sd::services {

inline constexpr Time takeover_timeout = seconds(15);  // how long a request waits for its catalog to have a holder

class Host {
 public:
  // `address` is where other nodes reach this service. The host must outlive all fibers of the environment.
  Host(Environment& env, ServiceKind kind, std::string address);

  Environment& env() const { return env_; }
  const ServiceKind& kind() const { return kind_; }
  const std::string& address() const { return address_; }
  Level level() const { return level_; }            // may lag behind the cluster's
  CatalogId catalogs() const { return catalogs_; }  // may lag, except on the holder of the first catalog
  // These ask the cluster where the two above may lag. Both are false if it does not reply.
  bool has_services_level(Fiber& fiber);
  bool is_absent(Fiber& fiber, CatalogId catalog);

  struct Route {                       // exactly one member is set
    std::shared_ptr<Service> local{};  // see Candidate::admit; keep it until the reply is sent
    Holder remote{};
    std::string problem{};  // a sentence
  };
  // Waits until this node has a lease and the catalog has a holder, or until `deadline`. `connected_at`: see Tenure.
  Route route(Fiber& fiber, CatalogId catalog, Time deadline, Time connected_at = never);
  bool is_obsolete(Time connected_at) const;
  // After a remote holder refused a request or was unreachable. Waits a moment; then call route() again.
  void on_unreachable(Fiber& fiber);
  void look_again() { wake_->notify_all(); }

  // Whether this node holds a catalog under that secret. It authenticates relayed requests.
  bool holds(std::string_view secret) const { return catalog_of(secret).has_value(); }
  std::optional<CatalogId> catalog_of(std::string_view secret) const;
  // False once another holder has replaced the remote one with that secret. Connections to it must be closed.
  bool is_current(std::string_view secret) const;

  // Runs a request of the admin channel on the holder of a catalog, at most once.
  Json call(Fiber& fiber, CatalogId catalog, Json request);
  Json on_call(Fiber& fiber, const Json& request);

  // On the holder of the first catalog: the catalog for a new bucket or file system, given how many each one has.
  CatalogId place(Fiber& fiber, std::vector<std::uint64_t> counts);

 private:
  void watch(Fiber& fiber);
  bool look(Fiber& fiber);
  bool count_catalogs(Fiber& fiber);
  void report(Fiber& fiber);
  void set_holder(CatalogId catalog, Holder holder);
  bool coordinates() const;
  Json on_report(const Json& request);
  Json dispatch(Fiber& fiber, const Json& request);
  Json call_here(Fiber& fiber, CatalogId catalog, Service& service, const Json& request);

  Environment& env_;
  const ServiceKind kind_;
  const std::string address_;
  std::deque<Candidate> candidates_;  // by catalog, max_catalogs of them
  std::vector<Holder> holders_;       // the last known remote holder of each
  CatalogId catalogs_ = 1;
  Level level_ = 0;
  bool offline_ = false;
  std::string trouble_;  // why the last look failed
  Spread spread_;
  std::string counted_under_;  // the secret under which this node has counted the catalogs
  std::shared_ptr<Signal> wake_ = std::make_shared<Signal>();
};

}  // namespace sd::services
