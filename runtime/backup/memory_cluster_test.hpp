// A one-node cluster in memory, and the fixture of this folder's tests. Snapshots and clones share objects as in a real
// cluster. Flushes, locks and access lists are not modelled.
#pragma once
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <map>
#include <mutex>
#include <sstream>

#include "core/api/bound_name.hpp"
#include "core/api/mirror_wire.hpp"
#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/base/random.hpp"
#include "core/compat/frames.hpp"
#include "runtime/backup/context.hpp"
#include "runtime/backup/file_io.hpp"
#include "runtime/backup/vdi_settings.hpp"

namespace sd::backup {

inline constexpr std::uint64_t object_bytes = limits::object_size;

// What a guest sees.
struct Image {
  std::uint64_t size = 0;
  std::map<std::uint64_t, std::string> objects{};  // by index, without trailing zeros; none is empty
  friend bool operator==(const Image&, const Image&) = default;
};

class MemoryCluster {
 public:
  using Reply = client::ResponseResult;

  Reply serve(const client::SdRequest& request, std::string_view data);
  std::map<std::string, Image> images() const {
    std::map<std::string, Image> all;
    for (const auto& [vid, entry] : entries_)
      if (!entry.name.empty()) all[entry.name] = entry.image;
    return all;
  }

  std::function<void(const client::SdRequest&)> before_request;  // may throw, or send requests itself
  bool old_release = false;
  Level level = newest_level;
  client::PoolReport pools;
  client::ClusterReport status;
  client::UsagePage usage;  // apart from its entries

 private:
  struct Entry {
    std::string name;  // empty: deleted
    Vid vid = 0, parent = 0;
    std::uint64_t taken = 0;
    Image image;
    std::map<std::uint64_t, Vid> sources;
    std::map<std::string, std::string> attributes;
    VdiSettings settings;
  };

  static Reply report(const auto& body) { return client::Data{client::bincode::to_bytes(body)}; }
  Entry& named(const std::string& name) {
    for (auto& [vid, entry] : entries_)
      if (entry.name == name || client::bound_name(entry.name, entry.taken) == name) return entry;
    throw CommandError(exit_code::missing, "no VDI " + name);
  }
  void expect_free(const std::string& name) const {
    for (const auto& [vid, entry] : entries_)
      if (entry.name == name) throw CommandError(exit_code::exists, name + " exists");
  }
  Entry& add_child(Entry entry, const std::string& name) {
    expect_free(name);
    entry.name = name;
    entry.parent = entry.vid;
    entry.taken = entry.vid = ++last_vid_;
    return entries_[last_vid_] = std::move(entry);
  }
  void write(const std::string& name, std::uint64_t offset, std::string_view data) {
    static const std::string zeros(4096, '\0');
    Entry& entry = named(name);
    const std::uint64_t index = offset / object_bytes, at = offset % object_bytes;
    EXPECT_TRUE(!name.contains('@') && offset + data.size() <= entry.image.size && at + data.size() <= object_bytes);
    std::string& bytes = entry.image.objects[index];
    bytes.resize(std::max(bytes.size(), at + data.size()));
    bytes.replace(at, data.size(), data);
    while (bytes.ends_with(zeros)) bytes.resize(bytes.size() - zeros.size());
    bytes.resize(bytes.find_last_not_of('\0') + 1);
    if (bytes.empty()) entry.image.objects.erase(index);
    entry.sources[index] = entry.vid;
  }

