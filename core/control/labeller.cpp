#include "core/control/labeller.hpp"

#include <algorithm>
#include <utility>

namespace sd::control {

void Labeller::tick(Time now) {
  if (context_.stage != Stage::running || context_.state.level < pools_level || now < next_) return;
  next_ = now + milliseconds(300);
  const cluster::Member* self = context_.state.member(context_.self());
  if (context_.raft->leader() == 0 || (self && !context_.is_member()))
    refused_since_ = never;
  else if (self)
    record(now, *self);
  else
    exit_if_refused(now);
}

// A member has data to serve, so it keeps running with the labels that it had.
void Labeller::record(Time now, const cluster::Member& self) {
  const LabelOptions& labels = context_.options.labels;
  if (with_labels(context_.state, self, labels) == self) return;
  const cluster::Objection no = labels_objection(context_.state, self, labels);
  if (!no) return context_.propose(now, cluster::SetLabels{self.id, self.incarnation, labels});
  if (std::exchange(refused_since_, now) == never)
    context_.log(LogLine::Level::warning, "this node keeps its former name, class and location: " + no.text);
  next_ = now + seconds(2);
}

// The objection must last, because the node may still be receiving the log.
void Labeller::exit_if_refused(Time now) {
  cluster::Member self;
  self.id = context_.self();
  self.address = context_.options.address;
  const cluster::Objection no = labels_objection(context_.state, self, context_.options.labels);
  refused_since_ = no ? std::min(refused_since_, now) : never;
  if (no && now - refused_since_ >= context_.options.lease)
    context_.fx.fatal = "this node cannot join the cluster: " + no.text;
}

}  // namespace sd::control
