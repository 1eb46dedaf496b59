#include "core/control/address_book.hpp"

#include <gtest/gtest.h>

#include "core/base/limits.hpp"

namespace sd::control {
namespace address_book_test {

Endpoint at(std::uint8_t host) { return Endpoint::v4(10, 0, 0, host, 7000); }
Endpoint peer_at(std::uint8_t host) { return Endpoint::v4(10, 0, 0, host, 7001); }

cluster::State member(NodeId id, const Endpoint& address) {
  cluster::Member m;
  m.id = id;
  m.incarnation = 1;
  m.address = address;
  m.vnodes = 128;
  cluster::State state;
  state.apply(1, {0, 1, 0, cluster::Join{m}});
  return state;
}

TEST(AddressBook, TheStateCountsForWhoIsUpAndWhatWasHeardForOthers) {
  AddressBook book;
  cluster::State state = member(2, at(2));
  book.hear(2, at(20));
  book.hear(3, at(3));
  EXPECT_EQ(book.address_of(state, 2), peer_at(2));
  EXPECT_EQ(book.address_of(state, 3), peer_at(3));
  EXPECT_EQ(book.address_of(state, 4), std::nullopt);
  state.apply(2, {0, 1, 0, cluster::Remove{2, 1}});
  EXPECT_EQ(book.address_of(state, 2), peer_at(20)) << "it may have come back with another address";
}

TEST(AddressBook, ALaterIncarnationOutweighsTheStateUntilALeaderHasKeptTheMember) {
  AddressBook book;
  cluster::State state = member(2, at(2));
  state.members.at(2).incarnation = incarnation_of(5, 0);
  book.introduced(2, incarnation_of(4, 0), at(19));
  EXPECT_EQ(book.address_of(state, 2), peer_at(2)) << "an earlier incarnation";
  book.introduced(2, incarnation_of(6, 0), at(20));
  EXPECT_EQ(book.address_of(state, 2), peer_at(20));
  book.hear(2, at(21));
  EXPECT_EQ(book.address_of(state, 2), peer_at(20)) << "only the node's own handshake counts";
  book.ended(2, incarnation_of(6, 0));
  EXPECT_EQ(book.address_of(state, 2), peer_at(2)) << "that process has ended";
  book.introduced(2, incarnation_of(7, 0), at(20));
  book.trust_state();
  EXPECT_EQ(book.address_of(state, 2), peer_at(20)) << "the leader may have had no time yet";
  book.trust_state();
  EXPECT_EQ(book.address_of(state, 2), peer_at(2));
}

TEST(AddressBook, KeepsSoManyHoweverManySpeak) {
  AddressBook book;
  for (NodeId node = 1; node <= 3 * limits::max_members; ++node) {
    book.hear(node, at(1));
    book.introduced(node, 3, at(1));
  }
  EXPECT_EQ(book.check_state(), "");
  EXPECT_EQ(book.heard().size(), limits::max_members);
  book.hear(1, at(9));
  EXPECT_EQ(book.address_of({}, 1), peer_at(9)) << "those that are known may move";
  book.ended(2, 3);
  EXPECT_EQ(book.over(2), 3u);
  book.forget_introduction(2);
  EXPECT_EQ(book.over(2), std::nullopt);
}

TEST(AddressBook, AProcessIsOverUntilTheNodeIntroducesItselfAgain) {
  AddressBook book;
  book.introduced(2, 5, at(2));
  EXPECT_EQ(book.over(2), std::nullopt);
  book.ended(2, 4);  // an earlier one, noticed late
  EXPECT_EQ(book.over(2), std::nullopt);
  book.ended(2, 5);
  EXPECT_EQ(book.over(2), 5u);
  book.introduced(2, 6, at(2));
  EXPECT_EQ(book.over(2), std::nullopt);
}

}  // namespace address_book_test
}  // namespace sd::control
