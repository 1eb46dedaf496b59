#include "core/member/plain_io.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::member_detail {

StoreCall store_call_for(std::uint64_t ticket, Request& change) {
  const bool zero = change.op == Request::Op::zero;
  StoreCall call{zero ? StoreCall::Kind::zero : StoreCall::Kind::write,
                 ticket,
                 {change.oid, change.strip},
                 change.version,
                 change.previous,
                 change.offset};
  call.origin = change.origin;
  call.trims = change.trims;
  call.note = std::move(change.note);
  SD_ASSERT(change.payload.size() <= 1, "a write carries one slice");
  if (!zero && !change.payload.empty()) call.data = std::move(change.payload.front());
  change.payload.clear();
  call.length = zero ? change.length : static_cast<std::uint32_t>(call.data.size());
  if (change.strip != 0) {
    call.kind = StoreCall::Kind::prepare;
    call.mode = zero ? Prepare::zero : change.delta ? Prepare::add : Prepare::put;
  }
  if (call.kind == StoreCall::Kind::zero && SD_BUG(trim_keeps_data)) call.length = 0;
  return call;
}

bool is_written_uncached(const StoreCall& call, NodeId self, NodeId owner, const cluster::State& state,
                         const cluster::Placement& placement) {
  constexpr std::size_t least_bytes = 256u << 10;  // smaller writes are better off in the page cache, which joins them
  if (call.kind != StoreCall::Kind::write || call.data.size() < least_bytes) return false;
  const cluster::Vdi* vdi = state.find(call.key.oid.vid());
  return vdi && cluster::first_reader(placement.acting(*vdi, call.key.oid), owner) != self;
}

Reply plain_reply(const cluster::State& state, const Request& request, Status status) {
  Reply reply = peer::addressed_reply(request);
  reply.status = status;
  reply.strip = request.strip;
  // Only if it was asked and is answered in one generation. In the next one the asker may be a new process, which has
  // given the same number to another question.
  if (request.generation == state.generation(request.vid)) reply.generation = request.generation;
  return reply;
}

void describe_copy(const ObjectInfo& info, Reply& reply) {
  reply.exists = info.exists;
  reply.incomplete = info.incomplete;
  reply.lossy = info.lossy;
  reply.version = info.version;
  reply.base = info.base;
}

void Fences::add(const cluster::State& state, Fence fence) {
  if (lowest_.size() >= max_fences)
    std::erase_if(lowest_, [&](const auto& entry) {
      return entry.second >> Version::round_bits != state.generation(entry.first.vid());
    });
  std::uint64_t& lowest = lowest_[fence.first];
  lowest = std::max(lowest, fence.second);
}

bool Fences::refuses(const Request& change) const { return refuses(change.oid, change.version.generation); }

bool Fences::refuses(Oid oid, std::uint64_t generation) const {
  const auto at = lowest_.find(oid);
  return at != lowest_.end() && generation < at->second;
}

}  // namespace sd::member_detail
