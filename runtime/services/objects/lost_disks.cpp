#include "runtime/services/objects/lost_disks.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/services/http/disks.hpp"
#include "runtime/services/objects/store_contents.hpp"

namespace sd::http {

namespace {

struct DiskUser {
  std::int64_t bucket = 0;
  std::string name, setting;
  std::uint64_t disk = 0;
};

// The buckets with bodies outside the default data VDI, once for each such VDI.
std::vector<DiskUser> disk_users(catalog::Database& db) {
  std::vector<DiskUser> users;
  for (auto row =
           db.query("WITH tops (bucket, content) AS (SELECT bucket, content FROM objects UNION ALL SELECT bucket, id "
                    "FROM uploads),"
                    " uses (bucket, content) AS (SELECT * FROM tops UNION ALL"
                    "  SELECT bucket, parts.content FROM tops CROSS JOIN parts WHERE parts.upload = tops.content)"
                    " SELECT id, name, coalesce((SELECT value FROM settings WHERE bucket = id AND settings.name = "
                    "'disk'), ''), disk"
                    " FROM (SELECT DISTINCT bucket AS user, slot / ?1 AS disk FROM uses CROSS JOIN pieces"
                    "  WHERE pieces.content = uses.content AND slot >= ?1) JOIN buckets ON id = user",
                    store::slots_of_disk);
       row.next();)
    users.push_back({row.integer(0), std::string(row.text(1)), std::string(row.text(2)),
                     static_cast<std::uint64_t>(row.integer(3))});
  return users;
}

// The first block of a piece.
struct Sample {
  std::uint64_t offset = 0;
  std::uint32_t size = 0, crc = 0;
};

std::vector<Sample> samples_of(catalog::Database& db, std::uint64_t disk) {
  std::vector<Sample> samples;
  for (auto row = db.query("SELECT slot, size, crcs FROM pieces JOIN checksums USING (content, number)"
                           " WHERE slot / ? = ? LIMIT 8",
                           store::slots_of_disk, disk);
       row.next();)
    samples.push_back({static_cast<std::uint64_t>(row.integer(0)) % store::slots_of_disk * services::slot_size,
                       static_cast<std::uint32_t>(std::min<std::int64_t>(row.integer(1), checksum_block)),
                       Reader(row.blob(2)).u32()});
  return samples;
}

// The settings that name this catalog's data VDIs, apart from the default one.
std::vector<std::string> existing_disks(Fiber& fiber, ObjectStore& store) {
  const std::string prefix = data_vdi_name(store.id(), "") + ".";
  const auto vdis = store.env().cluster().list_vdis(fiber, prefix);
  if (!vdis) throw Unavailable(vdis.error().status, vdis.error().text);
  std::vector<std::string> settings;
  for (const std::string& vdi : *vdis)
    if (!vdi.contains('@')) settings.push_back(std::string(data_disk) + "." + vdi.substr(prefix.size()));
  return settings;
}

// The only candidate that has some of these blocks and no others in their place; or nothing.
std::string disk_with(Fiber& fiber, ObjectStore& store, const std::vector<Sample>& samples,
                      std::vector<std::string> candidates) {
  std::erase_if(candidates, [&](const std::string& setting) {
    bool matches = false;
    for (const Sample& sample : samples) {
      const auto bytes =
          store.env().cluster().read(fiber, data_vdi_name(store.id(), setting), sample.offset, sample.size);
      if (!bytes && bytes.error().status != Status::io_error)
        throw Unavailable(bytes.error().status, bytes.error().text);
      if (bytes && crc32c(std::as_bytes(std::span(*bytes))) != sample.crc) return true;
      matches = matches || bytes.has_value();
    }
    return !matches;
  });
  return candidates.size() == 1 ? candidates.front() : std::string();
}

}  // namespace

std::vector<std::string> restore_data_disks(Fiber& fiber, ObjectStore& store) {
  const auto lock = store.bodies().lock_disks(fiber);
  const std::vector<DiskUser> users = store.run(fiber, disk_users);
  std::map<std::uint64_t, std::string> disks = store.run(fiber, store::data_disks);
  const auto is_known = [&](const std::string& setting) {
    return std::ranges::any_of(disks, [&](const auto& each) { return each.second == setting; });
  };
  for (const DiskUser& user : users)
    if (!user.setting.empty() && !is_known(user.setting)) disks.try_emplace(user.disk, user.setting);
  std::set<std::string> stranded;
  for (const DiskUser& user : users) {
    if (disks.contains(user.disk)) continue;
    std::vector<std::string> candidates = existing_disks(fiber, store);
    std::erase_if(candidates, is_known);
    const auto samples = store.run(fiber, [&](catalog::Database& db) { return samples_of(db, user.disk); });
    if (std::string setting = disk_with(fiber, store, samples, std::move(candidates)); !setting.empty())
      disks.emplace(user.disk, std::move(setting));
    else
      stranded.insert(user.name);
  }
  const auto buckets = store.run(fiber, [&](catalog::Database& db) {
    for (const auto& [number, setting] : disks) db.run("INSERT OR IGNORE INTO disks VALUES (?, ?)", number, setting);
    for (const DiskUser& user : users)
      if (user.setting.empty() && disks.contains(user.disk))
        store::set_setting(db, user.bucket, "disk", disks.at(user.disk));
    return store::list_buckets(db, "", "", "", SIZE_MAX);
  });
  for (const Bucket& bucket : buckets)
    if (!bucket.disk().empty() && !store.bodies().use_disk(fiber, bucket.disk())) {
      if (stranded.empty()) throw Unavailable(Status::unavailable);
      stranded.insert(bucket.name);
    }
  return {stranded.begin(), stranded.end()};
}

}  // namespace sd::http
