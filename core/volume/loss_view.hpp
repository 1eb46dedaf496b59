// Tells what an entry has lost of a data object, from its index entry and its note.
#pragma once

#include <cstdint>

#include "core/volume/index.hpp"
#include "core/volume/shared_reads.hpp"

namespace sd::volume_detail {

class LossView {
 public:
  LossView(replication::Context& context, replication::ObjectLog& objects, const Index& index, SharedReads& reads)
      : context_(context), objects_(objects), index_(index), reads_(reads) {}

  // Ends an operation of the kind `loss` with an ObjectLoss, or makes it wait. The page of the index is loaded.
  void describe(std::uint64_t id, std::uint32_t index);

  // The note of an own object, or an empty one if the log's record does not cover the object. Null if it has to be
  // peered first: the operation is admitted again later, or fails.
  const LossNote* note_or_wait(std::uint32_t index, std::uint64_t id);

 private:
  replication::Context& context_;
  replication::ObjectLog& objects_;
  const Index& index_;
  SharedReads& reads_;
  LossNote no_note_;
};

}  // namespace sd::volume_detail
