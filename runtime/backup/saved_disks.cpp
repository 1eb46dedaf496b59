#include "runtime/backup/saved_disks.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>
#include <set>

#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/services/http/json.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

using json = nlohmann::ordered_json;

constexpr http::JsonLimits save_limits{.bytes = Archive::max_content_bytes, .depth = 8, .values = 1u << 24};

ArchiveDamage senseless(std::string_view what) {
  return ArchiveDamage(fmt::format("the archive is damaged or from a newer release: {} is invalid", what));
}

json as_json(const SavedDisk& disk) {
  json out = {{"name", disk.name},       {"size", disk.size}, {"copies", disk.copies}, {"policy", disk.policy},
              {"objects", disk.objects}, {"base", disk.base}, {"pages", json::array()}};
  for (const auto& [number, page] : disk.pages) out["pages"].push_back({number, to_text(page)});
  if (!disk.attributes.empty()) out["attributes"] = disk.attributes;
  if (!disk.snapshot.empty()) out["snapshot"] = disk.snapshot;
  if (disk.revision != 0) out["revision"] = disk.revision;
  add_settings(out, disk.settings);
  if (disk.clients) {
    out["clients"] = json::array();
    for (const auto& grant : *disk.clients) out["clients"].push_back({grant.client, grant.read_only});
  }
  return out;
}

// Earlier releases take it for an index and refuse the page, so they cannot delete the files that it needs.
constexpr std::uint64_t page_with_chains = UINT64_MAX;

// All records of a page are equally long, and that length rarely changes, so successive pages differ little.
std::size_t slots_for_bases(const Page& page) {
  std::size_t slots = 0;
  for (const SavedObject& object : page)
    while (slots < object.content.deeper.size()) slots = 2 * slots + 2;
  return slots;
}

std::uint64_t number_from(const nlohmann::json& in, const char* key, std::uint64_t most) {
  const auto& value = in.at(key);
  if (!value.is_number_unsigned() || value.get<std::uint64_t>() > most)
    throw senseless(fmt::format("the field '{}'", key));
  return value.get<std::uint64_t>();
}

// Throws a json::exception, too. Input is not parsed as ordered_json, whose objects take quadratic time to build.
SavedDisk disk_from(const nlohmann::json& in) {
  SavedDisk disk;
  in.at("name").get_to(disk.name);
  disk.size = number_from(in, "size", limits::max_vdi_size);
  disk.copies = static_cast<std::uint8_t>(number_from(in, "copies", limits::max_copies));
  disk.policy = static_cast<std::uint8_t>(number_from(in, "policy", UINT8_MAX));
  disk.objects = number_from(in, "objects", limits::max_vdi_size / limits::object_size);
  in.at("base").get_to(disk.base);
  for (const auto& page : in.at("pages")) {
    const auto content = content_from(page.at(1).get<std::string>());
    const auto number = page.at(0).is_number_unsigned() ? page[0].get<std::uint64_t>() : UINT64_MAX;
    if (!content || number >= disk.page_count()) throw senseless("a page of " + disk.name);
    disk.pages.emplace(number, *content);
  }
  const auto settings = parse_settings(in);
  if (!settings) throw senseless("a setting of " + disk.name);
  disk.settings = *settings;
  disk.snapshot = in.value("snapshot", "");
  if (in.contains("revision")) disk.revision = number_from(in, "revision", UINT64_MAX);
  if (in.contains("attributes")) in["attributes"].get_to(disk.attributes);
  if (in.contains("clients")) {
    auto& clients = disk.clients.emplace();
    for (const auto& grant : in["clients"])
      clients.push_back({grant.at(0).get<std::string>(), grant.at(1).get<bool>()});
  }
  return disk;
}

}  // namespace

std::vector<Content> contents_of(const Page& page) {
  std::vector<Content> contents;
  contents.reserve(page.size());
  for (const SavedObject& object : page) contents.push_back(object.content);
  return contents;
}

std::uint64_t SavedDisk::page_count() const {
  constexpr std::uint64_t page_bytes = page_objects * limits::object_size;
  return (size + page_bytes - 1) / page_bytes;
}

