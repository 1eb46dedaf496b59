// Rules for what a reply says about a copy. Each function names the rule that the reply breaks, or returns nothing.
#pragma once
#include "sim/replicas/model.hpp"

namespace sd::sim::replicas {

// - A replica never denies a version that it has acknowledged or reported, unless it has lost power before a flush, or
//   a rebuild has dropped the pending writes of a strip that had no others.
// - A copy becomes incomplete only by a pull or exclusion of a newer version, or by damage.
// - An excluded copy stays incomplete until it has a later write.
// - After a query, no write of an earlier round takes effect.
// - A source lists changed chunks only for the version that is pulled.
// - The leftover of a deleted VDI is never shown.
// - A well-formed request is not refused as invalid, nor with an error that no fault explains.
std::string_view check_versions(const Context& context, Model& model, const Arrival& arrival, const Reply& reply);

// - A replica that has lost writes names the epochs in its replies to queries, in a form that its level has.
// - It names no epoch of its present process, unless it has lost a drive or the object's metadata.
// - A lost drive casts no doubt on objects that have been clean since.
std::string_view check_losses(const Context& context, Model& model, const Arrival& arrival, const Reply& reply);

// An excluded replica does not begin to copy a version that lacks the later writes.
std::string_view check_fetch(const Copy& copy, const Request& fetch);

// What a replica has told the owner in the step of a reply.
struct Reports {
  std::vector<Request> sent;
  bool was_copying = false;  // some object
};

// - A read or repair that meets an incomplete copy reports it, unless the copy is being made whole.
// - A write that finds no room reports the writes that earlier generations have left pending.
// Not checked with shards, where reports come later, nor the second rule with several drives.
std::string_view check_reports(const Context& context, Model& model, const Arrival& arrival, const Reply& reply,
                               const Reports& reports);

}  // namespace sd::sim::replicas
