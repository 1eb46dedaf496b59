#include "runtime/secure/authority.hpp"

#include <arpa/inet.h>
#include <dirent.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <ranges>
#include <set>
#include <sstream>

#include "core/access/names.hpp"
#include "runtime/secure/expiry.hpp"
#include "runtime/secure/key_file.hpp"

#include "core/base/shell_command.hpp"
#include "runtime/secure/owned.hpp"

namespace sd::secure {

namespace {

constexpr std::time_t day = 24 * 3600;
// Clocks of machines differ a little.
constexpr std::time_t valid_before = 3600;

std::unexpected<std::string> failed(const std::string& what) {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  std::string text = what + ": " + (reason ? reason : errno != 0 ? std::strerror(errno) : "unknown error");
  ERR_clear_error();
  return std::unexpected(std::move(text));
}

std::expected<std::uint64_t, std::string> draw() {
  std::uint64_t number = 0;
  if (RAND_bytes(reinterpret_cast<unsigned char*>(&number), sizeof number) != 1)
    return std::unexpected("the system's random number generator failed");
  return std::max<std::uint64_t>(number >> 1, 1);  // serial numbers are positive
}

std::string text_of(BIO* bio) {
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(bio, &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}
std::string pem(X509* certificate) {
  const Owned<BIO> bio(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(bio.get(), certificate);
  return text_of(bio.get());
}
std::string pem(EVP_PKEY* key) {
  const Owned<BIO> bio(BIO_new(BIO_s_mem()));
  PEM_write_bio_PrivateKey(bio.get(), key, nullptr, nullptr, 0, nullptr, nullptr);
  return text_of(bio.get());
}

Owned<X509> read_certificate(const std::string& path) {
  const Owned<BIO> bio(BIO_new_file(path.c_str(), "r"));
  return Owned<X509>(bio ? PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr) : nullptr);
}
Owned<EVP_PKEY> read_key(const std::string& path) {
  const Owned<BIO> bio(BIO_new_file(path.c_str(), "r"));
  return Owned<EVP_PKEY>(bio ? PEM_read_bio_PrivateKey(bio.get(), nullptr, nullptr, nullptr) : nullptr);
}

bool add_extension(X509* certificate, X509* issuer, int what, const std::string& value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, what, value.c_str());
  const bool added = extension && X509_add_ext(certificate, extension, -1) == 1;
  X509_EXTENSION_free(extension);
  return added;
}

// Unsigned, valid from now on.
Owned<X509> new_certificate(std::uint64_t serial, const std::string& name, std::time_t expires, EVP_PKEY* key) {
  Owned<X509> made(X509_new());
  if (!made) return made;
  X509_set_version(made.get(), X509_VERSION_3);
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(made.get()), serial);
  ASN1_TIME_set(X509_getm_notBefore(made.get()), std::time(nullptr) - valid_before);
  ASN1_TIME_set(X509_getm_notAfter(made.get()), expires);
  X509_NAME* subject = X509_get_subject_name(made.get());
  const auto add = [&](const char* field, const std::string& value) {
    X509_NAME_add_entry_by_txt(subject, field, MBSTRING_UTF8, reinterpret_cast<const unsigned char*>(value.c_str()), -1,
                               -1, 0);
  };
  add("O", "sheepdog");
  add("CN", name);
  X509_set_pubkey(made.get(), key);
  return made;
}

bool is_address(const std::string& text) {
  unsigned char bytes[16];
  return ::inet_pton(AF_INET, text.c_str(), bytes) == 1 || ::inet_pton(AF_INET6, text.c_str(), bytes) == 1;
}

bool is_host_name(const std::string& text) {
  return !text.empty() && text.find_first_of(",:;=") == std::string::npos &&
         std::ranges::all_of(text, [](unsigned char c) { return c > ' '; });
}

bool is_reserved(std::string_view name) {
  if (name.ends_with(".new")) name.remove_suffix(4);  // see write_file
  return name == "issued" || name == "ca-cert.pem" || name == "ca-crl.pem" ||
         (name.starts_with("root-") && (name.ends_with(".pem") || name.ends_with(".key")));
}

// The last word of a line in `issued`. Release 0.1.0 ignores it.
constexpr std::string_view addresses_prefix = "addresses=";

std::optional<std::vector<std::string>> parse_addresses(std::string_view word) {
  if (!word.starts_with(addresses_prefix)) return {};
  std::vector<std::string> addresses;
  for (const auto part : std::views::split(word.substr(addresses_prefix.size()), ','))
    addresses.emplace_back(part.begin(), part.end());
  return addresses;
}

std::optional<std::vector<std::string>> addresses_on_file(const std::string& directory) {
  for (const char* file : {"/server-cert.pem", "/client-cert.pem"})
    if (const Chain chain = read_certificates(directory + file); !chain.empty()) return chain.front().addresses;
  return {};
}

std::expected<void, std::string> write_pair(const std::string& prefix, X509* certificate, EVP_PKEY* key) {
  if (auto ok = write_file(prefix + "-cert.pem", pem(certificate), 0644, true); !ok) return ok;
  return write_file(prefix + "-key.pem", pem(key), 0600, true);
}

}  // namespace