Content write_save(Archive& archive, const Save& save) {
  json out = {{"time", save.time}, {"cluster", save.cluster}, {"added", save.added}, {"disks", json::array()}};
  for (const SavedDisk& disk : save.disks) out["disks"].push_back(as_json(disk));
  out["exact_sources"] = save.exact_sources;
  if (!save.run.empty()) out["run"] = save.run;
  const std::string text = out.dump();
  if (!http::parse_json(text, save_limits))
    throw CommandError(exit_code::failed, "too many VDIs for one save; save them in several parts");
  return archive.put(text);
}

Save read_save(const Archive& archive, const std::string& name) {
  return parse_save(archive.get(archive.description(name), Archive::max_content_bytes), name);
}

Save parse_save(std::string_view text, const std::string& name) {
  const auto parsed = http::parse_json(text, save_limits);
  if (!parsed) throw senseless(fmt::format("the save '{}'", name));
  try {
    const nlohmann::json& in = *parsed;
    Save save;
    save.time = static_cast<std::int64_t>(number_from(in, "time", INT64_MAX));
    in.at("cluster").get_to(save.cluster);
    save.added = number_from(in, "added", UINT64_MAX);
    save.exact_sources = in.value("exact_sources", false);
    save.run = in.value("run", "");
    std::set<std::string> names;
    for (const auto& disk : in.at("disks")) {
      save.disks.push_back(disk_from(disk));
      if (!names.insert(save.disks.back().name).second) throw senseless(fmt::format("the save '{}'", name));
    }
    return save;
  } catch (const json::exception&) {
    throw senseless(fmt::format("the save '{}'", name));
  }
}

Content write_page(Archive& archive, const Page& page, const Content& like, bool chains) {
  std::string bytes;
  Writer writer(bytes);
  const std::size_t slots = slots_for_bases(page);
  if (chains) {
    writer.u64(page_with_chains);
    writer.u8(static_cast<std::uint8_t>(slots));
  }
  for (const SavedObject& object : page) {
    writer.u64(object.index);
    writer.u64(object.source);
    writer.raw({object.content.hash.data(), object.content.hash.size()});
    writer.raw({object.content.base.data(), object.content.base.size()});
    if (!chains) continue;
    const std::vector<ContentKey>& deeper = object.content.deeper;
    writer.u32(object.content.stored_bytes);
    writer.u8(static_cast<std::uint8_t>(deeper.size()));
    for (std::size_t i = 0; i < slots; ++i) writer.u64(i < deeper.size() ? deeper[deeper.size() - 1 - i] : 0);
  }
  return archive.put(bytes, like);
}

Page read_page(const Archive& archive, const SavedDisk& disk, std::uint64_t number) {
  const auto found = disk.pages.find(number);
  if (found == disk.pages.end()) return {};
  return parse_page(archive.get(found->second, Archive::max_base_bytes), disk, number);
}

Page parse_page(std::string_view bytes, const SavedDisk& disk, std::uint64_t number) {
  Page page;
  Reader reader(bytes);
  const bool chains = Reader(bytes).u64() == page_with_chains;
  if (chains) reader.u64();
  const std::size_t slots = chains ? reader.u8() : 0;
  if (reader.failed() || slots > Content::max_deeper) throw senseless("a page of " + disk.name);
  const std::uint64_t begin = number * SavedDisk::page_objects;
  const std::uint64_t end =
      std::min(begin + SavedDisk::page_objects, (disk.size + limits::object_size - 1) / limits::object_size);
  for (std::uint64_t next = begin; reader.remaining() > 0; next = page.back().index + 1) {
    SavedObject object;
    object.index = reader.u64();
    object.source = reader.u64();
    for (Content::Hash* hash : {&object.content.hash, &object.content.base}) {
      const auto raw = reader.bytes(hash->size());
      if (!reader.failed()) std::memcpy(hash->data(), raw.data(), raw.size());
    }
    if (chains) object.content.stored_bytes = reader.u32();
    const std::size_t deeper = chains ? reader.u8() : 0;
    for (std::size_t i = 0; i < slots; ++i)
      if (const ContentKey key = reader.u64(); i < deeper) object.content.deeper.push_back(key);
    std::ranges::reverse(object.content.deeper);
    if (reader.failed() || deeper > slots || object.index < next || object.index >= end)
      throw senseless("a page of " + disk.name);
    page.push_back(std::move(object));
  }
  return page;
}

}  // namespace sd::backup
