// Keeps a shard's listening vhost-user sockets equal to its attachments in the cluster state.
#pragma once
#include <map>
#include <string>

#include "core/base/stream_handler.hpp"
#include "core/front/front.hpp"
#include "core/vhost/system.hpp"

namespace sd::front {

class VhostSockets {
 public:
  struct Socket {
    cluster::Attachment attachment;
    Vid vid = 0;
    std::uint64_t known_as = 0;
    bool listening = false;
    StreamId guest = 0;        // 0: none is connected
    std::string problem = {};  // the last one
    Time next_log = 0;         // a guest must not flood the log
  };

  // Without a directory the node serves no vhost-user.
  explicit VhostSockets(vhost::SocketDirectory* directory) : directory_(directory) {}

  bool is_current(const cluster::State& state) const { return version_ == state.attachments_version; }
  void follow(Host& host);
  void follow_again() { version_ = 0; }      // this shard has got another VDI
  void listen(Time now, StreamEffects& fx);  // on those that do not yet
  void remove_all();

  // Whether a new socket could have this name.
  vhost::Result<> check(const std::string& name);
  std::string path_of(const std::string& name) const { return directory_ ? directory_->path_of(name) : name; }
  const std::map<std::string, Socket>& all() const { return sockets_; }
  Socket* find(const std::string& name);
  void report(Time now, Socket& socket, std::string problem, StreamEffects& fx) const;

 private:
  vhost::Result<> open(const std::string& name);

  vhost::SocketDirectory* directory_;
  std::map<std::string, Socket> sockets_;
  std::uint64_t version_ = 0;
};

}  // namespace sd::front
