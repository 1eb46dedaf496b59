#include "core/node/places.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace places_test {

class Guests final : public StreamHandler {
 public:
  void open(StreamId, StreamEffects&) override {}
  std::span<std::byte> receive_buffer(StreamId) override { return {}; }
  bool on_received(Time, StreamId, std::size_t, StreamEffects&) override { return true; }
  OutQueue* output(StreamId) override { return nullptr; }
  void on_drained(Time, StreamId, StreamEffects&) override {}
  void on_closed(Time, StreamId, StreamEffects&) override {}
  Introduction introduction(StreamId stream) const override {
    const auto at = known.find(stream);
    return at == known.end() ? Introduction::awaited : at->second;
  }
  std::map<StreamId, Introduction> known;
};

class PlacesTest : public ::testing::Test {
 protected:
  void TearDown() override { EXPECT_EQ(places.check_state(), ""); }
  static Endpoint machine(std::uint8_t n) { return Endpoint::v4(10, 0, 0, n, 1); }
  StreamId come(Service service, const Endpoint& from, Time now = 0) {
    std::string why;
    if (!places.admit(service, from, streams, evicted, why)) return 0;
    if (evicted != 0) streams.erase(evicted);
    const StreamId stream = streams.add(guests);
    places.add(now, stream, service, from);
    return stream;
  }

  Guests guests;
  StreamTable streams;
  Places places{64};  // 24 for nodes, 24 for NBD, 16 for clients
  StreamId evicted = 0;
  const Endpoint here = Endpoint::v4(127, 0, 0, 1, 1);
};

TEST_F(PlacesTest, ClientsNeverTakeThePlacesOfNodes) {
  for (int i = 0; i < 100; ++i)
    for (const Service service : {Service::nbd, Service::client})
      if (const StreamId stream = come(service, here)) guests.known[stream] = Introduction::done;
  EXPECT_EQ(places.taken(Service::nbd), 24u);
  EXPECT_EQ(places.taken(Service::client), 16u);
  for (std::size_t i = 0; i < 24; ++i) {
    const StreamId node = come(Service::peer, here);
    EXPECT_NE(node, 0u) << i;
    guests.known[node] = Introduction::done;
  }
  EXPECT_EQ(come(Service::peer, here), 0u);
}

TEST_F(PlacesTest, ANewcomerTakesThePlaceOfTheOldestStranger) {
  std::vector<StreamId> there;
  for (std::size_t i = 0; i < 24; ++i) there.push_back(come(Service::peer, here));
  guests.known[there[0]] = Introduction::done;
  guests.known[there[1]] = Introduction::under_way;
  EXPECT_NE(come(Service::peer, here), 0u);
  EXPECT_EQ(evicted, there[2]);
  for (const StreamId stream : there) guests.known[stream] = Introduction::done;
  EXPECT_NE(come(Service::peer, here), 0u) << "the newcomer itself has not introduced itself";
  EXPECT_EQ(places.taken(Service::peer), 24u);
}

TEST_F(PlacesTest, WhoeverDoesNotIntroduceItselfLosesItsPlace) {
  const StreamId silent = come(Service::client, machine(1)), known = come(Service::client, machine(2)),
                 waits = come(Service::nbd, machine(3));
  guests.known[known] = Introduction::done;
  guests.known[waits] = Introduction::under_way;
  EXPECT_TRUE(places.overdue(Places::patience - 1, streams).empty());
  EXPECT_EQ(places.overdue(Places::patience, streams), std::vector<StreamId>{silent});
  guests.known.erase(waits);  // its answer came
  EXPECT_TRUE(places.overdue(2 * Places::patience - 1, streams).empty());
  EXPECT_EQ(places.overdue(2 * Places::patience, streams), std::vector<StreamId>{waits});
  EXPECT_EQ(places.taken(Service::client), 1u);
}

TEST_F(PlacesTest, OneAddressHasAQuarterOfAService) {
  for (std::size_t i = 0; i < 10; ++i) EXPECT_EQ(come(Service::nbd, machine(1)) != 0, i < 6) << i;
  EXPECT_NE(come(Service::nbd, machine(2)), 0u);
  Endpoint six{};
  six.address[0] = 0xfd;
  for (std::uint8_t i = 0; i < 10; ++i) {
    six.address[15] = i;
    EXPECT_EQ(come(Service::nbd, six) != 0, i < 6) << "addresses of one network";
  }
  EXPECT_NE(come(Service::nbd, here), 0u);
}

}  // namespace places_test
}  // namespace sd
