// The rules for names, against a model that knows nothing but whole paths; and who may do what.
#include "core/services/nfs/tree.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "core/base/random.hpp"
#include "core/services/nfs/test_support.hpp"

namespace sd::nfs {
namespace tree_test {

using test::MemoryStore;

// Paths ("/a/b") and which file each names.
struct Model {
  struct File {
    bool directory = false;
    int links = 0;
  };
  std::map<std::string, int> paths{{"", 0}};
  std::map<int, File> files{{0, {true, 1}}};
  int last = 0;

  static std::string parent(const std::string& path) { return path.substr(0, path.rfind('/')); }
  bool is_directory(const std::string& path) const {
    return paths.contains(path) && files.at(paths.at(path)).directory;
  }
  bool has_children(const std::string& path) const {
    const auto next = paths.upper_bound(path + "/");
    return next != paths.end() && next->first.starts_with(path + "/");
  }
  void drop(const std::string& path) {
    const int file = paths.at(path);
    paths.erase(path);
    if (--files.at(file).links == 0) files.erase(file);
  }

  Error create(const std::string& path, bool directory) {
    if (!is_directory(parent(path))) return Error::notdir;
    if (paths.contains(path)) return Error::exist;
    paths[path] = ++last;
    files[last] = {directory, 1};
    return Error::ok;
  }
  Error remove(const std::string& path, bool directory) {
    if (!is_directory(parent(path))) return Error::notdir;
    if (!paths.contains(path)) return Error::noent;
    if (is_directory(path) != directory) return directory ? Error::notdir : Error::isdir;
    if (has_children(path)) return Error::notempty;
    drop(path);
    return Error::ok;
  }
  Error link(const std::string& from, const std::string& to) {
    if (is_directory(from)) return Error::perm;
    if (!is_directory(parent(to))) return Error::notdir;
    if (paths.contains(to)) return Error::exist;
    paths[to] = paths.at(from);
    ++files.at(paths.at(to)).links;
    return Error::ok;
  }
  Error rename(const std::string& from, const std::string& to) {
    if (!is_directory(parent(from)) || !is_directory(parent(to))) return Error::notdir;
    if (!paths.contains(from)) return Error::noent;
    const bool directory = is_directory(from);
    if (directory && (to + "/").starts_with(from + "/") && to != from) return Error::inval;
    if (paths.contains(to)) {
      if (paths.at(to) == paths.at(from)) return Error::ok;
      if (is_directory(to) != directory) return directory ? Error::notdir : Error::isdir;
      if (has_children(to)) return Error::notempty;
      drop(to);
    }
    std::map<std::string, int> moved;
    for (auto at = paths.begin(); at != paths.end();) {
      if (at->first != from && !at->first.starts_with(from + "/")) {
        ++at;
        continue;
      }
      moved[to + at->first.substr(from.size())] = at->second;
      at = paths.erase(at);
    }
    paths.merge(moved);
    return Error::ok;
  }
};

struct System {
  MemoryStore store;
  std::uint64_t root = store.make_root(1);
  Caller caller{0, 0, {}};
  std::uint32_t now = 1;

