// Requests about nodes: which there are, and how the asked one is. It has neither an object cache nor several disks.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class NodeRequests {
 public:
  explicit NodeRequests(Call& call) : call_(call) {}

  void on(GetNodeList&);
  void on(StatSheep&);
  void on(Stat&);
  void on(NodeDetail&);
  void on(NbdHost&);
  void on(DiskUsers&);
  void on(StoredObjects&);
  void on(SpaceUsage& request);
  void on(DiskTraffic&);
  void on(DiskCacheHits&);
  void on(NodeStop&);
  void on(KillNode&);
  void on(FlushDelCache&);
  void on(DeleteCache&);
  void on(CachePurge&);
  void on(GetCacheInfo&);
  void on(MdInfo&);
  void on(MdPlug&);
  void on(MdUnplug&);
  void on(NodeDisks&);
  void on(NodeDrives&);
  void on(NodeDiskChange&);
  void on(DismissDrive& request);
  void on(Reweight&);
  void on(SetNodeWeights& request);
  void on(GetLogLevel&);
  void on(SetLogLevel& request);

 private:
  Call& call_;
};

}  // namespace sd::client
