#include "runtime/secure/certificate.hpp"

#include <arpa/inet.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "core/access/names.hpp"
#include "runtime/secure/owned.hpp"

namespace sd::secure {

namespace {

std::string distinguished_name(const X509_NAME* name) {
  std::array<char, 128> text{};
  const Owned<BIO> bio(BIO_new(BIO_s_mem()));
  if (!bio || X509_NAME_print_ex(bio.get(), name, 0, XN_FLAG_RFC2253) < 0) return {};
  const int size = BIO_read(bio.get(), text.data(), static_cast<int>(text.size()));
  return {text.data(), static_cast<std::size_t>(std::max(size, 0))};
}

std::time_t unix_time(const ASN1_TIME* time) {
  std::tm fields{};
  return ASN1_TIME_to_tm(time, &fields) == 1 ? ::timegm(&fields) : 0;
}

std::vector<std::string> addresses_in(const X509* certificate) {
  const Owned<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> addresses;
  for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type != GEN_DNS && type != GEN_IPADD) continue;
    const unsigned char* bytes = ASN1_STRING_get0_data(static_cast<const ASN1_STRING*>(value));
    const int size = ASN1_STRING_length(static_cast<const ASN1_STRING*>(value));
    std::array<char, INET6_ADDRSTRLEN> text{};
    if (type == GEN_DNS)
      addresses.emplace_back(bytes, bytes + size);
    else if ((size == 4 || size == 16) && ::inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, text.data(), text.size()))
      addresses.emplace_back(text.data());
  }
  return addresses;
}

Certificate summary_of(X509* certificate, const std::string& file) {
  using Kind = Certificate::Kind;
  const bool self_issued = X509_NAME_cmp(X509_get_subject_name(certificate), X509_get_issuer_name(certificate)) == 0;
  return {.kind = X509_check_ca(certificate) == 0 ? Kind::leaf
                  : self_issued                   ? Kind::root
                                                  : Kind::intermediate,
          .file = file,
          .subject = distinguished_name(X509_get_subject_name(certificate)),
          .issuer = distinguished_name(X509_get_issuer_name(certificate)),
          .expires = unix_time(X509_get0_notAfter(certificate)),
          .holder = holder_of(certificate),
          .addresses = addresses_in(certificate)};
}

Certificate summary_of(const X509_CRL* list, const std::string& file) {
  const std::string issuer = distinguished_name(X509_CRL_get_issuer(list));
  return {Certificate::Kind::revocation_list, file, issuer, issuer, unix_time(X509_CRL_get0_nextUpdate(list)), {}, {}};
}

}  // namespace

std::optional<access::Principal> holder_of(X509* certificate) {
  const Owned<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::optional<access::Principal> found;
  for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) continue;
    const ASN1_STRING* uri = name->d.uniformResourceIdentifier;
    auto who = access::parse_certificate_name(
        {reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)), static_cast<std::size_t>(ASN1_STRING_length(uri))});
    if (!who) continue;
    if (found) return {};  // one certificate, one holder
    found = std::move(who);
  }
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int size = 0;
  if (found && X509_digest(certificate, EVP_sha256(), digest.data(), &size) == 1)
    found->key = fmt::format("{:02x}{:02x}{:02x}{:02x}", digest[0], digest[1], digest[2], digest[3]);
  return found;
}

Chain read_certificates(const std::string& file) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(file, error);
  const std::string shown = error ? file : absolute.lexically_normal().string();
  const Owned<BIO> bio(BIO_new_file(file.c_str(), "r"));
  STACK_OF(X509_INFO)* entries = bio ? PEM_X509_INFO_read_bio(bio.get(), nullptr, nullptr, nullptr) : nullptr;
  Chain found;
  for (int i = 0; i < sk_X509_INFO_num(entries); ++i) {
    const X509_INFO* entry = sk_X509_INFO_value(entries, i);
    if (entry->x509) found.push_back(summary_of(entry->x509, shown));
    if (entry->crl && X509_CRL_get0_nextUpdate(entry->crl)) found.push_back(summary_of(entry->crl, shown));
  }
  sk_X509_INFO_pop_free(entries, X509_INFO_free);
  ERR_clear_error();
  return found;
}

Chain peer_certificates(const SSL* ssl) {
  const STACK_OF(X509)* verified = SSL_get0_verified_chain(ssl);
  Chain found;
  for (int i = 0; i < sk_X509_num(verified) - 1; ++i) found.push_back(summary_of(sk_X509_value(verified, i), {}));
  return found;
}

std::string date_text(std::time_t time) { return fmt::format("{:%Y-%m-%d}", fmt::gmtime(time)); }

}  // namespace sd::secure
