// What a volume may keep in the node's cache, and for how long.
//
// All reads and writes of a disk go through its owner, so the owner knows when a block in its memory is still right:
// - A write makes the cache forget its range when it begins. A read is kept only if no write of its range was under way
//   at any time during it.
// - Everything is forgotten when the members change, when the node loses its lease, and with the ownership: then
//   somebody else may decide what the disk holds.
#pragma once
#include <vector>

#include "core/base/slice.hpp"
#include "core/volume/block_cache.hpp"
#include "core/volume/io.hpp"

namespace sd::volume_detail {

class CachedReads {
 public:
  // `cache` may be null: then nothing is kept.
  explicit CachedReads(BlockCache* cache, Vid vid = 0) : cache_(cache), vid_(vid) { forget(); }

  bool enabled() const { return cache_ != nullptr; }
  // Larger reads are rarely repeated, and would only cost a copy.
  static constexpr std::uint64_t most = 128u << 10;

  // The answer to a read; empty if it is not here.
  Slice find(const IoRequest& request, BufferPool& pool);
  // True: the cache's file has it, as of now, and will answer.
  bool fetch(std::uint64_t io, const IoRequest& request);
  // The request that this answers; 0: none of this volume's.
  std::uint64_t on_fetched(const CacheFile::Answer& answer);
  // A request begins that is not answered from here, and ends.
  void begin(std::uint64_t io, const IoRequest& request);
  void end(std::uint64_t io, const IoDone& done, bool keep);
  void forget();

  struct Hits {
    std::uint64_t read = 0, hit = 0;  // bytes that were asked for, and found here
  };
  Hits hits() const { return hits_; }

 private:
  struct UnderWay {
    std::uint64_t io;
    std::uint64_t offset, length;
    bool writes;
    bool clean;  // read: no write met it
    bool meets(const UnderWay& o) const { return offset < o.offset + o.length && o.offset < offset + length; }
  };

  struct Fetch {
    std::uint64_t read, io, offset, length;
  };
  bool may_have(const IoRequest& request) const;

  BlockCache* cache_;
  Vid vid_;
  Hits hits_;
  std::vector<Fetch> fetches_;
  std::uint64_t space_ = 0;
  std::vector<UnderWay> under_way_;
};

}  // namespace sd::volume_detail
