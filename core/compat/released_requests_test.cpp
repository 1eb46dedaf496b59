#include "core/compat/released_requests.hpp"

#include <gtest/gtest.h>

#include "core/api/envelope.hpp"
#include "core/compat/frames.hpp"
#include "core/compat/report.hpp"

namespace sd::client {
namespace released_requests_test {

using namespace std::string_literals;

SdRequest decoded(const std::string& bytes) { return decode_request(std::as_bytes(std::span(bytes))).value().request; }

// The fields are in the order of release 0.2.0.
void expect_form(const SdRequest& request, std::uint32_t number, const auto&... fields) {
  const std::string bytes =
      bincode::to_bytes(RequestHeader{}) + (bincode::to_bytes(number) + ... + bincode::to_bytes(fields));
  EXPECT_EQ(encode_request({}, request), bytes) << number;
  EXPECT_EQ(request_envelope(decoded(bytes)), request_envelope(request)) << number;
  EXPECT_EQ(encode_request({}, decoded(encode_request({.tagged = true}, request))), bytes) << number;
}

TEST(ReleasedRequests, AreTranslatedBothWays) {
  constexpr std::uint64_t size = 512;
  constexpr std::uint8_t copies = 3, policy = 0x21;
  constexpr cluster::IoLimits limits{1, 2, 3, 4, 5};
  expect_form(NodeDiskChange{"/d", DiskChange::plug, {"extent", size, true}}, 1102, "/d"s, "extent"s, size, true);
  expect_form(VdiRollback{"a", "t", true}, 1153, "a"s, "t"s);
  expect_form(VdiShrink{"a", size, true}, 1154, "a"s, size);
  expect_form(VdiSet{"a", {.pin = 0}}, 1210, "a"s, NodeId{0});
  expect_form(VdiSet{"a", {.is_protected = false}}, 1301, "a"s, false);
  expect_form(VdiDelete{"a", false, 0, true}, 1302, "a"s, false, 0u, true);
  expect_form(VdiCreate{"a", size, copies, policy, "p"}, 1504, "a"s, "p"s, size, copies, policy);
  expect_form(VdiClone{"a", "b", "p"}, 1505, "a"s, "b"s, "p"s);
  expect_form(VdiAlterCopy{"a", copies, policy, "p"}, 1506, "a"s, "p"s, copies, policy);
  expect_form(VdiSet{"a", {.charge = cluster::Charge{size, true}}}, 1507, "a"s, size, true);
  expect_form(VdiSet{"a", {.limits = limits}}, 1510, "a"s, limits);
}

TEST(ReleasedRequests, DropNoField) {
  EXPECT_TRUE(has_positional_form(VdiDelete{"a"}));
  EXPECT_FALSE(has_positional_form(VdiDelete{.name = "a", .dry_run = true}));
  EXPECT_FALSE(has_positional_form(VdiSet{"a", {.is_protected = true, .pin = 2}}));
  EXPECT_FALSE(has_positional_form(VdiList{0, "", true}));
}

TEST(TaggedRequests, AllSurviveTheirEnvelope) {
  SdRequest request;
  for (std::size_t kind = 0; request.emplace(kind); ++kind)
    EXPECT_EQ(request_from_envelope(request_envelope(request)).index(), has_envelope(request) ? kind : 0);
}

TEST(TaggedRequests, WithAnUnknownFieldAreRefused) {
  EXPECT_EQ(request_envelope(VdiDelete{"x"}), "\x08\xf0\x07\x12\x03\x0a\x01x");
  const SdRequest request = request_from_envelope("\x08\xf0\x07\x12\x05\x0a\x01x\x78\x01");
  ASSERT_TRUE(request.is<Unsupported>());
  EXPECT_EQ(request.get_if<Unsupported>()->problem, wire::Problem::unknown_field);
}

TEST(TaggedReplies, MayHaveUnknownFields) {
  Data data = report_for({.tagged = true}, NbdHostReport{"host"});
  data.bytes += "\x78\x01";
  const auto reply = decode_response(encode_response({.result = data, .tagged = true}) + "\x78\x01");
  EXPECT_EQ(report_from<NbdHostReport>(std::get<Data>(reply.value().result)).value().host, "host");
}

TEST(Findings, OnlyPositionalOnesTakeTheirSubjectFromTheText) {
  const CheckReport report{{{Severity::note, "X", "in pool 'a': mirror 'b'", "", {"schedule", "c"}}}};
  const auto subject = [&](bool tagged) {
    return report_from<CheckReport>(report_for({.tagged = tagged}, report)).value().findings.at(0).subject;
  };
  EXPECT_EQ(subject(true), (FindingSubject{"schedule", "c"}));
  EXPECT_EQ(subject(false), (FindingSubject{"pool", "a"}));
}

}  // namespace released_requests_test
}  // namespace sd::client
