// Carries out the actions of one catalog's Election on this node.
#pragma once
#include <atomic>

#include "core/services/host/election.hpp"
#include "runtime/services/host/service.hpp"

namespace sd::services {

class Candidate {
 public:
  Candidate(Host& host, CatalogId id);

  void set_goal(Election::Goal goal);

  // Not empty from the writing of the holder record until the release.
  const std::string& secret() const { return secret_; }
  // Why the catalog did not open, until this node tries again.
  const std::string& problem() const { return problem_; }
  const std::shared_ptr<catalog::Catalog>& catalog() const { return catalog_; }  // null unless it is open here

  // The service, after its lease was confirmed; null if this node admits no request now. A planned handover waits until
  // the pointer and its copies are gone.
  std::shared_ptr<Service> admit(Fiber& fiber);

 private:
  void run(Fiber& fiber);
  bool lock(Fiber& fiber);
  std::expected<void, std::string> open(Fiber& fiber);
  void on_open_failed(Fiber& fiber, const std::string& problem);
  void start_background();
  void release(Fiber& fiber);
  bool lost() const;

  Host& host_;
  Environment& env_;
  const CatalogId id_;
  const std::string vdi_;
  Election election_;
  bool running_ = false;              // the fiber of run() exists
  std::atomic<bool> wanted_ = false;  // for the worker, while it waits for the lock
  std::shared_ptr<Worker> worker_;
  std::shared_ptr<catalog::BlockDevice> device_;
  std::shared_ptr<catalog::Catalog> catalog_;
  std::shared_ptr<Service> service_;
  std::string secret_, problem_;
};

}  // namespace sd::services
