#include "runtime/secure/key_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <utility>

#include "core/base/shell_command.hpp"

namespace sd::secure {

namespace {

constexpr std::size_t max_file = 64u << 10;

int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

// "3-9f3b21c4" -> 3; 0: not of that form.
unsigned generation_of(const SharedKey& key) {
  unsigned generation = 0;
  const std::string& text = key.name.cluster_key;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), generation);
  return parsed.ec == std::errc() && parsed.ptr != text.data() + text.size() && *parsed.ptr == '-' ? generation : 0;
}

std::string cause() { return std::strerror(errno); }

}  // namespace

Secret::~Secret() { OPENSSL_cleanse(bytes_.data(), bytes_.size()); }

std::string hex(std::span<const unsigned char> bytes) {
  std::string text;
  for (const unsigned char byte : bytes) text += fmt::format("{:02x}", byte);
  return text;
}

bool parse_hex(std::string_view text, std::span<unsigned char> bytes) {
  if (text.size() != 2 * bytes.size()) return false;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const int high = hex_digit(text[2 * i]), low = hex_digit(text[2 * i + 1]);
    if (high < 0 || low < 0) return false;
    bytes[i] = static_cast<unsigned char>(high << 4 | low);
  }
  return true;
}

std::string_view trimmed(std::string_view text) {
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view blank : {" ", "\t", "\r", "\n", "\xc2\xa0", "\xef\xbb\xbf"}) {
      if (text.starts_with(blank)) text.remove_prefix(blank.size());
      if (text.ends_with(blank)) text.remove_suffix(blank.size());
    }
  }
  return text;
}

std::expected<std::string, std::string> read_private_file(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return std::unexpected(fmt::format("cannot read the key file {}: {}", path, cause()));
  struct stat about{};
  std::string text(max_file + 1, '\0');
  const bool known = ::fstat(fd, &about) == 0;
  std::size_t size = 0;
  ssize_t n = 0;
  do {  // a pipe delivers in pieces
    n = ::read(fd, text.data() + size, text.size() - size);
    if (n > 0) size += static_cast<std::size_t>(n);
  } while (n > 0 || (n < 0 && errno == EINTR));
  ::close(fd);
  if (!known || n < 0) return std::unexpected(fmt::format("cannot read the key file {}: {}", path, cause()));
  if ((about.st_mode & S_IRWXO) != 0)
    return std::unexpected(
        fmt::format("key file {0} is accessible to all users: run `{1}`", path, shell_command("chmod 600", {path})));
  if (size > max_file) {
    OPENSSL_cleanse(text.data(), text.size());
    return std::unexpected(fmt::format("the key file {} is larger than {} KiB", path, max_file >> 10));
  }
  text.resize(size);
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    OPENSSL_cleanse(text.data(), text.size());
    return std::unexpected(fmt::format("the key file {} is in UTF-16: save it as UTF-8", path));
  }
  return text;
}

std::expected<std::vector<SharedKey>, std::string> read_key_file(const std::string& path) {
  auto read = read_private_file(path);
  if (!read) return std::unexpected(std::move(read.error()));
  std::string& text = *read;
  std::vector<SharedKey> keys;
  unsigned number = 0;
  for (std::string_view rest = text; !rest.empty();) {
    const std::size_t end = std::min(rest.find_first_of("\r\n"), rest.size());
    const std::string_view line = trimmed(rest.substr(0, end));
    rest.remove_prefix(std::min(end + (rest.substr(end).starts_with("\r\n") ? 2 : 1), rest.size()));
    ++number;
    if (line.empty() || line.front() == '#') continue;
    const std::size_t colon = line.find(':');
    const auto name = access::parse_key_name(trimmed(line.substr(0, colon)));
    SharedKey key;
    if (!name || colon == std::string_view::npos ||
        !parse_hex(trimmed(line.substr(colon + 1)), {key.secret.data(), Secret::size})) {
      OPENSSL_cleanse(text.data(), text.size());
      return std::unexpected(fmt::format(
          "line {} of {} is not a key (NAME, a colon and 64 hexadecimal digits): copy the original file again", number,
          path));
    }
    key.name = *name;
    keys.push_back(std::move(key));
  }
  OPENSSL_cleanse(text.data(), text.size());
  if (keys.empty()) return std::unexpected(fmt::format("there is no key in {}", path));
  return keys;
}

