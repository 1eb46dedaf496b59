#include "runtime/secure/expiry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>

#include "core/base/shell_command.hpp"

namespace sd::secure {

namespace {

constexpr std::string_view authority_prefix = "# Sheepdog CA directory: ";

bool needs_no_quoting(std::string_view word) { return shell_word(word) == word; }

// Authority::add_root chooses this name.
bool issued_by_dog(const Certificate& entry) {
  return entry.issuer.starts_with("CN=cluster root ") && entry.issuer.ends_with(",O=sheepdog");
}

std::string authority_argument(const std::string& authority) { return authority.empty() ? "." : authority; }

std::string run_on_authority(const std::string& command, const std::string& authority) {
  return fmt::format("run `{}` {}", command, authority.empty() ? "in the CA directory" : "on the CA host");
}

// The command repeats the id and the addresses, because a CA written by release 0.1.0 may lack or mistake them.
std::string issue_command(const access::Principal& holder, const std::vector<std::string>& addresses,
                          const std::string& authority) {
  std::string command = fmt::format("dog security issue {} {} --ca {}", access::to_string(holder.role), holder.name,
                                    shell_word(authority_argument(authority)));
  if (holder.role != access::Role::node) return command;
  command += " --id " + id_text(holder.node);
  if (std::ranges::all_of(addresses, needs_no_quoting))
    for (const std::string& address : addresses) command += " --address " + address;
  return command;
}

std::string external_advice(const Certificate& entry) {
  return fmt::format("get a new one from its issuer ({}) and {}", entry.issuer,
                     entry.file.empty() ? "install it on the client" : "replace it in that file");
}

std::string root_advice(const Certificate& root, const Chain& entries, const std::string& authority) {
  const auto newest = std::ranges::find_if(
      entries, [](const Certificate& entry) { return entry.kind == Certificate::Kind::root && issued_by_dog(entry); });
  const auto rotate = [&](const std::vector<std::string>& options) {
    return run_on_authority(shell_command("dog security rotate", {authority_argument(authority)}, options), authority);
  };
  if (newest->subject == root.subject) return rotate({}) + " and follow the steps it prints";
  return fmt::format("a new root exists; when all certificates are renewed, {} and distribute the updated files",
                     rotate({"--finish"}));
}

std::string advice_for(const Certificate& entry, const Chain& entries, const std::string& authority) {
  using Kind = Certificate::Kind;
  if (!issued_by_dog(entry) || entry.kind == Kind::intermediate) return external_advice(entry);
  if (entry.kind == Kind::root) return root_advice(entry, entries, authority);
  // A renewal also writes a new revocation list.
  return renewal_advice(entry.kind == Kind::leaf ? entry : entries.front(), authority);
}

std::string label_of(const Certificate& entry, const Certificate& leaf) {
  constexpr std::array kinds = {"certificate", "intermediate certificate", "root certificate", "revocation list"};
  const char* kind = kinds.at(static_cast<std::size_t>(&entry == &leaf ? Certificate::Kind::leaf : entry.kind));
  const auto name = [](const Certificate& of) { return of.holder ? access::to_string(*of.holder) : of.subject; };
  if (!entry.file.empty()) return fmt::format("{} {} ({})", kind, entry.file, name(entry));
  return fmt::format("the {} presented by {}{}", kind, name(leaf), &entry == &leaf ? "" : " (" + name(entry) + ")");
}

}  // namespace

std::string authority_comment(const std::string& directory) {
  std::error_code error;
  const std::string path = std::filesystem::canonical(directory, error).string();
  return needs_no_quoting(path) ? fmt::format("{}{}\n", authority_prefix, path) : std::string();
}

std::string authority_named_in(const std::string& roots_file) {
  std::array<char, 512> buffer{};
  std::ifstream file(roots_file);
  if (!file.getline(buffer.data(), buffer.size())) return {};
  const std::string line = buffer.data();
  const std::string path = line.starts_with(authority_prefix) ? line.substr(authority_prefix.size()) : std::string();
  return needs_no_quoting(path) ? path : std::string();
}

std::string renewal_advice(const Certificate& leaf, const std::string& authority) {
  if (!leaf.holder || !issued_by_dog(leaf)) return external_advice(leaf);
  const access::Principal& holder = *leaf.holder;
  const std::string target = !leaf.file.empty() ? std::filesystem::path(leaf.file).parent_path().string()
                             : holder.role == access::Role::monitor ? "the monitor"
                             : holder.role == access::Role::mirror  ? "every node of the other cluster"
                                                                    : "the client and restart or migrate it";
  return fmt::format("{}, then copy {}/{}/* to {}",
                     run_on_authority(issue_command(holder, leaf.addresses, authority), authority),
                     authority_argument(authority), holder.name, target);
}

std::vector<std::string> expiry_warnings(const Chain& entries, const std::string& authority, std::time_t now,
                                         int days) {
  std::vector<std::string> warnings;
  for (auto entry = entries.begin(); entry != entries.end(); ++entry) {
    if (entry->expires >= now + std::time_t{days} * 24 * 3600) continue;
    // This also skips a revocation list that expires together with its root.
    const auto same = [&](const Certificate& other) {
      return other.subject == entry->subject && other.issuer == entry->issuer && other.expires == entry->expires;
    };
    if (std::any_of(entries.begin(), entry, same)) continue;
    warnings.push_back(fmt::format("{} {} on {}: {}", label_of(*entry, entries.front()),
                                   entry->expires <= now ? "expired" : "expires", date_text(entry->expires),
                                   advice_for(*entry, entries, authority)));
  }
  return warnings;
}

std::string keys_finding(const std::string& owner, std::span<const std::string> warnings) {
  constexpr std::size_t max_text = 3900;  // the protocol allows 4096 bytes
  std::string text = owner + ": ";
  for (std::size_t i = 0; i < warnings.size(); ++i) {
    if (i > 0 && text.size() + warnings[i].size() > max_text)
      return text + fmt::format("; and {} more (`dog security list` shows all expiry dates)", warnings.size() - i);
    text += (i == 0 ? "" : "; ") + warnings[i].substr(0, max_text - std::min(owner.size(), max_text));
  }
  return text;
}

}  // namespace sd::secure
