#include "runtime/secure/remote_keys.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "core/access/names.hpp"

namespace sd::secure {

std::expected<std::shared_ptr<const Keys>, std::string> load_remote_keys(const std::string& directory,
                                                                         const std::string& remote) {
  if (remote == plain_remote) return nullptr;
  if (!access::valid_name(remote)) return std::unexpected(std::string(access::name_rule));
  const std::string path = directory + "/" + remote, certificate = path + "/client-cert.pem", key = path + "/keys.psk";
  if (::access(certificate.c_str(), F_OK) == 0) return Keys::load({"", path});
  if (::access(key.c_str(), F_OK) == 0) return Keys::load({key, ""});
  return std::unexpected(
      fmt::format("no key in {} ({}); run `dog security issue mirror NAME` for the other cluster, and copy the files "
                  "there on every node",
                  path, std::strerror(errno)));
}

}  // namespace sd::secure
