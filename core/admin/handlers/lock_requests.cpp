#include "core/admin/handlers/lock_requests.hpp"

#include <utility>

namespace sd::client {

namespace {

constexpr std::size_t rows_per_holder_page = 4096;  // VDIs, connections and fenced holders together

HolderEntry holder_entry(const Backend& backend, const cluster::Vdi& vdi) {
  const cluster::Holders& holders = backend.state().holders_of(vdi);
  HolderEntry entry{vdi.name, holders.current, vdi.lock.reserved, {}, {}};
  for (const cluster::HolderConnection& each : holders.connections)
    entry.connections.push_back({backend.name_of(each.node), each.stream, each.registration});
  for (const cluster::Registration& each : holders.registered)
    entry.registered.push_back({each.holder, each.group, each.id});
  for (const cluster::HolderName& each : holders.fenced) entry.fenced.push_back(each.text);
  return entry;
}

}  // namespace

void LockRequests::on(VdiLock& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  Waiting waiting;
  waiting.what = "lock VDI " + quoted(request.name);
  // A number of its own: who locks a disk twice is told so.
  const std::uint64_t attachment = call_.backend.random().next() | 1;
  call_.propose(cluster::LockDisk{vdi->vid, vdi->known_as, {0, 0, attachment, 0}}, std::move(waiting));
}

void LockRequests::on(VdiUnlock& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  if (!vdi->lock.held()) return call_.fail(SdError::vdi_not_locked, "VDI " + quoted(request.name) + " is not locked");
  if (!can_fence(*vdi)) return;
  Waiting waiting;
  waiting.what = "unlock VDI " + quoted(request.name);
  call_.propose(cluster::UnlockDisk{vdi->vid, vdi->known_as, vdi->lock.since()}, std::move(waiting));
}

void LockRequests::on(VdiTransferLock& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi || !has_holders_level() || !is_valid_holder(request.to) || !can_fence(*vdi)) return;
  if (!request.from.empty() && !is_valid_holder(request.from)) return;
  if (request.to == request.from)
    return call_.fail(SdError::invalid_parms, "the new holder's name must differ from the current holder's");
  Waiting waiting;
  waiting.what = "transfer the lock of VDI " + quoted(request.name) + " to " + quoted(request.to);
  call_.propose(cluster::TransferLock{vdi->vid, vdi->known_as, request.to, request.from}, std::move(waiting));
}

void LockRequests::on(VdiReadmitHolder& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi || !has_holders_level() || !is_valid_holder(request.holder)) return;
  if (!call_.backend.state().holders_of(*vdi).is_fenced(request.holder))
    return call_.fail(SdError::not_found,
                      "VDI " + quoted(request.name) + " has no fenced holder " + quoted(request.holder));
  Waiting waiting;
  waiting.what = "readmit holder " + quoted(request.holder) + " to VDI " + quoted(request.name);
  call_.propose(cluster::ReadmitHolder{vdi->vid, vdi->known_as, request.holder}, std::move(waiting));
}

void LockRequests::on(VdiRegisterHolder& request) {
  if (const cluster::Vdi* vdi = call_.changeable(request.name))
    call_.propose_checked(
        cluster::RegisterHolder{call_.target(*vdi), {request.holder, request.group}, call_.backend.state().applied},
        "register holder " + quoted(request.holder) + " of VDI " + quoted(request.name));
}

void LockRequests::on(VdiUnregisterHolder& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi) return;
  const cluster::State& state = call_.backend.state();
  if (state.level < registrations_level || !cluster::needs_registration(request.holder)) return call_.done(Success{});
  call_.propose_checked(cluster::UnregisterHolder{call_.target(*vdi), request.holder, state.applied},
                        "unregister holder " + quoted(request.holder) + " of VDI " + quoted(request.name));
}

void LockRequests::on(VdiHolders& request) {
  const cluster::State& state = call_.backend.state();
  HolderPage page;
  if (!request.name.empty()) {
    const cluster::Vdi* vdi = call_.live(request.name);
    if (!vdi) return;
    page.entries.push_back(holder_entry(call_.backend, *vdi));
  } else {
    std::size_t rows = 0;
    for (auto at = state.locked().lower_bound(request.first_vid); at != state.locked().end(); ++at) {
      if (rows >= rows_per_holder_page) {
        page.next_vid = *at;
        break;
      }
      const HolderEntry& entry = page.entries.emplace_back(holder_entry(call_.backend, *state.find(*at)));
      rows += 1 + entry.connections.size() + entry.fenced.size() + entry.registered.size();
    }
  }
  call_.report(page);
}

bool LockRequests::has_holders_level() {
  if (call_.backend.state().level >= holders_level) return true;
  call_.fail(SdError::no_support,
             "named holders need format level 4: upgrade all nodes, then run `dog upgrade finalize`");
  return false;
}

bool LockRequests::is_valid_holder(const std::string& name) {
  if (cluster::valid_holder_name(name)) return true;
  call_.fail(SdError::invalid_parms, std::string(cluster::holder_name_rule));
  return false;
}

bool LockRequests::can_fence(const cluster::Vdi& vdi) {
  const cluster::State& state = call_.backend.state();
  if (state.holders_of(vdi).current.empty() || state.can_fence(vdi)) return true;
  call_.fail(SdError::no_space,
             "too many fenced holders are recorded; remove those that no longer run with `dog vdi lock readmit`");
  return false;
}

}  // namespace sd::client
