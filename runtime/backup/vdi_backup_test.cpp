#include "runtime/backup/vdi_backup.hpp"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <thread>

#include "core/admin/permission.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/memory_cluster_test.hpp"
#include "runtime/backup/vdi_restore.hpp"

namespace sd::backup {
namespace vdi_backup_test {

// The backup of v@TAG is in the file TAG. Both helpers return an exit code.
class VdiBackup : public MemoryClusterTest {
 protected:
  int save(const std::string& tag, const std::string& since = {}, bool resume = false) {
    return exit_code_of([&] {
      back_up_vdi(context, vdis, {.name = "v", .file = path(tag), .tag = tag, .since = since, .resume = resume});
    });
  }
  int restore(const std::string& tag, const RestoreOptions& options = {}) {
    return exit_code_of([&] {
      const BackupFile file(path(tag), O_RDONLY);
      BackupReader reader(file.fd());
      restore_vdi(context, vdis, reader, parse_backup_header(reader.about()), "copy", options);
    });
  }
  // Snapshot "a" has data in every object; "b" differs in the first.
  void make_snapshots(std::uint64_t size) {
    create("v", size);
    for (std::uint64_t at = 0; at < size; at += object_bytes) write("v", at, "data at " + std::to_string(at));
    take_snapshot(vdis, "v", "a");
    write("v", 3, "changed");
    take_snapshot(vdis, "v", "b");
  }
  void make_backups(std::uint64_t size = 1024) {
    make_snapshots(size);
    ASSERT_EQ(save("a"), 0);
    ASSERT_EQ(save("b", "a"), 0);
  }
};

TEST_F(VdiBackup, RestoresThePoolAndTheLimits) {
  cluster.pools.pools = {{.name = "fast"}, {.name = "slow"}};
  const cluster::IoLimits limits{100, 1u << 20, 200, 2u << 20, 5};
  create_in_pool(vdis, "v", 4096, "fast", {});
  vdis.call(client::VdiSet{"v", {.limits = limits}});
  take_snapshot(vdis, "v", "a");
  ASSERT_EQ(save("a"), 0);
  const auto restored = [&](const RestoreOptions& options) {
    EXPECT_EQ(restore("a", options), 0);
    VdiSettings settings = settings_of(vdis, "copy");
    for (const char* name : {"copy", "copy@a"}) vdis.call(client::VdiDelete{name});
    return settings;
  };
  EXPECT_EQ(restored({}), (VdiSettings{"fast", limits}));
  EXPECT_EQ(restored({.resume = true, .pool = "slow"}), (VdiSettings{"slow", limits}));
  EXPECT_EQ(restore("a", {.pool = "other"}), exit_code::missing);

  int warnings = 0;
  context.warn = [&](const std::string&) { ++warnings; };
  cluster.pools = {};
  EXPECT_EQ(restored({}), (VdiSettings{"default", limits}));
  EXPECT_EQ(warnings, 1);
  cluster.old_release = true;
  EXPECT_EQ(restore("a"), 0);
  EXPECT_EQ(warnings, 3);
}

TEST_F(VdiBackup, NeedsOnlyTheRightToReadTheVdi) {
  create("v", 4096);
  write("v", 0, "data");
  cluster.before_request = [](const client::SdRequest& request) {
    const client::Need need = client::need_of(request);
    EXPECT_TRUE(need.disk && *need.disk == "v" && need.use == access::Use::read);
  };
  EXPECT_EQ(back_up_vdi(context, vdis, {.name = "v", .file = path("v")}).size, 4096u);
}

TEST_F(VdiBackup, RefusesAHeaderWithAnInvalidPoolOrLimit) {
  const auto parse = [](const std::string& more) {
    return exit_code_of([&] { parse_backup_header(R"({"name":"v","size":512,"copies":1,"policy":0,)" + more + "}"); });
  };
  EXPECT_EQ(parse(R"("pool":"fast","limits":{"iops":1,"later":[]})"), 0);
  for (const char* bad : {R"("pool":1)", R"("pool":"a b")", R"("limits":[])", R"("limits":{"iops":-1})",
                          R"("limits":{"burst_s":4294967296})"})
    EXPECT_EQ(parse(bad), exit_code::failed) << bad;
}

class BackupChain : public VdiBackup, public testing::WithParamInterface<unsigned> {};
INSTANTIATE_TEST_SUITE_P(Seeds, BackupChain, testing::Range(0u, 4u));

TEST_P(BackupChain, RestoresEverySnapshotOfARandomHistory) {
  Random random(GetParam());
  create("v", 2 * object_bytes + 8192);
  for (unsigned day = 0; day < 8; ++day) {
    for (int i = 0; i < 4; ++i) change_randomly(random, "v", day);
    const std::string tag = std::to_string(day);
    take_snapshot(vdis, "v", tag);
    ASSERT_EQ(save(tag, day == 0 ? "" : std::to_string(day - 1)), 0) << day;
    ASSERT_EQ(restore(tag, {.read_all = day % 3 == 0}), 0) << day;
    ASSERT_EQ(image("copy@" + tag), image("v")) << day;
  }
}

TEST_F(VdiBackup, AnIncrementNeedsItsUnchangedAndUnusedBase) {
  make_backups();
  EXPECT_EQ(restore("b"), exit_code::missing);
  ASSERT_EQ(restore("a"), 0);
  write("copy", 0, "local");
  const Image modified = image("copy");
  EXPECT_EQ(restore("b"), exit_code::failed);
  EXPECT_EQ(image("copy"), modified);
  vdis.call(client::VdiRollback{"copy", "a"});
  attached = {{"copy", "a guest"}};
  EXPECT_EQ(restore("b"), exit_code::in_use);
  attached = {{"v", "a guest"}};
  EXPECT_EQ(restore("b"), 0);
  EXPECT_EQ(restore("b"), exit_code::exists);
}

TEST_F(VdiBackup, AReusedTagIsNoBase) {
  make_backups();
  ASSERT_EQ(restore("a"), 0);
  vdis.call(client::VdiDelete{"copy@a"});
  take_snapshot(vdis, "copy", "a");
  EXPECT_EQ(restore("b"), exit_code::failed);
}

TEST_F(VdiBackup, TruncatedOrDamagedFilesChangeNothing) {
  make_backups();
  for (const std::string tag : {"a", "b"}) {
    const std::string good = file_bytes(tag);
    const auto before = cluster.images();
    std::vector<std::string> bad{good + good};
    for (std::size_t at = 0; at < good.size(); at += 3) {
      bad.push_back(good.substr(0, at));
      bad.emplace_back(good)[at] ^= '\xff';
    }
    for (std::size_t i = 0; i < bad.size(); ++i) {
      put_file("bad", bad[i]);
      ASSERT_EQ(restore("bad"), exit_code::failed) << tag << i;
      ASSERT_EQ(cluster.images(), before) << tag << i;
    }
    ASSERT_EQ(restore(tag), 0);
  }
}

TEST_F(VdiBackup, ARestoreThatReadsBackWrongIsUndone) {
  make_backups();
  at_request<client::VdiFlush>(1, [&] { write("copy", 500, "stray"); });
  EXPECT_EQ(restore("a"), exit_code::failed);
  EXPECT_FALSE(cluster.images().contains("copy"));
}

TEST_F(VdiBackup, ASnapshotThatIsReplacedMeanwhileLeavesNoFile) {
  make_snapshots(1024);
  at_request<client::VdiRead>(1, [&] {
    vdis.call(client::VdiDelete{"v@a"});
    take_snapshot(vdis, "v", "a");
  });
  EXPECT_EQ(save("a"), exit_code::failed);
  EXPECT_FALSE(std::filesystem::exists(path("a")));
}

TEST_F(VdiBackup, AnInterruptedRestoreIsUndone) {
  make_backups();
  for (const std::string tag : {"a", "b"}) {
    const auto before = cluster.images();
    at_request<client::VdiWrite>(1, interrupt);
    EXPECT_EQ(restore(tag), interrupted);
    EXPECT_EQ(cluster.images(), before);
    ASSERT_EQ(restore(tag), 0);
  }
}

TEST_F(VdiBackup, InterruptedWorkIsResumed) {
  constexpr int objects = 11;
  make_snapshots(objects * object_bytes);
  at_request<client::VdiRead>(1, interrupt);
  EXPECT_EQ(save("a"), interrupted);
  EXPECT_FALSE(std::filesystem::exists(path("a")));
  at_request<client::VdiRead>(objects, interrupt);
  EXPECT_EQ(save("a", "", true), interrupted);
  EXPECT_LT(count_requests<client::VdiRead>([&] { EXPECT_EQ(save("a", "", true), 0); }), objects);

  at_request<client::VdiWrite>(6, interrupt);
  EXPECT_EQ(restore("a", {.resume = true}), interrupted);
  EXPECT_FALSE(cluster.images().contains("copy"));
  EXPECT_LT(count_requests<client::VdiWrite>([&] { EXPECT_EQ(restore("a", {.resume = true}), 0); }), objects);
  EXPECT_EQ(image("copy"), image("v@a"));
}

TEST_F(VdiBackup, AWriteToAFullPipeIsInterrupted) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const FileDescriptor out(ends[0]), in(ends[1]);
  const Interruptible interruptible;
  const std::jthread signaller([&, writer = ::pthread_self()] {
    pollfd begun{out.fd, POLLIN, 0};
    ::poll(&begun, 1, -1);
    ::pthread_kill(writer, SIGTERM);  // NOLINT(bugprone-bad-signal-to-kill-thread): it is handled
  });
  EXPECT_EQ(exit_code_of([&] { write_fully(in.fd, std::string(object_bytes, 'x')); }), interrupted);
}

TEST_F(VdiBackup, AHugeVdiCostsWhatItHolds) {
  create("v", 1ull << 50);
  write("v", 700ull << 40, "inherited");
  take_snapshot(vdis, "v", "a");
  write("v", (1ull << 50) - object_bytes, "last");
  take_snapshot(vdis, "v", "b");
  EXPECT_LT(count_requests<client::VdiMap>([&] { EXPECT_EQ(save("b"), 0); }), 100);
  EXPECT_LT(count_requests<client::VdiMap>([&] { EXPECT_EQ(restore("b"), 0); }), 100);
  EXPECT_EQ(image("copy"), image("v"));
}

}  // namespace vdi_backup_test
}  // namespace sd::backup
