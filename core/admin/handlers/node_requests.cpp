#include "core/admin/handlers/node_requests.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/admin/cluster_view.hpp"

namespace sd::client {

void NodeRequests::on(GetNodeList&) { call_.done(NodeList{node_list(call_.backend.state(), call_.backend.status())}); }

void NodeRequests::on(StatSheep&) {
  const NodeStatus status = call_.backend.status();
  call_.done(
      NodeInfo{static_cast<std::uint32_t>(members_up(call_.backend.state())), status.space_total, status.space_free});
}

void NodeRequests::on(Stat&) {
  StatSheep same;
  on(same);
}

void NodeRequests::on(NodeDetail&) {
  const NodeStatus s = call_.backend.status();
  NodeReport report;
  report.id = s.id;
  report.incarnation = starts_of(s.incarnation);
  if (const cluster::Member* member = call_.backend.state().member(s.id)) {
    report.address = to_string(member->address);
    report.zone = member->zone;
    report.vnodes = member->vnodes;
  }
  report.open = s.open;
  report.member = s.member;
  report.has_lease = s.has_lease;
  report.serving = s.serving;
  report.leader = s.leader;
  report.leader_id = s.leader_id;
  report.term = s.term;
  report.commit_index = s.commit_index;
  report.applied_index = s.applied_index;
  report.last_index = s.last_index;
  report.last_term = s.last_term;
  report.group = s.group;
  report.stored_level = s.stored_level;
  report.has_lost_log = s.has_lost_log;
  if (s.leader_id == 0)
    for (const Endpoint& address : call_.backend.known_nodes()) report.known_nodes.push_back(to_string(address));
  report.epoch = call_.backend.state().epoch();
  report.objects = s.objects;
  report.journal_used = s.journal_used;
  report.dirty_bytes = s.dirty_bytes;
  report.space_free = s.space_free;
  report.space_total = s.space_total;
  report.space_reserved = s.space_reserved;
  report.space_for_guests = s.space_for_guests;
  report.nbd_connections = s.nbd_connections;
  report.client_connections = s.client_connections;
  report.peer_links = s.peer_links;
  report.reads = s.reads;
  report.writes = s.writes;
  report.flushes = s.flushes;
  report.read_bytes = s.read_bytes;
  report.write_bytes = s.write_bytes;
  report.buffers = s.buffers;
  report.trouble = s.trouble;
  report.voter = s.voter;
  report.waits_for = waits_for(call_.backend);
  report.nbd_port = s.nbd_port;
  report.full = s.full;
  report.disk_silent_ms = static_cast<std::uint64_t>(s.disk_silent_for / milliseconds(1));
  report.unreadable_objects = s.recovery.unreadable_objects;
  report.has_data_plane = s.has_data_plane;
  report.data_plane_nodes = s.data_plane_nodes;
  report.cache_size = s.cache_size;
  report.cache_used = s.cache_used;
  report.cache_hit = s.cache_hit;
  report.cache_missed = s.cache_missed;
  call_.report(report);
}

void NodeRequests::on(NbdHost&) { call_.report(NbdHostReport{call_.backend.status().nbd_host}); }

void NodeRequests::on(DiskUsers&) {
  DiskUserList list;
  list.users = call_.backend.disk_users();
  std::ranges::stable_sort(list.users, {}, &DiskUser::disk);
  call_.report(list);
}

void NodeRequests::on(StoredObjects&) { call_.report(call_.backend.stored_objects()); }

void NodeRequests::on(SpaceUsage& request) { call_.report(call_.backend.usage(request)); }

void NodeRequests::on(DiskTraffic&) { call_.report(call_.backend.traffic()); }

void NodeRequests::on(DiskCacheHits&) { call_.report(call_.backend.cache_hits()); }

void NodeRequests::on(NodeStop&) {
  call_.record("stop node " + call_.backend.name_of_member(call_.backend.status().id));
  call_.backend.stop_node();
  call_.done(Success{});
}

void NodeRequests::on(KillNode&) {
  NodeStop same;
  on(same);
}

// The cache holds nothing that the members lack. So there is nothing to flush, and all of it may go.
void NodeRequests::on(CachePurge&) {
  call_.backend.empty_cache();
  call_.done(Success{});
}

void NodeRequests::on(FlushDelCache&) {
  CachePurge same;
  on(same);
}

void NodeRequests::on(DeleteCache&) {
  CachePurge same;
  on(same);
}

// The reference's eight numbers; nothing without a cache. Entries are blocks here.
void NodeRequests::on(GetCacheInfo&) {
  const NodeStatus s = call_.backend.status();
  if (s.cache_size == 0) return call_.done(Data{});
  constexpr std::uint64_t block = limits::block_size, dirty = 0, evictions = 0, flushes = 0;
  std::string bytes;
  for (const std::uint64_t number : {s.cache_used / block, s.cache_size / block, s.cache_hit / block,
                                     s.cache_missed / block, dirty, s.cache_used, evictions, flushes})
    bytes += bincode::to_bytes(number);
  call_.done(Data{std::move(bytes)});
}

// Of this node alone, as in the original. A weight that was given as a number stays.
void NodeRequests::on(Reweight&) {
  const cluster::Member* self = call_.backend.state().member(call_.backend.status().id);
  const std::uint16_t vnodes = call_.backend.vnodes_by_size();
  if (!self || vnodes == 0 || vnodes == self->vnodes) return call_.done(Success{});
  SetNodeWeights same{{{self->id, vnodes}}};
  on(same);
}

void NodeRequests::on(SetNodeWeights& request) {
  const cluster::State& state = call_.backend.state();
  cluster::SetWeights command;
  for (const NodeWeight& weight : request.weights) {
    const cluster::Member* member = state.member(weight.id);
    if (!member) return call_.fail(SdError::not_found, "no node has the id " + id_text(weight.id));
    if (weight.vnodes == 0 || member->vnodes == 0)
      return call_.fail(
          SdError::invalid_parms,
          "a storage node needs at least 1 vnode, and a gateway has none; restart the node to change its role");
    command.weights.emplace_back(weight.id, weight.vnodes);
  }
  if (command.weights.empty() || command.weights.size() > limits::max_members)
    return call_.fail(SdError::invalid_parms, "the list of nodes is empty or too long");
  Waiting waiting;
  waiting.what = "change node weights";
  call_.propose(std::move(command), std::move(waiting));
}

// Levels travel as those of syslog, which the reference's clients mean too.
namespace {
constexpr std::pair<LogLine::Level, std::uint32_t> syslog_levels[] = {
    {LogLine::Level::error, 3}, {LogLine::Level::warning, 4}, {LogLine::Level::info, 6}, {LogLine::Level::debug, 7}};
}  // namespace

void NodeRequests::on(GetLogLevel&) {
  for (const auto& [level, number] : syslog_levels)
    if (level == call_.backend.log_level()) return call_.done(Data{bincode::to_bytes(number)});
}

void NodeRequests::on(SetLogLevel& request) {
  if (request.level > syslog_levels[3].second)
    return call_.fail(SdError::invalid_parms, "the log level must be a syslog level from 3 (error) to 7 (debug)");
  LogLine::Level level = LogLine::Level::error;
  for (const auto& [each, number] : syslog_levels)
    if (number <= request.level) level = each;
  call_.audit("log level " + std::to_string(request.level));
  call_.backend.set_log_level(level);
  call_.done(Success{});
}

// --- Its disks

// By the reference's numbers: an id, which there is a hash of the path, and the size.
void NodeRequests::on(MdInfo&) {
  DiskInfoList list;
  for (const DiskStatus& disk : call_.backend.status().disks)
    if (disk.state < DiskStatus::State::refused)
      list.disks.push_back({fnv1a(disk.path.data(), disk.path.size()), disk.total});
  call_.report(list);
}

static NodeDisk as_node_disk(const DiskStatus& disk) {
  return {disk.path, static_cast<DiskState>(disk.state), disk.why, disk.objects, disk.free, disk.total};
}

void NodeRequests::on(NodeDisks&) {
  const NodeStatus status = call_.backend.status();
  NodeDiskList list;
  list.misses_disk = status.misses_disk;
  for (const DiskStatus& disk : status.disks) list.disks.push_back(as_node_disk(disk));
  call_.report(list);
}

void NodeRequests::on(NodeDrives&) {
  const NodeStatus status = call_.backend.status();
  NodeDriveList list;
  for (const DiskStatus& disk : status.disks) list.drives.push_back({as_node_disk(disk), disk.store, disk.serial});
  call_.report(list);
}

void NodeRequests::on(NodeDiskChange& request) {
  const DriveSetup& setup = request.setup;
  if (setup != DriveSetup{} && request.change != DiskChange::plug)
    return call_.unsupported("a drive setup without plug");
  if (setup.salvage && setup != DriveSetup{.salvage = true})
    return call_.unsupported("a salvage that changes the drive");
  constexpr const char* names[] = {"plug", "unplug", "unplug immediately", "drain", "fill"};
  if (request.path.empty() || request.path.front() != '/')
    return call_.fail(SdError::invalid_parms, "name a drive by the absolute path of its directory on the node");
  const std::string why = call_.backend.change_disk(request.path, request.change, setup, request.force);
  call_.record(std::string(setup.wipe ? "wipe and " : "") +
                   (setup.salvage ? "salvage" : names[static_cast<std::size_t>(request.change)]) + " drive " +
                   quoted(request.path) + " of " + call_.backend.name_of_member(call_.backend.status().id) +
                   (request.force ? ", forced" : ""),
               why);
  if (!why.empty()) return call_.fail(SdError::invalid_parms, quoted(request.path) + ": " + why);
  call_.done(Success{});
}

void NodeRequests::on(DismissDrive& request) {
  const std::string why = call_.backend.dismiss_drive(request.name);
  call_.record(
      "dismiss drive " + quoted(request.name) + " of " + call_.backend.name_of_member(call_.backend.status().id), why);
  if (!why.empty()) return call_.fail(SdError::invalid_parms, quoted(request.name) + ": " + why);
  call_.done(Success{});
}

void NodeRequests::on(MdPlug& request) {
  NodeDiskChange same{std::move(request.path), DiskChange::plug};
  on(same);
}

void NodeRequests::on(MdUnplug& request) {
  NodeDiskChange same{std::move(request.path), DiskChange::unplug};
  on(same);
}

}  // namespace sd::client
