#include "runtime/services/rescue/saves.hpp"

#include <gtest/gtest.h>

#include <set>

#include "core/compat/frames.hpp"
#include "runtime/backup/memory_cluster_test.hpp"
#include "runtime/services/catalog/catalog.hpp"
#include "runtime/services/rescue/copies.hpp"
#include "runtime/services/rescue/inspect.hpp"
#include "runtime/services/rescue/salvage.hpp"
#include "runtime/services/rescue/vdi_device.hpp"

namespace sd::rescue {
namespace saves_test {

// Reports VDIs as locked while the service is online, or always if a holder is stuck.
struct HeldCluster final : backup::VdiClient {
  explicit HeldCluster(backup::VdiClient& unlocked) : inner(unlocked) {}
  CommandError invalid_reply() const override { return inner.invalid_reply(); }
  client::ResponseResult send(const client::SdRequest& request, std::string_view data, bool) override {
    if (requests_left-- <= 0) throw CommandError(exit_code::system, "cut off");
    if (!request.is<client::VdiList>()) return inner.call(request, data);
    auto page = inner.report<client::VdiPage>(request);
    const bool held = stuck || !has_vdi(inner, ".fs..offline");
    for (client::VdiEntry& vdi : page.vdis) vdi.lock = held ? 1 : 0;
    return client::Data{client::bincode::to_bytes(page)};
  }
  backup::VdiClient& inner;
  bool stuck = false;
  int requests_left = INT32_MAX;
};

class Rescue : public backup::MemoryClusterTest {
 protected:
  Rescue() {
    create("template", catalog::least_device);
    const auto one_row = [](catalog::Database& db) { db.script("CREATE TABLE t AS SELECT 1 AS n"); };
    EXPECT_TRUE(catalog::Catalog::open(std::make_shared<VdiDevice>(vdis, "template"), one_row));
    for (const char* name : {".fs..catalog", ".fs..1.catalog"}) {  // the same bytes as a restore writes
      EXPECT_TRUE(copy_catalog_vdi(vdis, "template", name, catalog::CopyOf::last_commit));
      take_reserve(vdis, name);
      retire_ids(vdis, name);
    }
    for (const char* name : {".fs.a", ".fs..data.a", ".http.catalog", "vm"}) add(name);
    backup::take_snapshot(vdis, ".fs..data.a", "daily");
    write(".fs..data.a", 0, "after the snapshot");
  }
  void add(const std::string& name) {
    create(name, marker_size);
    write(name, 0, name);
  }
  void change() {
    write(".fs..catalog", 0, "changed");
    for (const char* name : {".fs.a", ".fs..data.a@daily", ".fs..data.a"}) delete_if_present(vdis, name);
    for (const char* name : {".fs..2.catalog", ".fs.b", ".fs..data.b"}) add(name);
  }
  Json reply(const Json& request) {
    const int catalog = request.at("catalog");
    const std::string operation = request.at("do");
    if (operation == "catalog-resume") paused.erase(catalog);
    if (operation == failing && catalog == 0) throw CommandError(exit_code::system, "no holder");
    if (operation == "catalog-pause") paused.insert(catalog);
    Json out{{"checked", 1}, {"problems", Json::array({{{"name", "a:/file"}, {"problem", operation}}})}};
    if (!request.contains("cursor")) out["cursor"] = 1;
    return out;
  }
  // As if dog were killed after that many requests. True if it finished.
  bool cut_off_after(int requests, const std::function<void()>& work) {
    held.requests_left = requests;
    const int code = exit_code_of(work);
    held.requests_left = INT32_MAX;
    return code == exit_code::ok;
  }
  static void yes() {}

