#include "apps/dog/setup/token.hpp"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "core/base/crc32c.hpp"
#include "core/wire/record.hpp"
#include "runtime/node/file_cache.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::dog {

namespace token_format {

constexpr std::string_view prefix = "SD1-";
constexpr std::size_t max_text = 4096, checksum_digits = 8;

// After the prefix come the record's CRC-32C in hexadecimal, and the record in base64url without padding.
struct Record {
  std::uint64_t cluster = 0;
  std::string key_name = {};
  wire::Bytes secret = {};
  std::vector<std::string> seeds = {};

  static void fields(auto& r, auto&& f) { f(r.cluster, r.key_name, r.secret, r.seeds); }
};

std::string checksum(const std::string& bytes) { return fmt::format("{:08x}", crc32c(bytes.data(), bytes.size())); }

std::string to_base64url(const std::string& bytes) {
  std::vector<unsigned char> in(bytes.begin(), bytes.end()), out(bytes.size() / 3 * 4 + 5);
  std::string text(out.begin(), out.begin() + EVP_EncodeBlock(out.data(), in.data(), static_cast<int>(in.size())));
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  std::erase(text, '=');
  return text;
}

// Empty if it is invalid.
std::string from_base64url(std::string text) {
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  const std::size_t size = text.size() * 3 / 4;
  text.resize((text.size() + 3) / 4 * 4, '=');
  std::vector<unsigned char> in(text.begin(), text.end()), out(text.size());
  if (EVP_DecodeBlock(out.data(), in.data(), static_cast<int>(in.size())) < static_cast<int>(size)) return {};
  return {out.begin(), out.begin() + static_cast<std::ptrdiff_t>(size)};
}

// Through a file in memory, so that a refused join leaves nothing behind.
std::shared_ptr<const secure::Keys> keys_with(const secure::SharedKey& key) {
  const std::string text = secure::key_file_text(std::array{key});
  runtime::OpenFile file;
  file.fd = ::memfd_create("token", MFD_CLOEXEC);
  if (file.fd < 0 || ::fchmod(file.fd, 0600) != 0 || ::write(file.fd, text.data(), text.size()) != std::ssize(text))
    throw CommandError(exit_code::system, "cannot keep the token in memory");
  return must(secure::Keys::load({fmt::format("/proc/self/fd/{}", file.fd), {}}));
}

client::ResponseResult call(const Options& options, const Token& token, const client::SdRequest& request) {
  runtime::ClusterClientOptions settings{
      .reply_timeout_ms = options.timeout_s * 1000, .keys = keys_with(token.key), .check_release = false};
  for (const std::string& seed : token.seeds) settings.nodes.push_back(must(runtime::split_address(seed, {})));
  const runtime::RetryPolicy retry{.timeout_ms = settings.reply_timeout_ms};
  auto reply = runtime::ClusterClient(std::move(settings)).call(request, {}, retry);
  if (!reply && reply.error().code) throw_rejection(*reply.error().code, reply.error().message);
  if (!reply)
    throw CommandError(exit_code::system,
                       "no node of the token's cluster accepts a connection: " + reply.error().message);
  return std::move(*reply);
}

}  // namespace token_format

std::string token_text(const Token& token) {
  using namespace token_format;
  Record record{token.cluster, access::to_string(token.key.name), {}, token.seeds};
  record.secret.value.assign(token.key.secret.data(), token.key.secret.data() + secure::Secret::size);
  const std::string bytes = wire::to_bytes(record);
  return std::string(prefix) + checksum(bytes) + to_base64url(bytes);
}

Token parse_token(std::string_view text) {
  using namespace token_format;
  std::string word(secure::trimmed(text.substr(0, max_text)));
  std::erase_if(word, [](char c) { return std::isspace(static_cast<unsigned char>(c)) != 0; });
  const std::size_t body = prefix.size() + checksum_digits;
  const std::string bytes = word.starts_with(prefix) && word.size() > body ? from_base64url(word.substr(body)) : "";
  Record record;
  const bool is_whole = !bytes.empty() && word.substr(prefix.size(), checksum_digits) == checksum(bytes) &&
                        wire::read(bytes, record) == wire::Problem::none;
  const auto name = access::parse_key_name(record.key_name);
  if (!is_whole || !name || name->role != access::Role::token || record.secret.value.size() != secure::Secret::size ||
      record.seeds.empty())
    throw CommandError(exit_code::usage, "that is not a whole token; copy it again from `dog cluster token`");
  Token token{record.cluster, {*name, {}}, std::move(record.seeds)};
  std::ranges::copy(record.secret.value, token.key.secret.data());
  return token;
}

client::Admission redeem(const Options& options, const Token& token, bool dry_run) {
  auto admission =
      runtime::decode_report<client::Admission>(token_format::call(options, token, client::RedeemInvitation{dry_run}));
  if (!admission) throw CommandError(exit_code::system, "the cluster's reply to the token is invalid");
  if (admission->cluster != token.cluster)
    throw CommandError(exit_code::failed, "the token belongs to another cluster than the one at its addresses");
  if (!dry_run && admission->key_file.empty())
    throw CommandError(exit_code::failed, "the contacted node has no cluster key to pass on");
  return std::move(*admission);
}

void ask_to_connect(const Options& options, const Token& token, const Endpoint& address) {
  token_format::call(options, token, client::ConnectBack{address.address, address.port});
}

std::string_view role_name(client::JoinRole role) {
  constexpr std::array names{"node", "witness", "monitor", "client"};
  return names.at(std::to_underlying(role));
}

}  // namespace sd::dog
