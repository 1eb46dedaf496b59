#include "runtime/secure/keys.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <map>

#include "runtime/secure/expiry.hpp"
#include "runtime/secure/key_file.hpp"

#include "core/base/shell_command.hpp"
#include "runtime/secure/owned.hpp"

namespace sd::secure {

namespace {

// AES-GCM with 128 bits is the fastest that everybody has; shared keys need a suite with SHA-256. The server's order
// counts: GnuTLS would choose ChaCha20, which is half as fast where there is AES in hardware.
constexpr const char* suites_13 = "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* suites_12 =
    "DHE-PSK-AES128-GCM-SHA256:ECDHE-PSK-CHACHA20-POLY1305:ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:"
    "ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305";
constexpr std::array<unsigned char, 2> aes_128_gcm = {0x13, 0x01};

std::string library_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason ? reason : "unknown error";
}

// When a file was changed last; 0: there is none.
std::int64_t stamp_of(const std::string& path) {
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return 0;
  return about.st_mtim.tv_sec * 1'000'000'000 + about.st_mtim.tv_nsec + about.st_size;
}

// A certificate that says nobody's name is refused while there is still a way to say so.
int demand_holder(int good, X509_STORE_CTX* context) {
  if (good != 1 || X509_STORE_CTX_get_error_depth(context) != 0) return good;
  if (holder_of(X509_STORE_CTX_get_current_cert(context))) return 1;
  X509_STORE_CTX_set_error(context, X509_V_ERR_APPLICATION_VERIFICATION);
  return 0;
}

}  // namespace

struct Keys::Impl {
  std::expected<void, std::string> load();
  std::expected<void, std::string> load_certificates();
  std::expected<void, std::string> load_own();
  std::expected<Owned<SSL_CTX>, std::string> context(bool server, bool proves_clients) const;
  std::optional<Secret> secret_of(std::string_view name) const;

  static SSL_SESSION* session_with(SSL* ssl, const Secret& secret);
  static int find_session(SSL* ssl, const unsigned char* name, std::size_t size, SSL_SESSION** session);
  static unsigned int find_secret(SSL* ssl, const char* name, unsigned char* secret, unsigned int room);
  static int use_session(SSL* ssl, const EVP_MD* digest, const unsigned char** name, std::size_t* size,
                         SSL_SESSION** session);

  KeyPaths paths;
  std::map<std::string, std::int64_t> stamps;
  std::vector<SharedKey> shared;
  std::string own_name;  // of the first shared key
  std::string roots, revoked, certificate, private_key;
  Owned<X509> own;
  Chain loaded;
  std::string authority;
  access::Principal self;
  Owned<SSL_CTX> server, client;
};

// --- Shared keys

// Those of clients are made from the cluster key that they name.
std::optional<Secret> Keys::Impl::secret_of(std::string_view text) const {
  const auto name = access::parse_key_name(text);
  if (!name) return {};
  for (const SharedKey& key : shared) {
    if (key.name == *name) return key.secret;
    if (key.name.role == access::Role::cluster && key.name.cluster_key == name->cluster_key)
      return derived_key(key, name->role, name->name).secret;
  }
  return {};
}

SSL_SESSION* Keys::Impl::session_with(SSL* ssl, const Secret& secret) {
  SSL_SESSION* session = SSL_SESSION_new();
  if (session && SSL_SESSION_set1_master_key(session, secret.data(), Secret::size) == 1 &&
      SSL_SESSION_set_cipher(session, SSL_CIPHER_find(ssl, aes_128_gcm.data())) == 1 &&
      SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1)
    return session;
  SSL_SESSION_free(session);
  return nullptr;
}

// TLS 1.3, server. The session remembers by which name it was found. Without one, a certificate is asked for.
int Keys::Impl::find_session(SSL* ssl, const unsigned char* name, std::size_t size, SSL_SESSION** session) {
  *session = nullptr;
  const auto* impl = static_cast<const Impl*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
  const auto secret = impl->secret_of({reinterpret_cast<const char*>(name), size});
  if (!secret) return 1;
  *session = session_with(ssl, *secret);
  return *session && SSL_SESSION_set1_ticket_appdata(*session, name, size) == 1 ? 1 : 0;
}

