// Requests of the client port about VDIs and snapshots, and their reports.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>
#include "core/api/lock_protocol.hpp"
#include "core/api/loss_protocol.hpp"
#include "core/api/protection_protocol.hpp"
#include "core/cluster/vdi_properties.hpp"

namespace sd::client {

inline constexpr std::size_t max_listed_vdis = 4096;  // per answer to VdiList
struct VdiList {                                      // -> Data(VdiPage)
  static constexpr std::uint32_t number = 1001;
  std::uint32_t first_vid = 0;  // only VDIs from this number on
  std::string name;             // only this one, unless empty
  bool with_status = false;     // for this the node examines all VDIs
  std::string tag = {};         // only the snapshots with this tag, unless empty
  static void fields(auto& s, auto&& f) { f(s.first_vid, s.name); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.with_status, s.tag); }
};
// Lists in the order of names, which, unlike numbers, stay the same when a snapshot is taken between two pages.
// -> Data(VdiPage), with the status. Its `next_vid` is 0 on the last page.
struct VdiRange {
  static constexpr std::uint32_t number = 1662;
  static constexpr bool needs_current_state = true, observes = true;
  bool snapshots = false;  // instead of VDIs
  std::string prefix = {}, after = {};
  std::uint32_t most = max_listed_vdis;  // and no more than that
  static void fields(auto& s, auto&& f) { f(s.snapshots, s.prefix, s.after, s.most); }
};
struct VdiCreate {  // -> Vdi
  static constexpr std::uint32_t number = 1007;
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0;               // 0: the cluster's
  std::uint8_t policy = 0;               // of an erasure code, see Redundancy::policy; then `copies` is not looked at
  std::optional<std::string> pool = {};  // absent: the default pool
  static void fields(auto& s, auto&& f) { f(s.name, s.size, s.copies, s.policy); }
  static void tagged_fields(auto& s, auto& f) { f.at(5)(s.pool); }
};
struct VdiDelete {  // -> Success
  static constexpr std::uint32_t number = 1008;
  std::string name;
  bool force = false;                        // also if somebody has attached it exclusively
  std::optional<std::uint32_t> keep_s = {};  // in the trash; absent: usual_keep_s
  bool dry_run = false;                      // only reply whether it would be refused
  bool leave_snapshots = false;              // see cluster::TrashVdi
  static void fields(auto& s, auto&& f) { f(s.name, s.force); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.keep_s, s.dry_run, s.leave_snapshots); }
};
// -> Success; see cluster::SetVdi
struct VdiSet {
  static constexpr std::uint32_t number = 1600;
  static constexpr bool needs_current_state = true;
  std::string name;
  cluster::VdiProperties to = {};
  static void fields(auto& s, auto&& f) { f(s.name, s.to); }
};
// -> Success; it only grows, and connections that are open keep the size they were told
struct VdiResize {
  static constexpr std::uint32_t number = 1010;
  std::string name;
  std::uint64_t size = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.size); }
};

// -> Success, when the change has begun; VdiEntry tells how far it is. Refused with `again` while another is under way.
struct VdiAlterCopy {
  static constexpr std::uint32_t number = 1011;
  std::string name;
  std::uint8_t copies = 0;
  std::uint8_t policy = 0;  // as in VdiCreate
  // To move to. If the VDI is there already, it fetches what it shares from other pools.
  std::optional<std::string> pool = {};
  // Cancels the running conversion instead. So does a request for the pool and redundancy that the VDI is leaving.
  bool cancel = false;
  static void fields(auto& s, auto&& f) { f(s.name, s.copies, s.policy); }
  static void tagged_fields(auto& s, auto& f) {
    f.at(4)(s.pool);
    f.at(5)(s.cancel);
  }
};

