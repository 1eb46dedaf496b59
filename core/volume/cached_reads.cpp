#include "core/volume/cached_reads.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

bool CachedReads::may_have(const IoRequest& request) const {
  return cache_ && request.kind == IoRequest::Kind::read && request.length > 0 && request.length <= most;
}

Slice CachedReads::find(const IoRequest& request, BufferPool& pool) {
  if (cache_ && request.kind == IoRequest::Kind::read) hits_.read += request.length;
  if (!may_have(request) || cache_->file()) return {};
  Slice data = pool.allocate(request.length);
  if (!cache_->read(space_, request.offset, {data.mutable_data(), data.size()})) return {};
  hits_.hit += request.length;
  return data;
}

bool CachedReads::fetch(std::uint64_t io, const IoRequest& request) {
  if (!may_have(request) || !cache_->file()) return false;
  const std::uint64_t read = cache_->fetch(vid_, space_, request.offset, request.length);
  if (read != 0) fetches_.push_back({read, io, request.offset, request.length});
  return read != 0;
}

std::uint64_t CachedReads::on_fetched(const CacheFile::Answer& answer) {
  const auto at = std::ranges::find(fetches_, answer.read, &Fetch::read);
  if (at == fetches_.end()) return 0;
  const Fetch fetch = *at;
  fetches_.erase(at);
  if (answer.data.empty())
    cache_->remove(space_, fetch.offset, fetch.length);
  else
    hits_.hit += fetch.length;
  return fetch.io;
}

void CachedReads::begin(std::uint64_t io, const IoRequest& request) {
  using Kind = IoRequest::Kind;
  const bool writes = request.kind == Kind::write || request.kind == Kind::zero;
  const bool reads = request.kind == Kind::read && request.length <= most;
  if (!cache_ || request.length == 0 || (!writes && !reads)) return;
  UnderWay begun{io, request.offset, request.length, writes, true};
  for (UnderWay& other : under_way_) {
    if (other.writes == writes || !other.meets(begun)) continue;
    (writes ? other : begun).clean = false;
  }
  under_way_.push_back(begun);
  if (!writes || SD_BUG(cache_written)) return;
  if (request.length > cache_->stats().capacity)
    space_ = cache_->new_space();
  else
    cache_->remove(space_, request.offset, request.length);
}

void CachedReads::end(std::uint64_t io, const IoDone& done, bool keep) {
  const auto at = std::ranges::find(under_way_, io, &UnderWay::io);
  if (at == under_way_.end()) return;
  if (!at->writes && at->clean && keep && done.status == Status::ok) {
    std::uint64_t offset = at->offset;
    for (const Slice& slice : done.payload) {
      cache_->insert(space_, offset, slice.bytes());
      offset += slice.size();
    }
  }
  *at = under_way_.back();
  under_way_.pop_back();
}

void CachedReads::forget() {
  if (!cache_) return;
  space_ = SD_BUG(cache_outlives_owner) ? ~std::uint64_t{vid_} : cache_->new_space();
  for (UnderWay& each : under_way_) each.clean = false;
}

}  // namespace sd::volume_detail
