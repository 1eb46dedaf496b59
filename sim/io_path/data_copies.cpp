#include "sim/io_path/data_copies.hpp"

#include <algorithm>

#include "core/ec/geometry.hpp"

namespace sd::sim {

// The objects that guests use and the index names, and that of the index. Others may be anywhere, and are never read.
std::vector<Oid> CopyChecker::used_objects() {
  const Vid vid = state.vdis.begin()->first;
  std::vector<Oid> oids{Oid::index_object(vid, 0)};
  const NodeId any =
      cluster::Placement(state).of(cluster::default_pool).acting(oids.front(), redundancy(oids.front()).size()).front();
  for (const std::uint32_t index : guests.objects()) {
    const std::string entry = inspect(any, peer::ObjectRequest::Op::read, oids.front(), index * 4, 4);
    if (entry.find_first_not_of('\0', entry.find(':') + 1) != std::string::npos) oids.push_back(Oid::data(vid, index));
  }
  return oids;
}

std::string CopyChecker::inspect(NodeId at, peer::ObjectRequest::Op op, Oid oid, std::uint32_t offset,
                                 std::uint32_t length) {
  peer::ObjectRequest request;
  request.id = 1;
  request.op = op;
  request.vid = oid.vid();
  request.generation = state.generation(oid.vid());
  request.oid = oid;
  request.offset = offset;
  request.length = length;
  last_reply = ask(at, std::move(request));
  if (!last_reply) return "no answer";
  const peer::ObjectReply& reply = *last_reply;
  if (op == peer::ObjectRequest::Op::query)
    return describe(reply.version) + (reply.exists ? "" : " absent") + (reply.incomplete ? " incomplete" : "") +
           (reply.pending.empty() ? "" : " and " + std::to_string(reply.pending.size()) + " pending");
  return std::string(to_string(reply.status)) + ":" + std::string(joined(reply.payload, pool).text());
}

void CopyChecker::compare_copies() {
  if (state.vdis.begin()->second.owner == 0) return;
  const cluster::Placement placement(state);
  for (const Oid oid : used_objects()) {
    if (redundancy(oid).coded()) {
      compare_strips(oid, placement.of(cluster::default_pool).acting(oid, redundancy(oid).size()));
      continue;
    }
    std::string first_info;
    std::vector<std::string> first_data;
    for (const NodeId id : placement.of(cluster::default_pool).acting(oid, redundancy(oid).size())) {
      const std::string info = inspect(id, peer::ObjectRequest::Op::query, oid, 0, 0);
      if (first_info.empty()) first_info = info;
      if (info != first_info)
        fail("at rest, node " + std::to_string(id) + " holds object " + to_string(oid) + " at " + info +
             ", another at " + first_info);
      if (damaged) continue;
      std::vector<std::string> data;
      for (const auto& [offset, length] : guests.used_ranges())
        data.push_back(inspect(id, peer::ObjectRequest::Op::read, oid, offset, length));
      if (first_data.empty()) first_data = data;
      if (data != first_data)
        fail("at rest, the copies of object " + to_string(oid) + " at version " + info + " differ");
    }
  }
}

// All strips are there, at one version, and the parities are those of the data.
void CopyChecker::compare_strips(Oid oid, const ActingSet& members) {
  const Redundancy code = redundancy(oid);
  const ec::Geometry geometry(code);
  std::uint32_t begin = limits::object_size, end = 0;
  for (const auto& [offset, length] : guests.used_ranges())
    for (const ec::StripRange& range : geometry.ranges(offset, length)) {
      begin = std::min(begin, range.offset);
      end = std::max(end, range.end());
    }
  std::vector<std::string> strips(code.size());
  std::string first_info;
  for (const NodeId id : members) {
    const std::string info = inspect(id, peer::ObjectRequest::Op::query, oid, 0, 0);
    const std::uint8_t strip = last_reply ? last_reply->strip : std::uint8_t{0};
    if (first_info.empty()) first_info = info;
    if (info != first_info)
      fail("at rest, node " + std::to_string(id) + " holds a strip of " + to_string(oid) + " at " + info +
           ", another at " + first_info);
    if (first_info == describe(Version{}) + " absent") continue;
    if (strip == 0 || strip > code.size() || !strips[strip - 1u].empty()) {
      fail("at rest, node " + std::to_string(id) + " holds strip " + std::to_string(strip) + " of " + to_string(oid));
      return;
    }
    if (damaged) continue;
    strips[strip - 1u] = inspect(id, peer::ObjectRequest::Op::read, oid, begin, end - begin);
    if (!strips[strip - 1u].starts_with("ok:"))
      fail("at rest, node " + std::to_string(id) + " cannot read its strip of " + to_string(oid));
  }
  if (damaged || std::ranges::any_of(strips, &std::string::empty) || !error.empty()) return;
  std::vector<const std::byte*> data;
  std::vector<std::string> made(code.parity, std::string(end - begin, '\0'));
  std::vector<std::byte*> parity;
  for (std::size_t i = 0; i < code.data; ++i) data.push_back(reinterpret_cast<const std::byte*>(strips[i].data() + 3));
  for (std::string& each : made) parity.push_back(reinterpret_cast<std::byte*>(each.data()));
  ec::Codec(ec::policy_of(code)).encode(data, parity, end - begin);
  for (std::size_t i = 0; i < code.parity; ++i)
    if (strips[code.data + i].substr(3) != made[i])
      fail("at rest, parity " + std::to_string(i + 1) + " of object " + to_string(oid) + " at " + first_info +
           " is not that of its data");
}

}  // namespace sd::sim
