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

}  // namespace sd::http
