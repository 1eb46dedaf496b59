#include "apps/dog/node/absent.hpp"

#include <algorithm>
#include <array>

namespace sd::dog {

namespace {

struct Absent {
  std::string_view command, word, why;
};

constexpr std::string_view by_name = "name a snapshot as NAME@TAG wherever a VDI name is accepted";
constexpr std::string_view one_store = "use `dog cluster format --store plain|tree`, or `sheep --store` for one node";
constexpr std::array absent = {
    Absent{"dog vdi create", "-P", "VDIs are always thin-provisioned"},
    Absent{"dog vdi create", "--prealloc", "VDIs are always thin-provisioned"},
    Absent{"dog vdi create", "-y", "every VDI can be up to 16P"},
    Absent{"dog vdi create", "-z", "the object size is fixed at 4 MiB"},
    Absent{"dog vdi rename", "--pool", "to change the pool, use: dog vdi move NAME --pool POOL"},
    Absent{"dog vdi", "cache", "nodes have no write-back object cache to flush or delete"},
    Absent{"dog vdi", "undelete", "see: dog trash list, and dog trash restore"},
    Absent{"dog vdi", "-s", by_name},
    Absent{"dog node", "add", "run `dog cluster token` here, and `dog cluster join` on the new machine"},
    Absent{"dog node", "remove", "run `dog node drain NODE --wait`, then stop the node"},
    Absent{"dog node", "format", "a node is formatted when it joins a formatted cluster"},
    Absent{"dog cluster format", "-b", one_store},
    Absent{"dog cluster format", "-t", "a write always waits for every copy"},
    Absent{"dog cluster format", "-l", "locking is always available: dog vdi lock"},
    Absent{"dog cluster recover", "status", "see: dog node recovery"},
    Absent{"dog cluster recover", "set", "see: dog node recovery set-throttle"},
    Absent{"dog", "-r", "for scripts, use -o plain"},
    Absent{"dog", "--raw", "for scripts, use -o plain"},
    Absent{"dog", "-T", "-v shows how long each request takes"},
    Absent{"dog", "trace", "use: dog node log level set debug"},
    Absent{"dog", "benchmark", "use fio over NBD"},
};

}  // namespace

std::string_view why_absent(std::string_view command, std::span<const std::string> rest) {
  const auto found = std::ranges::find_if(absent, [&](const Absent& each) {
    const bool inside =
        command.starts_with(each.command) &&
        (command.size() == each.command.size() || (each.word.starts_with('-') && command[each.command.size()] == ' '));
    return inside && std::ranges::find(rest, each.word) != rest.end();
  });
  return found == absent.end() ? std::string_view() : found->why;
}

}  // namespace sd::dog
