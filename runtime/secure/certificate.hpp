// The fields of X.509 certificates and revocation lists that expiry warnings and renewals need.
#pragma once
#include <openssl/types.h>

#include <cstdint>
#include <ctime>
#include <optional>
#include <string>
#include <vector>

#include "core/access/principal.hpp"

namespace sd::secure {

struct Certificate {
  enum class Kind : std::uint8_t { leaf, intermediate, root, revocation_list };

  Kind kind = Kind::leaf;
  std::string file;                         // absolute; empty if a peer presented the certificate
  std::string subject, issuer;              // RFC 2253, printable ASCII, truncated
  std::time_t expires = 0;                  // for a revocation list, its next update
  std::optional<access::Principal> holder;  // see core/access/names.hpp
  std::vector<std::string> addresses;       // DNS names and IP addresses
};
using Chain = std::vector<Certificate>;

// The role and name in a certificate. Empty if it has none, or more than one.
std::optional<access::Principal> holder_of(X509* certificate);

// The certificates and revocation lists of a PEM file, in order. Empty if the file is missing or malformed.
Chain read_certificates(const std::string& file);

// The verified certificates of the peer, leaf first, without the root. Empty if the peer used a shared key.
Chain peer_certificates(const SSL* ssl);

// YYYY-MM-DD in UTC.
std::string date_text(std::time_t time);

}  // namespace sd::secure
