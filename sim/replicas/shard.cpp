#include "sim/replicas/shard.hpp"

namespace sd::sim::replicas {

Shard::Shard(Context& context, NodeId node, ReplicaEffects& out)
    : context_(context),
      out_(out),
      stores_(context.pool),
      direct_(node, 1, context.state, context.placement, stores_) {}

void Shard::collect(Disks& disks, const Replica* replica) {
  Downward next{.rules = {}, .orders = std::exchange(disks.orders(), {})};
  for (const LoopOrder& order : next.orders) drives_.set(order.disk);
  if (replica != nullptr) {
    DirectRules rules;
    replica->describe_rules(true, rules);
    rules.admitted = admitted_;
    if (rules != told_ || !out_.fences.empty()) {
      told_ = rules;
      rules.fences = out_.fences;
      next.rules = std::move(rules);
    }
  }
  if (next.rules || !next.orders.empty()) down_.push_back(std::move(next));
}

void Shard::follow_orders() {
  Downward& next = down_.front();
  if (next.rules) direct_.on_rules(std::move(*next.rules));
  for (LoopOrder& order : next.orders) stores_.on_order(context_.now, std::move(order), effects_);
  down_.pop_front();
  end_step();
}

Shard::Upward Shard::take_news() {
  Upward news = std::move(up_.front());
  up_.pop_front();
  admitted_ += news.passed.size();
  return news;
}

void Shard::on_request(NodeId from, Request&& request) {
  Upward news;
  if (!direct_.serve(context_.now, from, request, effects_)) news.passed.emplace_back(from, std::move(request));
  end_step(std::move(news));
}

void Shard::on_disk(DiskDone&& done) {
  stores_.on_disk(context_.now, std::move(done), effects_);
  end_step();
}

void Shard::tick() {
  stores_.tick(context_.now, effects_);
  end_step({.passed = {}, .reports = {}, .findings = direct_.take_report()});
}

void Shard::end_step(Upward news) {
  stores_.end_step(context_.now, effects_);
  for (StoreDone& done : effects_.direct) direct_.on_done(context_.now, done, out_.replies);
  for (DiskOp& op : effects_.disk) out_.store.disk.push_back(std::move(op));
  news.reports = std::exchange(effects_.reports, {});
  effects_.direct.clear();
  effects_.disk.clear();
  if (!news.passed.empty() || !news.reports.empty() || news.findings.requests > 0) up_.push_back(std::move(news));
}

}  // namespace sd::sim::replicas