// TLS 1.2, server.
unsigned int Keys::Impl::find_secret(SSL* ssl, const char* name, unsigned char* secret, unsigned int room) {
  if (SSL_version(ssl) >= TLS1_3_VERSION || !name || room < Secret::size) return 0;
  const auto* impl = static_cast<const Impl*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
  const auto found = impl->secret_of(name);
  if (!found) return 0;
  std::copy_n(found->data(), Secret::size, secret);
  return Secret::size;
}

int Keys::Impl::use_session(SSL* ssl, const EVP_MD*, const unsigned char** name, std::size_t* size,
                            SSL_SESSION** session) {
  const auto* impl = static_cast<const Impl*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
  *session = session_with(ssl, impl->shared.front().secret);
  *name = reinterpret_cast<const unsigned char*>(impl->own_name.data());
  *size = impl->own_name.size();
  return *session ? 1 : 0;
}

// --- Loading

std::expected<void, std::string> Keys::Impl::load() {
  if (!paths.cluster_key.empty()) {
    stamps[paths.cluster_key] = stamp_of(paths.cluster_key);
    auto keys = read_key_file(paths.cluster_key);
    if (!keys) return std::unexpected(std::move(keys.error()));
    shared = std::move(*keys);
    own_name = access::to_string(shared.front().name);
    self.role = shared.front().name.role;
    self.name = shared.front().name.name;
    self.key = shared.front().name.cluster_key;
  }
  if (!paths.certificates.empty())
    if (auto ok = load_certificates(); !ok) return ok;
  auto made = context(true, true);
  if (!made) return std::unexpected(std::move(made.error()));
  server = std::move(*made);
  made = context(false, true);
  if (!made) return std::unexpected(std::move(made.error()));
  client = std::move(*made);
  return {};
}

std::expected<void, std::string> Keys::Impl::load_certificates() {
  const std::string directory = paths.certificates + "/";
  const bool serves = ::access((directory + "server-cert.pem").c_str(), F_OK) == 0;
  roots = directory + "ca-cert.pem";
  revoked = directory + "ca-crl.pem";
  certificate = directory + (serves ? "server-cert.pem" : "client-cert.pem");
  private_key = directory + (serves ? "server-key.pem" : "client-key.pem");
  for (const std::string& file : {roots, revoked, certificate, private_key}) {
    stamps[file] = stamp_of(file);
    if (stamps[file] == 0 && file == revoked)
      revoked.clear();
    else if (::access(file.c_str(), R_OK) != 0)
      return std::unexpected(fmt::format(
          "cannot read {}: {}; copy all files that `dog security issue` created, and make them readable for this user",
          file, std::strerror(errno)));
  }
  for (const char* name : {"server-cert.pem", "client-cert.pem"})
    stamps.emplace(directory + name, stamp_of(directory + name));
  authority = authority_named_in(roots);
  if (auto ok = load_own(); !ok) return ok;
  for (const std::string& file : {directory + "client-cert.pem", roots, revoked})
    if (!file.empty() && file != certificate) std::ranges::move(read_certificates(file), std::back_inserter(loaded));
  const auto holder = holder_of(own.get());
  if (!holder)
    return std::unexpected(fmt::format(
        "certificate {} contains no Sheepdog role and name; create one with `dog security issue`", certificate));
  self = *holder;
  return {};
}

std::expected<void, std::string> Keys::Impl::load_own() {
  struct stat about{};
  if (::stat(private_key.c_str(), &about) == 0 && (about.st_mode & S_IRWXO) != 0)
    return std::unexpected(fmt::format("private key {0} is accessible to all users: run `{1}`", private_key,
                                       shell_command("chmod 600", {private_key})));
  BIO* file = BIO_new_file(certificate.c_str(), "r");
  own.reset(file ? PEM_read_bio_X509(file, nullptr, nullptr, nullptr) : nullptr);
  BIO_free(file);
  if (!own) return std::unexpected(fmt::format("there is no certificate in {}: {}", certificate, library_error()));
  loaded = read_certificates(certificate);
  if (loaded.empty()) return std::unexpected(fmt::format("{} has a malformed PEM block", certificate));
  if (loaded.front().expires <= std::time(nullptr))
    return std::unexpected(fmt::format("certificate {} expired on {}: {}", certificate,
                                       date_text(loaded.front().expires), renewal_advice(loaded.front(), authority)));
  return {};
}