// --- Files

std::expected<Authority, std::string> Authority::create(const std::string& directory, int days) {
  if (::mkdir(directory.c_str(), 0700) != 0)
    return std::unexpected(errno == EEXIST
                               ? directory + " already exists; a new CA needs a new directory"
                               : fmt::format("cannot create the directory {}: {}", directory, std::strerror(errno)));
  Authority authority(directory);
  if (auto ok = authority.add_root(days); !ok) return std::unexpected(ok.error());
  if (auto ok = authority.save(); !ok) return std::unexpected(ok.error());
  return authority;
}

std::expected<Authority, std::string> Authority::open(const std::string& directory) {
  Authority authority(directory);
  if (auto ok = authority.load(); !ok) return std::unexpected(ok.error());
  return authority;
}

std::expected<void, std::string> Authority::load() {
  DIR* listing = ::opendir(directory_.c_str());
  if (!listing)
    return std::unexpected(
        fmt::format("cannot read the CA directory {}: {}; name the directory that `dog security init` created",
                    directory_, std::strerror(errno)));
  while (const dirent* entry = ::readdir(listing)) {
    unsigned number = 0;
    if (std::sscanf(entry->d_name, "root-%u.key", &number) == 1 &&
        entry->d_name == "root-" + std::to_string(number) + ".key")
      roots_.push_back(number);
  }
  ::closedir(listing);
  std::ranges::sort(roots_);
  if (roots_.empty())
    return std::unexpected(directory_ + " is not a CA directory; name the directory that `dog security init` created");
  std::ifstream file(path("issued"));
  std::string role, node, line;
  while (std::getline(file, line)) {
    std::istringstream words(line);
    Issued one;
    words >> one.serial >> one.root >> role >> one.name >> std::hex >> one.node >> std::dec >> one.expires >>
        one.revoked;
    const auto known = access::parse_role(role);
    if (words.fail() || !known) return std::unexpected(path("issued") + " has a malformed line: " + line);
    one.role = *known;
    if (std::string word; words >> word) one.addresses = parse_addresses(word);
    issued_.push_back(std::move(one));
  }
  return {};
}

std::expected<void, std::string> Authority::save() {
  std::string lines;
  for (const Issued& one : issued_)
    lines += fmt::format("{} {} {} {} {:x} {} {}{}\n", one.serial, one.root, access::to_string(one.role), one.name,
                         one.node, one.expires, one.revoked,
                         one.addresses ? fmt::format(" {}{}", addresses_prefix, fmt::join(*one.addresses, ",")) : "");
  if (auto ok = write_file(path("issued"), lines, 0600, true); !ok) return ok;
  return write_trust(directory_);
}

