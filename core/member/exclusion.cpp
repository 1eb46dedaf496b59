#include "core/member/exclusion.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::member_detail {

using Next = Copying::Next;

Next Exclusion::start() {
  strips_ = context_.store.strips(request_.oid);
  if (strips_.empty()) strips_.push_back(request_.strip);
  return look();
}

Next Exclusion::look() {
  step_ = Step::looking;
  context_.store.query(context_.now, id_, current(), context_.out->store);
  return {};
}

Next Exclusion::on_store(StoreDone&& done) {
  if (done.status != Status::ok || step_ == Step::flushing) return {Next::Kind::finished, done.status};
  if (step_ == Step::looking) return on_looked(done);
  context_.store.give_up_sync(current());
  strips_.pop_back();
  if (!strips_.empty()) return look();
  if (SD_BUG(marker_unflushed)) return {Next::Kind::finished, Status::ok};
  step_ = Step::flushing;
  context_.store.flush(context_.now, id_, context_.out->store);
  return {};
}

Next Exclusion::on_looked(const StoreDone& done) {
  const Request& r = request_;
  const cluster::Vdi* vdi = context_.state.find(r.vid);
  if (!vdi || context_.state.generation(r.vid) != r.generation) return {Next::Kind::finished, Status::stale};
  if (context_.leftover(done, r.vid)) {
    context_.store.remove(context_.now, context_.jobs.insert(Ignored{}), current(), context_.out->store);
  } else if (Context::is_here(done) && !done.info.incomplete) {
    // The request is late if a pull has completed since the owner asked for the version.
    const Version held = Context::newest(done);
    const bool wanted = held == r.version && strips_.back() == r.strip;
    if (wanted || (held > r.version && held != r.previous)) return {Next::Kind::finished, Status::behind};
  }
  // A marker without a version would be removed as the leftover of a deleted VDI. This one also outranks the copy on a
  // drive that is missing now.
  const Version marker{Version::generation_of(SD_BUG(old_copy_outranks_marker) ? vdi->created_index : r.generation, 0),
                       0};
  step_ = Step::marking;
  context_.store.begin_sync(context_.now, id_, current(), context_.out->store,
                            SD_BUG(marker_is_leftover) ? Version{} : marker);
  return {};
}

}  // namespace sd::member_detail
