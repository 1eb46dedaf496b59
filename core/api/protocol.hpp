// All requests and replies of the client port (port 7000), as values. docs/design/api.md describes their encoding.
#pragma once
#include <variant>
#include "core/api/attachment_protocol.hpp"
#include "core/api/cluster_protocol.hpp"
#include "core/api/data_protocol.hpp"
#include "core/api/error.hpp"
#include "core/api/finding.hpp"
#include "core/api/lock_protocol.hpp"
#include "core/api/loss_protocol.hpp"
#include "core/api/mirror_protocol.hpp"
#include "core/api/node_protocol.hpp"
#include "core/api/operations_protocol.hpp"
#include "core/api/pool_protocol.hpp"
#include "core/api/protection_protocol.hpp"
#include "core/api/security_protocol.hpp"
#include "core/api/sheepdog_rs.hpp"
#include "core/api/usage_protocol.hpp"
#include "core/api/vdi_protocol.hpp"
#include "core/base/one_of.hpp"
#include "core/wire/protobuf.hpp"

namespace sd::client {

inline constexpr std::uint8_t reference_version = 0x02;  // of the reference's clients
inline constexpr std::uint8_t own_version = 0x10;        // of this project's
inline constexpr std::uint32_t first_own_variant = 1000;

struct RequestHeader {
  std::uint8_t proto_ver = own_version;
  std::uint32_t epoch = 0;
  std::uint32_t id = 0;
  bool tagged = false;  // the request is in an envelope, and so is its reply
  static void fields(auto& s, auto&& f) { f(s.proto_ver, s.epoch, s.id); }
  friend bool operator==(const RequestHeader&, const RequestHeader&) = default;
};

// A variant that this daemon does not take from clients: internal ones of the reference, and unknown ones. Its fields
// were not read.
struct Unsupported {
  static constexpr std::uint32_t number = UINT32_MAX;
  std::uint32_t variant = 0;
  wire::Problem problem = wire::Problem::none;  // of a tagged request that could not be read
  static void fields(auto&, auto&&) {}
};

using SdRequest =
    OneOf<Unsupported, CreateAndWriteObj, ReadObj, WriteObj, RemoveObj, DiscardObj, NewVdi, LockVdi, ReleaseVdi,
          GetVdiInfo, ReadVdis, FlushVdi, DelVdi, GetNodeList, MakeFs, ShutdownCluster, StatSheep, StatCluster,
          GetStoreList, Snapshot, Cleanup, KillNode, GetClusterInfo, AlterClusterCopy, AlterVdiCopy, EnableRecover,
          DisableRecover, CompleteRecovery, GetRecovery, SetRecovery, FlushDelCache, DeleteCache, GetCacheInfo,
          CachePurge, MdInfo, MdPlug, MdUnplug, Reweight, GetLogLevel, SetLogLevel, Stat, ClusterStatus, VdiList,
          VdiRead, VdiWrite, VdiFlush, NodeDetail, ClusterCheck, VdiCreate, VdiDelete, VdiDiscard, VdiResize, NodeDrain,
          GraceTime, RecoverForce, NodeRecovery, SetThrottle, VdiCheck, VdiAlterCopy, ClusterAlterCopy, VdiLock,
          VdiUnlock, DiskUsers, VdiMap, StoredObjects, VdiTrack, DiskTraffic, NodeStop, VdiSnapshot, VdiClone,
          VdiRollback, VdiRename, VdiTree, VdiShrink, ClusterSecure, SecurityStatus, VdiGrant, VdiGrants,
          VdiSetAttribute, VdiAttributes, VdiSources, SetNodeWeights, NodeDisks, NodeDiskChange, UpgradeStatus,
          UpgradeFinalize, DiskCacheHits, EntryCheck, EntryTrack, VdiHolders, VdiTransferLock, VdiReadmitHolder,
          DiskUserKeys, WeakVdis, NbdHost, SetMinCopies, GetMinCopies, SpaceUsage, DismissDrive, DegradedVdis, VdiPins,
          SlowNodes, ClusterSideline, NodeReadmit, VdiFlatten, VdiAttach, VdiDetach, ListAttachments, NodeDrives,
          VdiDetails, VdiReplace, GroupEdit, GroupList, GroupSnapshot, GroupRollback, GroupClone, TrashRetention,
          TrashList, TrashRestore, TrashPurge, ScheduleSet, ScheduleDelete, ScheduleRunNow, ScheduleList,
          NextBackupJobs, ReportBackup, MirrorSet, MirrorSync, MirrorPromote, MirrorDemote, MirrorDelete, MirrorList,
          MirrorJobs, MirrorReport, MirrorHello, MirrorBegin, MirrorWrite, MirrorFlush, MirrorDigest, MirrorAdvance,
          NodeLabelList, PoolList, PoolSet, PoolDelete, VdiSet, SetScrubPeriod, MirrorChanges, MirrorRepairs,
          MirrorStored, MirrorCheckedWrite, MirrorDigestBlocks, MirrorErase, MirrorSeed, MirrorBlockDigests, MirrorRead,
          MirrorRefill, VdiRegisterHolder, VdiUnregisterHolder, VdiRange, DeclareLoss, VdiLoss, AcknowledgeLoss,
          LossPreview, MirrorConfirm, SafetyQuery, ReserveNodes, ReleaseNodes, MuteFindings, EventList,
          CreateInvitation, DeleteInvitation, InvitationList, RedeemInvitation, ConnectBack>;

template <typename T>
inline constexpr bool carries_data = requires(T& request) { request.data; };

struct Success {
  friend bool operator==(const Success&, const Success&) = default;
};
struct Data {
  std::string bytes;
  bool tagged = false;  // the bytes are a tagged record
  friend bool operator==(const Data&, const Data&) = default;
};
struct Error {
  SdError error = SdError::unknown;
  friend bool operator==(const Error&, const Error&) = default;
};
struct VdiId {
  std::uint32_t vdi_id = 0, attr_id = 0;
  std::uint8_t copies = 0;
  static void fields(auto& s, auto&& f) { f(s.vdi_id, s.attr_id, s.copies); }
  friend bool operator==(const VdiId&, const VdiId&) = default;
};
// Own version only (variant 1000): an error with words for the person who reads it.
struct Failure {
  SdError error = SdError::unknown;
  std::string message;
  static void fields(auto& s, auto&& f) { f(s.error, s.message); }
  friend bool operator==(const Failure&, const Failure&) = default;
};
using ResponseResult = std::variant<Success, Data, Error, Obj, VdiId, NodeInfo, Hash, NodeList, Failure>;

struct SdResponse {
  std::uint8_t proto_ver = own_version;
  std::uint32_t epoch = 0;
  std::uint32_t id = 0;
  ResponseResult result;
  bool tagged = false;  // in an envelope, if the result has one
};

}  // namespace sd::client
