#include "core/volume/object_loss.hpp"

#include "core/volume/own_blocks.hpp"

namespace sd {

Payload ObjectLoss::encode(BufferPool& pool) const {
  Payload payload;
  for (const Blocks* blocks : {&unreadable, &older, &shared})
    payload.push_back(volume_detail::OwnBlocks::encode(*blocks, pool).front());
  return {joined(payload, pool)};
}

std::vector<ObjectLoss> ObjectLoss::decode(const Payload& payload) {
  constexpr std::size_t map_bytes = encoded_size / 3;
  std::vector<ObjectLoss> losses(total_size(payload) / encoded_size);
  for (std::size_t at = 0; ObjectLoss & loss : losses)
    for (Blocks* blocks : {&loss.unreadable, &loss.older, &loss.shared})
      *blocks = volume_detail::OwnBlocks::decode(part_of(payload, std::exchange(at, at + map_bytes), map_bytes));
  return losses;
}

}  // namespace sd