  Tree tree() { return Tree(store, caller, {++now, 0}); }
  std::optional<Inode> find(const std::string& path) {
    auto at = store.load(root);
    for (std::size_t begin = 0; at && begin < path.size();) {
      const std::size_t end = std::min(path.find('/', begin + 1), path.size());
      const auto next = store.find(at->id, path.substr(begin + 1, end - begin - 1));
      at = next ? store.load(*next) : std::nullopt;
      begin = end;
    }
    return at;
  }
  // The directory of a path, and the name in it.
  std::pair<Inode, std::string> place(const std::string& path) {
    return {*find(Model::parent(path)), path.substr(path.rfind('/') + 1)};
  }
  Error create(const std::string& path, Type type = Type::regular, const Wanted& wanted = {}) {
    Inode like;
    like.type = type;
    const auto [directory, name] = place(path);
    const auto made = tree().create(directory, name, like, wanted);
    return made ? Error::ok : made.error();
  }
};

// Each name in the store is in the model and the other way round, and every count of links is right.
void compare(System& system, const Model& model) {
  std::map<int, std::uint64_t> files;
  for (const auto& [path, file] : model.paths) {
    const auto inode = system.find(path);
    ASSERT_TRUE(inode) << path;
    EXPECT_EQ(inode->type == Type::directory, model.files.at(file).directory) << path;
    const auto [at, fresh] = files.emplace(file, inode->id);
    EXPECT_EQ(at->second, inode->id) << path << " names another file";
    if (!model.files.at(file).directory) {
      EXPECT_EQ(inode->links, static_cast<std::uint32_t>(model.files.at(file).links)) << path;
      continue;
    }
    std::uint32_t below = 0;
    for (const auto& [other, number] : model.paths)
      below += other != "" && Model::parent(other) == path && model.files.at(number).directory;
    EXPECT_EQ(inode->links, 2 + below) << path;
  }
  EXPECT_EQ(system.store.inodes.size(), model.files.size());
  EXPECT_EQ(system.store.names.size() + 1, model.paths.size());
}

TEST(Tree, DoesWhatAModelOfPathsDoes) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    Random random(seed);
    System system;
    Model model;
    const auto any = [&] {
      std::string path;
      for (std::uint64_t depth = 1 + random.below(3); depth > 0; --depth)
        path += "/" + std::string(1, static_cast<char>('a' + random.below(3)));
      return path;
    };
    std::set<Error> seen;
    for (int i = 0; i < 400; ++i) {
      const std::string path = any(), other = any();
      // The rules are given directories that exist, since a client has no handle of others.
      if (!model.paths.contains(Model::parent(path)) || !model.paths.contains(Model::parent(other))) continue;
      const auto [directory, name] = system.place(path);
      const auto [other_directory, other_name] = system.place(other);
      Error expected = Error::ok, got = Error::ok;
      switch (const auto kind = random.below(6)) {
        case 0:
        case 1:
          expected = model.create(path, kind == 1);
          got = system.create(path, kind == 1 ? Type::directory : Type::regular);
          break;
        case 2:
        case 3:
          expected = model.remove(path, kind == 3);
          got = system.tree().remove(directory, name, kind == 3);
          break;
        case 4: {
          const auto file = system.find(path);
          if (!file) continue;
          expected = model.link(path, other);
          got = system.tree().link(*file, other_directory, other_name);
          break;
        }
        default:
          expected = model.rename(path, other);
          got = system.tree().rename(directory, name, other_directory, other_name);
      }
      ASSERT_EQ(got, expected) << "seed " << seed << " step " << i << ": " << path << " " << other;
      seen.insert(got);
    }
    compare(system, model);
    EXPECT_GE(seen.size(), 4u) << "seed " << seed;
  }
}

TEST(Tree, NamesAreCheckedBeforeAnythingIsDone) {
  System system;
  EXPECT_EQ(system.create("/" + std::string(255, 'x')), Error::ok);
  EXPECT_EQ(system.create("/" + std::string(256, 'x')), Error::nametoolong);
  const Inode root = *system.store.load(system.root);
  for (const std::string& name : {std::string("a/b"), std::string("a\0b", 3)})
    EXPECT_EQ(system.tree().create(root, name, {}, {}).error(), Error::inval);
  EXPECT_EQ(system.tree().create(root, "", {}, {}).error(), Error::acces);
  for (const char* name : {".", ".."}) {
    EXPECT_EQ(system.tree().create(root, name, {}, {}).error(), Error::exist);
    EXPECT_EQ(system.tree().rename(root, name, root, "x"), Error::inval);
    EXPECT_NE(system.tree().remove(root, name, true), Error::ok);
    EXPECT_EQ(system.tree().lookup(root, name)->id, system.root);
  }
  EXPECT_EQ(system.store.names.size(), 1u);
}

TEST(Tree, PermissionsAreThoseOfTheOwnerTheGroupOrTheRest) {
  Inode file;
  file.uid = 10;
  file.gid = 20;
  file.mode = 0640;
  EXPECT_TRUE(allowed(file, {10, 1, {}}, may_read | may_write));
  EXPECT_TRUE(allowed(file, {11, 1, {7, 20}}, may_read));
  EXPECT_FALSE(allowed(file, {11, 20, {}}, may_write));
  EXPECT_FALSE(allowed(file, {11, 21, {}}, may_read));
  EXPECT_TRUE(allowed(file, {0, 0, {}}, may_read | may_write));
  EXPECT_FALSE(allowed(file, {0, 0, {}}, may_execute)) << "not even root runs what nobody may run";
  file.mode = 0077;
  EXPECT_FALSE(allowed(file, {10, 20, {}}, may_read)) << "the owner is the owner, whatever others may";
}