  Reply on(const auto&) {
    ADD_FAILURE() << "a request that is not modelled";
    return client::Success{};
  }
  Reply on(const client::ClusterStatus&) { return report(status); }
  Reply on(const client::UpgradeStatus&) {
    client::UpgradeReport upgrade;
    upgrade.level = level;
    return report(upgrade);
  }
  Reply on(const client::VdiFlush&) { return client::Success{}; }
  Reply on(const client::VdiGrants&) { return report(client::GrantsReport{}); }
  Reply on(const client::TrashList&) { return report(client::TrashPage{}); }
  Reply on(const client::VdiList& request) {
    client::VdiPage page;
    for (const auto& [vid, entry] : entries_) {
      if (entry.name.empty() || (!request.name.empty() && entry.name != request.name)) continue;
      client::VdiEntry& listed = page.vdis.emplace_back();
      listed.vid = vid;
      listed.name = entry.name;
      listed.size = entry.image.size;
      listed.snapshot = entry.name.contains('@');
      listed.copies = 3;
      listed.taken = entry.taken;
    }
    return report(page);
  }
  Reply on(const client::VdiTree&) {
    client::VdiTreePage page;
    for (const auto& [vid, entry] : entries_)
      page.nodes.push_back({vid, entry.parent, entry.name, entry.image.size, entry.taken,
                            entry.name.empty() || entry.name.contains('@')});
    return report(page);
  }
  Reply on(const client::SpaceUsage& request) {
    client::UsagePage page = usage;
    for (const Vid vid : request.vids)
      for (const auto& [index, source] : entries_.at(vid).sources) {
        const Oid oid = Oid::index_object(vid, static_cast<std::uint32_t>(index / limits::index_entries_per_object));
        if (source == vid && oid.value >= request.from) page.entries.push_back({.vid = vid, .metadata = 4096});
      }
    return report(page);
  }
  Reply on(const client::VdiCreate& request) {
    add_child({}, request.name).image.size = request.size;
    if (request.pool) named(request.name).settings.pool = *request.pool;
    return client::Success{};
  }
  Reply on(const client::PoolList&) {
    expect_supported();
    return report(pools);
  }
  Reply on(const client::VdiSet& request) {
    expect_supported();
    named(request.name).settings.limits = request.to.limits.value();
    return client::Success{};
  }
  Reply on(const client::SetMinCopies& request) {
    named(request.name).settings.min_copies = request.replicas;
    return client::Success{};
  }
  Reply on(const client::GetMinCopies& request) {
    const std::uint8_t floor = named(request.name).settings.min_copies;
    return report(client::MinCopiesReport{floor, false, floor != 0});
  }
  // A page has one object.
  Reply on(const client::MirrorChanges& request) {
    const auto block_of = [&](const Entry& entry, std::size_t block) {
      const auto at = entry.image.objects.find(request.first);
      const std::string_view bytes = at == entry.image.objects.end() ? std::string_view() : at->second;
      return bytes.substr(std::min(bytes.size(), block * limits::block_size), limits::block_size);
    };
    const Entry &now = named(request.name), &base = named(request.base);
    Blocks changed;
    for (std::size_t block = 0; !block_of(now, block).empty() || !block_of(base, block).empty(); ++block)
      changed[block] = block_of(now, block) != block_of(base, block);
    const std::string bits = client::pack_blocks(changed);
    return client::Data{
        client::pack(client::ChangePage{request.first + 1, {{static_cast<std::uint32_t>(request.first), bits, bits}}})};
  }
  Reply on(const client::VdiDetails& request) {
    expect_supported();
    client::VdiDetailsPage page;
    for (const auto& [vid, entry] : entries_) {
      if (entry.name != request.name) continue;
      page.entries.emplace_back().pool = entry.settings.pool;
      page.entries.back().limits = entry.settings.limits;
    }
    return report(page);
  }
  Reply on(const client::VdiDelete& request) {
    if (request.keep_s) expect_supported();
    if (request.dry_run) return client::Success{};
    named(request.name).name.clear();
    return client::Success{};
  }
  Reply on(const client::VdiRename& request) {
    expect_free(request.new_name);
    named(request.name).name = request.new_name;
    for (auto& [vid, entry] : entries_)
      if (entry.name.starts_with(request.name + "@")) entry.name.replace(0, request.name.size(), request.new_name);
    return client::Success{};
  }
  Reply on(const client::VdiSnapshot& request) {
    expect_free(request.name + "@" + request.tag);
    Entry& frozen = named(request.name);
    frozen.name += "@" + request.tag;
    std::swap(frozen.taken, add_child(frozen, request.name).taken);
    return client::VdiId{frozen.vid};
  }
  Reply on(const client::VdiClone& request) {
    Entry& source = named(request.source);
    if (!request.source.contains('@')) {
      on(client::VdiSnapshot{request.source, ".clone"});
      source.name.clear();
    }
    add_child(source, request.name).attributes.clear();
    return client::Success{};
  }
  Reply on(const client::VdiRollback& request) {
    const Entry& snapshot = named(request.name + "@" + request.tag);
    Entry& old = named(request.name);
    old.name.clear();
    add_child(snapshot, request.name).attributes = old.attributes;
    return client::Success{};
  }
  void expect_supported() const {
    if (old_release) throw NotSupported(exit_code::failed, "not supported");
  }
  static Reply on(const client::VdiReplace&) { throw NotSupported(exit_code::failed, "as below format level 4"); }
  Reply on(const client::GroupSnapshot& request) {
    expect_supported();
    for (const std::string& vdi : request.vdis) named(vdi);
    for (const std::string& vdi : request.vdis) on(client::VdiSnapshot{vdi, request.tag});
    return client::Success{};
  }
  Reply on(const client::GroupRollback& request) {
    expect_supported();
    return on(client::VdiRollback{request.vdis.at(0), request.tag});
  }
  Reply on(const client::VdiResize& request) {
    named(request.name).image.size = request.size;
    return client::Success{};
  }
  Reply on(const client::VdiShrink& request) {
    Entry& entry = named(request.name);
    on(client::VdiDiscard{request.name, request.size, entry.image.size - request.size});
    std::erase_if(entry.sources, [&](const auto& each) { return each.first * object_bytes >= request.size; });
    entry.image.size = request.size;
    return client::Success{};
  }
  Reply on(const client::VdiWrite& request) {
    write(request.name, request.offset, data_);
    return client::Success{};
  }
  Reply on(const client::VdiDiscard& request) {
    const std::uint64_t end = request.offset + request.length;
    for (std::uint64_t at = request.offset; at < end; at += step(at, end))
      if (named(request.name).sources.contains(at / object_bytes))
        write(request.name, at, std::string(step(at, end), '\0'));
    return client::Success{};
  }
  Reply on(const client::VdiRead& request) {
    const auto& objects = named(request.name).image.objects;
    const auto found = objects.find(request.offset / object_bytes);
    std::string bytes = found == objects.end() ? "" : found->second;
    bytes.erase(0, request.offset % object_bytes).resize(request.length);
    return client::Data{std::move(bytes)};
  }
  Reply on(const client::VdiMap& request) {
    std::string bits((request.count + 7) / 8, '\0');
    for (const auto& [index, source] : named(request.name).sources)
      if (const std::uint64_t i = index - request.first; i < request.count)
        bits[i / 8] |= static_cast<char>(1 << i % 8);
    return client::Data{std::move(bits)};
  }
  Reply on(const client::VdiSources& request) {
    std::string bytes(request.count * sizeof(Vid), '\0');
    for (const auto& [index, source] : named(request.name).sources)
      if (const std::uint64_t i = index - request.first; i < request.count) {
        std::string encoded;
        Writer(encoded).u32(source);
        bytes.replace(i * sizeof(Vid), sizeof(Vid), encoded);
      }
    return client::Data{std::move(bytes)};
  }
  Reply on(const client::VdiSetAttribute& request) {
    named(request.name).attributes[request.key] = request.value;
    return client::Success{};
  }
  Reply on(const client::VdiAttributes& request) {
    client::AttributeList list;
    for (const auto& [key, value] : named(request.name).attributes) list.attributes.push_back({key, value});
    return report(list);
  }

