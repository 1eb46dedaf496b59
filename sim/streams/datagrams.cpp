// Each byte of a stream arrives once and in order, and sessions that follow each other do not mix.
#include "core/datagram/fake_traffic.hpp"
#include "sim/streams/context.hpp"

namespace sd::sim::streams {

void run_datagrams(Context& context) {
  context.step(0);
  datagram::FakeWorld world(context.random.next());
  if (context.one_in(2))
    datagram::carry_streams(world);
  else
    datagram::end_and_begin(world);
  context.now = world.now;
  context.report.operations = world.carried;
  context.step(world.carried);
  context.expect(world.wrong.empty(), "not true: " + world.wrong);
}

}  // namespace sd::sim::streams
