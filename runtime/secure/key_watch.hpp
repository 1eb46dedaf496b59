// Keeps the keys of a long-running process up to date, and warns about certificates that expire soon.
// Used by one thread.
#pragma once
#include <ctime>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/secure/certificate.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::secure {

class KeyWatch {
 public:
  using Warn = std::function<void(const std::string&)>;

  // `owner` starts every warning: "node 10.0.0.1:7000". `keys` were loaded from `paths`; null if they are not loaded
  // yet or there are none. `warn` gets each distinct warning once an hour.
  KeyWatch(std::string owner, KeyPaths paths, std::shared_ptr<const Keys> keys, Warn warn);

  const std::shared_ptr<const Keys>& keys() const { return keys_; }

  // Loads the files if they have changed. True if `keys` is new. Files that are unusable, belong to another node id or
  // would lock this process out are rejected: the previous keys stay in use, and `check` reports the reason.
  bool reload();

  // A peer has authenticated. Its certificates are watched for as long as the connection keeps `chain` alive.
  void on_handshake(std::time_t now, const std::shared_ptr<const Chain>& chain);

  // Logs the current warnings and returns them as the text of a KEYS finding. Call it about once a second.
  // `http` is the certificate of the S3 gateway, if there is one.
  std::optional<std::string> check(std::time_t now, const Keys* http = nullptr);

 private:
  struct Client {
    std::weak_ptr<const Chain> chain;
    std::time_t connected = 0;
  };

  std::vector<std::string> client_warnings(const Chain& chain, std::time_t now) const;
  void log_once(std::time_t now, const std::string& warning);

  std::string owner_;
  KeyPaths paths_;
  std::shared_ptr<const Keys> keys_;
  Warn warn_;
  std::string rejection_;                      // why the files on disk are not in use; empty if they are
  std::vector<Client> clients_;                // open connections, and those closed since the last `check`
  std::map<std::string, std::time_t> logged_;  // when each warning was last logged
};

}  // namespace sd::secure
