#include "sim/io_path/sharing_checker.hpp"

#include <algorithm>
#include <ranges>

#include "core/base/runs.hpp"

namespace sd::sim::io_path {

void SharingChecker::on_submitted(const Host&, std::uint64_t ticket, const IoRequest& request) {
  const Access access{request.vid, request.offset, request.length, context_.input};
  if (request.kind == IoRequest::Kind::read) reads_[ticket] = access;
  if (request.is_change()) changes_[ticket] = access;
  for (std::uint64_t at = request.offset; request.kind == IoRequest::Kind::zero && at < request.offset + request.length;
       at = (at / limits::object_size + 1) * limits::object_size)
    trimmed_.insert(at / limits::object_size);
}

void SharingChecker::on_answered(const Host& at, const IoDone& done) {
  if (const auto change = changes_.extract(done.ticket); change && done.status == Status::ok)
    if (const cluster::Vdi* entry = cluster_.state().find(change.mapped().vid);
        entry && entry->is_disk() && entry->successor == 0)
      changed_.push_back(change.mapped());
  if (const auto read = reads_.extract(done.ticket)) check_read(at, read.mapped(), done.payload);
}

void SharingChecker::on_sent(const Host& from, const Packet& packet) {
  if (!context_.plan.has_snapshots()) return;
  if (from.gateway->under_way() == 0) idle_in_[from.id] = from.state.epoch();
  if (const auto* request = std::get_if<peer::GatewayRequest>(&packet.message)) on_forwarded(from, *request);
  if (const auto* reply = std::get_if<peer::GatewayReply>(&packet.message))
    on_reply(from, {packet.to, reply->id}, *reply);
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (request && request->op == ObjectOp::read && request->asker == peer::Asker::owner) note_start(from);
  if (!request || request->asker != peer::Asker::owner || !request->oid.is_data()) return;
  if (request->op == ObjectOp::read && !request->blocks)
    fetches_.try_emplace({from.id, request->vid, request->id}, request->vid, context_.input, from.state.applied);
  // A move that began in an earlier epoch goes on.
  if (request->op == ObjectOp::write && request->trims && !trimmed_.contains(request->oid.index()) &&
      idle_in_[from.id] == from.state.epoch() && !asked_to_adopt_.contains(request->vid))
    check_move(from, request->oid);
}

void SharingChecker::on_forwarded(const Host& from, const peer::GatewayRequest& request) {
  using Op = peer::GatewayRequest::Op;
  if (request.op == Op::read && !request.of_client) note_start(from);
  if (request.op == Op::adopt && request.of_heir) {
    asked_to_adopt_.insert(request.vid);
    if (!request.payload.empty() && request.first_index == from.state.applied)
      check_move(from, Oid::data(request.vid, static_cast<std::uint32_t>(request.offset / limits::object_size)));
  }
  if (request.op == Op::read || request.op == Op::blocks || request.op == Op::owners || request.op == Op::layers)
    forwarded_[{from.id, request.id}] = request;
  if (request.op == Op::read) sent_in_.try_emplace({from.id, request.id}, context_.input);
  if (request.op == Op::read && !request.of_client && context_.plan.level >= heirs_level)
    fetches_.try_emplace({from.id, 0, request.id}, request.vid, context_.input, from.state.applied, true);
}

// The owner fetches something for the read that it has just received, so the read runs in the VDI's present entry.
void SharingChecker::note_start(const Host& owner) {
  if (received_.owner != owner.id || received_.input != context_.input) return;
  const cluster::Vdi* entry = owner.state.known(forwarded_.at(received_.key).created_index);
  if (entry && entry->is_disk()) running_in_.try_emplace({owner.id, received_.key}, entry->vid);
}

void SharingChecker::on_delivered(const Host& to, const Packet& packet) {
  if (!context_.plan.has_snapshots()) return;
  if (const auto* read = std::get_if<peer::GatewayRequest>(&packet.message);
      read && read->of_client && read->op == peer::GatewayRequest::Op::read)
    received_ = {to.id, context_.input, {packet.from, read->id}};
  constexpr std::size_t most_earlier = 256;
  if (!fetched_.empty() && fetched_.front().input != context_.input)
    for (Fetched& each : std::exchange(fetched_, {})) earlier_.push_back(std::move(each));
  while (earlier_.size() > most_earlier) earlier_.pop_front();
  const auto note = [&](Vid vid, const auto& reply) {
    const auto fetch = fetches_.find({to.id, vid, reply.id});
    if (fetch != fetches_.end()) fetched_.push_back({to.id, context_.input, fetch->second, reply.payload});
  };
  if (const auto* reply = std::get_if<peer::GatewayReply>(&packet.message)) note(0, *reply);
  if (const peer::ObjectRequest* read = cluster_.request_of(packet);
      read && read->op == ObjectOp::read && read->asker == peer::Asker::owner)
    note(read->vid, std::get<peer::ObjectReply>(packet.message));
}

void SharingChecker::on_reply(const Host& owner, Key key, const peer::GatewayReply& reply) {
  const auto entry = running_in_.extract({owner.id, key});
  if (received_.key == key) received_ = {};
  if (reply.payload.empty() || !forwarded_.contains(key)) return;
  const peer::GatewayRequest& request = forwarded_.at(key);
  if (entry && owner.state.hidden().contains(entry.mapped()) && owner.state.known(request.created_index))
    context_.fail(owner.name() + " ends a read in " + to_string(Oid::inode(entry.mapped())) + ", which is deleted");
  if (request.of_client && request.op == peer::GatewayRequest::Op::read)
    check_read(owner, {entry ? entry.mapped() : 0, request.offset, request.length, sent_in_[key]}, reply.payload);
  const auto deletion = lost_child_at_.find(request.vid);
  if (request.of_heir && !request.fua && deletion != lost_child_at_.end() && request.first_index < deletion->second &&
      deletion->second <= owner.state.applied)
    context_.fail(owner.name() + " lets a deleted snapshot serve a sender that has missed the deletion of a child");
}

bool SharingChecker::is_overwritten(const Access& read, std::uint64_t offset, const Fetch& fetch) const {
  const cluster::Vdi* source = cluster_.state().find(fetch.vid);
  return fetch.vid != read.vid && source && source->frozen != 0 &&
         std::ranges::any_of(changed_, [&](const Access& each) {
           return each.vid == read.vid && each.input > fetch.input && offset - each.offset < each.length;
         });
}

// The repeated read may find the same data in a cache. Another node answers for the deletions around its own entries.
bool SharingChecker::has_met_deletion(const Host& owner, const Fetch& fetch) const {
  if (context_.plan.cache || fetch.is_forwarded) return false;
  const auto is_news = [&](const std::map<Vid, std::uint64_t>& deletions) {
    const auto at = deletions.find(fetch.vid);
    return at != deletions.end() && fetch.applied < at->second && at->second <= owner.state.applied;
  };
  return is_news(hidden_at_) || is_news(lost_child_at_);
}

// Each sector with data names its write, so equal bytes show where the answer came from.
void SharingChecker::check_read(const Host& owner, const Access& read, const Payload& data) {
  if (fetched_.empty() || fetched_.front().input != context_.input || context_.plan.level < layers_level) return;
  const Slice answer = joined(data, context_.pool);
  for (std::size_t at = 0; at < answer.size(); at += limits::sector_size) {
    const Slice sector = answer.part(at, limits::sector_size);
    if (is_zero(sector.bytes())) continue;
    const auto has_sector = [&](const Fetched& each) {
      return each.owner == owner.id &&
             std::ranges::any_of(each.data, [&](const Slice& slice) { return slice.text().contains(sector.text()); });
    };
    const auto is_unsafe = [&](const Fetched& each) {
      // A longer fetch may span blocks that the owner takes from a later entry, which can have the same sectors.
      const bool is_one_run = total_size(each.data) < 2 * limits::block_size;
      return has_met_deletion(owner, each.fetch) || (is_one_run && is_overwritten(read, read.offset + at, each.fetch));
    };
    // Other reads may fetch the same sector, and a read in several parts may have got this one before.
    auto sources = fetched_ | std::views::filter(has_sector);
    const auto is_earlier_source = [&](const Fetched& each) { return each.input >= read.input && has_sector(each); };
    if (!sources.empty() && std::ranges::all_of(sources, is_unsafe) &&
        std::ranges::none_of(earlier_, is_earlier_source))
      context_.fail(owner.name() + " returns data at " + std::to_string(read.offset + at) + " that " +
                    to_string(Oid::inode(sources.front().fetch.vid)) + " may have freed since it was requested");
  }
}

void SharingChecker::on_stopped(const Host& at, bool) {
  std::erase_if(fetches_, [&](const auto& each) { return std::get<0>(each.first) == at.id; });
  std::erase_if(running_in_, [&](const auto& each) { return each.first.first == at.id; });
}

void SharingChecker::on_committed(const cluster::CommandBody& command) {
  const cluster::State& state = cluster_.state();
  for (const auto& [vid, parent] : parents_) {
    const cluster::Vdi* vdi = state.find(vid);
    if (!command.is<cluster::DeleteVdi>() || !vdi || !vdi->deleting) continue;
    for (Vid each = parent; hidden_at_.contains(each); each = parents_.at(each)) lost_child_at_[each] = state.applied;
  }
  parents_.clear();
  std::erase_if(hidden_at_, [&](const auto& each) {
    return !state.hidden().contains(each.first) || state.find(each.first)->deleting;
  });
  std::erase_if(lost_child_at_, [&](const auto& each) { return !hidden_at_.contains(each.first); });
  for (const auto& [vid, vdi] : state.vdis) {
    if (!vdi.deleting) parents_[vid] = vdi.parent;
    if (!vdi.deleting && state.hidden().contains(vid)) hidden_at_.try_emplace(vid, state.applied);
  }
}

void SharingChecker::check_move(const Host& from, Oid oid) {
  const cluster::State& state = cluster_.state();
  const cluster::Vdi* child = state.find(oid.vid());
  if (!child || child->hidden || !hidden_at_.contains(child->parent) || from.state.applied != state.applied) return;
  const auto replicas = [&](Vid vid) {
    return std::ranges::count_if(cluster_.acting(Oid::data(vid, oid.index())),
                                 [&](NodeId id) { return state.member(id)->takes_writes(); });
  };
  if (replicas(child->vid) < replicas(child->parent))
    context_.fail("blocks of a deleted snapshot move to " + to_string(oid) + ", which has fewer replicas",
                  Violation::Class::durability);
}

}  // namespace sd::sim::io_path
