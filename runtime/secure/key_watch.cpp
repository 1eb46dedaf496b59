#include "runtime/secure/key_watch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <set>
#include <utility>

#include "runtime/secure/expiry.hpp"

namespace sd::secure {

namespace {

// ACME clients renew 30 days before expiry. A renewal on schedule must not raise an alert.
constexpr int http_warning_days = 28;
constexpr std::time_t log_interval_s = 3600;
constexpr std::size_t max_logged = 4096;
// Shorter connections, such as those of dog, are only logged. Otherwise the finding would come and go.
constexpr std::time_t min_connected_s = 2;

// Why a process that runs with `current` must not switch to `next`. Empty if it may.
std::string objection(const Keys& current, const Keys& next) {
  if (current.certificates().empty() || next.certificates().empty()) return {};
  const std::string& file = next.certificates().front().file;
  const auto advice = [&] { return renewal_advice(current.certificates().front(), next.authority()); };
  if (next.self().node != current.self().node)
    return fmt::format("{} is the certificate of {} (id {}), not of id {}; restore the previous files or {}", file,
                       access::to_string(next.self()), id_text(next.self().node), id_text(current.self().node),
                       advice());
  if (const std::string error = next.own_chain_error(); !error.empty() && current.own_chain_error().empty())
    return fmt::format("{} does not verify against ca-cert.pem and ca-crl.pem in its directory ({}); {}", file, error,
                       advice());
  return {};
}

}  // namespace

KeyWatch::KeyWatch(std::string owner, KeyPaths paths, std::shared_ptr<const Keys> keys, Warn warn)
    : owner_(std::move(owner)), paths_(std::move(paths)), keys_(std::move(keys)), warn_(std::move(warn)) {}

bool KeyWatch::reload() {
  rejection_.clear();
  if (paths_.empty() || (keys_ && !keys_->files_changed())) return false;
  auto loaded = Keys::load(paths_);
  if (!loaded)
    rejection_ = loaded.error();
  else if (keys_)
    rejection_ = objection(*keys_, **loaded);
  if (!rejection_.empty()) return false;
  keys_ = std::move(*loaded);
  logged_.clear();
  return true;
}

std::vector<std::string> KeyWatch::client_warnings(const Chain& chain, std::time_t now) const {
  return expiry_warnings(chain, keys_ ? keys_->authority() : std::string(), now, expiry_warning_days);
}

void KeyWatch::on_handshake(std::time_t now, const std::shared_ptr<const Chain>& chain) {
  if (!chain || chain->empty()) return;
  const auto& holder = chain->front().holder;
  if (holder && holder->role == access::Role::node) return;  // a node reports its own certificate
  clients_.push_back({chain, now});
  for (const std::string& warning : client_warnings(*chain, now)) log_once(now, warning);
}

void KeyWatch::log_once(std::time_t now, const std::string& warning) {
  if (logged_.size() < max_logged && logged_.try_emplace(warning, now).second) warn_(owner_ + ": " + warning);
}

std::optional<std::string> KeyWatch::check(std::time_t now, const Keys* http) {
  std::vector<std::string> warnings;
  if (!rejection_.empty())
    warnings.push_back("the keys have changed but cannot be loaded, so the previous ones stay in use: " + rejection_);
  const auto own_file = [](const Keys* of) {
    return of && !of->certificates().empty() ? of->certificates().front().file : std::string();
  };
  if (keys_) std::ranges::move(keys_->expiring(now, expiry_warning_days), std::back_inserter(warnings));
  if (http && own_file(http) != own_file(keys_.get()))
    std::ranges::move(http->expiring(now, http_warning_days), std::back_inserter(warnings));

  std::erase_if(clients_, [](const Client& client) { return client.chain.expired(); });
  std::set<std::string> of_clients;
  for (const Client& client : clients_)
    if (const auto chain = client.chain.lock(); chain && std::abs(now - client.connected) >= min_connected_s)
      std::ranges::move(client_warnings(*chain, now), std::inserter(of_clients, of_clients.end()));
  warnings.insert(warnings.end(), of_clients.begin(), of_clients.end());

  std::erase_if(logged_, [&](const auto& entry) { return std::abs(now - entry.second) >= log_interval_s; });
  for (const std::string& warning : warnings) log_once(now, warning);
  if (warnings.empty()) return std::nullopt;
  return keys_finding(owner_, warnings);
}

}  // namespace sd::secure