std::expected<Owned<SSL_CTX>, std::string> Keys::Impl::context(bool serves, bool proves_clients) const {
  Owned<SSL_CTX> made(SSL_CTX_new(serves ? TLS_server_method() : TLS_client_method()));
  SSL_CTX* c = made.get();
  const auto failed = [](const std::string& what) { return std::unexpected(what + ": " + library_error()); };
  if (!c) return failed("cannot initialize TLS");
  SSL_CTX_set_app_data(c, const_cast<Impl*>(this));
  SSL_CTX_set_min_proto_version(c, serves ? TLS1_2_VERSION : TLS1_3_VERSION);
  SSL_CTX_set_options(
      c, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_NO_TICKET);
  SSL_CTX_set_mode(c, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  // Each connection is proved anew, so that what is revoked is out.
  SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(c, 0);
  static constexpr unsigned char purpose[] = "sheepdog";
  if (serves) SSL_CTX_set_session_id_context(c, purpose, sizeof purpose - 1);
  if (SSL_CTX_set_ciphersuites(c, suites_13) != 1 || SSL_CTX_set_cipher_list(c, suites_12) != 1)
    return failed("cannot set the TLS ciphers");
  if (serves) SSL_CTX_set_dh_auto(c, 1);
  if (!shared.empty()) {
    if (serves) {
      SSL_CTX_set_psk_find_session_callback(c, find_session);
      SSL_CTX_set_psk_server_callback(c, find_secret);
    } else {
      SSL_CTX_set_psk_use_session_callback(c, use_session);
    }
  }
  if (own) {
    if (SSL_CTX_use_certificate_chain_file(c, certificate.c_str()) != 1) return failed(certificate);
    if (SSL_CTX_use_PrivateKey_file(c, private_key.c_str(), SSL_FILETYPE_PEM) != 1)
      return failed("cannot use " + private_key + " with " + certificate);
    if (SSL_CTX_check_private_key(c) != 1) return failed(private_key + " does not match " + certificate);
    if (proves_clients && SSL_CTX_load_verify_file(c, roots.c_str()) != 1) return failed(roots);
    if (serves && proves_clients) SSL_CTX_set_client_CA_list(c, SSL_load_client_CA_file(roots.c_str()));
  }
  if (own && !revoked.empty()) {
    X509_STORE* store = SSL_CTX_get_cert_store(c);
    if (X509_load_crl_file(X509_STORE_add_lookup(store, X509_LOOKUP_file()), revoked.c_str(), X509_FILETYPE_PEM) < 1)
      return failed(revoked);
    X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
  }
  // Without roots nobody's certificate is believed.
  SSL_CTX_set_verify(c, proves_clients ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_NONE,
                     proves_clients ? demand_holder : nullptr);
  return made;
}

Keys::Keys(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Keys::~Keys() = default;

std::expected<std::shared_ptr<const Keys>, std::string> Keys::load(const KeyPaths& paths) {
  auto impl = std::make_unique<Impl>();
  impl->paths = paths;
  if (auto loaded = impl->load(); !loaded) return std::unexpected(std::move(loaded.error()));
  return std::make_shared<const Keys>(std::move(impl));
}

std::expected<std::shared_ptr<const Keys>, std::string> Keys::load_open(const std::string& chain,
                                                                        const std::string& private_key) {
  auto impl = std::make_unique<Impl>();
  impl->certificate = chain;
  impl->private_key = private_key;
  impl->authority = authority_named_in(std::filesystem::path(chain).replace_filename("ca-cert.pem"));
  for (const std::string& file : {chain, private_key}) {
    impl->stamps[file] = stamp_of(file);
    if (::access(file.c_str(), R_OK) != 0)
      return std::unexpected(fmt::format("cannot read {}: {}", file, std::strerror(errno)));
  }
  if (auto loaded = impl->load_own(); !loaded) return std::unexpected(std::move(loaded.error()));
  auto made = impl->context(true, false);
  if (!made) return std::unexpected(std::move(made.error()));
  impl->server = std::move(*made);
  return std::make_shared<const Keys>(std::move(impl));
}

// --- Use

const access::Principal& Keys::self() const { return impl_->self; }
SSL_CTX* Keys::server_context() const { return impl_->server.get(); }
SSL_CTX* Keys::client_context() const { return impl_->client.get(); }

std::string Keys::key_file_for(access::Role role, const std::string& name) const {
  const std::vector<SharedKey>& keys = impl_->shared;
  if (keys.empty() || keys.front().name.role != access::Role::cluster) return {};
  return role == access::Role::cluster ? key_file_text(keys)
                                       : key_file_text(std::array{derived_key(keys.front(), role, name)});
}

std::optional<access::Principal> Keys::other_end(SSL* ssl) {
  std::string_view name;
  const SSL_CIPHER* cipher = SSL_get_current_cipher(ssl);
  if (SSL_version(ssl) >= TLS1_3_VERSION) {
    void* bytes = nullptr;
    std::size_t size = 0;
    // No session is ever resumed, so one that was not made in this handshake is a shared key's.
    if (SSL_session_reused(ssl) == 1 && SSL_is_server(ssl) == 1 &&
        SSL_SESSION_get0_ticket_appdata(SSL_get_session(ssl), &bytes, &size) == 1)
      name = {static_cast<const char*>(bytes), size};
    if (SSL_session_reused(ssl) == 1 && SSL_is_server(ssl) == 0) {
      // Only who has the cluster key knows the others that are made from it.
      access::Principal node;
      node.role = access::Role::cluster;
      return node;
    }
  } else if (cipher && SSL_CIPHER_get_auth_nid(cipher) == NID_auth_psk) {
    if (const char* text = SSL_get_psk_identity(ssl)) name = text;
  }
  if (!name.empty()) {
    const auto parsed = access::parse_key_name(name);
    if (!parsed) return {};
    access::Principal who;
    who.role = parsed->role;
    who.name = parsed->name;
    who.key = parsed->cluster_key;
    return who;
  }
  X509* certificate = SSL_get0_peer_certificate(ssl);
  return certificate ? holder_of(certificate) : std::nullopt;
}

bool Keys::believes(SSL* ssl) const {
  X509* certificate = SSL_get0_peer_certificate(ssl);
  if (!certificate) {
    const auto who = other_end(ssl);
    return who && (SSL_is_server(ssl) == 0 || std::ranges::any_of(impl_->shared, [&](const SharedKey& key) {
                     return key.name.cluster_key == who->key;
                   }));
  }
  if (!impl_->own) return false;
  const bool serves = SSL_is_server(ssl) == 1;
  const Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
  X509_STORE* store = SSL_CTX_get_cert_store(impl_->server.get());
  if (!check || X509_STORE_CTX_init(check.get(), store, certificate, SSL_get_peer_cert_chain(ssl)) != 1) return false;
  X509_STORE_CTX_set_purpose(check.get(), serves ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER);
  const bool good = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return good;
}

bool Keys::files_changed() const {
  return std::ranges::any_of(impl_->stamps, [](const auto& entry) { return stamp_of(entry.first) != entry.second; });
}

std::vector<std::string> Keys::expiring(std::time_t now, int days) const {
  return expiry_warnings(impl_->loaded, impl_->authority, now, days);
}

const Chain& Keys::certificates() const { return impl_->loaded; }
const std::string& Keys::authority() const { return impl_->authority; }

std::string Keys::own_chain_error() const {
  if (!impl_->own) return {};
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(impl_->server.get(), &chain);
  const Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
  X509_STORE* store = SSL_CTX_get_cert_store(impl_->server.get());
  if (!check || X509_STORE_CTX_init(check.get(), store, impl_->own.get(), chain) != 1) return library_error();
  const int error = X509_verify_cert(check.get()) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check.get());
  ERR_clear_error();
  return error == X509_V_OK || error == X509_V_ERR_CERT_REVOKED ? "" : X509_verify_cert_error_string(error);
}

}  // namespace sd::secure
