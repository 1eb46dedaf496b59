// Requests at a node that may lag behind the cluster log.
#include "core/admin/service_test.hpp"
#include "core/compat/report.hpp"

namespace sd::client {
namespace service_test {

// What was answered by another node a moment ago is known here, or is found out first.
TEST_F(ServiceTest, ARequestThatNamesADiskWaitsUntilTheNodeKnowsWhatThereIs) {
  format();
  backend.current = false;
  const auto request = frame(encode_request({own_version, 0, 7}, GetVdiInfo{"a", "", 0}));
  send(request);
  EXPECT_TRUE(service.waits());
  EXPECT_TRUE(service.receive_buffer(1).empty());
  EXPECT_THAT(responses(), IsEmpty());
  backend.apply(cluster::CreateVdi{"a", mb, 0});
  service.look_again(milliseconds(1), effects);
  EXPECT_THAT(responses(), IsEmpty());
  backend.current = true;
  effects = {};
  service.look_again(milliseconds(1), effects);
  EXPECT_FALSE(service.waits());
  EXPECT_THAT(effects.resume, ElementsAre(1));
  const auto answers = responses();
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_TRUE(std::holds_alternative<VdiId>(answers[0].result));
}

TEST_F(ServiceTest, ANodeThatCannotFindOutListsWhatItKnowsAndChangesNothing) {
  format();
  create("a", mb);
  backend.current = false;
  const auto ask_late = [&](const SdRequest& request) {
    const auto bytes = frame(encode_request({own_version, 0, 7}, request));
    send(bytes);
    service.look_again(Service::doubt_patience, effects);
    EXPECT_TRUE(backend.proposed.empty());
    const auto answers = responses();
    EXPECT_EQ(answers.size(), 1u);
    return answers.empty() ? ResponseResult{} : answers[0].result;
  };
  EXPECT_TRUE(std::holds_alternative<Data>(ask_late(VdiList{})));
  EXPECT_TRUE(std::holds_alternative<Failure>(ask_late(VdiDelete{"a"})));
  EXPECT_TRUE(std::holds_alternative<Failure>(ask_late(VdiCreate{"b", mb, 0})));
  EXPECT_FALSE(service.waits());
}

// A node with a full data directory keeps its lease, but cannot follow the log.
TEST_F(ServiceTest, ANodeThatLagsDeniesNeitherALossNorARisk) {
  format();
  create("a", mb);
  backend.current = false;
  const auto ask_late = [&](const SdRequest& request) {
    send(frame(encode_request({.tagged = true}, request)));
    service.look_again(Service::doubt_patience, effects);
    return responses().at(0).result;
  };
  EXPECT_THAT(std::get<Failure>(ask_late(VdiLoss{"a"})).message, HasSubstr("recent losses"));
  const auto safety = report_from<SafetyReport>(std::get<Data>(ask_late(SafetyQuery{Intent::stop, {1}})));
  ASSERT_TRUE(safety && safety->risks.size() == 1);
  EXPECT_THAT(safety->risks[0].text, HasSubstr("lags behind"));
}

TEST_F(ServiceTest, ACloneAwaitsTheCutOfItsSource) {
  format();
  const Vid source = create("a", mb);
  backend.apply(cluster::TakeOwnership{source, 1, 1, 0});
  const cluster::DiskId frozen = backend.state().find(source)->disk();
  ASSERT_TRUE(std::holds_alternative<VdiId>(ask(VdiClone{"a", "b"})));
  const auto awaits_cut = [&] {
    send(frame(encode_request({.tagged = true}, VdiDetails{"b"})));
    return report_from<VdiDetailsPage>(std::get<Data>(responses().at(0).result)).value().entries.at(0).awaits_cut;
  };
  EXPECT_TRUE(awaits_cut());
  backend.apply(cluster::SealVdi{frozen});
  EXPECT_FALSE(awaits_cut());
}

// It may ask another node, which carries it out; then what it asked for here would happen a second time, and late.
TEST_F(ServiceTest, WhatAClientThatIsGoneAskedForIsNotRepeated) {
  format();
  send(frame(encode_request({own_version, 0, 7}, VdiCreate{"a", mb, 0})));
  ASSERT_EQ(backend.proposed.size(), 1u);
  service.on_closed(1, backend, effects);
  EXPECT_TRUE(backend.proposed.empty());
}

TEST_F(ServiceTest, AConnectionFromBeforeTheRemovalOfTheNodeOnlyReads) {
  format();
  create("a", mb);
  const std::pair<SdRequest, std::string_view> changes[] = {{VdiWrite{"a", 0, false, {}}, "old"}, {VdiDelete{"a"}, ""}};
  for (const auto& [request, data] : changes) {
    service.on_removed();
    EXPECT_EQ(data_of(VdiRead{"a", 0, 3}), std::string(3, 0));
    EXPECT_EQ(error_of(request, own_version, data), SdError::again);
    service.on_closed(1, backend, effects);
    service.open(1);
  }
  EXPECT_EQ(ask(VdiDelete{"a"}), ResponseResult(Success{}));
}

TEST_F(ServiceTest, AClientMayLeaveWhileTheNodeFindsOut) {
  format();
  backend.current = false;
  const auto request = frame(encode_request({own_version, 0, 7}, VdiList{}));
  send(request);
  service.on_closed(1, backend, effects);
  EXPECT_FALSE(service.waits());
  service.check_invariants();
}

}  // namespace service_test
}  // namespace sd::client
