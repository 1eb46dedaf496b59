// The reply to a peering query from a former replica that has no copy, in a range that it knows to be clean.
//
// Its collector may have removed the copy. An owner that has not applied the clean mark yet would take "no copy" as
// proof that the object's writes were never acknowledged, and drop them. So the reply is of an incomplete copy that
// does not exist: every format level can carry that, and it proves nothing to an older release either.
#pragma once
#include "core/peer/message.hpp"

namespace sd::peer {

inline void mark_retired(ObjectReply& reply) {
  reply.incomplete = true;
  reply.blind_through = 0;
}

[[nodiscard]] inline bool is_retired(const ObjectReply& reply) {
  return reply.incomplete && !reply.exists && (reply.blind_through | reply.chunks) == 0;
}

}  // namespace sd::peer
