#include "core/admin/command_values.hpp"

#include "core/api/size_text.hpp"
#include "core/base/name_list.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::client {

namespace command_values {

using cluster::auto_min_copies;
using cluster::duration_text;
using cluster::State;

class Values {
 public:
  explicit Values(const State& state) : state_(state) {}

  void of(const auto& /*command*/) {}
  void of(const cluster::Format& c) { redundancy(c.copies, c.policy); }
  void of(const cluster::AlterDefault& c) { redundancy(c.copies, c.policy); }
  void of(const cluster::CreateVdi& c) {
    add("size " + format_size(c.size));
    redundancy(c.copies, c.policy);
    if (c.pool) add("pool " + *c.pool);
  }
  void of(const cluster::AlterVdi& c) {
    redundancy(c.copies, c.policy);
    if (c.pool) add("pool " + *c.pool);
  }
  void of(const cluster::ResizeVdi& c) { add("size " + format_size(c.size)); }
  void of(const cluster::ShrinkVdi& c) { add("size " + format_size(c.size)); }
  void of(const cluster::SnapshotVdi& c) { add("tag " + c.tag); }
  void of(const cluster::RenameVdi& c) { add("new name " + c.name); }
  void of(const cluster::CloneVdi& c) { add("new name " + c.name); }
  void of(const cluster::SetGrace& c) { add(duration_text(c.milliseconds / 1000)); }
  void of(const cluster::SetScrubPeriod& c) { add(duration_text(c.seconds)); }
  void of(const cluster::Reserve& c) { add("for " + duration_text(c.span_s)); }
  void of(const cluster::Invite& c) { add("for " + duration_text(c.span_s)); }
  void of(const cluster::SetMute& c) { add(c.span_s == 0 ? "" : "for " + duration_text(c.span_s)); }
  void of(const cluster::Drain& c) { add(c.with_fewer_copies ? "forced" : ""); }
  void of(const cluster::SetMinCopies& c) { add(c.copies == auto_min_copies ? "auto" : std::to_string(c.copies)); }
  void of(const cluster::SetThrottle& c) {
    const auto rate = [](std::uint64_t bytes) { return bytes == 0 ? "none" : format_size(bytes) + "/s"; };
    add("busy " + (c.rates.adapts() ? "auto" : rate(c.rates.busy)));
    add("idle " + rate(c.rates.idle));
  }
  void of(const cluster::SetWeights& c) {
    NameList weights;
    for (const auto& [id, vnodes] : c.weights) weights.add(node(id) + " " + std::to_string(vnodes));
    add(weights.text());
  }
  void of(const cluster::DeclareLoss& c) {
    NameList lost;
    for (const NodeId id : c.nodes) lost.add(node(id));
    for (const auto& [id, drives] : c.drives) lost.add("drives of " + node(id));
    add(lost.text());
    add(c.damaged ? "damage accepted" : "");
  }
  void of(const cluster::SetPool& c) {
    redundancy(c.copies, c.policy);
    if (!c.node_class.empty()) add("class " + c.node_class);
    if (!c.domain.empty()) add("failure domain " + c.domain);
    if (c.quota != 0) add("quota " + (c.quota == cluster::SetPool::no_quota ? "none" : format_size(c.quota)));
    if (c.durable_writes) add(*c.durable_writes ? "durable writes on" : "durable writes off");
  }
  void of(const cluster::SetVdi& c) {
    if (!c.to.limits) return;
    add("IOPS " + (c.to.limits->iops == 0 ? "unlimited" : std::to_string(c.to.limits->iops)));
    add("bandwidth " + (c.to.limits->bandwidth == 0 ? "unlimited" : format_size(c.to.limits->bandwidth) + "/s"));
  }

  std::string take() { return std::move(text_); }

 private:
  void add(const std::string& value) { text_ += (text_.empty() || value.empty() ? "" : ", ") + value; }
  void redundancy(std::uint8_t copies, std::uint8_t policy) {
    if (copies != 0 || policy != 0) add(to_string(redundancy_of(copies, policy)));
  }
  [[nodiscard]] std::string node(NodeId id) const {
    return state_.member(id) ? short_node_text(*state_.member(id)) : id_text(id);
  }

  const State& state_;
  std::string text_;
};

}  // namespace command_values

std::string values_of(const cluster::State& state, const cluster::CommandBody& body) {
  command_values::Values values(state);
  body.visit([&](const auto& command) { values.of(command); });
  return values.take();
}

}  // namespace sd::client
