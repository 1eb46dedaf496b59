// Warnings about certificates that expire soon, each with the command that renews it.
//
// The command needs the path of the certificate authority (CA), which is usually on another machine. The CA therefore
// writes its path into a comment at the top of ca-cert.pem (RFC 7468 allows text outside the PEM blocks).
#pragma once
#include <ctime>
#include <span>
#include <string>
#include <vector>

#include "runtime/secure/certificate.hpp"

namespace sd::secure {

inline constexpr int expiry_warning_days = 30;

// The first line of ca-cert.pem for the CA in `directory`. Empty if a shell would need the path quoted.
std::string authority_comment(const std::string& directory);
// The path in that line. Empty if the file has none.
std::string authority_named_in(const std::string& roots_file);

// How to replace a leaf certificate. `authority` is the path of the CA, or empty if it is unknown.
std::string renewal_advice(const Certificate& leaf, const std::string& authority);

// One warning for each entry that expires within `days`. `entries` starts with a leaf certificate, which is followed by
// its chain, the trusted roots (newest first) and the revocation lists. Duplicates are reported once.
std::vector<std::string> expiry_warnings(const Chain& entries, const std::string& authority, std::time_t now, int days);

// The text of a KEYS finding. Alerts and metrics identify a finding by code and node, so all warnings of one `owner`
// ("node 10.0.0.1:7000") share one. Warnings that do not fit into a string of the client protocol are only counted.
std::string keys_finding(const std::string& owner, std::span<const std::string> warnings);

}  // namespace sd::secure