  HeldCluster held{vdis};
  std::set<int> paused;
  std::string failing;
  Service nfs{"nfs", services::nfs_prefix, held, [this](const Json& request) { return reply(request); }, {}};
};

TEST_F(Rescue, SnapshotsAreTakenWhileAllCatalogsArePaused) {
  std::vector<std::size_t> seen;
  cluster.before_request = [&](const client::SdRequest& request) {
    if (request.is<client::VdiSnapshot>()) seen.push_back(paused.size());
  };
  EXPECT_EQ(save(nfs, "one").vdis, 5u);
  EXPECT_EQ(seen, std::vector<std::size_t>(2, 2)) << "the label and the data, but no catalog";
  EXPECT_TRUE(paused.empty());
  EXPECT_EQ(exit_code_of([&] { save(nfs, "one"); }), exit_code::exists);
  EXPECT_EQ(exit_code_of([&] { save(nfs, "one+"); }), exit_code::usage);
  EXPECT_TRUE(list_saves(nfs).at(0).complete);
}

TEST_F(Rescue, AFailedSaveLeavesNothing) {
  const auto before = cluster.images();
  for (const char* operation : {"catalog-pause", "catalog-resume", "catalog-release"}) {
    failing = operation;
    EXPECT_NE(exit_code_of([&] { save(nfs, "one"); }), exit_code::ok);
    EXPECT_TRUE(paused.empty());
    EXPECT_EQ(cluster.images(), before);
  }
  failing.clear();
  at_request<client::VdiSnapshot>(2, [&] { add(".fs..2.catalog"); });
  EXPECT_EQ(exit_code_of([&] { save(nfs, "one"); }), exit_code::not_now);
}

TEST_F(Rescue, AKilledSaveIsListedAndCanBeDeleted) {
  const auto before = cluster.images();
  for (int n = 0; !cut_off_after(n, [&] { save(nfs, "one"); }); ++n) {
    for (const SaveInfo& left : list_saves(nfs)) {
      EXPECT_EQ(exit_code_of([&] { restore(nfs, left.name, yes); }), left.complete ? exit_code::ok : exit_code::failed);
      delete_save(nfs, left.name);
    }
    ASSERT_EQ(cluster.images(), before) << n;
  }
}

TEST_F(Rescue, AKilledRestoreStaysOfflineAndCanBeRunAgain) {
  save(nfs, "one");
  const auto saved = cluster.images();
  for (int n = 0, finished = 0; !finished; ++n) {
    change();
    const auto changed = cluster.images();
    finished = cut_off_after(n, [&] { restore(nfs, "one", yes); });
    EXPECT_TRUE(finished || nfs.is_offline() || cluster.images() == changed) << n;
    if (unfinished_change(nfs)) {
      EXPECT_EQ(exit_code_of([&] { delete_save(nfs, "one"); }), exit_code::not_now);
      EXPECT_EQ(exit_code_of([&] { salvage(nfs, {}); }), exit_code::not_now);
    }
    if (!finished) restore(nfs, "one", yes);
    ASSERT_EQ(cluster.images(), saved) << n;
  }
}

TEST_F(Rescue, NothingIsRestoredUnderAHolder) {
  save(nfs, "one");
  change();
  const auto changed = cluster.images();
  held.stuck = true;
  EXPECT_EQ(exit_code_of([&] { restore(nfs, "one", yes); }), exit_code::in_use);
  EXPECT_EQ(cluster.images(), changed);
}

TEST_F(Rescue, AnArchiveBringsBackEveryVdi) {
  const auto before = cluster.images();
  save_to(nfs, "one", context, path("archive"));
  EXPECT_EQ(cluster.images(), before);
  change();
  restore_from(nfs, "one", context, path("archive"), yes);
  EXPECT_EQ(cluster.images(), before);
}

TEST_F(Rescue, OnlyADamagedCatalogIsClonedAndOnlyOffline) {
  save(nfs, "whole");
  EXPECT_EQ(count_requests<client::VdiClone>([&] { restore(nfs, "whole", yes); }), 3);
  write(".fs..catalog", catalog::database_offset, "damage");
  EXPECT_EQ(exit_code_of([&] { save(nfs, "one"); }), exit_code::failed);
  EXPECT_EQ(count_requests<client::VdiClone>([&] { save_while_offline(nfs, "one"); }), 4);
  const auto saved = cluster.images();
  change();
  restore(nfs, "one", yes);
  EXPECT_EQ(cluster.images(), saved);
}

TEST_F(Rescue, SalvageChangesNothingOnFailureAndCanBeRunAgain) {
  delete_if_present(vdis, ".fs..catalog");
  add(".fs..catalog");
  const auto before = cluster.images();
  EXPECT_EQ(exit_code_of([&] { salvage(nfs, {}); }), exit_code::failed);
  EXPECT_EQ(cluster.images(), before);
  for (const char* name : {".fs..catalog", ".fs..1.catalog"}) {
    delete_if_present(vdis, name);
    create(name, catalog::least_device);
  }
  const auto one_row = [](catalog::Database& db) { db.script("CREATE TABLE t AS SELECT 1 AS n"); };
  ASSERT_TRUE(catalog::Catalog::open(std::make_shared<VdiDevice>(vdis, ".fs..catalog"), one_row));
  at_request<client::VdiRename>(1, [] { throw CommandError(exit_code::system, "cut off"); });
  EXPECT_EQ(exit_code_of([&] { salvage(nfs, {}); }), exit_code::system);
  EXPECT_TRUE(nfs.is_offline());
  const SalvageResult result = salvage(nfs, {});
  EXPECT_EQ(result.rows, 1u);
  EXPECT_EQ(result.losses.size(), 2u) << "one from each repair";
  EXPECT_EQ(list_saves(nfs).size(), 1u);
  EXPECT_FALSE(nfs.is_offline());
}

TEST_F(Rescue, ACheckFollowsCursorsPassesUnservedCatalogsAndIsBounded) {
  EXPECT_EQ(check_catalogs(nfs, {}).checked, 4u);
  EXPECT_FALSE(check_catalogs(nfs, {.max_problems = 3}).complete);
  failing = "check";
  const CheckResult result = check_catalogs(nfs, {});
  EXPECT_EQ(result.checked, 2u);
  EXPECT_EQ(result.problems.at(0).name, ".fs..catalog");
}

}  // namespace saves_test
}  // namespace sd::rescue
