#include "runtime/secure/disk_key.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <span>

#include "runtime/secure/key_file.hpp"

namespace sd::secure {

namespace {

constexpr std::string_view first_line = "sheepdog data key 1: for AES-256-XTS, wrapped with AES-256 (RFC 3394)\n";
constexpr std::size_t wrapped_size = DataKey::size + 8;
using Wrapped = std::array<unsigned char, wrapped_size>;

std::string header_path(const std::string& directory) { return directory + "/key"; }

std::expected<Secret, std::string> read_disk_key(const std::string& path) {
  auto text = read_private_file(path);
  if (!text) return std::unexpected(std::move(text.error()));
  Secret secret;
  const bool good = parse_hex(trimmed(*text), {secret.data(), Secret::size});
  OPENSSL_cleanse(text->data(), text->size());
  if (!good)
    return std::unexpected(fmt::format(
        "{} is not a drive key (64 hexadecimal digits): copy the original file again. Only a new node can use a "
        "new key (`dog security disk-key FILE`)",
        path));
  return secret;
}

// Wraps or unwraps. False: the key is not the one that `in` was wrapped with.
bool wrap(const Secret& with, std::span<const unsigned char> in, std::span<unsigned char> out, bool encrypt) {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(EVP_CIPHER_CTX_new(),
                                                                                &EVP_CIPHER_CTX_free);
  if (!context) return false;
  EVP_CIPHER_CTX_set_flags(context.get(), EVP_CIPHER_CTX_FLAG_WRAP_ALLOW);
  std::array<unsigned char, wrapped_size + 8> result{};
  int size = 0;
  const bool good =
      EVP_CipherInit_ex(context.get(), EVP_aes_256_wrap(), nullptr, with.data(), nullptr, encrypt ? 1 : 0) == 1 &&
      EVP_CipherUpdate(context.get(), result.data(), &size, in.data(), static_cast<int>(in.size())) == 1 &&
      size == static_cast<int>(out.size());
  if (good) std::memcpy(out.data(), result.data(), out.size());
  OPENSSL_cleanse(result.data(), result.size());
  return good;
}

std::expected<void, std::string> write_header(const std::string& directory, const DataKey& key,
                                              const std::string& disk_key) {
  const auto text = wrap_data_key(key, disk_key);
  if (!text) return std::unexpected(text.error());
  return write_file(header_path(directory), *text, 0600, true);
}

}  // namespace

std::expected<void, std::string> make_disk_key(const std::string& path) {
  Secret secret;
  if (RAND_priv_bytes(secret.data(), static_cast<int>(Secret::size)) != 1)
    return std::unexpected("the system's random number generator failed");
  std::string text = hex({secret.data(), Secret::size}) + "\n";
  auto written = write_file(path, text, 0600, false);
  OPENSSL_cleanse(text.data(), text.size());
  return written;
}

bool has_data_key(const std::string& directory) {
  return ::access(header_path(directory).c_str(), F_OK) == 0 || errno != ENOENT;
}

std::expected<std::shared_ptr<const DataKey>, std::string> draw_data_key() {
  auto key = std::make_shared<DataKey>();
  if (RAND_priv_bytes(key->bytes.data(), static_cast<int>(DataKey::size)) != 1)
    return std::unexpected("the system's random number generator failed");
  return key;
}

std::expected<std::shared_ptr<const DataKey>, std::string> make_data_key(const std::string& directory,
                                                                         const std::string& disk_key) {
  auto key = draw_data_key();
  if (!key) return key;
  if (auto written = write_header(directory, **key, disk_key); !written) return std::unexpected(written.error());
  return key;
}

std::expected<std::shared_ptr<const DataKey>, std::string> read_data_key(const std::string& directory,
                                                                         const std::string& disk_key) {
  const std::string path = header_path(directory);
  const auto text = read_private_file(path);
  if (!text) return std::unexpected(text.error());
  return unwrap_data_key(*text, disk_key, directory, path);
}

std::expected<std::string, std::string> wrap_data_key(const DataKey& key, const std::string& disk_key) {
  const auto secret = read_disk_key(disk_key);
  if (!secret) return std::unexpected(secret.error());
  Wrapped wrapped;
  if (!wrap(*secret, key.bytes, wrapped, true)) return std::unexpected("the data key cannot be wrapped with AES-256");
  return std::string(first_line) + hex(wrapped) + "\n";
}

std::expected<std::shared_ptr<const DataKey>, std::string> unwrap_data_key(std::string_view text,
                                                                           const std::string& disk_key,
                                                                           const std::string& drive,
                                                                           const std::string& source) {
  const auto secret = read_disk_key(disk_key);
  if (!secret) return std::unexpected(secret.error());
  Wrapped wrapped;
  if (!text.starts_with(first_line) || !parse_hex(trimmed(text.substr(first_line.size())), wrapped))
    return std::unexpected(fmt::format(
        "{} is damaged or was written by a newer release, so {} cannot be decrypted. Restore the file from a backup. "
        "Without one, keep the directory until `dog cluster check` reports no missing data, and start the node with a "
        "new, empty one",
        source, drive));
  auto key = std::make_shared<DataKey>();
  if (!wrap(*secret, wrapped, key->bytes, false))
    return std::unexpected(fmt::format(
        "the key in {} does not open {}: pass the drive key that the directory was created with or last changed to",
        disk_key, drive));
  return key;
}

std::expected<void, std::string> change_disk_key(const std::string& directory, const std::string& old_key,
                                                 const std::string& new_key) {
  const auto key = read_data_key(directory, old_key);
  if (!key) return std::unexpected(key.error());
  if (auto written = write_header(directory, **key, new_key); !written) return written;
  const int fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const bool durable = fd >= 0 && ::fsync(fd) == 0;
  const int error = errno;
  if (fd >= 0) ::close(fd);
  if (durable) return {};
  return std::unexpected(
      fmt::format("the key was changed, but {} cannot be synced ({}): keep both keys until a later "
                  "change succeeds",
                  directory, std::strerror(error)));
}

}  // namespace sd::secure