// -> Vdi: the disk as it is, as NAME@TAG. VdiEntry::ready tells when it is complete.
struct VdiSnapshot {
  static constexpr std::uint32_t number = 1060;
  std::string name, tag;
  static void fields(auto& s, auto&& f) { f(s.name, s.tag); }
};
// -> Vdi: a new disk that begins with what the source holds, a disk or NAME@TAG
struct VdiClone {
  static constexpr std::uint32_t number = 1061;
  std::string source, name;
  std::optional<std::string> pool = {};  // absent: the source's; in another it gets that pool's redundancy
  static void fields(auto& s, auto&& f) { f(s.source, s.name); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.pool); }
};
// -> Vdi: the disk is what NAME@TAG is; whoever is connected to it has to connect anew
struct VdiRollback {
  static constexpr std::uint32_t number = 1062;
  std::string name, tag;
  bool force = false;  // also while it is locked
  static void fields(auto& s, auto&& f) { f(s.name, s.tag); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.force); }
};
// -> Success; of its snapshots too, and whoever is connected stays so
struct VdiRename {
  static constexpr std::uint32_t number = 1063;
  std::string name, new_name;
  static void fields(auto& s, auto&& f) { f(s.name, s.new_name); }
};
// -> Success; what lies behind the new end is lost. VdiResize makes a disk larger.
struct VdiShrink {
  static constexpr std::uint32_t number = 1065;
  std::string name;
  std::uint64_t size = 0;
  bool force = false;  // also while it is locked
  static void fields(auto& s, auto&& f) { f(s.name, s.size); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.force); }
};
// One step of `dog vdi flatten`: the VDI copies what it shares in the last `objects` objects of its shared range, which
// then ends before them. -> Success; with `objects` 0 nothing is copied -> Data(FlattenReport)
inline constexpr std::uint32_t max_flattened_objects = 4096;
struct VdiFlatten {
  static constexpr std::uint32_t number = 1230;
  std::string name;
  std::uint32_t objects = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.objects); }
};
// VDIs and snapshots that share data with less redundancy than VdiEntry shows as requested.
struct WeakVdis {  // -> Data(WeakVdiPage)
  static constexpr std::uint32_t number = 1180;
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};
struct VdiTree {  // -> Data(VdiTreePage)
  static constexpr std::uint32_t number = 1064;
  std::uint32_t first_vid = 0;  // only from this number on
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};