  std::recursive_mutex mutex_;
  std::map<Vid, Entry> entries_;
  Vid last_vid_ = 0;
  std::string_view data_;  // of the request being served
};

inline MemoryCluster::Reply MemoryCluster::serve(const client::SdRequest& request, std::string_view data) {
  const std::lock_guard lock(mutex_);
  if (before_request) before_request(request);
  data_ = data;
  return request.visit([this](const auto& body) -> Reply { return this->on(body); });
}

class MemoryClient final : public VdiClient {
 public:
  explicit MemoryClient(MemoryCluster& cluster) : cluster_(cluster) {}
  CommandError invalid_reply() const override { return {exit_code::system, "invalid reply"}; }

 private:
  client::ResponseResult send(const client::SdRequest& request, std::string_view data, bool) override {
    return cluster_.serve(request, data);
  }
  MemoryCluster& cluster_;
};

class MemoryClusterTest : public testing::Test {
 protected:
  MemoryClusterTest() {
    std::string pattern = testing::TempDir() + "backup-XXXXXX";
    EXPECT_NE(::mkdtemp(pattern.data()), nullptr);
    directory.path = pattern;
    cluster.status.nodes.emplace_back().up = true;
    context.connect = [this] { return std::make_unique<MemoryClient>(cluster); };
    context.connect_to = [this](const client::NodeEntry&) { return context.connect(); };
    context.attachments = [this] { return attached; };
    context.progress = [](const char*, std::uint64_t) { return [](std::uint64_t) {}; };
    context.warn = [](const std::string& text) { ADD_FAILURE() << text; };
  }

