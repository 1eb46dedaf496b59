#include "runtime/backup/snapshot_digests.hpp"

#include <fmt/format.h>

#include <iterator>
#include <sstream>
#include <vector>

#include "core/base/limits.hpp"

namespace sd::backup {

namespace {

constexpr const char* digests_key = "backup-digests";

std::string vdi_of(const client::VdiEntry& snapshot) { return snapshot.name.substr(0, snapshot.name.find('@')); }

std::vector<std::string> digest_words(VdiClient& client, const client::VdiEntry& snapshot) {
  std::istringstream text(attributes_of(client, vdi_of(snapshot))[digests_key]);
  return {std::istream_iterator<std::string>(text), std::istream_iterator<std::string>()};
}

}  // namespace

std::string snapshot_id(VdiClient& client, const client::VdiEntry& snapshot) {
  return fmt::format("{}-{}", cluster_id(client), snapshot.taken);
}

std::optional<ContentDigest> remembered_digest(VdiClient& client, const client::VdiEntry& snapshot) try {
  const std::string prefix = snapshot_id(client, snapshot) + "=";
  for (const std::string& word : digest_words(client, snapshot))
    if (word.starts_with(prefix)) return ContentDigest::from_hex(word.substr(prefix.size()));
  return std::nullopt;
} catch (const CommandError&) {  // the snapshot has outlived its VDI
  return std::nullopt;
}

void remember_digest(VdiClient& client, const client::VdiEntry& snapshot, const ContentDigest& digest) try {
  const std::string prefix = snapshot_id(client, snapshot) + "=";
  std::string text = prefix + digest.hex();
  for (const std::string& word : digest_words(client, snapshot))
    if (!word.starts_with(prefix) && text.size() + 1 + word.size() <= limits::max_attribute_value) text += " " + word;
  client.call(client::VdiSetAttribute{vdi_of(snapshot), digests_key, text, false, false});
} catch (const CommandError&) {  // likewise, or the table of attributes is full
}

}  // namespace sd::backup
