// Requests that report or change which entry of a snapshot chain stores a block: IoRequest::Kind::layers, adopt, refill
// and punch. None of them changes data that a client can read.
#pragma once
#include "core/volume/loss_view.hpp"
#include "core/volume/shared_reads.hpp"

namespace sd::volume_detail {

class LayerRequests {
 public:
  LayerRequests(replication::Context& context, replication::ObjectLog& objects, Ancestors& ancestors, Index& index,
                Requests& requests, SharedReads& reads, LossView& losses)
      : context_(context),
        objects_(objects),
        ancestors_(ancestors),
        index_(index),
        requests_(requests),
        reads_(reads),
        losses_(losses) {}

  // Starts one operation per object. Any other result than ok: nothing was started, and the request fails.
  Status begin(std::uint64_t io, const IoRequest& request);
  // False if the operation is not one of these.
  bool admit(std::uint64_t id);

 private:
  Status begin_refill(std::uint64_t io, const IoRequest& request);
  bool prepare_durable(std::uint32_t first, std::uint32_t count);
  void describe(std::uint64_t id, std::uint32_t index);
  Status objection_to_adopt(std::uint32_t index) const;
  void adopt(std::uint64_t id, std::uint32_t index);
  void punch(std::uint64_t id, std::uint32_t index);

  replication::Context& context_;
  replication::ObjectLog& objects_;
  Ancestors& ancestors_;
  Index& index_;
  Requests& requests_;
  SharedReads& reads_;
  LossView& losses_;
};

}  // namespace sd::volume_detail
