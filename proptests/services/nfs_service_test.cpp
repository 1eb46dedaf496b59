// Scripted cases for the NFS service, on one node of the services' simulated cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "proptests/services/attachment.hpp"
#include "proptests/services/process.hpp"
#include "runtime/services/nfs/service.hpp"

namespace sd::nfs {
namespace nfs_service_test {

using servicesim::Volume;
constexpr std::uint64_t large = 64u << 10;  // too much for the catalog

class NfsService : public testing::Test {
 protected:
  struct Result {
    Error error;
    std::string rest, data;
    XdrReader in() const { return XdrReader(std::as_bytes(std::span(rest))); }
  };

  // Serves "home", with the empty file "f", and "other".
  void run(const std::function<void()>& body, std::uint64_t quota = 0) {
    for (const char* name : {"home", "other"}) {
      const std::string label = encode(Label{sim.random(), quota, false, false, {}});
      world.create(data_disk_of(name), Volume(data_disk_size));
      world.create(disk_of(name), Volume(label_disk_size))
          .volume.apply(Volume::Change::write(0, std::as_bytes(std::span(label)), true), false);
    }
    world.nodes.resize(1);
    world.reports_full = false;
    world.start(0);
    sim.spawn([&](Fiber&) {
      root = mount("/home");
      file = create(root, "f");
      body();
      world.nodes[0]->stop();
    });
    sim.run();
  }
  void restart() {
    world.nodes[0]->stop();
    settle();
    world.start(0);
  }
  void settle() { sim.sleep(sim.current(), seconds(3)); }
  Volume& data() { return world.find(data_disk_of("home"))->volume; }
  Json admin(const Json& request) { return world.admin(sim.current(), 0, request); }
  std::shared_ptr<services::Service> service() { return world.nodes[0]->host.route(sim.current(), 0, never).local; }

  static void put(XdrWriter& out, int word) { out.u32(static_cast<std::uint32_t>(word)); }
  static void put(XdrWriter& out, std::uint64_t number) { out.u64(number); }
  static void put(XdrWriter& out, std::string_view bytes) { out.opaque(bytes); }
  Result send(std::uint32_t program, std::uint32_t procedure, const auto&... arguments) {
    std::string record;
    XdrWriter out(record);
    (put(out, arguments), ...);
    const Call head{++xid, program, version_3, procedure, {0, 0, {}}, 0};
    const Reply reply =
        dynamic_cast<Service&>(*service()).answer(sim.current(), head, world.pool.copy_of(record), {}).value();
    return {static_cast<Error>(XdrReader(std::as_bytes(std::span(reply.head)).subspan(24)).u32()),
            reply.head.substr(28),
            reply.data.empty() ? "" : std::string(reinterpret_cast<const char*>(reply.data.data()), reply.data.size())};
  }
  Result call(Procedure procedure, const auto&... arguments) {
    return send(nfs_program, static_cast<std::uint32_t>(procedure), arguments...);
  }

  std::string mount(const char* path) { return send(mount_program, 1, path).rest.substr(4, 24); }
  std::string create(const std::string& in, const std::string& name) {
    return call(Procedure::create, in, name, 0, 0, 0, 0, 0, 0, 0).rest.substr(8, 24);
  }
  Error write(const std::string& to, std::uint64_t offset, std::size_t count, char byte = 'x', int stable = 2) {
    return call(Procedure::write, to, offset, static_cast<int>(count), stable, std::string(count, byte)).error;
  }
  Result read(std::uint64_t offset, int count) { return call(Procedure::read, file, offset, count); }
  Error truncate(std::uint64_t to) { return call(Procedure::setattr, file, 0, 0, 0, 1, to, 0, 0, 0).error; }
  std::uint64_t attribute(std::size_t at) {
    return Result{{}, call(Procedure::getattr, file).rest.substr(at), {}}.in().u64();
  }
  std::uint64_t size() { return attribute(20); }
  std::uint64_t used() { return attribute(28); }

