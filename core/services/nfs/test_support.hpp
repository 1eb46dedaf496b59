// A store in memory, for tests and the fuzz target.
#pragma once
#include <map>
#include <string>
#include <utility>

#include "core/services/nfs/export.hpp"
#include "core/services/nfs/store.hpp"

namespace sd::nfs::test {

class MemoryStore final : public Store {
 public:
  std::optional<Inode> load(std::uint64_t inode) override {
    const auto at = inodes.find(inode);
    return at == inodes.end() ? std::nullopt : std::optional(at->second);
  }
  std::uint64_t add(const Inode& inode) override {
    Inode& kept = inodes[++last_inode] = inode;
    return kept.id = last_inode;
  }
  void save(const Inode& inode) override {
    Inode& kept = inodes.at(inode.id);
    const std::uint64_t size = kept.size;
    kept = inode;
    if (kept.type == Type::regular) kept.size = size;
  }
  void resize(const Inode& file, std::uint64_t size) override { inodes.at(file.id).size = size; }
  void erase(const Inode& inode) override { inodes.erase(inode.id); }

  std::optional<std::uint64_t> find(std::uint64_t directory, std::string_view name) override {
    const auto at = names.find({directory, std::string(name)});
    return at == names.end() ? std::nullopt : std::optional(at->second.inode);
  }
  void enter(std::uint64_t directory, std::string_view name, std::uint64_t inode) override {
    Entry& entry = names[{directory, std::string(name)}];
    entry = {entry.cookie != 0 ? entry.cookie : ++last_cookie, std::string(name), inode};
    order[{directory, entry.cookie}] = std::string(name);
  }
  void leave(std::uint64_t directory, std::string_view name) override {
    const auto at = names.find({directory, std::string(name)});
    order.erase({directory, at->second.cookie});
    names.erase(at);
  }
  std::vector<Entry> list(std::uint64_t directory, std::uint64_t after, std::size_t most) override {
    std::vector<Entry> found;
    for (auto at = order.upper_bound({directory, after});
         at != order.end() && at->first.first == directory && found.size() < most; ++at)
      found.push_back(names.at({directory, at->second}));
    return found;
  }
  Usage usage(std::uint32_t) override { return {1u << 30, 1u << 29, inodes.size()}; }
  std::optional<std::string> reply_to(std::uint64_t call, std::uint32_t since) override {
    const auto at = replies.find(call);
    return at == replies.end() || at->second.first < since ? std::nullopt : std::optional(at->second.second);
  }
  void keep_reply(std::uint64_t call, std::uint32_t now, std::string_view reply) override {
    replies[call] = {now, std::string(reply)};
  }

  // A file system with an empty root that everybody may write to.
  std::uint64_t make_root(std::uint32_t filesystem) {
    Inode root;
    root.filesystem = filesystem;
    root.type = Type::directory;
    root.mode = 0777;
    root.links = 2;
    const std::uint64_t id = add(root);
    inodes.at(id).parent = id;
    return id;
  }

  std::map<std::uint64_t, Inode> inodes;
  std::map<std::pair<std::uint64_t, std::string>, Entry> names;
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::string> order;
  std::map<std::uint64_t, std::pair<std::uint32_t, std::string>> replies;
  std::uint64_t last_inode = 0, last_cookie = first_cookie - 1;
};

}  // namespace sd::nfs::test
