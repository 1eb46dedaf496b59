#include "apps/dog/absent.hpp"

#include <algorithm>
#include <array>

namespace sd::dog {

namespace {

struct Absent {
  std::string_view command, word, why;
};

constexpr std::string_view by_name = "a snapshot is named as NAME@TAG, wherever a VDI is";
constexpr std::string_view one_store = "each node chooses for its own disks: sheep --store plain|tree";
constexpr std::array absent = {
    Absent{"dog vdi create", "-P", "space is taken when it is written, and cannot be taken before"},
    Absent{"dog vdi create", "--prealloc", "space is taken when it is written, and cannot be taken before"},
    Absent{"dog vdi create", "-y", "every VDI may be as large as 16P"},
    Absent{"dog vdi create", "-z", "objects have 4 MB each"},
    Absent{"dog vdi", "cache", "nodes keep no cache of objects that could be flushed or deleted"},
    Absent{"dog vdi", "-s", by_name},
    Absent{"dog node", "format", "a node is formatted when it joins a cluster that is"},
    Absent{"dog cluster format", "-b", one_store},
    Absent{"dog cluster format", "--store", one_store},
    Absent{"dog cluster format", "-t", "a write always waits for every copy"},
    Absent{"dog cluster format", "-l", "locks are there without being asked for: dog vdi lock"},
    Absent{"dog cluster recover", "status", "see: dog node recovery"},
    Absent{"dog cluster recover", "set", "see: dog node recovery set-throttle"},
    Absent{"dog", "-r", "for programs there is: -o plain"},
    Absent{"dog", "--raw", "for programs there is: -o plain"},
    Absent{"dog", "-T", "-v shows how long each request takes"},
    Absent{"dog", "trace", "see what nodes do with: dog node log level set debug"},
    Absent{"dog", "benchmark", "fio measures disks, by NBD"},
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