std::expected<void, std::string> Authority::write_trust(const std::string& directory) const {
  const auto roots = all_roots(), revoked = all_revoked();
  if (!roots) return std::unexpected(roots.error());
  if (!revoked) return std::unexpected(revoked.error());
  if (auto ok = write_file(directory + "/ca-cert.pem", authority_comment(directory_) + *roots, 0644, true); !ok)
    return ok;
  return write_file(directory + "/ca-crl.pem", *revoked, 0644, true);
}

std::expected<void, std::string> Authority::update_holders() const {
  std::set<std::string> names;
  for (const Issued& one : issued_)
    if (one.revoked == 0 && ::access(path(one.name + "/ca-cert.pem").c_str(), F_OK) == 0) names.insert(one.name);
  for (const std::string& name : names)
    if (auto ok = write_trust(path(name)); !ok) return ok;
  return {};
}

// --- Roots

std::expected<void, std::string> Authority::add_root(int days) {
  const unsigned number = roots_.empty() ? 1 : roots_.back() + 1;
  const Owned<EVP_PKEY> key(EVP_EC_gen("P-256"));
  const auto serial = draw();
  if (!key) return failed("cannot generate a key");
  if (!serial) return std::unexpected(serial.error());
  const Owned<X509> made =
      new_certificate(*serial, fmt::format("cluster root {}-{:08x}", number, static_cast<std::uint32_t>(*serial)),
                      std::time(nullptr) + days * day, key.get());
  if (!made || X509_set_issuer_name(made.get(), X509_get_subject_name(made.get())) != 1 ||
      !add_extension(made.get(), made.get(), NID_basic_constraints, "critical,CA:TRUE,pathlen:0") ||
      !add_extension(made.get(), made.get(), NID_key_usage, "critical,keyCertSign,cRLSign") ||
      !add_extension(made.get(), made.get(), NID_subject_key_identifier, "hash") ||
      X509_sign(made.get(), key.get(), EVP_sha256()) == 0)
    return failed("cannot create the root certificate");
  if (auto ok = write_file(root(number, ".key"), pem(key.get()), 0600, false); !ok) return ok;
  if (auto ok = write_file(root(number, ".pem"), pem(made.get()), 0644, false); !ok) return ok;
  roots_.push_back(number);
  return {};
}

std::expected<std::string, std::string> Authority::all_roots() const {
  std::string all;
  for (auto number = roots_.rbegin(); number != roots_.rend(); ++number) {
    const auto certificate = read_certificate(root(*number, ".pem"));
    if (!certificate) return failed("cannot read " + root(*number, ".pem"));
    all += pem(certificate.get());
  }
  return all;
}

// Each root says itself what it revoked. The lists do not expire before the roots: nodes have no way to fetch a newer
// one.
std::expected<std::string, std::string> Authority::all_revoked() const {
  std::string all;
  for (const unsigned number : roots_) {
    const auto certificate = read_certificate(root(number, ".pem"));
    const auto key = read_key(root(number, ".key"));
    const Owned<X509_CRL> list(X509_CRL_new());
    if (!certificate || !key || !list) return failed("cannot read " + root(number, ".key"));
    X509_CRL_set_version(list.get(), X509_CRL_VERSION_2);
    X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(certificate.get()));
    ASN1_TIME* now = ASN1_TIME_set(nullptr, std::time(nullptr) - valid_before);
    X509_CRL_set1_lastUpdate(list.get(), now);
    X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(certificate.get()));
    for (const Issued& one : issued_) {
      if (one.revoked == 0 || one.root != number) continue;
      X509_REVOKED* entry = X509_REVOKED_new();
      ASN1_INTEGER* serial = ASN1_INTEGER_new();
      ASN1_INTEGER_set_uint64(serial, one.serial);
      X509_REVOKED_set_serialNumber(entry, serial);
      ASN1_INTEGER_free(serial);
      ASN1_TIME_set(now, one.revoked);
      X509_REVOKED_set_revocationDate(entry, now);
      X509_CRL_add0_revoked(list.get(), entry);
    }
    ASN1_TIME_free(now);
    X509_CRL_sort(list.get());
    if (X509_CRL_sign(list.get(), key.get(), EVP_sha256()) == 0) return failed("cannot sign the revocation list");
    const Owned<BIO> bio(BIO_new(BIO_s_mem()));
    PEM_write_bio_X509_CRL(bio.get(), list.get());
    all += text_of(bio.get());
  }
  return all;
}

