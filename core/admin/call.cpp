#include "core/admin/call.hpp"

#include <utility>

#include "core/admin/command_values.hpp"
#include "core/api/bound_name.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/assert.hpp"
#include "core/cluster/lineage.hpp"
#include "core/compat/commands.hpp"

namespace sd::client {

void Call::unsupported(const char* what) {
  fail(SdError::no_support, std::string(what) + ": not supported by this version");
}

bool Call::refuses(const cluster::Objection& objection) {
  if (objection) fail(to_error(objection.status), objection.text);
  return static_cast<bool>(objection);
}

bool Call::usable() {
  if (!backend.state().formatted) {
    // After a start nothing of the log is known to be committed before there is a leader.
    if (backend.status().leader_id == 0)
      fail(SdError::again, "the node has reached no majority since it started, so it does not know the cluster state");
    else
      fail(SdError::wait_for_format, "the cluster is not formatted; run `dog cluster format`");
    return false;
  }
  if (backend.state().shut_down) {
    fail(SdError::shutdown, "the cluster is shut down; start its nodes again");
    return false;
  }
  return true;
}

const cluster::Vdi* Call::entry(Vid vid) {
  if (!usable()) return nullptr;
  const cluster::Vdi* vdi = backend.state().find(vid);
  return vdi && (vdi->frozen != 0 || is_staging(*vdi)) && !vdi->deleting ? vdi : live(vid);
}

const cluster::Vdi* Call::live(Vid vid) {
  if (!usable()) return nullptr;
  const cluster::Vdi* vdi = backend.state().find(vid);
  if (vdi && vdi->is_disk() && !is_staging(*vdi)) return vdi;
  fail(SdError::no_vdi, "no VDI has number " + std::to_string(vid));
  return nullptr;
}

const cluster::Vdi* Call::live(const std::string& name) {
  if (!usable()) return nullptr;
  const cluster::Vdi* vdi = find_by_name(backend.state(), name);
  if (!vdi && name.find('@') != std::string::npos)
    fail(SdError::no_tag, "there is no snapshot " + quoted(name) + "; see `dog vdi tree`");
  else if (!vdi)
    fail(SdError::no_vdi, "no VDI is named " + quoted(name) + "; see `dog vdi list`");
  return vdi;
}

const cluster::Vdi* Call::changeable(const std::string& name) {
  const cluster::Vdi* vdi = live(name);
  if (vdi && (cluster::is_in_trash(vdi->name) || is_staging(*vdi))) {
    refuses(cluster::change_objection(backend.state(), *vdi, cluster::Change::rename));
    return nullptr;
  }
  if (!vdi || vdi->frozen == 0) return vdi;
  fail(SdError::read_only,
       quoted(name) + " is a snapshot and is read-only; `dog vdi clone` makes a writable VDI from it");
  return nullptr;
}

bool Call::in_range(const cluster::Vdi& vdi, std::uint64_t offset, std::uint64_t length) {
  if (offset <= vdi.size && length <= vdi.size - offset) return true;
  fail(SdError::invalid_parms,
       "the range extends past the end of the VDI, which has " + std::to_string(vdi.size) + " bytes");
  return false;
}

// Whoever has a key is named. Others are known by where they come from; there may be many of them, and what is no audit
// is left out when there is too much of it.
void Call::audit(const std::string& what) {
  if (who.role != access::Role::unknown)
    effects.log.push_back({LogLine::Level::audit, access::to_string(who) + ": " + printable(what)});
  else
    effects.log.push_back(
        {LogLine::Level::info, "unauthenticated client at " + backend.origin_of(stream) + ": " + printable(what)});
}

static cluster::Origin origin_of_call(const Call& call, const std::string& what) {
  const std::string from = call.backend.origin_of(call.stream);
  const std::string actor = call.who.role == access::Role::unknown ? from : access::to_string(call.who) + " at " + from;
  return {0, actor.substr(0, cluster::Origin::max_actor), what.substr(0, cluster::Origin::max_text)};
}

void Call::record(const std::string& what, const std::string& refusal) {
  audit(refusal.empty() ? what : what + ": refused: " + refusal);
  if (backend.state().level >= operations_level)
    backend.record_event({refusal.substr(0, cluster::Origin::max_text)}, origin_of_call(*this, what));
}

bool Call::refuses_obsolete() {
  Service::Open& open = service.sessions_.at(stream);
  if (!open.obsolete) return false;
  fail(SdError::again, "the node was out of the cluster, so this request may be outdated and was not run; retry");
  if (!open.closing) service.close(stream, open, effects);
  return true;
}

void Call::propose(cluster::CommandBody body, Waiting waiting) {
  if (refuses_obsolete()) return;
  if (const Level level = backend.state().level; !compat::encode_command({0, 0, 0, body}, level))
    return fail(SdError::no_support, waiting.what + ": the request does not fit into the cluster log at format level " +
                                         std::to_string(level) + "; see `dog upgrade status`");
  // A transfer records its progress every few seconds; only its start is audited.
  cluster::Origin origin;
  if (!body.is<cluster::ReportMirror, cluster::AdvanceTransfer>()) {
    const std::string values = values_of(backend.state(), body);
    const std::string what = values.empty() ? waiting.what : waiting.what + " (" + values + ")";
    audit(what);
    origin = origin_of_call(*this, what);
  }
  waiting.stream = stream;
  waiting.slot = slot;
  const std::uint64_t ticket = backend.propose(std::move(body), std::move(origin));
  if (ticket == 0) return fail(SdError::again, waiting.what + ": " + std::string(to_string(Status::busy)));
  const bool fresh = service.proposals_.emplace(ticket, std::move(waiting)).second;
  SD_ASSERT(fresh, "a ticket names one proposal");
}

void Call::io(IoRequest request, Waiting waiting) {
  if ((request.kind == IoRequest::Kind::write || request.kind == IoRequest::Kind::zero) && refuses_obsolete()) return;
  waiting.stream = stream;
  waiting.slot = slot;
  const bool transfers_data = request.kind == IoRequest::Kind::read || request.kind == IoRequest::Kind::write;
  if (const cluster::Vdi* vdi = backend.state().find(request.vid)) {
    OpenVdis& open = service.open_vdis_;
    if (transfers_data) open.on_io(stream, *vdi);
    const bool changes = request.kind == IoRequest::Kind::write || request.kind == IoRequest::Kind::zero;
    request.writes_since = open.position(stream, *vdi);
    if (const std::uint64_t position = changes && request.writes_since == 0 ? backend.write_position(*vdi) : 0)
      request.fua = !open.set_position(stream, *vdi, position) || request.fua;
  }
  const std::uint64_t ticket = backend.io(std::move(request));
  if (ticket == 0) return fail(SdError::again, waiting.what + ": " + std::string(to_string(Status::busy)));
  const bool fresh = service.ios_.emplace(ticket, std::move(waiting)).second;
  SD_ASSERT(fresh, "a ticket names one request");
}

}  // namespace sd::client
