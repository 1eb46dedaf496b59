// Scripted cases for the S3 service, on one node of the services' simulated cluster.
#include <gtest/gtest.h>

#include "proptests/services/process.hpp"
#include "runtime/services/gateway/gateway.hpp"
#include "runtime/services/objects/procedures.hpp"

namespace sd::http {

TEST(S3Service, AFormerHolderChangesNothingInAnotherCatalog) {
  servicesim::Scheduler sim(1, false);
  servicesim::World world(sim, s3_kind({}));
  const auto first = services::catalog_vdi(world.kind.prefix, first_catalog);
  world.nodes.resize(1);
  world.start(0);
  sim.spawn([&](Fiber& fiber) {
    services::Host& host = world.nodes[0]->host;
    const auto store_of = [&](CatalogId id) {
      return std::static_pointer_cast<ObjectStore>(host.route(fiber, id, never).local);
    };
    store_of(first_catalog);
    world.create(services::catalog_vdi(world.kind.prefix, 1), servicesim::Volume(world.find(first)->volume.size()));
    sim.sleep(fiber, seconds(30));
    const auto former = store_of(first_catalog);
    world.end_attachments();
    sim.sleep(fiber, seconds(30));
    EXPECT_THROW(call::remove_row(*former, fiber, 1, 7), Unavailable);
    EXPECT_NO_THROW(call::remove_row(*store_of(first_catalog), fiber, 1, 7));
    world.nodes[0]->stop();
  });
  sim.run();
}

TEST(S3Service, ACatalogMovesToANewNodeOnlyAfterItsSave) {
  servicesim::Scheduler sim(1, false);
  servicesim::World world(sim, s3_kind({}));
  world.nodes.resize(1);
  world.start(0);
  sim.spawn([&](Fiber& fiber) {
    const auto holder = [&] { return world.admin(fiber, 1, {{"do", "catalog-status"}}).value("holder", ""); };
    sim.sleep(fiber, seconds(30));
    const auto first = world.find(services::catalog_vdi(world.kind.prefix, first_catalog));
    world.create(services::catalog_vdi(world.kind.prefix, 1), servicesim::Volume(first->volume.size()));
    sim.sleep(fiber, seconds(30));
    const std::string before = holder();
    const auto pause = world.admin(fiber, 1, {{"do", "catalog-pause"}}).at("pause");
    world.nodes.resize(2);
    world.start(1);
    for (const char* operation : {"catalog-resume", "catalog-release"}) {
      sim.sleep(fiber, seconds(20));
      EXPECT_FALSE(world.admin(fiber, 1, {{"do", operation}, {"pause", pause}}).contains("error")) << operation;
    }
    sim.sleep(fiber, seconds(30));
    EXPECT_NE(holder(), before);
    EXPECT_NE(holder(), "");
    for (servicesim::Process* node : world.nodes) node->stop();
  });
  sim.run();
}

}  // namespace sd::http
