// Shared keys in a file, as psktool writes and QEMU, libnbd and nbdkit read it: a key a line, `NAME:HEX`. Names are
// those of core/access/names.hpp.
//
// A file with a cluster key makes its reader part of the cluster. The first key is the one that is spoken with; the
// others are believed too, so that a key can be changed while everything runs. From a cluster key others are made, for
// clients, monitors and admins: each node can make them too, so they need not be told.
#pragma once
#include <array>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/access/names.hpp"

namespace sd::secure {

// What the library that keeps it in memory needs: 32 bytes, wiped at the end.
class Secret {
 public:
  static constexpr std::size_t size = 32;
  Secret() = default;
  Secret(const Secret&) = default;
  Secret& operator=(const Secret&) = default;
  ~Secret();
  unsigned char* data() { return bytes_.data(); }
  const unsigned char* data() const { return bytes_.data(); }

 private:
  std::array<unsigned char, size> bytes_{};
};

struct SharedKey {
  access::KeyName name;
  Secret secret;
};

// Every error is a sentence for the user.
std::expected<std::vector<SharedKey>, std::string> read_key_file(const std::string& path);
std::string key_file_text(std::span<const SharedKey> keys);
// Only the owner may read it. `replace`: there may be a file already, which stays whole if this fails.
std::expected<void, std::string> write_key_file(const std::string& path, std::span<const SharedKey> keys, bool replace);

// `generation` counts the keys of a cluster, from 1.
std::expected<SharedKey, std::string> make_cluster_key(unsigned generation);
// The key of that role and name: HMAC-SHA-256 of its name, under the cluster key.
SharedKey derived_key(const SharedKey& cluster, access::Role role, const std::string& name);

// The next of three steps from one cluster key to another; every node and operator needs the file of a step before the
// next one is taken. `told`: what this step did.
//   1  the new key is believed, and the old one spoken with
//   2  the new key is spoken with, and the old one believed
//   3  the old key is gone
std::expected<std::vector<SharedKey>, std::string> rotated(const std::vector<SharedKey>& keys, std::string& told);

// Hexadecimal digits, two for each byte. Parsing fails if there are more or fewer, or others.
std::string hex(std::span<const unsigned char> bytes);
bool parse_hex(std::string_view text, std::span<unsigned char> bytes);

// Without the white space and byte order marks that editors leave at either end.
std::string_view trimmed(std::string_view text);

// A file of at most 64 KiB, which not everybody may read.
std::expected<std::string, std::string> read_private_file(const std::string& path);

// A whole file at once, or an error; `mode` from its first moment on.
std::expected<void, std::string> write_file(const std::string& path, std::string_view text, unsigned mode,
                                            bool replace);

}  // namespace sd::secure