std::expected<void, std::string> Authority::begin_rotation(int days) {
  if (roots_.size() > 1)
    return std::unexpected("a root replacement is already in progress: renew all certificates, then run `" +
                           shell_command("dog security rotate", {directory_}, {"--finish"}) + "`");
  if (auto ok = add_root(days); !ok) return ok;
  return save();
}

std::expected<void, std::string> Authority::end_rotation() {
  if (roots_.size() < 2) return std::unexpected("no root replacement is in progress");
  const unsigned old = roots_.front();
  // A node that was left behind keeps its record, as revoked, so that a later renewal finds its id.
  std::vector<Issued> kept;
  for (const Issued& one : issued_) {
    if (one.root == old && &one != latest(access::Role::node, one.name)) continue;
    kept.push_back(one);
    if (one.root == old && one.revoked == 0) kept.back().revoked = std::time(nullptr);
  }
  issued_ = std::move(kept);
  roots_.erase(roots_.begin());
  if (auto ok = save(); !ok) return ok;
  ::unlink(root(old, ".key").c_str());
  ::unlink(root(old, ".pem").c_str());
  return {};
}

std::vector<Issued> Authority::not_renewed() const {
  std::map<std::string, Issued> newest;
  for (const Issued& one : issued_)
    if (one.revoked == 0) newest[one.name] = one;
  std::vector<Issued> found;
  for (const auto& [name, one] : newest)
    if (one.root != roots_.back() && one.expires > std::time(nullptr)) found.push_back(one);
  // Nodes come last: a guest that still trusts only the old root cannot connect to a renewed node.
  std::ranges::stable_partition(found, [](const Issued& one) { return one.role != access::Role::node; });
  return found;
}

// --- Certificates

const Issued* Authority::latest(access::Role role, const std::string& name) const {
  const auto found = std::find_if(issued_.rbegin(), issued_.rend(),
                                  [&](const Issued& one) { return one.role == role && one.name == name; });
  return found == issued_.rend() ? nullptr : &*found;
}

// Everything but the expiry date. A renewal inherits what the request leaves out.
std::expected<Issued, std::string> Authority::record_for(const Request& request) const {
  const std::string& name = request.name;
  if (!access::valid_name(name)) return std::unexpected(std::string(access::name_rule));
  if (is_reserved(name)) return std::unexpected("the name " + name + " is reserved for the files of the CA");
  const Issued *previous = latest(request.role, name), *as_node = latest(access::Role::node, name);
  if (!previous && as_node && as_node->revoked == 0)
    return std::unexpected(
        fmt::format("{0} is the name of a node; choose another name, or renew its certificate with "
                    "`dog security issue node {0} --ca {1}`",
                    name, shell_word(directory_)));
  const auto serial = draw(), drawn = draw();
  if (!serial || !drawn) return std::unexpected(serial ? drawn.error() : serial.error());
  Issued one{*serial, roots_.back(), request.role, name, 0, 0, 0, request.addresses};
  if (request.role != access::Role::node) return one;
  one.node = request.node != 0 ? request.node : previous && !request.new_id ? previous->node : *drawn;
  if (!previous || !request.addresses.empty()) return one;
  one.addresses = previous->addresses ? previous->addresses : addresses_on_file(path(name));
  if (one.addresses) return one;
  if (request.node == 0)
    return std::unexpected(fmt::format(
        "the addresses of node {} are unknown, because its previous certificate is not in {}: pass --address", name,
        path(name)));
  one.addresses.emplace();
  return one;
}

