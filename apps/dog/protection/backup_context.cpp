// Connects runtime/backup to the cluster and the terminal.
#include <fmt/format.h>

#include <memory>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/progress.hpp"

namespace sd::dog {

Context context_of(const Options& options) {
  Context context;
  context.connect = [&options] { return std::make_unique<Client>(options); };
  context.connect_to = [&options](const client::NodeEntry& node) {
    return std::make_unique<Client>(options, runtime::split_address(node.address, {}).value(),
                                    impatient(options).timeout_s);
  };
  context.attachments = [&options] {
    Client client(options);
    std::vector<Attachment> all;
    for (const auto& each : users_of_disks(options, client).users) all.push_back({each.user.disk, user_text(each)});
    return all;
  };
  context.progress = [](const char* activity, std::uint64_t total_bytes) {
    return [bar = std::make_shared<Progress>(activity, total_bytes)](std::uint64_t bytes) { bar->add(bytes); };
  };
  context.warn = [](const std::string& text) { fmt::print(stderr, "dog: {}\n", text); };
  return context;
}

}  // namespace sd::dog
