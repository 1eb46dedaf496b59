// The cluster's own authority: a directory with its roots, and a list of what they issued. It is needed to issue and to
// revoke, and by no node; keep it where nobody else comes.
//
//   root-N.pem, root-N.key   the roots; the one with the highest number issues
//   ca-cert.pem, ca-crl.pem  what everybody needs: all roots, and what they revoked
//   issued                   a line for each certificate
//   NAME/                    what is to be given to its holder: see runtime/secure/keys.hpp
#pragma once
#include <ctime>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "core/access/principal.hpp"

namespace sd::secure {

struct Issued {
  std::uint64_t serial = 0;
  unsigned root = 0;
  access::Role role = access::Role::unknown;
  std::string name;
  NodeId node = 0;
  std::time_t expires = 0;
  std::time_t revoked = 0;                            // 0: it is not
  std::optional<std::vector<std::string>> addresses;  // release 0.1.0 did not record them
};

struct Request {
  access::Role role = access::Role::unknown;
  std::string name;
  NodeId node = 0;                     // of role `node`; 0: that of its previous certificate, or else a new one
  bool new_id = false;                 // do not keep the previous id
  std::vector<std::string> addresses;  // at which clients reach a node: names and IP addresses; empty: as before
  std::optional<int> days;             // default: `default_days`, or until the root expires
  std::string copy_to;                 // a second directory for the files; empty: none

  static constexpr int default_days = 825;
};

// Every error is a sentence for the user.
class Authority {
 public:
  // Makes the directory, which must not exist, with its first root.
  static std::expected<Authority, std::string> create(const std::string& directory, int days);
  static std::expected<Authority, std::string> open(const std::string& directory);

  // Makes the directory of the holder in this one, or replaces what is in it. Returns its path.
  std::expected<std::string, std::string> issue(const Request& request);
  // All certificates of that name that are not revoked yet. How many there were.
  std::expected<std::size_t, std::string> revoke(const std::string& name);
  // A new root, which issues from now on, beside the old one.
  std::expected<void, std::string> begin_rotation(int days);
  // The old root goes, and with it what it issued.
  std::expected<void, std::string> end_rotation();
  // Holders that have a valid certificate from the old root and none from the new one.
  std::vector<Issued> not_renewed() const;
  // Copies the current roots and revocation lists into each holder's directory, so that none distributes stale ones.
  std::expected<void, std::string> update_holders() const;
  // The latest certificate of that holder, even if it is revoked or expired. Null if there is none.
  const Issued* latest(access::Role role, const std::string& name) const;

  const std::vector<Issued>& issued() const { return issued_; }
  const std::vector<unsigned>& roots() const { return roots_; }  // the newest last
  std::string path(const std::string& file) const { return directory_ + "/" + file; }

 private:
  explicit Authority(std::string directory) : directory_(std::move(directory)) {}
  std::expected<void, std::string> add_root(int days);
  std::expected<Issued, std::string> record_for(const Request& request) const;
  std::expected<void, std::string> write_trust(const std::string& directory) const;
  std::expected<void, std::string> load();
  std::expected<void, std::string> save();
  std::expected<std::string, std::string> all_roots() const;
  std::expected<std::string, std::string> all_revoked() const;
  std::string root(unsigned number, const char* what) const { return path("root-" + std::to_string(number) + what); }

  std::string directory_;
  std::vector<Issued> issued_;
  std::vector<unsigned> roots_;
};

}  // namespace sd::secure