std::expected<std::string, std::string> Authority::issue(const Request& request) {
  auto record = record_for(request);
  if (!record) return std::unexpected(record.error());
  Issued& one = *record;
  const auto issuer = read_certificate(root(one.root, ".pem"));
  const auto issuer_key = read_key(root(one.root, ".key"));
  const Chain about_issuer = read_certificates(root(one.root, ".pem"));
  if (!issuer || !issuer_key || about_issuer.empty()) return failed("cannot read " + root(one.root, ".key"));
  const std::time_t now = std::time(nullptr), root_expires = about_issuer.front().expires;
  one.expires = now + request.days.value_or(Request::default_days) * day;
  if (root_expires <= now || (request.days && one.expires > root_expires))
    return std::unexpected(fmt::format("the root certificate is valid only until {}: {}replace it with `{}`",
                                       date_text(root_expires), root_expires <= now ? "" : "omit --days, or ",
                                       shell_command("dog security rotate", {directory_})));
  one.expires = std::min(one.expires, root_expires);

  const bool serves = one.role == access::Role::node;
  std::string names = "URI:" + access::certificate_name(one.role, one.name, one.node);
  for (const std::string& address : *one.addresses) {
    if (!is_host_name(address) && !is_address(address))
      return std::unexpected("'" + address + "' is not a host name or an IP address");
    names += (is_address(address) ? ",IP:" : ",DNS:") + address;
  }
  const Owned<EVP_PKEY> key(EVP_EC_gen("P-256"));
  if (!key) return failed("cannot generate a key");
  const Owned<X509> made = new_certificate(one.serial, one.name, one.expires, key.get());
  if (!made || X509_set_issuer_name(made.get(), X509_get_subject_name(issuer.get())) != 1 ||
      !add_extension(made.get(), issuer.get(), NID_basic_constraints, "critical,CA:FALSE") ||
      // If this is critical, QEMU 10.0 demands keyEncipherment, which an EC key must not have.
      !add_extension(made.get(), issuer.get(), NID_key_usage, "digitalSignature") ||
      !add_extension(made.get(), issuer.get(), NID_ext_key_usage, serves ? "serverAuth,clientAuth" : "clientAuth") ||
      !add_extension(made.get(), issuer.get(), NID_authority_key_identifier, "keyid") ||
      !add_extension(made.get(), issuer.get(), NID_subject_alt_name, names) ||
      X509_sign(made.get(), issuer_key.get(), EVP_sha256()) == 0)
    return failed("cannot create the certificate");

  std::vector<std::string> directories{path(one.name)};
  if (!request.copy_to.empty()) directories.push_back(request.copy_to);
  for (const std::string& directory : directories)
    if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) return failed("cannot create " + directory);
  issued_.push_back(one);
  if (auto ok = save(); !ok) return std::unexpected(ok.error());
  for (const std::string& directory : directories) {
    auto written = write_trust(directory);
    if (written) written = write_pair(directory + "/client", made.get(), key.get());
    if (written && serves) written = write_pair(directory + "/server", made.get(), key.get());
    if (!written) return std::unexpected(written.error());
    // Keys::load prefers these, so a leftover pair would keep the role of a node.
    if (!serves)
      for (const char* file : {"/server-cert.pem", "/server-key.pem"}) ::unlink((directory + file).c_str());
  }
  return directories.back();
}

std::expected<std::size_t, std::string> Authority::revoke(const std::string& name) {
  std::size_t count = 0;
  for (Issued& one : issued_) {
    if (one.name != name || one.revoked != 0) continue;
    one.revoked = std::time(nullptr);
    ++count;
  }
  if (count == 0) return 0;
  if (auto ok = save(); !ok) return std::unexpected(ok.error());
  return count;
}

}  // namespace sd::secure