TEST(Tree, OnlyTheOwnerChangesModesAndOnlyRootGivesFilesAway) {
  System system;
  system.caller = {10, 20, {30}};
  ASSERT_EQ(system.create("/f"), Error::ok);
  const auto set = [&](const Wanted& wanted) { return system.tree().set(*system.find("/f"), wanted); };
  EXPECT_EQ(set({.mode = 06755}), Error::ok);
  EXPECT_EQ(system.find("/f")->mode, 06755u);
  EXPECT_EQ(set({.gid = 30}), Error::ok);
  EXPECT_EQ(system.find("/f")->mode, 0755u) << "powers do not go to another group";
  EXPECT_EQ(set({.gid = 31}), Error::perm);
  EXPECT_EQ(set({.uid = 11}), Error::perm);
  system.caller = {11, 20, {}};
  EXPECT_EQ(set({.mode = 0777}), Error::perm);
  EXPECT_EQ(set({.size = 0}), Error::acces);
  EXPECT_EQ(set({.modified = Wanted::Time::now}), Error::acces);
  system.caller = {0, 0, {}};
  EXPECT_EQ(set({.uid = 11, .gid = 99}), Error::ok);
  EXPECT_EQ(system.find("/f")->uid, 11u);
  EXPECT_EQ(system.tree().set(*system.find("/f"), {.mode = 0}, FileTime{1, 1}), Error::not_sync);
  EXPECT_EQ(system.tree().set(*system.find("/f"), {.mode = 0}, system.find("/f")->changed), Error::ok);
}

TEST(Tree, AProgramLosesItsPowersWhenSomebodyChangesIt) {
  System system;
  const Inode root = *system.find("");
  Wanted wanted;
  wanted.mode = 06755;
  wanted.uid = 7;
  const auto file = system.tree().create(root, "f", Inode{}, wanted);
  ASSERT_TRUE(file);
  Wanted shorter;
  shorter.size = 0;
  EXPECT_EQ(system.tree().set(*file, shorter), Error::ok);
  EXPECT_EQ(system.find("/f")->mode, 06755u) << "by root";
  system.caller = {7, 7, {}};
  EXPECT_EQ(system.tree().set(*system.find("/f"), shorter), Error::ok);
  EXPECT_EQ(system.find("/f")->mode, 0755u);
}

TEST(Tree, InAStickyDirectoryEverybodyRemovesTheirOwn) {
  System system;
  ASSERT_EQ(system.create("/tmp", Type::directory, {.mode = 01777}), Error::ok);
  system.caller = {10, 10, {}};
  ASSERT_EQ(system.create("/tmp/mine"), Error::ok);
  system.caller = {11, 11, {}};
  ASSERT_EQ(system.create("/tmp/other"), Error::ok);
  const auto tmp = [&] { return *system.find("/tmp"); };
  EXPECT_EQ(system.tree().remove(tmp(), "mine", false), Error::perm);
  EXPECT_EQ(system.tree().rename(tmp(), "mine", tmp(), "x"), Error::perm);
  EXPECT_EQ(system.tree().rename(tmp(), "other", tmp(), "mine"), Error::perm);
  EXPECT_EQ(system.tree().remove(tmp(), "other", false), Error::ok);
}

TEST(Tree, EachOperationMarksTheTimesThatItShould) {
  System system;
  ASSERT_EQ(system.create("/f"), Error::ok);
  const Inode before = *system.find("/f");
  ASSERT_EQ(system.tree().set(before, {.mode = 0600}), Error::ok);
  EXPECT_GT(system.find("/f")->changed, before.changed);
  EXPECT_EQ(system.find("/f")->modified, before.modified);
  const Inode root = *system.store.load(system.root);
  ASSERT_EQ(system.tree().link(*system.find("/f"), root, "g"), Error::ok);
  EXPECT_GT(system.store.load(system.root)->modified, root.modified);
  EXPECT_EQ(system.find("/f")->links, 2u);
  ASSERT_EQ(system.tree().set(*system.find("/f"), {.size = 100}), Error::ok);
  EXPECT_EQ(system.find("/g")->size, 100u);
  EXPECT_GT(system.find("/g")->modified, before.modified);
}

}  // namespace tree_test
}  // namespace sd::nfs
