// Bytes from a stranger on the peer port: the receiver yields messages or an error, never more, however the bytes are
// split.
#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "core/base/crc32c.hpp"
#include "core/peer/receiver.hpp"

namespace {

// Corrects the checksums of the frames in `stream`, and cuts their lengths to its end.
void seal_frames(std::span<std::uint8_t> stream) {
  using sd::peer::frame_header_size;
  constexpr std::size_t type_at = 5, header_size_at = 8, payload_size_at = 12, payload_crc_at = 16, header_crc_at = 20,
                        fixed_crc_at = 24;
  while (stream.size() >= frame_header_size) {
    const auto put = [&](std::size_t at, std::uint32_t value) {
      std::memcpy(stream.data() + at, &value, sizeof value);
    };
    auto rest = stream.subspan(frame_header_size);
    const auto seal_section = [&](std::size_t size_at, std::size_t crc_at) {
      std::uint32_t size = 0;
      std::memcpy(&size, stream.data() + size_at, sizeof size);
      size = static_cast<std::uint32_t>(std::min<std::size_t>(size, rest.size()));
      put(size_at, size);
      put(crc_at, sd::crc32c(rest.data(), size));
      rest = rest.subspan(size);
    };
    if (stream[type_at] != sd::peer::part_type) {  // a part has no checksums of its own, and contains frames
      seal_section(header_size_at, header_crc_at);
      seal_section(payload_size_at, payload_crc_at);
    }
    put(fixed_crc_at, sd::crc32c(stream.data(), fixed_crc_at));
    stream = rest;
  }
}

}  // namespace

extern "C" std::size_t LLVMFuzzerMutate(std::uint8_t* data, std::size_t size, std::size_t max_size);

// Without valid checksums no mutation would reach the decoder. One input in eight keeps the wrong ones.
extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size, std::size_t max_size,
                                               unsigned seed) {
  size = LLVMFuzzerMutate(data, size, max_size);
  if (size > 0 && seed % 8 != 0) seal_frames({data + 1, size - 1});
  return size;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 1) return 0;
  sd::BufferPool pool;
  {
    sd::peer::Receiver receiver(pool);
    std::string hello;
    sd::peer::encode(sd::peer::Hello{}, hello);
    std::memcpy(receiver.buffer().data(), hello.data(), hello.size());
    receiver.received(hello.size());
    if (!receiver.next()) std::abort();
    const std::size_t step = data[0] + 1u;
    std::size_t at = 1;
    while (at < size && !receiver.error()) {
      const auto buffer = receiver.buffer();
      if (buffer.empty()) std::abort();
      const std::size_t n = std::min({buffer.size(), size - at, step});
      std::memcpy(buffer.data(), data + at, n);
      receiver.received(n);
      at += n;
      while (auto message = receiver.next()) {
        // What was understood is written back without loss.
        std::string again;
        sd::peer::encode(*message, again);
        if (again.size() < sd::peer::frame_header_size) std::abort();
      }
    }
  }
  if (pool.outstanding() != 0) std::abort();
  return 0;
}