// A note about a disk, which the cluster keeps and does not look at. -> Success
struct VdiSetAttribute {
  static constexpr std::uint32_t number = 1070;
  std::string name, key, value;
  bool remove = false;  // it goes away, and `value` is not looked at
  bool fresh = false;   // refused with vdi_exist if there is one of that key
  static void fields(auto& s, auto&& f) { f(s.name, s.key, s.value, s.remove, s.fresh); }
};
struct VdiAttributes {  // -> Data(AttributeList)
  static constexpr std::uint32_t number = 1071;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
// VDIs and snapshots that have fewer copies or strips than they should.
struct DegradedVdis {  // -> Data(DegradedVdiPage)
  static constexpr std::uint32_t number = 1271;
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};
struct VdiPins {  // -> Data(PinPage)
  static constexpr std::uint32_t number = 1211;
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};

struct SetMinCopies {  // -> Success
  static constexpr std::uint32_t number = 1280;
  std::string name;
  std::uint8_t replicas = 0;  // copies or strips, or cluster::auto_min_copies; 0 removes the floor
  static void fields(auto& s, auto&& f) { f(s.name, s.replicas); }
};
struct GetMinCopies {  // -> Data(MinCopiesReport)
  static constexpr std::uint32_t number = 1281;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
struct EntryRedundancy {
  std::uint32_t vid = 0;
  std::uint8_t copies = 0, policy = 0;
  static void fields(auto& s, auto&& f) { f(s.vid, s.copies, s.policy); }
};
struct DegradedVdi {
  std::uint32_t vid = 0;
  std::uint8_t copies = 0, policy = 0, available = 0;  // see cluster::Shortfall
  std::uint32_t cause = 0;                             // index into DegradedVdiPage::causes
  static void fields(auto& s, auto&& f) { f(s.vid, s.copies, s.policy, s.available, s.cause); }
};
// What only a VdiList with `with_status` tells.
struct VdiStatus {
  VdiDetailsEntry details = {};
  std::string pinned_to = {};                      // the address of a node; or empty
  std::optional<EntryRedundancy> weak = {};        // see WeakVdis
  std::optional<DegradedVdi> degraded = {};        // its cause is an index into VdiPage::causes
  std::vector<RegistrationEntry> registered = {};  // only for VdiRange
  static void fields(auto& s, auto&& f) { f(s.details, s.pinned_to, s.weak, s.degraded, s.registered); }
};
struct VdiEntry {
  std::uint32_t vid = 0;
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0, policy = 0;
  std::uint64_t owner = 0;    // node id; 0: not in use
  std::string owner_address;  // empty if nobody or unknown
  bool deleting = false;
  // To what it is being changed, if it is (else 0), and how many of its objects have that already.
  std::uint8_t next_copies = 0, next_policy = 0;
  std::uint64_t moved = 0, objects = 0;
  bool snapshot = false;          // its name is NAME@TAG
  bool ready = true;              // of a snapshot: it is complete and durable
  std::uint64_t lock = 0;         // log index since which it is attached exclusively; 0: it is not
  std::string lock_address = {};  // of the node whose client holds it; empty: an operator or a named holder does
  std::uint64_t lock_client = 0;  // DiskUser::id there
  // A growing number, drawn when a snapshot is taken or a VDI is made or rolled back. It tells the entry from all
  // that have had its name. Older nodes say 0 of a disk.
  std::uint64_t taken = 0;
  VdiStatus status = {};
  bool returning = false;  // the change was cancelled, and `moved` shrinks
  // Changes whenever unflushed writes may have been lost. A client that writes over several connections compares it
  // before its first write and after its flush.
  std::uint64_t write_losses = 0;
  LossSummary loss = {};
  std::uint64_t revision = 0;  // see cluster::contents_revision
  bool is_revised = false;     // see cluster::is_revised
  static void fields(auto& s, auto&& f) {
    f(s.vid, s.name, s.size, s.copies, s.policy, s.owner, s.owner_address, s.deleting, s.next_copies, s.next_policy,
      s.moved, s.objects, s.snapshot, s.ready, s.lock, s.lock_address, s.lock_client, s.taken);
  }
  static void tagged_fields(auto& s, auto& f) {
    f.at(19)(s.status);
    f.at(24)(s.returning);
    f.at(70)(s.write_losses);
    f.at(80)(s.loss, s.revision, s.is_revised);
  }
};
struct PinEntry {
  std::string vdi, node;  // its name, and the address of the node
  static void fields(auto& s, auto&& f) { f(s.vdi, s.node); }
};
struct PinPage {
  std::vector<PinEntry> pins;  // by vid
  std::uint32_t next_vid = 0;  // the next page starts here; 0: this is the last
  static void fields(auto& s, auto&& f) { f(s.pins, s.next_vid); }
};
struct AttributeEntry {
  std::string key, value;
  static void fields(auto& s, auto&& f) { f(s.key, s.value); }
};
struct AttributeList {
  std::vector<AttributeEntry> attributes;  // by key
  static void fields(auto& s, auto&& f) { f(s.attributes); }
};
struct VdiPage {
  std::vector<VdiEntry> vdis;  // by vid
  std::uint32_t next_vid = 0;  // ask again from here; 0: that was all
  // With `with_status`, as in DegradedVdiPage.
  std::vector<std::string> causes = {};
  bool current = false, recovering = false;
  static void fields(auto& s, auto&& f) { f(s.vdis, s.next_vid); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.causes, s.current, s.recovering); }
};
// What became of what.
struct VdiTreeNode {
  std::uint32_t vid = 0, parent = 0;  // 0: it began empty
  std::string name;                   // NAME@TAG of a snapshot; empty: deleted, and kept for what others share with it
  std::uint64_t size = 0;
  std::uint64_t order = 0;  // of two the one that was made first has the lower
  bool snapshot = false;
  static void fields(auto& s, auto&& f) { f(s.vid, s.parent, s.name, s.size, s.order, s.snapshot); }
};
struct VdiTreePage {
  std::vector<VdiTreeNode> nodes;       // by vid
  std::uint32_t next_vid = 0;           // ask again from here; 0: that was all
  std::vector<EntryRedundancy> hidden;  // of the nodes without a name, which VdiList leaves out
  static void fields(auto& s, auto&& f) { f(s.nodes, s.next_vid, s.hidden); }
};
struct WeakVdiPage {
  std::vector<EntryRedundancy> vdis;  // the effective redundancy of each, by vid
  std::uint32_t next_vid = 0;         // the next page starts here; 0: this is the last
  static void fields(auto& s, auto&& f) { f(s.vdis, s.next_vid); }
};
struct DegradedVdiPage {
  std::vector<DegradedVdi> vdis;
  std::vector<std::string> causes;
  std::uint32_t next_vid = 0;  // the next page starts here; 0: this is the last
  bool current = false;        // false: the node has no leader, so more VDIs may be degraded
  bool recovering = false;
  static void fields(auto& s, auto&& f) { f(s.vdis, s.causes, s.next_vid, s.current, s.recovering); }
};
struct FlattenReport {
  std::uint32_t parent = 0;   // 0: the VDI shares nothing
  std::uint64_t objects = 0;  // from the front, that it may still share
  static void fields(auto& s, auto&& f) { f(s.parent, s.objects); }
};
struct MinCopiesReport {
  std::uint8_t replicas = 0;  // copies or strips that must acknowledge a write
  bool strips = false;
  bool own = false;        // set for this VDI, or for the cluster; otherwise inherited or the default
  bool automatic = false;  // it follows the redundancy
  bool no_spare = false;   // see cluster::leaves_no_spare; of the cluster, for new VDIs in the default pool
  static void fields(auto& s, auto&& f) { f(s.replicas, s.strips, s.own); }
  static void tagged_fields(auto& s, auto& f) { f.at(4)(s.automatic, s.no_spare); }
};

}  // namespace sd::client
