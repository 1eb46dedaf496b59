// What this process proves itself with on connections, and whom it believes: the one place where keys and certificates
// are loaded, for nodes, for `dog`, and for whatever else wants TLS.
//
// Two ways to be believed, which may be used side by side:
// - a shared key (key_file.hpp): TLS 1.3 with an external key and (EC)DHE; for clients also TLS 1.2's DHE-PSK;
// - a certificate of the cluster's authority (authority.hpp), with a role and a name in it (core/access/names.hpp).
//
// A directory of certificates has the names that QEMU, libnbd and nbdkit use: ca-cert.pem (one or more roots),
// ca-crl.pem (if there is one, what it names is refused), and server-cert.pem with server-key.pem or client-cert.pem
// with client-key.pem.
#pragma once
#include <openssl/types.h>

#include <ctime>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/access/principal.hpp"
#include "runtime/secure/certificate.hpp"

namespace sd::secure {

struct KeyPaths {
  std::string cluster_key;   // a key file; empty: none
  std::string certificates;  // a directory; empty: none
  bool empty() const { return cluster_key.empty() && certificates.empty(); }
};

class Keys {
 public:
  // Reads and checks all files. The error is a sentence for the user.
  static std::expected<std::shared_ptr<const Keys>, std::string> load(const KeyPaths& paths);
  // For a server whose clients prove themselves in another way, or not at all, such as HTTP. It shows the certificates
  // of the file `chain` (PEM), which anybody may have issued, and asks for none. For Channel::Side::open_server only.
  static std::expected<std::shared_ptr<const Keys>, std::string> load_open(const std::string& chain,
                                                                           const std::string& private_key);
  ~Keys();
  Keys(const Keys&) = delete;
  Keys& operator=(const Keys&) = delete;

  // Whom this process proves to be.
  const access::Principal& self() const;

  // The text of a key file for that role: the cluster keys, or a key derived from the one in use. Empty without one.
  std::string key_file_for(access::Role role, const std::string& name) const;

  // For connections that others make: whoever makes them must prove who they are. It must not outlive these keys.
  SSL_CTX* server_context() const;
  // For connections that this process makes to nodes; TLS 1.3.
  SSL_CTX* client_context() const;

  // Who is at the other end of a connection whose handshake is done. Nothing: its certificate names nobody.
  static std::optional<access::Principal> other_end(SSL* ssl);
  // Whether they would be believed if they came now. For connections that were made with earlier keys.
  bool believes(SSL* ssl) const;

  // Some file is not the one that was loaded.
  bool files_changed() const;
  // What ends within so many days: a sentence each, with what to do.
  std::vector<std::string> expiring(std::time_t now, int days) const;
  // This process's certificate, followed by all others that were loaded. Empty with only a shared key.
  const Chain& certificates() const;
  // The directory of the CA, if ca-cert.pem names it (expiry.hpp).
  const std::string& authority() const;
  // Why a peer with the same roots would reject this process's certificate, revocation aside. Empty if it would not.
  std::string own_chain_error() const;

  struct Impl;
  explicit Keys(std::unique_ptr<Impl> impl);

 private:
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::secure
