// A vhost-user device under a front end and a guest that mix valid steps with arbitrary messages and memory changes.
// It must stay inside the shared memory, and submit only requests that are valid for its disk.
#include <fuzzer/FuzzedDataProvider.h>

#include "core/vhost/fake_node.hpp"

namespace {

using namespace sd;
using namespace sd::vhost;

void scribble(FuzzedDataProvider& input, std::span<std::byte> memory) {
  const auto at = input.ConsumeIntegralInRange<std::size_t>(0, memory.size() - 16);
  input.ConsumeData(&memory[at], input.ConsumeIntegralInRange<std::size_t>(1, 16));
}

void send_any_message(FuzzedDataProvider& input, FakeNode& node) {
  const Header header{input.ConsumeIntegralInRange(0u, 40u),
                      Header::version | (input.ConsumeBool() ? Header::need_reply : 0),
                      input.ConsumeIntegralInRange(0u, 80u)};
  std::array<std::uint64_t, 10> words{};
  for (std::uint64_t& word : std::span(words).first((header.size + 7) / 8)) {
    word = input.PickValueInArray<std::uint64_t>({0, 1ull << 32, 32ull << 32, FakeGuest::user_base, UINT64_MAX - 4096});
    word += input.ConsumeIntegral<std::uint16_t>();
  }
  std::vector<FakeObjectPtr> files(input.ConsumeIntegralInRange(0u, 2u));
  // A new file is freed with its mapping, so that the sanitizer sees a stale pointer.
  for (FakeObjectPtr& file : files)
    file = input.PickValueInArray({node.guest.memory, node.guest.inflight, fake_object(), fake_object(8192)});
  node.link.send_bytes(bytes_of(header), std::move(files));
  node.link.send_bytes(bytes_of(words).first(header.size));
}

void submit_request(FuzzedDataProvider& input, FakeGuest& guest) {
  static constexpr std::array<std::byte, 1024> data{};
  if (!guest.has_free_slot()) return;
  const BlockHeader header{input.ConsumeIntegralInRange(0u, 14u), 0, input.ConsumeIntegral<std::uint8_t>()};
  const ZeroRange range{header.sector, input.ConsumeIntegral<std::uint16_t>(), input.ConsumeIntegralInRange(0u, 2u)};
  const std::uint32_t queue = input.ConsumeBool();
  if (header.type == BlockHeader::write || header.type >= BlockHeader::discard)
    guest.submit(queue, header, header.type == BlockHeader::write ? data : bytes_of(range));
  else
    guest.submit(queue, header, {}, data.size());
}

void check_requests(const FakeNode& node, const Disk& disk) {
  for (const auto& [id, io] : node.submitted) {
    SD_ASSERT(io.offset <= disk.size && io.length <= disk.size - io.offset, "a request lies inside the disk");
    SD_ASSERT(!disk.read_only || io.kind == IoRequest::Kind::read, "a read-only disk is only read");
    SD_ASSERT(total_size(io.payload) == (io.kind == IoRequest::Kind::write ? io.length : 0), "only a write has data");
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  static BufferPool pool;
  FuzzedDataProvider input(bytes, size);
  const Disk disk{.size = 16u << 20, .identity = 1, .read_only = input.ConsumeBool(), .serial = "serial"};
  FakeGuest guest({.queues = 2,
                   .slot_bytes = 1024,
                   .features = feature::indirect | (input.ConsumeBool() ? feature::event_index : feature::flush)});
  std::unique_ptr<FakeNode> node;
  std::vector<FakeGuest::Completion> completions;
  while (input.remaining_bytes() > 0) {
    if (!node || !node->result) {
      node = std::make_unique<FakeNode>(guest, disk, pool);
      guest.start(node->link);
    }
    switch (input.ConsumeIntegralInRange(0, 15)) {
      case 0: scribble(input, std::span(guest.memory->memory).first(guest.data_of(1))); break;
      case 1: scribble(input, guest.inflight->memory); break;
      case 2: send_any_message(input, *node); break;
      case 3: node->link.send_bytes(input.ConsumeBytes<std::byte>(input.ConsumeIntegralInRange(1u, 24u))); break;
      case 4: guest.begin_logging(node->link); break;
      case 5: input.ConsumeBool() ? guest.stop(node->link) : guest.start(node->link); break;
      case 6: guest.reap(completions); break;
      case 7: node->result = std::unexpected("killed"); break;
      case 8: node->device.retry(); break;
      case 9:
      case 10:
        if (node->submitted.empty()) break;
        node->complete(input.ConsumeIntegralInRange<std::size_t>(0, node->submitted.size() - 1),
                       input.PickValueInArray({Status::ok, Status::ok, Status::no_space, Status::io_error}));
        break;
      case 11:
      case 12: node->run(); break;
      default: submit_request(input, guest); break;
    }
    node->session.announce_size();
    check_requests(*node, disk);
  }
  return 0;
}
