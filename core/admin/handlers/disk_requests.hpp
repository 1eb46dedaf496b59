// Requests about disks as a whole: they are created, found, locked, resized and converted.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class DiskRequests {
 public:
  explicit DiskRequests(Call& call) : call_(call) {}

  void on(NewVdi& request);
  void on(VdiCreate& request);
  void on(DelVdi& request);
  void on(VdiResize& request);
  void on(VdiAlterCopy& request);
  void on(AlterVdiCopy& request);
  void on(LockVdi& request);
  void on(ReleaseVdi& request);
  void on(VdiTrack& request);
  void on(EntryTrack& request);
  void on(GetVdiInfo& request);
  void on(ReadVdis&);
  void on(VdiSetAttribute& request);
  void on(VdiAttributes& request);

 private:
  void create(const std::string& name, std::uint64_t size, std::uint8_t copies, std::uint8_t policy,
              const cluster::Pool* named_pool = nullptr);
  void alter(const cluster::Vdi& vdi, std::uint8_t copies, std::uint8_t policy,
             const cluster::Pool* named_pool = nullptr);
  void cancel_conversion(const cluster::Vdi& vdi);
  void track(const cluster::Vdi& vdi, std::uint64_t object);
  bool named_well(const std::string& name);
  bool sized_well(std::uint64_t size);
  bool live_version(std::uint32_t snap_id);

  Call& call_;
};

}  // namespace sd::client
