// A connection that carries one client's calls to the holder of one catalog. Replies are matched by xid.
//
// The first call is a NULL with the catalog's number as its argument. A former holder closes the connection instead of
// replying, while the client's calls can still go elsewhere.
#pragma once
#include <map>

#include "core/services/nfs/routing.hpp"
#include "runtime/services/driver/service_thread.hpp"
#include "runtime/services/nfs/record_stream.hpp"

namespace sd::nfs {

// Owned by a shared_ptr.
class Upstream : public std::enable_shared_from_this<Upstream> {
 public:
  Upstream(services::ServiceThread& thread, services::CatalogId catalog) : thread_(thread), catalog_(catalog) {}

  // Connects, and receives replies until the connection ends. False if the holder never accepted it.
  bool run(const services::Holder& holder, const Endpoint& client, const services::Yield& yield);
  bool wait_until_open(services::Fiber& fiber);  // false if it has ended
  // Nothing if the connection ends first. It does so if the reply takes a minute.
  std::optional<Slice> call(services::Fiber& fiber, const Message& message);
  void close();

 private:
  enum class State : std::uint8_t { connecting, open, closed };
  bool connect(const services::Holder& holder, const Endpoint& client, const services::Yield& yield);
  bool is_outdated() const;
  boost::asio::steady_timer close_after(std::chrono::seconds timeout);

  services::ServiceThread& thread_;
  const services::CatalogId catalog_;
  State state_ = State::connecting;
  bool by_record_ = false;  // it began with a RelayRecord
  std::shared_ptr<services::Stream> stream_;
  std::unique_ptr<RecordStream> records_;
  std::map<std::uint32_t, std::function<void(std::optional<Slice>)>> in_flight_;  // by xid
  services::Signal changed_;
};

}  // namespace sd::nfs
