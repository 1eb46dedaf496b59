// Requests about mirrors.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class MirrorRequests {
 public:
  explicit MirrorRequests(Call& call) : call_(call) {}
  void on(const MirrorSet& request);
  void on(const MirrorSync& request);
  void on(const MirrorPromote& request);
  void on(const MirrorDemote& request);
  void on(const MirrorDelete& request);
  void on(const MirrorList& request);
  void on(const MirrorJobs&);
  void on(const MirrorReport& request);
  void on(const MirrorConfirm& request);
  void on(const MirrorChanges& request);
  void on(const MirrorRefill& request);

  // --- mirror_peer_requests.cpp
  void on(const MirrorHello& request);
  void on(const MirrorBegin& request);
  void on(const MirrorWrite& request);
  void on(const MirrorFlush& request);
  void on(const MirrorDigest& request);
  void on(const MirrorAdvance& request);
  void on(const MirrorRepairs& request);
  void on(const MirrorStored& request);
  void on(const MirrorCheckedWrite& request);
  void on(const MirrorDigestBlocks& request);
  void on(const MirrorErase& request);
  void on(const MirrorSeed& request);
  void on(const MirrorBlockDigests& request);
  void on(const MirrorRead& request);

 private:
  using Reply = std::function<void(Call&, const cluster::Mirror&)>;
  // Proposes the command, if there is one, and then replies from the record of the mirror.
  void reply_after(std::optional<cluster::CommandBody> command, const std::string& action, const std::string& name,
                   Reply reply);
  void malformed() { call_.fail(SdError::invalid_parms, "the mirror request is malformed"); }
  const cluster::State& state() const { return call_.backend.state(); }

  Call& call_;
};

}  // namespace sd::client
