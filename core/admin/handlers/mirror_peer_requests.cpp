// The requests of the other cluster's agent. They name no VDI for I/O, so they reach only the staging VDIs.
#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "core/admin/change_walk.hpp"
#include "core/admin/handlers/mirror_requests.hpp"
#include "core/api/mirror_wire.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/sources.hpp"

namespace sd::client {

namespace {

std::string mirror_key_of(const Call& call) { return call.who.role == access::Role::mirror ? call.who.name : ""; }

void reply_with_view(Call& call, const cluster::Mirror& mirror) {
  call.done(Data{pack(view_of(call.backend.state(), mirror))});
}

void reply_with_target(Call& call, const cluster::Mirror& mirror) {
  call.done(Data{pack(MirrorTarget{mirror.checking, mirror.transfer.seeded_until})});
}

bool has_utf8_attributes(const cluster::MirroredVdi& vdi) {
  return std::ranges::all_of(vdi.attributes, [](const auto& each) {
    return bincode::valid_utf8(each.first.text) && bincode::valid_utf8(each.second.text);
  });
}

// Replies with an error if there is none.
const cluster::Mirror* mirror_with_ticket(Call& call, std::uint64_t ticket) {
  if (!call.usable()) return nullptr;
  for (const auto& [name, mirror] : call.backend.state().mirrors.by_name)
    if (ticket != 0 && mirror.transfer.ticket == ticket)
      return call.refuses(key_objection(mirror, mirror_key_of(call))) ? nullptr : &mirror;
  call.refuses(cluster::transfer_ended());
  return nullptr;
}

struct StagedObject {
  Vid vid = 0;
  std::uint64_t offset = 0;
  std::uint32_t length = 0;
  Waiting waiting = {};
};

// Replies with an error if there is none.
std::optional<StagedObject> staged_object(Call& call, std::uint64_t ticket, std::uint64_t object, const char* action) {
  const cluster::Mirror* mirror = mirror_with_ticket(call, ticket);
  if (!mirror) return std::nullopt;
  const cluster::MirrorTransfer& transfer = mirror->transfer;
  if (object >= transfer.manifest.objects() || object < transfer.progress.objects) {
    call.fail(SdError::invalid_parms, "the object is outside the rest of the transfer");
    return std::nullopt;
  }
  const MirrorPlace place = place_in(transfer.manifest, object);
  const cluster::Vdi& vdi = *call.backend.state().find(transfer.staging_name(place.vdi));
  StagedObject staged{vdi.vid, place.index * limits::object_size,
                      static_cast<std::uint32_t>(cluster::bytes_in_object(vdi.size, place.index))};
  staged.waiting.what = std::string(action) + " the copy of VDI " + quoted(transfer.manifest.vdis[place.vdi].name);
  return staged;
}

struct StagedWrites {
  std::uint64_t ticket = 0, object = 0;
  std::deque<IoRequest> rest = {};  // without their VDI
};

// Looks the VDI up for each extent, because the transfer may have ended meanwhile.
void write_next_extent(Call& call, const std::shared_ptr<StagedWrites>& writes) {
  if (writes->rest.empty()) return call.done(Success{});
  auto staged = staged_object(call, writes->ticket, writes->object, "write to");
  if (!staged) return;
  IoRequest io = std::move(writes->rest.front());
  writes->rest.pop_front();
  io.vid = staged->vid;
  staged->waiting.then = [writes](Call& next, const Payload&) { write_next_extent(next, writes); };
  call.io(std::move(io), std::move(staged->waiting));
}

struct StagedReads {
  std::uint64_t ticket = 0, object = 0;
  std::vector<MirrorExtent> extents;
  std::size_t next = 0;
  std::string bytes = {};
};

void read_next_extent(Call& call, const std::shared_ptr<StagedReads>& reads) {
  if (reads->next == reads->extents.size()) return call.done(Data{mirror_digest(reads->bytes)});
  auto staged = staged_object(call, reads->ticket, reads->object, "verify");
  if (!staged) return;
  staged->waiting.then = [reads](Call& next, const Payload& data) {
    for (const Slice& slice : data) reads->bytes.append(slice.text());
    read_next_extent(next, reads);
  };
  const MirrorExtent& extent = reads->extents[reads->next++];
  call.io({IoRequest::Kind::read, staged->vid, staged->offset + extent.offset, extent.length, false, {}},
          std::move(staged->waiting));
}

}  // namespace

void MirrorRequests::on(const MirrorHello& request) {
  const auto view = unpack<cluster::MirrorView>(request.view.value);
  if (!view) return malformed();
  const cluster::GreetMirror greet{*view, {mirror_key_of(call_)}};
  if (!call_.usable() || call_.refuses(objection(state(), greet))) return;
  reply_after(has_effect(state(), greet) ? std::optional(greet) : std::nullopt, "contact", view->name, reply_with_view);
}

void MirrorRequests::on(const MirrorBegin& request) {
  if (total_size(request.data) > cluster::max_mirror_manifest)
    return call_.fail(SdError::invalid_parms, "the attributes and access lists of one mirror's VDIs must fit into " +
                                                  std::to_string(cluster::max_mirror_manifest >> 10) + " KB");
  const auto manifest = unpack<cluster::MirrorManifest>(joined(request.data, call_.pool()).text());
  if (!manifest || !std::ranges::all_of(manifest->vdis, has_utf8_attributes)) return malformed();
  const cluster::BeginTransfer begin{*manifest, call_.backend.random().next() | 1, {mirror_key_of(call_)}};
  if (!call_.usable() || call_.refuses(objection(state(), begin))) return;
  // If another attempt has begun since, the ticket is refused at its first use.
  const auto reply = [ticket = begin.ticket](Call& call, const cluster::Mirror& mirror) {
    MirrorTicket granted{ticket, 0, mirror.transfer.progress};
    for (std::size_t i = 0; i < mirror.transfer.manifest.vdis.size(); ++i)
      if (mirror.transfer.manifest.vdis[i].incremental) granted.incremental |= std::uint64_t{1} << i;
    call.done(Data{pack(granted)});
  };
  reply_after(begin, "begin a transfer of", manifest->mirror.text, reply);
}

void MirrorRequests::on(const MirrorWrite& request) {
  const auto staged = staged_object(call_, request.ticket, request.object, "write to");
  if (!staged) return;
  const std::size_t size = total_size(request.data), table_size = request.extents * MirrorExtent::packed_size;
  if (size < table_size || size - table_size > staged->length) return malformed();
  Slice data = joined(request.data, call_.pool());
  const Slice table = data.from(size - table_size);
  data.shrink(size - table_size);
  const auto writes = std::make_shared<StagedWrites>(StagedWrites{request.ticket, request.object});
  for (std::size_t at = 0; at < table_size; at += MirrorExtent::packed_size) {
    const auto extent = unpack<MirrorExtent>(table.text().substr(at, MirrorExtent::packed_size));
    if (!extent || extent->length == 0 || std::uint64_t{extent->offset} + extent->length > staged->length ||
        (!extent->zeros && extent->length > data.size()))
      return malformed();
    const auto kind = extent->zeros ? IoRequest::Kind::zero : IoRequest::Kind::write;
    writes->rest.push_back({kind, 0, staged->offset + extent->offset, extent->length, false, {}});
    if (extent->zeros) continue;
    writes->rest.back().data.push_back(data.part(0, extent->length));
    data = data.from(extent->length);
  }
  if (!data.empty()) return malformed();
  write_next_extent(call_, writes);
}

void MirrorRequests::on(const MirrorCheckedWrite& request) {
  const Slice data = joined(request.data, call_.pool());
  if (mirror_checksum(request.object, request.extents, data.text()) != request.checksum &&
      !SD_BUG(mirror_skips_checksum))
    return call_.fail(SdError::invalid_parms, "a write was damaged on the way to the target");
  on(MirrorWrite{request.ticket, request.object, request.extents, {data}});
}

void MirrorRequests::on(const MirrorErase& request) {
  if (!staged_object(call_, request.ticket, request.object, "trim")) return;
  if (call_.refuses(cluster::level_objection(state(), repairs_level))) return;
  const cluster::Mirror& mirror = *mirror_with_ticket(call_, request.ticket);
  const std::string name = mirror.name;
  // If its batch cannot be recorded, as during a conversion, the transfer and that conversion would restart for ever.
  if (!SD_BUG(mirror_erases_unrecorded) &&
      call_.refuses(objection(state(), cluster::AdvanceTransfer{{name}, request.ticket, mirror.transfer.progress})))
    return;
  const auto trim = [request](Call& call, const cluster::Mirror&) {
    if (auto staged = staged_object(call, request.ticket, request.object, "trim"))
      call.io({IoRequest::Kind::zero, staged->vid, staged->offset, staged->length, false, {}},
              std::move(staged->waiting));
  };
  reply_after(cluster::EraseInTransfer{{name}, request.ticket}, "repair", name, trim);
}

void MirrorRequests::on(const MirrorRepairs& request) {
  const cluster::Mirror* mirror = mirror_with_ticket(call_, request.ticket);
  if (!mirror) return;
  if (state().level < repairs_level) return call_.fail(SdError::no_support, "repairs need format level 5");
  const cluster::BeginRepairs begin{{mirror->name}, request.ticket};
  const bool takes = mirror->is_damaged() && mirror->transfer.progress.objects == 0;
  reply_after(takes ? std::optional(begin) : std::nullopt, "repair", mirror->name, reply_with_target);
}

void MirrorRequests::on(const MirrorSeed& request) {
  const cluster::Mirror* mirror = mirror_with_ticket(call_, request.ticket);
  if (!mirror || call_.refuses(cluster::level_objection(state(), repairs_level))) return;
  if (request.like.size() > limits::max_vdi_name) return malformed();
  reply_after(cluster::SeedTransfer{{mirror->name}, request.ticket, request.object, {request.like}}, "share data in",
              mirror->name, reply_with_target);
}

void MirrorRequests::on(const MirrorBlockDigests& request) {
  auto staged = staged_object(call_, request.ticket, request.object, "verify");
  if (!staged) return;
  staged->waiting.then = [](Call& call, const Payload& data) {
    const Slice bytes = joined(data, call.pool());
    std::string digests;
    for (std::size_t at = 0; at < bytes.size(); at += limits::block_size)
      digests += mirror_digest(bytes.text().substr(at, limits::block_size));
    call.done(Data{std::move(digests)});
  };
  call_.io({IoRequest::Kind::read, staged->vid, staged->offset, staged->length, false, {}}, std::move(staged->waiting));
}

void MirrorRequests::on(const MirrorRead& request) {
  auto staged = staged_object(call_, request.ticket, request.object, "read");
  if (!staged) return;
  if (request.length == 0 || request.length > limits::piece_size ||
      std::uint64_t{request.offset} + request.length > staged->length)
    return malformed();
  if (const cluster::Mirror& mirror = *mirror_with_ticket(call_, request.ticket);
      mirror.damage.anywhere || mirror.checking.anywhere)
    return call_.fail(SdError::eio, "the copy may have lost writes");
  staged->waiting.then = [](Call& call, const Payload& data) {
    const std::string bytes(joined(data, call.pool()).text());
    call.done(Data{bytes + mirror_digest(bytes)});
  };
  call_.io({IoRequest::Kind::read, staged->vid, staged->offset + request.offset, request.length, false, {}},
           std::move(staged->waiting));
}

void MirrorRequests::on(const MirrorStored& request) {
  const auto staged = staged_object(call_, request.ticket, request.object, "list");
  if (!staged) return;
  const cluster::Vdi& vdi = *state().find(staged->vid);
  const std::uint64_t first = staged->offset / limits::object_size;
  if (request.count == 0 || request.count > vdi.objects() - first) return malformed();
  find_changes(call_, vdi, nullptr, first, first + request.count, reply_with_page);
}

void MirrorRequests::on(const MirrorFlush& request) {
  if (auto staged = staged_object(call_, request.ticket, request.object, "flush"))
    call_.io({IoRequest::Kind::flush, staged->vid, 0, 0, false, {}}, std::move(staged->waiting));
}

void MirrorRequests::on(const MirrorDigest& request) {
  on(MirrorDigestBlocks{request.ticket, request.object, {pack_blocks(~Blocks{})}});
}

void MirrorRequests::on(const MirrorDigestBlocks& request) {
  const auto staged = staged_object(call_, request.ticket, request.object, "verify");
  if (!staged) return;
  if (request.blocks.value.size() > packed_blocks_size) return malformed();
  read_next_extent(
      call_, std::make_shared<StagedReads>(StagedReads{
                 request.ticket, request.object, extents_of(unpack_blocks(request.blocks.value), staged->length)}));
}

void MirrorRequests::on(const MirrorAdvance& request) {
  const cluster::Mirror* mirror = mirror_with_ticket(call_, request.ticket);
  if (!mirror) return;
  const cluster::AdvanceTransfer advance{
      {mirror->name}, request.ticket, {request.objects, request.changed_bytes, request.sent_bytes}};
  if (call_.refuses(objection(state(), advance))) return;
  reply_after(advance, "advance the transfer of", mirror->name, reply_with_view);
}

}  // namespace sd::client