std::expected<void, std::string> write_file(const std::string& path, std::string_view text, unsigned mode,
                                            bool replace) {
  const std::string at = replace ? path + ".new" : path;
  if (replace) ::unlink(at.c_str());
  const int fd = ::open(at.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, static_cast<mode_t>(mode));
  if (fd < 0) return std::unexpected(fmt::format("cannot create {}: {}", at, cause()));
  // A service must still be able to read a file that root has replaced. Other users cannot give files away.
  if (struct stat old{}; replace && ::stat(path.c_str(), &old) == 0 && ::fchown(fd, old.st_uid, old.st_gid) == 0)
    ::fchmod(fd, static_cast<mode_t>(mode) | (old.st_mode & S_IRGRP));
  std::string_view rest = text;
  bool good = true;
  while (good && !rest.empty()) {
    const ssize_t n = ::write(fd, rest.data(), rest.size());
    good = n > 0 || (n < 0 && errno == EINTR);
    if (n > 0) rest.remove_prefix(static_cast<std::size_t>(n));
  }
  good = good && ::fsync(fd) == 0;
  const int error = errno;
  ::close(fd);
  if (good && (!replace || ::rename(at.c_str(), path.c_str()) == 0)) return {};
  const std::string why = std::strerror(good ? errno : error);
  ::unlink(at.c_str());
  return std::unexpected(fmt::format("cannot write {}: {}", path, why));
}

std::string key_file_text(std::span<const SharedKey> keys) {
  std::string text;
  for (const SharedKey& key : keys)
    text += access::to_string(key.name) + ":" + hex({key.secret.data(), Secret::size}) + "\n";
  return text;
}

std::expected<void, std::string> write_key_file(const std::string& path, std::span<const SharedKey> keys,
                                                bool replace) {
  std::string text = key_file_text(keys);
  auto written = write_file(path, text, 0600, replace);
  OPENSSL_cleanse(text.data(), text.size());
  return written;
}

std::expected<SharedKey, std::string> make_cluster_key(unsigned generation) {
  SharedKey key;
  unsigned char id[4];
  if (RAND_priv_bytes(key.secret.data(), static_cast<int>(Secret::size)) != 1 || RAND_bytes(id, sizeof id) != 1)
    return std::unexpected("the system's random number generator failed");
  key.name.role = access::Role::cluster;
  key.name.cluster_key = fmt::format("{}-{}", generation, hex(id));
  return key;
}

SharedKey derived_key(const SharedKey& cluster, access::Role role, const std::string& name) {
  SharedKey key;
  key.name = {role, name, cluster.name.cluster_key};
  const std::string text = "sheepdog key " + access::to_string(key.name);
  unsigned int size = 0;
  HMAC(EVP_sha256(), cluster.secret.data(), static_cast<int>(Secret::size),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(), key.secret.data(), &size);
  return key;
}

std::expected<std::vector<SharedKey>, std::string> rotated(const std::vector<SharedKey>& keys, std::string& told) {
  for (const SharedKey& key : keys)
    if (key.name.role != access::Role::cluster || generation_of(key) == 0)
      return std::unexpected(
          "only a cluster key can be rotated; replace a derived key with `dog --cluster-key FILE security issue`");
  if (keys.size() == 1) {
    auto fresh = make_cluster_key(generation_of(keys[0]) + 1);
    if (!fresh) return std::unexpected(fresh.error());
    told =
        "Step 1 of 3: added a new key. Both keys are accepted; connections still use the old one.\n"
        "Copy the file to every node and administrator, then run this command again.";
    return std::vector<SharedKey>{keys[0], *fresh};
  }
  if (keys.size() != 2)
    return std::unexpected("the file holds more than two keys: remove all but the first, which is the one in use");
  if (generation_of(keys[0]) < generation_of(keys[1])) {
    told =
        "Step 2 of 3: connections now use the new key. Copy the file to every node and administrator.\n"
        "Issue all derived keys again, restart or migrate the guests with them, then run this command again.";
    return std::vector<SharedKey>{keys[1], keys[0]};
  }
  told =
      "Step 3 of 3: removed the old key. Copy the file to every node and administrator.\n"
      "Keys derived from the old key then stop working.";
  return std::vector<SharedKey>{keys[0]};
}

}  // namespace sd::secure