  std::string path(const std::string& file) const { return directory.path / file; }
  std::string file_bytes(const std::string& file) const {
    std::ostringstream bytes;
    bytes << std::ifstream(path(file)).rdbuf();
    return bytes.str();
  }
  void put_file(const std::string& file, const std::string& bytes) const { std::ofstream(path(file)) << bytes; }

  Image image(const std::string& name) const { return cluster.images().at(name); }
  void create(const std::string& name, std::uint64_t size) { vdis.call(client::VdiCreate{name, size}); }
  void write(const std::string& name, std::uint64_t offset, std::string_view data) {
    vdis.call(client::VdiWrite{name, offset, false, {}}, data);
  }
  // Writes, discards, resizes, or rolls back to one of the snapshots tagged 0 to `snapshots` - 1.
  void change_randomly(Random& random, const std::string& name, unsigned snapshots) {
    const auto position = [&] {  // near the start of an object, so that changes overlap
      const std::uint64_t index = random.below(3);
      return index * object_bytes + 512 * random.below(32);
    };
    const std::uint64_t size = image(name).size, at = position() % size, new_size = position() + 512;
    const std::uint64_t length = 1 + random.below(std::min<std::uint64_t>(step(at, size), 20'000));
    const std::uint64_t kind = random.below(8);
    if (kind == 0)
      vdis.call(client::VdiDiscard{name, at, step(at, size)});
    else if (kind == 1 && snapshots > 0)
      vdis.call(client::VdiRollback{name, std::to_string(random.below(snapshots))});
    else if (kind == 2 && new_size < size)
      vdis.call(client::VdiShrink{name, new_size});
    else if (kind <= 3 && new_size > size)
      vdis.call(client::VdiResize{name, new_size});
    else
      write(name, at, std::string(length, static_cast<char>(random.below(8))));
  }

  // Runs `action` before the n-th request of that type from now on.
  template <typename Request>
  void at_request(int n, const std::function<void()>& action) {
    cluster.before_request = [n, action](const client::SdRequest& request) mutable {
      if (request.is<Request>() && --n == 0) action();
    };
  }
  template <typename... Requests>
  int count_requests(const std::function<void()>& work) {
    int count = 0;
    cluster.before_request = [&](const client::SdRequest& request) { count += request.is<Requests...>() ? 1 : 0; };
    work();
    cluster.before_request = nullptr;
    return count;
  }
  static void interrupt() { std::raise(SIGTERM); }
  static constexpr int interrupted = 128 + SIGTERM;
  static int exit_code_of(const std::function<void()>& work) try {
    work();
    return exit_code::ok;
  } catch (const CommandError& error) {
    return error.code;
  }

  TemporaryDirectory directory;
  MemoryCluster cluster;
  MemoryClient vdis{cluster};
  std::vector<Attachment> attached;
  Context context;
};

}  // namespace sd::backup
