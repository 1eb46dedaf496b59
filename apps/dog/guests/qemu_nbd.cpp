#include "apps/dog/guests/qemu_nbd.hpp"

#include <fmt/format.h>
#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <thread>

#include "apps/child_process/child_process.hpp"
#include "runtime/os/clock.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::dog {

namespace {

// A comma ends a value, unless it is doubled.
std::string qemu_option_value(std::string_view text) {
  std::string escaped;
  for (const char c : text) escaped.append(c == ',' ? 2 : 1, c);
  return escaped;
}

// Where this machine reaches the NBD server of `node`, which `reported` its own address for it or none. Nothing if
// that is the loopback address of another machine.
std::optional<std::string> nbd_host(const std::string& node, const std::string& reported) {
  if (reported.empty()) return runtime::split_address(node, {}).value().host;
  const auto nbd = runtime::parse_address(reported, 1), at = runtime::parse_address(node, {});
  if (!nbd || !at) return std::nullopt;
  const auto is_node = [&](const runtime::OwnAddress& own) { return own.endpoint.address == at->address; };
  const bool local = runtime::is_loopback(*at) || std::ranges::any_of(runtime::own_addresses(), is_node);
  return local || !runtime::is_loopback(*nbd) ? std::optional(address_text(*nbd)) : std::nullopt;
}

// Nothing if the nodes that could serve have no lease yet, as just after a start or a format, and `may_wait`.
std::optional<std::string> find_nbd_server(const Options& options, Client& client, const std::string& vdi,
                                           bool may_wait) {
  const auto cluster = cluster_report(client);
  const auto hosts = ask_all_nodes<client::NbdHostReport>(options, cluster, client::NbdHost{});
  const auto details = ask_all_nodes<client::NodeReport>(options, cluster, client::NodeDetail{});
  bool starting = false;
  for (std::size_t i = 0; i < details.size(); ++i) {
    const auto& answer = details[i];
    if (!answer.report || answer.report->nbd_port == 0) continue;
    const auto host = nbd_host(answer.node.address, hosts[i].report.value_or(client::NbdHostReport{}).host);
    starting = starting || host;
    if (!host || !answer.report->serving) continue;
    return fmt::format("driver=raw,file.driver=nbd,file.host={},file.port={},file.reconnect-delay=60,file.export={}",
                       *host, answer.report->nbd_port, qemu_option_value(vdi));
  }
  if (starting && may_wait) return std::nullopt;
  throw CommandError(exit_code::failed,
                     "no node serves NBD to this machine, which qemu-img needs; start one with --nbd (and an "
                     "--nbd-bind that is reachable from here), or use --format raw");
}

std::string plain_nbd_options(const Options& options, Client& client, const std::string& vdi) {
  const Time deadline = runtime::steady_now() + seconds(10);
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100)))
    if (auto found = find_nbd_server(options, client, vdi, runtime::steady_now() < deadline)) return *found;
}

CommandError cannot_pass_credentials() {
  return CommandError(exit_code::system,
                      fmt::format("cannot pass the TLS credentials to qemu-img: {}", std::strerror(errno)));
}

}  // namespace

NbdAccess::NbdAccess(const Options& options, Client& client, const std::string& vdi) {
  const Route plain{{}, plain_nbd_options(options, client, vdi)};
  std::vector<Route> routes;
  const auto add_tls = [&](const std::string& credentials) {
    const std::string object =
        fmt::format("{},id=tls,endpoint=client,dir={}", credentials, qemu_option_value(links_.path.string()));
    routes.push_back({{"--object", object}, plain.image_options + ",file.tls-creds=tls"});
  };
  if (!options.cluster_key.empty()) add_tls(key_credentials(options.cluster_key));
  if (!options.certificates.empty()) add_tls(certificate_credentials(options.certificates));
  if (routes.empty() || !client.report<client::SecurityReport>(client::SecurityStatus{}).secure)
    routes.push_back(plain);

  // The node may know only one kind of credentials, or serve NBD without TLS. If nothing works, the first route is
  // taken, so that qemu-img says why.
  chosen_ = routes.front();
  if (routes.size() == 1) return;
  for (const Route& route : routes) {
    std::vector<std::string> probe{"qemu-img", "info", "--image-opts", route.image_options};
    probe.insert(probe.end(), route.arguments.begin(), route.arguments.end());
    if (run_child(probe, {[](std::string_view) {}, true}) != 0) continue;
    if (route.arguments.empty()) fmt::print(stderr, "warning: TLS does not work for NBD; the data are not encrypted\n");
    chosen_ = route;
    return;
  }
}

void NbdAccess::link(const std::filesystem::path& target, const char* name) {
  if (links_.path.empty()) {
    std::string path = std::filesystem::temp_directory_path() / "dog-tls-XXXXXX";
    if (!::mkdtemp(path.data())) throw cannot_pass_credentials();
    links_.path = path;
  }
  std::filesystem::create_symlink(std::filesystem::absolute(target), links_.path / name);
}

std::string NbdAccess::key_credentials(const std::string& key_file) {
  const auto keys = secure::read_key_file(key_file);
  if (!keys) throw CommandError(exit_code::system, keys.error());
  const secure::SharedKey& key = keys->front();
  const std::string user = access::to_string(key.name);
  if (key_.emplace(::memfd_create("keys.psk", 0)).fd < 0) throw cannot_pass_credentials();  // qemu-img inherits it
  write_fully(key_->fd, user + ":" + secure::hex({key.secret.data(), secure::Secret::size}) + "\n");
  link(fmt::format("/proc/self/fd/{}", key_->fd), "keys.psk");
  return "tls-creds-psk,username=" + qemu_option_value(user);
}

std::string NbdAccess::certificate_credentials(const std::filesystem::path& certificates) {
  const std::string role = std::filesystem::exists(certificates / "server-cert.pem") ? "server" : "client";
  link(certificates / (role + "-cert.pem"), "client-cert.pem");
  link(certificates / (role + "-key.pem"), "client-key.pem");
  link(certificates / "ca-cert.pem", "ca-cert.pem");
  link(certificates / "ca-crl.pem", "ca-crl.pem");  // optional, for QEMU too
  return "tls-creds-x509";
}

}  // namespace sd::dog
