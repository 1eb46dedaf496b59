// Holds back changes that leave a hole until the index entries are durable. In a missing piece a hole shows the
// ancestor's data. If a power loss kept the hole and took the entry that made its piece present, a block that the VDI
// had written and flushed would revert to its snapshot.
#pragma once
#include <optional>
#include <vector>

#include "core/volume/flush_checks.hpp"

namespace sd::volume_detail {

class EntryBarrier {
 public:
  EntryBarrier(replication::Context& context, const Index& index, Requests& requests, FlushChecks::Host& host)
      : context_(context), index_(index), requests_(requests), host_(host) {}

  // For an operation that could go to its object now. True if it is admitted again after a flush.
  bool holds_back(std::uint64_t id, const replication::Op& op);
  void on_request_ended(std::uint64_t io, Status status);

 private:
  void flush();

  replication::Context& context_;
  const Index& index_;
  Requests& requests_;
  FlushChecks::Host& host_;
  std::optional<std::uint64_t> durable_;  // CopyUps::completions; nothing: an earlier owner's entries may not be
  std::uint64_t flush_ = 0;               // the request in flight
  std::uint64_t flush_covers_ = 0;
  std::vector<std::uint64_t> flushing_;  // operations that wait for it
  std::vector<std::uint64_t> waiting_;   // for the next one
};

}  // namespace sd::volume_detail