  servicesim::Scheduler sim{1, false};
  servicesim::World world{sim, service_kind()};
  std::string root, file;
  std::uint32_t xid = 0;
};

const std::string zeros(100, '\0');

TEST_F(NfsService, FileSystemsShareThePoolsQuota) {
  world.quota = 2 * large;
  run([&] {
    const std::string other = create(mount("/other"), "g");
    EXPECT_EQ(write(file, 0, 2 * large), Error::ok);
    EXPECT_EQ(write(other, 0, 1), Error::dquot);
    EXPECT_EQ(write(file, 2 * large, 1), Error::dquot);
    EXPECT_EQ(write(file, 0, large, 'y'), Error::ok);
    EXPECT_EQ(size(), 2 * large);
    EXPECT_EQ(truncate(0), Error::ok);
    settle();
    EXPECT_EQ(write(other, 0, 2 * large), Error::ok);
  });
}

TEST_F(NfsService, TheHolderCorrectsAChargeThatItDidNotSet) {
  run([&] {
    EXPECT_EQ(write(file, 0, large), Error::ok);
    for (const std::uint64_t wrong : {0u, 1u << 30}) {
      settle();
      world.find(data_disk_of("home"))->charged = wrong;
      sim.sleep(sim.current(), seconds(12));
      EXPECT_EQ(world.find(data_disk_of("home"))->charged, 1u << 20);
    }
  });
}

TEST_F(NfsService, ARefusedWriteChangesNoSizeAndLeavesNoBytes) {
  run([&] {
    ASSERT_EQ(write(file, piece_size, 1), Error::ok);
    ASSERT_EQ(write(file, 2 * piece_size, 1), Error::ok);  // allocates pieces ahead
    const std::uint64_t before = size(), at = 3 * piece_size - 100;
    // The first half of the write is stored, and then the cluster is full.
    world.on_change = [&](servicesim::Attachment& to) {
      if (&to.vdi->volume == &data()) world.full_until = never;
    };
    EXPECT_EQ(write(file, at, 200), Error::nospc);
    world.on_change = nullptr;
    world.full_until = 0;
    EXPECT_EQ(size(), before);
    EXPECT_EQ(used(), 2 * file_block);
    EXPECT_EQ(write(file, at + 200, 1), Error::ok);
    EXPECT_EQ(read(at, 100).data, zeros);
  });
}

// The cluster is full for a moment. The write's own save fails, and the save of a COMMIT may store it just afterwards.
TEST_F(NfsService, AStableWriteThatAConcurrentCommitHasStoredIsNotRefused) {
  run([&] {
    expect_only_bug_breaks(SimBug::nfs_refuses_stored_write, [&] {
      for (int round = 0; round < 40; ++round) {
        EXPECT_EQ(truncate(0), Error::ok);
        file = create(root, std::to_string(xid));
        Error result = Error::ok;
        world.full_until = sim.now() + 2 * world.latency();
        sim.in_parallel(sim.current(), 2, [&](Fiber& fiber, std::size_t i) {
          if (i == 0) return void(result = write(file, 0, small_file));
          sim.sleep(fiber, world.latency());
          call(Procedure::commit, file, std::uint64_t{0}, 0);
        });
        settle();
        if (result != Error::ok && size() != 0) return false;
      }
      return true;
    });
  });
}

TEST_F(NfsService, ARefusedWriteLeavesAHoleEmpty) {
  run([&] {
    ASSERT_EQ(write(file, large, 1), Error::ok);
    ASSERT_EQ(write(file, piece_size, 1), Error::ok);
    data().damaged.insert((first_object + 1) * piece_size);
    EXPECT_EQ(write(file, piece_size - 100, 101), Error::io);
    EXPECT_EQ(read(piece_size - 100, 100).data, zeros);
  });
}

TEST_F(NfsService, BytesBeyondTheEndStayHiddenWhenCreateExtendsTheFile) {
  run([&] {
    ASSERT_EQ(write(file, 0, large), Error::ok);
    ASSERT_EQ(write(file, large, 100, 'y', 0), Error::ok);
    restart();
    ASSERT_EQ(size(), large);
    EXPECT_EQ(call(Procedure::create, root, "f", 0, 0, 0, 0, 1, 2 * large, 0, 0).error, Error::ok);
    EXPECT_EQ(read(large, 100).data, zeros);
  });
}

TEST_F(NfsService, AWriteDuringATruncationIsKept) {
  run([&] {
    for (char round = 1; round < 40; ++round) {
      ASSERT_EQ(write(file, 0, 200), Error::ok);
      sim.in_parallel(sim.current(), 2, [&](Fiber& fiber, std::size_t i) {
        sim.sleep(fiber, world.latency());
        EXPECT_EQ(i == 0 ? truncate(1) : write(file, 0, 1, round, 0), Error::ok);
      });
      EXPECT_EQ(read(0, 200).data, std::string(1, round));
    }
  });
}

TEST_F(NfsService, ConcurrentWritesStayWithinTheQuota) {
  const auto body = [&] {
    sim.in_parallel(sim.current(), 16, [&](Fiber&, std::size_t i) { write(file, i * piece_size, large); });
    restart();
    EXPECT_EQ(used(), 4 * large);
    EXPECT_EQ(data().image().stored(), 4 * large);
    EXPECT_EQ(write(file, large, 1), Error::dquot);
    EXPECT_EQ(write(file, 0, large), Error::ok);
    EXPECT_EQ(truncate(large), Error::ok);
    EXPECT_EQ(write(file, large, 3 * large), Error::ok);
  };
  run(body, 4 * large);
}

TEST_F(NfsService, RemovingWorksOnAFullClusterWithUnsavedFiles) {
  run([&] {
    ASSERT_EQ(write(file, 0, large), Error::ok);
    std::vector<std::string> others(100);
    for (std::string& other : others) other = create(root, std::to_string(xid));
    world.full_until = never;
    for (const std::string& other : others) write(other, 0, small_file, 'x', 0);
    settle();
    EXPECT_EQ(truncate(file_block), Error::ok);
    EXPECT_EQ(call(Procedure::remove, root, "f").error, Error::ok);
    settle();
    EXPECT_EQ(data().image().stored(), 0u);
  });
}

TEST_F(NfsService, AnUnavailableDataVdiDelaysOnlyItsFileSystem) {
  run([&] {
    ASSERT_EQ(write(file, 0, large), Error::ok);
    const auto holder = service();
    const Volume kept = data();
    world.remove(data_disk_of("home"));
    for (int i = 0; i < 3; ++i, settle()) EXPECT_EQ(read(0, 1).error, Error::jukebox);
    EXPECT_EQ(write(create(mount("/other"), "g"), 0, large), Error::ok);
    world.create(data_disk_of("home"), kept);
    settle();
    EXPECT_EQ(read(0, 1).data, "x");
    world.remove(disk_of("home"));
    world.remove(data_disk_of("home"));
    EXPECT_EQ(read(0, 1).error, Error::jukebox);
    settle();
    EXPECT_EQ(read(0, 1).error, Error::stale);
    EXPECT_EQ(service(), holder);
  });
}

TEST_F(NfsService, DamagedDataAndLabelsAreContainedAndNamed) {
  run([&] {
    ASSERT_EQ(write(file, 0, large), Error::ok);
    data().damaged.insert(first_object * piece_size);
    world.find(disk_of("home"))->volume.damaged.insert(0);
    restart();
    EXPECT_EQ(read(0, 1).error, Error::io);
    EXPECT_EQ(read(file_block, 1).data, "x");
    const Json problems = admin({{"do", "check"}, {"data", true}}).at("problems");
    ASSERT_EQ(problems.size(), 2u) << problems;
    EXPECT_EQ(problems[0]["name"], "home");
    EXPECT_EQ(problems[1]["name"], "home:/f");
    admin({{"do", "restore-label"}, {"name", "home"}});
    EXPECT_EQ(write(file, 0, file_block), Error::ok);
    EXPECT_EQ(admin({{"do", "check"}, {"data", true}}).at("problems"), Json::array());
  });
}

}  // namespace nfs_service_test
}  // namespace sd::nfs
