// Connections from this node to the holder of a catalog, for relayed requests and for the admin channel.
// core/services/http/relay.hpp says how they begin.
#pragma once
#include <boost/asio/steady_timer.hpp>
#include <list>

#include "core/base/ids.hpp"
#include "core/base/tenure.hpp"
#include "core/services/host/holder.hpp"
#include "runtime/services/relay/asio_fiber.hpp"
#include "runtime/services/relay/stream.hpp"

namespace sd::services {

using http::Stream;

struct TlsPolicy {
  std::shared_ptr<const secure::Keys> certificate{};  // shown to clients (Keys::load_open); null: they get no TLS
  std::shared_ptr<const secure::Keys> keys{};         // of the cluster, for nodes and `dog`; null: there are none
  bool plain_clients = true, plain_nodes = true;      // they need no TLS
};

boost::asio::ip::tcp::endpoint tcp_endpoint(const Endpoint& address);

class Relay {
 public:
  // `is_current` is Host::is_current. The relay must outlive the loop's run.
  Relay(
      boost::asio::io_context& io, BufferPool& pool, std::function<TlsPolicy()> policy,
      std::function<bool(std::string_view secret)> is_current,
      std::function<Tenure()> tenure = [] { return Tenure(); });

  enum class Transport : std::uint8_t { by_policy, plain };
  // Connects and sends `greeting`, usually a RelayLine. Null if that fails within two seconds. A holder that hangs or
  // loses power closes nothing, so a second after it is replaced, every read or write that waits on the stream fails.
  // The stream also ends with this node's lease.
  std::shared_ptr<Stream> dial(const Holder& holder, std::string_view greeting, const Yield& yield,
                               Transport transport = Transport::by_policy);
  // Whether a stream with no request in flight can carry another.
  bool is_reusable(Stream& stream, std::string_view secret) const { return is_current_(secret) && stream.is_quiet(); }
  boost::asio::io_context& io() const { return io_; }
  void stop();  // closes all streams

 private:
  struct Link {
    std::weak_ptr<Stream> stream;
    std::string secret;
    unsigned overdue = 0;  // checks at which it waited for a replaced holder
  };
  void watch();

  boost::asio::io_context& io_;
  BufferPool& pool_;
  std::function<TlsPolicy()> policy_;
  std::function<bool(std::string_view)> is_current_;
  std::function<Tenure()> tenure_;
  boost::asio::steady_timer timer_;
  std::list<Link> links_;
  bool stopped_ = false;
};

}  // namespace sd::services
