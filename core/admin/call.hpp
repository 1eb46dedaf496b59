// One request being answered: what all kinds of requests need for that. It lives for one call of the service; what has
// to wait for the backend goes on as a Waiting.
#pragma once
#include <string>
#include <string_view>

#include "core/admin/service.hpp"
#include "core/cluster/target.hpp"
#include "core/compat/report.hpp"

namespace sd::client {

// The number that clients of the reference give to a disk that is not a snapshot; 0 means the same.
inline constexpr std::uint32_t live_snap_id = 1;

// An object, so that argument-dependent lookup cannot prefer std::quoted.
inline constexpr auto quoted = [](std::string_view name) { return "'" + std::string(name) + "'"; };

struct Call {
  Service& service;
  Backend& backend;
  ServiceEffects& effects;
  StreamId stream;
  Session::Slot slot;
  RequestHeader header;
  const access::Principal& who;
  bool is_stale = false;  // the state may lack recent entries: good for a list, but not for a verdict

  // Each request is answered once: by one of these, or later, after one of the next two.
  void done(const ResponseResult& result) { service.answer(stream, slot, result, effects); }
  void report(const auto& record) { done(report_for(header, record)); }
  void done_data(Payload data) { service.answer_data(stream, slot, std::move(data), effects); }
  void fail(SdError error, const std::string& message) { service.fail(stream, slot, error, message, effects); }
  void unsupported(const char* what);
  // Replies with a page of the map, from key `first` on. `add(page.entries, value)` describes one value.
  void done_page(auto page, const auto& map, const auto& first, const auto& add) {
    if (!backend.state().formatted && !usable()) return;
    auto at = map.lower_bound(first);
    for (; at != map.end() && page.entries.size() < max_page_entries; ++at) add(page.entries, at->second);
    if (at != map.end()) page.next = at->first;
    report(page);
  }

  void audit(const std::string& what);  // before it is done
  // Likewise, and as an event, for a request that proposes nothing.
  void record(const std::string& what, const std::string& refusal = {});
  void propose(cluster::CommandBody body, Waiting waiting);
  void io(IoRequest request, Waiting waiting);
  // Unless the cluster is unusable or there is an objection(state, command).
  void propose_checked(auto command, const std::string& what) {
    if (!usable() || refuses(objection(backend.state(), command))) return;
    Waiting waiting;
    waiting.what = what;
    propose(std::move(command), std::move(waiting));
  }
  bool refuses(const cluster::Objection& objection);  // replies with it, if there is one

  // These answer with an error and say false or nullptr.
  bool usable();                       // formatted and not shut down; the next four see to that themselves
  const cluster::Vdi* entry(Vid vid);  // a disk or a snapshot, hidden or not
  const cluster::Vdi* live(Vid vid);   // a disk
  const cluster::Vdi* live(const std::string& name);        // a disk, or NAME@TAG
  const cluster::Vdi* changeable(const std::string& name);  // not a snapshot, nor in the trash
  bool in_range(const cluster::Vdi& vdi, std::uint64_t offset, std::uint64_t length);

  // How a command names this VDI or snapshot.
  cluster::DiskId target(const cluster::Vdi& vdi) const { return cluster::target_of(backend.state(), vdi); }
  bool own() const { return header.proto_ver >= own_version; }
  BufferPool& pool() { return service.pool_; }
  const VdiTally& tally() const { return service.tallies_.latest(); }  // current for ClusterCheck and PoolList
  VdiLocks& locks() { return service.locks_; }
  // True if the connection is older than the last removal of this node. It is closed then, after an error.
  bool refuses_obsolete();
};

}  // namespace sd::client
