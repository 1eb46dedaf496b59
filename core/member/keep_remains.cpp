#include "core/member/keep_remains.hpp"

#include <algorithm>

namespace sd::member_detail {

NodeTag holder_tag(const Context& context) { return context.store.lost_writes() == 0 ? tag_of(context.self) : no_node; }

Copying::Next KeepRemains::start() {
  const cluster::Vdi* vdi = context_.state.find(request_.vid);
  if (!vdi || request_.oid.is_remains()) return {Next::Kind::finished, Status::invalid};
  LossNote note = LossNote::decode(request_.note.value_or(""));
  // An older copy is of a deleted VDI that had the same id.
  note.base = std::max(note.base, Version{Version::generation_of(vdi->created_index, 0), 0});
  const bool salvages = request_.asker == peer::Asker::salvage;
  // No original goes in return, and the cluster log may need the reserve.
  if (salvages && !context_.reserve.fits(limits::object_size)) return {Next::Kind::finished, Status::no_space};
  StoreCalls& from = salvages ? static_cast<StoreCalls&>(*context_.store.visitor()) : context_.store;
  work_.emplace(disks::SetAside::Order{request_.oid, std::move(note), salvages ? no_node : holder_tag(context_),
                                       request_.version, request_.removes, salvages},
                from, context_.store, id_, context_.pool);
  return work_->start(context_.now, context_.out->store) ? Next{Next::Kind::finished} : Next{};
}

Copying::Next KeepRemains::on_store(StoreDone&& done) {
  if (!work_->on_store(context_.now, std::move(done), context_.out->store)) return {};
  return {Next::Kind::finished, work_->status()};
}

}  // namespace sd::member_detail
