#include "core/admin/handlers/data_requests.hpp"

#include <algorithm>
#include <utility>

#include "core/volume/check.hpp"
#include "core/volume/object_map.hpp"

namespace sd::client {

void DataRequests::on(VdiRead& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  if (request.length > max_io) return call_.fail(SdError::invalid_parms, "one request reads at most 32 MB");
  if (!call_.in_range(*vdi, request.offset, request.length)) return;
  if (request.length == 0) return call_.done(Data{});
  Waiting waiting;
  waiting.answer = Waiting::Answer::data;
  waiting.length = request.length;
  waiting.what = "read from VDI " + quoted(request.name);
  call_.io({IoRequest::Kind::read, vdi->vid, request.offset, request.length, false, {}}, std::move(waiting));
}

void DataRequests::on(VdiWrite& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi) return;
  const std::size_t length = total_size(request.data);
  if (length > max_io) return call_.fail(SdError::invalid_parms, "one request writes at most 32 MB");
  if (!call_.in_range(*vdi, request.offset, length)) return;
  if (length == 0) return call_.done(Success{});
  Waiting waiting;
  waiting.what = "write to VDI " + quoted(request.name);
  call_.io({IoRequest::Kind::write, vdi->vid, request.offset, static_cast<std::uint32_t>(length), request.fua,
            std::move(request.data)},
           std::move(waiting));
}

void DataRequests::on(FlushVdi& request) {
  const cluster::Vdi* vdi = call_.live(request.vid);
  if (!vdi) return;
  Waiting waiting;
  waiting.what = "flush VDI " + quoted(vdi->name);
  call_.io({IoRequest::Kind::flush, vdi->vid, 0, 0, false, {}}, std::move(waiting));
}

void DataRequests::on(VdiFlush& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  if (vdi->frozen != 0) return call_.done(Success{});  // a snapshot is durable when it is there
  FlushVdi by_number{vdi->vid};
  on(by_number);
}

void DataRequests::on(VdiDiscard& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi || !call_.in_range(*vdi, request.offset, request.length)) return;
  if (request.length == 0) return call_.done(Success{});
  IoRequest first{IoRequest::Kind::zero,
                  vdi->vid,
                  request.offset,
                  static_cast<std::uint32_t>(std::min(request.length, zero_step)),
                  false,
                  {}};
  Waiting waiting;
  waiting.rest = first;
  waiting.rest.offset += first.length;
  waiting.rest_length = request.length - first.length;
  waiting.what = "discard in VDI " + quoted(request.name);
  call_.io(std::move(first), std::move(waiting));
}

void DataRequests::map(const std::string& name, std::uint64_t first, std::uint32_t count, bool sources) {
  const cluster::Vdi* vdi = call_.live(name);
  if (!vdi) return;
  if (count == 0 || count > max_mapped_objects || first >= vdi->objects() || count > vdi->objects() - first)
    return call_.fail(SdError::invalid_parms, "the VDI has only " + std::to_string(vdi->objects()) +
                                                  " objects, and one request covers at most 65536");
  Waiting waiting;
  waiting.answer = sources ? Waiting::Answer::sources : Waiting::Answer::data;
  waiting.length = sources ? count * ObjectMap::answer_size : (count + 7) / 8;
  waiting.rest.vid = vdi->vid;
  waiting.rest.offset = first;
  waiting.what = "map of VDI " + quoted(name);
  call_.io({sources ? IoRequest::Kind::owners : IoRequest::Kind::map,
            vdi->vid,
            first * limits::object_size,
            count,
            false,
            {}},
           std::move(waiting));
}

void DataRequests::on(VdiMap& request) { map(request.name, request.first, request.count, false); }

void DataRequests::on(VdiSources& request) { map(request.name, request.first, request.count, true); }

void DataRequests::on(VdiCheck& request) {
  if (const cluster::Vdi* vdi = call_.live(request.name)) check(*vdi, request.first);
}

void DataRequests::on(EntryCheck& request) {
  if (const cluster::Vdi* vdi = call_.entry(request.vid)) check(*vdi, request.first);
}

void DataRequests::check(const cluster::Vdi& vdi, std::uint64_t first) {
  Waiting waiting;
  waiting.answer = Waiting::Answer::check;
  waiting.objects = vdi.objects();
  waiting.what = "check of VDI " + quoted(vdi.full_name());
  if (first > waiting.objects)
    return call_.fail(SdError::invalid_parms, "the VDI has only " + std::to_string(waiting.objects) + " objects");
  if (first == waiting.objects || vdi.owner == 0) {  // nobody ever served it, so nothing was written
    VdiCheckReport report;
    report.next = report.end = waiting.objects;
    return call_.report(report);
  }
  const auto length = static_cast<std::uint32_t>(std::min<std::uint64_t>(waiting.objects - first, max_checked_objects));
  call_.io({IoRequest::Kind::check, vdi.vid, first * limits::object_size, length, false, {}}, std::move(waiting));
}

}  // namespace sd::client
