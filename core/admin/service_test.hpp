// A Service with a fake node behind it, and a client that talks to it.
#pragma once
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "core/admin/fake_backend.hpp"
#include "core/admin/service.hpp"

namespace sd::client {
namespace service_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

inline constexpr std::uint64_t mb = 1u << 20;

class ServiceTest : public ::testing::Test {
 protected:
  explicit ServiceTest(std::size_t memory = Service::max_open_bytes) : service(pool, memory) {}
  void SetUp() override { service.open(1); }
  void TearDown() override {
    service.check_invariants();
    service.on_closed(1, backend, effects);
    service.on_closed(2, backend, effects);
  }

  // As many bytes as the session takes, at most `step` at a time. Returns how many it took.
  std::size_t send(std::string_view bytes, StreamId stream = 1, std::size_t step = SIZE_MAX) {
    std::size_t sent = 0;
    while (sent < bytes.size()) {
      const auto buffer = service.receive_buffer(stream);
      if (buffer.empty()) break;
      const std::size_t n = std::min({buffer.size(), bytes.size() - sent, step});
      std::memcpy(buffer.data(), bytes.data() + sent, n);
      service.on_received(0, stream, n, backend, effects);
      service.check_invariants();
      sent += n;
    }
    return sent;
  }

  std::string sent_back(StreamId stream = 1) {
    std::string out;
    OutQueue& queue = *service.output(stream);
    queue.peek(SIZE_MAX, [&](std::span<const std::byte> bytes) {
      out.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    });
    queue.consume(queue.size());
    return out;
  }

  std::vector<SdResponse> responses(StreamId stream = 1) {
    const std::string bytes = sent_back(stream);
    std::vector<SdResponse> result;
    std::string_view rest = bytes;
    while (!rest.empty()) {
      BigEndianReader in(rest);
      const auto size = in.u32();
      auto response = decode_response(rest.substr(4, size));
      EXPECT_TRUE(response);
      if (!response) break;
      result.push_back(std::move(*response));
      rest.remove_prefix(4 + size);
    }
    return result;
  }

  ResponseResult ask(const SdRequest& request, std::uint8_t version = own_version, std::string_view data = {}) {
    const std::string bytes = frame(encode_request({version, 0, ++id}, request, data));
    EXPECT_EQ(send(bytes), bytes.size());
    while (!backend.proposed.empty() || !backend.requested.empty()) backend.work(service, effects);
    service.check_invariants();
    auto answers = responses();
    EXPECT_EQ(answers.size(), 1u);
    if (answers.empty()) return Error{};
    EXPECT_EQ(answers[0].id, id);
    EXPECT_EQ(answers[0].proto_ver, version);
    return answers[0].result;
  }
  SdError error_of(const SdRequest& request, std::uint8_t version = own_version, std::string_view data = {}) {
    const auto result = ask(request, version, data);
    if (const auto* failure = std::get_if<Failure>(&result)) {
      EXPECT_EQ(version, own_version);
      EXPECT_FALSE(failure->message.empty());
      return failure->error;
    }
    if (const auto* error = std::get_if<Error>(&result)) {
      EXPECT_EQ(version, reference_version);
      return error->error;
    }
    ADD_FAILURE() << "no error";
    return SdError::count_;
  }
  std::string data_of(const SdRequest& request, std::uint8_t version = own_version) {
    const auto result = ask(request, version);
    const auto* data = std::get_if<Data>(&result);
    EXPECT_TRUE(data) << result.index();
    return data ? data->bytes : std::string();
  }

  void format(std::uint32_t nodes = 3) {
    for (std::uint32_t i = 1; i <= nodes; ++i) backend.join(i, i);
    ASSERT_EQ(ask(MakeFs{static_cast<std::uint8_t>(std::min(nodes, 3u)), 0, 0, "plain"}, reference_version),
              ResponseResult(Success{}));
  }
  Vid create(const std::string& name, std::uint64_t size) {
    const auto result = ask(VdiCreate{name, size, 0});
    const auto* vdi = std::get_if<VdiId>(&result);
    EXPECT_TRUE(vdi);
    return vdi ? vdi->vdi_id : 0;
  }

  BufferPool pool;
  FakeBackend backend{pool};
  Service service;
  ServiceEffects effects;
  std::uint32_t id = 0;
};

}  // namespace service_test
}  // namespace sd::client
