#include "sim/io_path/index_checker.hpp"

#include <algorithm>

#include "core/base/runs.hpp"

namespace sd::sim::io_path {

// The data object whose index entry the request writes, if it does.
static std::optional<Oid> entry_written_by(const peer::ObjectRequest& request) {
  if (request.op != ObjectOp::write || request.oid.is_data() || request.length != limits::index_entry_size) return {};
  return Oid::data(request.vid, request.offset / limits::index_entry_size);
}

void IndexChecker::on_delivered(const Host& to, const Packet& packet) {
  refusal_ = {};
  const peer::ObjectRequest* request = cluster_.request_of(packet);
  if (request && !request->oid.is_data()) index_reply_input_ = context_.input;
  if (!request || !is_change(*request) || request->length == 0) return;
  Object& object = objects_[request->oid];
  if (request->version == object.newest && to.state.generation(request->vid) == request->generation)
    object.unanswered.erase(packet.from);
  const auto& reply = std::get<peer::ObjectReply>(packet.message);
  if (reply.status != Status::no_space) return;
  object.filled_in = 0;
  if (packet.from != to.id && !reply.journal_full) refusal_ = {to.id, context_.input, request};
}

const peer::ObjectRequest* IndexChecker::refused_write(const Host& owner) const {
  return refusal_.owner == owner.id && refusal_.input == context_.input ? refusal_.write : nullptr;
}

void IndexChecker::on_replied(const Host&, const Arrival& arrival, const peer::ObjectReply& reply) {
  const std::optional<Oid> oid = entry_written_by(arrival.request);
  if (oid && reply.status == Status::ok) objects_[*oid].is_stored = true;
}

// The next entry with the number begins empty.
void IndexChecker::on_committed(const cluster::CommandBody& command) {
  if (command.is<cluster::PurgeVdi>())
    std::erase_if(objects_, [&](const auto& each) { return !cluster_.state().find(each.first.vid()); });
}

// The owner peers again because of the refusal, so the write has failed.
void IndexChecker::on_failure(const Host& owner, const peer::ObjectRequest& write) {
  const std::optional<Oid> oid = entry_written_by(write);
  if (!oid || objects_[*oid].entry_to_retry != write.version) return;
  objects_[*oid].entry_failed_in = write.generation;
  if (!owner.gateway->has_trimmed())
    context_.fail(owner.name() + " reports no cleanup after the entry of " + to_string(*oid) + " has failed");
}

void IndexChecker::on_sent(const Host& from, const Packet& packet) {
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (!request || request->asker != peer::Asker::owner || !from.state.find(request->vid)) return;
  if (const peer::ObjectRequest* write = refused_write(from); write && request->oid == write->oid) {
    if (request->op == ObjectOp::query) on_failure(from, *write);
    if (request->op == ObjectOp::read && request->offset < write->offset + write->length &&
        write->offset < request->offset + request->length)
      context_.fail("a read passes a refused write: " + describe(packet));
  }
  if (request->oid.is_data()) return check_data(from, packet, *request);
  if (request->length > 0 && (request->op == ObjectOp::read || request->op == ObjectOp::write))
    consulted_in_[request->vid] = std::max(consulted_in_[request->vid], request->generation);
  if (const std::optional<Oid> oid = entry_written_by(*request)) check_entry(from, packet, *request, *oid);
}

void IndexChecker::check_data(const Host& from, const Packet& packet, const peer::ObjectRequest& request) {
  const cluster::Vdi& vdi = *from.state.find(request.vid);
  const bool serves =
      request.origin != Origin{} ? is_change(request) : request.op == ObjectOp::read && request.strip == 0;
  if (serves && request.length > 0 && consulted_in_[request.vid] < std::max(vdi.owner_since, vdi.created_index))
    context_.fail("a new owner has not consulted the index: " + describe(packet));
  Object& object = objects_[request.oid];
  if (request.op == ObjectOp::query && request.generation == object.newest.log_index()) object.unanswered.clear();
  if (is_change(request)) check_change(packet, request);
}

void IndexChecker::check_change(const Packet& packet, const peer::ObjectRequest& request) {
  Object& object = objects_[request.oid];
  if (request.op == ObjectOp::write && request.origin == Origin{} && request.length > 0) object.was_copied = true;
  if (request.version == object.newest && !object.unanswered.empty()) object.unanswered.insert(packet.to);
  if (request.version <= object.newest) return;
  if (!object.was_named && !object.unanswered.empty() && object.newest.log_index() < request.generation &&
      request.previous != Version{})
    context_.fail("an object without an entry outlasts its generation: " + describe(packet));
  object.newest = request.version;
  object.unanswered.clear();
  if (request.length > 0) object.unanswered.insert(packet.to);
  const auto is_data = [](const Slice& slice) { return !is_zero(slice.bytes()); };
  const bool fills = request.origin != Origin{} && request.strip == 0 && std::ranges::any_of(request.payload, is_data);
  object.filled_in = fills ? request.generation : 0;
}

void IndexChecker::check_entry(const Host& from, const Packet& packet, const peer::ObjectRequest& request, Oid oid) {
  const cluster::Vdi& vdi = *from.state.find(request.vid);
  const ObjectMap::Object entry = ObjectMap::entries_of(request.payload, vdi.vid).front();
  Object& object = objects_[oid];
  object.was_named = object.was_named || entry.owner != 0;
  // The entry of an object that was never written is only taken back.
  const bool is_reclaimed = vdi.hidden && entry == ObjectMap::Object{} && object.newest != Version{};
  object.entry_to_retry = entry.missing != 0 || is_reclaimed ? request.version : Version{};
  if (std::exchange(object.entry_failed_in, 0) == request.generation) {
    if (vdi.frozen == 0 && !from.gateway->has_trimmed())
      context_.fail("an entry is retried while its node reports no cleanup: " + describe(packet));
    // A trim that only waits for the entry of a write or a copy lends it the reserve too.
    const bool clears_pieces = request.trims && entry.missing != ~Pieces{0} && !object.was_copied &&
                               !context_.plan.trims && !context_.plan.hides_entries();
    // A retry that has waited for peering may have begun before the seal or the deletion.
    const bool is_late = vdi.sealed && index_reply_input_ != context_.input;
    if (is_late && !object.is_stored && entry.missing != 0 && (vdi.hidden || clears_pieces))
      context_.fail("an entry that all replicas have refused changes a snapshot: " + describe(packet));
  }
  if (entry.owner == 0 && !vdi.hidden && object.filled_in == request.generation)
    context_.fail("the entry of an object with data is dropped: " + describe(packet), Violation::Class::durability);
}

}  // namespace sd::sim::io_path
