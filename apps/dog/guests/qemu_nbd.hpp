// How qemu-img reaches a VDI: over NBD at some node, with dog's own key or certificate if dog has one.
#pragma once
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "apps/dog/client.hpp"
#include "runtime/backup/file_io.hpp"

namespace sd::dog {

// Must outlive the qemu-img that uses it. Throws CommandError.
class NbdAccess {
 public:
  NbdAccess(const Options& options, Client& client, const std::string& vdi);

  const std::vector<std::string>& arguments() const { return chosen_.arguments; }
  const std::string& image_options() const { return chosen_.image_options; }  // for --image-opts

 private:
  struct Route {
    std::vector<std::string> arguments;
    std::string image_options;
  };
  std::string key_credentials(const std::string& key_file);
  std::string certificate_credentials(const std::filesystem::path& certificates);
  void link(const std::filesystem::path& target, const char* name);

  // QEMU wants credentials under fixed names in one directory. This one holds only links, and the key is in memory: a
  // killed dog leaves no secret behind.
  backup::TemporaryDirectory links_;
  std::optional<backup::FileDescriptor> key_;
  Route chosen_;
};

}  // namespace sd::dog
