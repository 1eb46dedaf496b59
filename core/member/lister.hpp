// Replies to ObjectRequest::Op::list (core/peer/listing.hpp).
//
// Each drive lists its objects from memory, and the versions that it does not know there are queried, a few at a time.
// A list fences as a query does: requests of earlier generations are rejected from now on, and those already accepted
// are either in the journal or make their object's version unknown.
#pragma once
#include "core/member/context.hpp"

namespace sd::member_detail {

// `first_writes`: objects with an accepted write that the store has not seen yet.
void start_list(Context& context, NodeId from, Request&& request, std::vector<Oid> first_writes);
// Likewise for a walk of Digests, of either data or index objects. The page is appended to Context::pages.
void start_page(Context& context, std::uint64_t walk, Oid from, Oid until, std::vector<Oid> first_writes);
// Replies of the store to a ListJob and to a ListQuery. They erase the job when it is over.
void on_drive_listed(Context& context, std::uint64_t id, const StoreDone& done);
void on_list_query(Context& context, std::uint64_t id, const StoreDone& done);

}  // namespace sd::member_detail
