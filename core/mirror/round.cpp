#include "core/mirror/round.hpp"

#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::mirror {

Round::Round(const Options& options, const client::MirrorJob& job, History& history)
    : options_(options), job_(job), history_(history) {
  greet();
}

void Round::greet() {
  out_.push_back({Step::hello, client::MirrorHello{{client::pack(job_.view)}}});
  setup_bytes_ += out_.back().frame_size();
}

Queries Round::run(Time now) {
  if (transfer_) transfer_->run(now, job_.view.policy.rate, out_);
  return std::exchange(out_, {});
}

void Round::report(const cluster::MirrorView& peer) {
  const cluster::ReportMirror command{{job_.view.name}, job_.view.id, job_.view.term, peer, error_};
  out_.push_back({Step::report, client::MirrorReport{{client::pack(command)}}});
}

void Round::on_failure(Step step, const std::string& why) {
  if (!error_.empty()) {
    if (step == Step::report) outcome_ = Outcome::failed;
    return;
  }
  error_ = why.substr(0, cluster::max_mirror_error);
  transfer_.reset();
  report({});
}

void Round::on_refusal(const Subject& subject, const client::Failure& failure) {
  // Release 0.2.0 checks a key's permission before it finds that it does not know the request.
  const bool unknown =
      failure.error == client::SdError::no_support || failure.message.ends_with("its key only sends mirrors");
  if (error_.empty() && subject.step == Step::repairs && unknown) return start_transfer(std::nullopt);
  const std::string why = transfer_ ? transfer_->on_refusal(subject, failure) : failure.message;
  if (!why.empty()) on_failure(subject.step, why);
}

void Round::on_reply(const Subject& subject, std::string bytes) {
  const Step step = subject.step;
  if (!error_.empty()) return on_failure(step, error_);
  bool valid = true;
  if (step == Step::hello || step == Step::advance) {
    valid = on_view(bytes);
  } else if (step == Step::report) {
    valid = on_plan(bytes);
  } else if (step == Step::begin) {
    valid = on_ticket(bytes);
  } else if (step == Step::repairs || step == Step::seed) {
    valid = on_target(step, bytes);
  } else if (transfer_) {
    if (const std::string why = transfer_->on_reply(subject, std::move(bytes)); !why.empty()) on_failure(step, why);
  }
  if (!valid) on_failure(step, "invalid reply; check the addresses of the remote and the releases of both clusters");
}

bool Round::on_view(std::string_view bytes) {
  const auto view = client::unpack<cluster::MirrorView>(bytes);
  if (view) report(*view);
  return view.has_value();
}

bool Round::on_plan(std::string_view bytes) {
  auto plan = client::unpack<client::MirrorPlan>(bytes);
  if (!plan) return false;
  if (job_.serial == 0 || plan->manifest.serial != job_.serial || plan->manifest.term != job_.view.term) {
    outcome_ = Outcome::done;
  } else if (!transfer_ && ticket_ && plan->manifest.base == plan_.manifest.base) {
    ask_for_repairs();
  } else if (!transfer_) {
    plan_ = std::move(*plan);
    out_.push_back({Step::begin, client::MirrorBegin{}, 0, client::pack(plan_.manifest)});
    setup_bytes_ += out_.back().frame_size();
  } else if (transfer_->finished() && transfer_->progress().objects < plan_.manifest.objects()) {
    ticket_->progress = transfer_->progress();
    transfer_.reset();
    history_.on_recorded(ticket_->progress.objects);
    ask_for_repairs();
  } else if (transfer_->finished()) {
    on_failure(Step::report,
               "the target did not confirm the snapshot; `dog cluster check` there shows if it is damaged");
  } else {
    history_.on_recorded(transfer_->progress().objects);
    if (yielding_) outcome_ = Outcome::yielded;
    transfer_->next_batch();
  }
  return true;
}

bool Round::on_ticket(std::string_view bytes) {
  ticket_ = client::unpack<client::MirrorTicket>(bytes);
  if (!ticket_ || ticket_->progress.objects >= plan_.manifest.objects()) return false;
  bool incremental = true;
  for (std::size_t i = 0; i < plan_.sources.size(); ++i) {
    if ((ticket_->incremental >> i & 1) != 0) continue;
    plan_.sources[i].base_size = 0;
    incremental = false;
  }
  if (incremental)
    ask_for_repairs();
  else
    greet();
  return true;
}

void Round::ask_for_repairs() {
  out_.push_back({Step::repairs, client::MirrorRepairs{ticket_->ticket}});
  setup_bytes_ += out_.back().frame_size();
}

bool Round::on_target(Step step, std::string_view bytes) {
  auto target = client::unpack<client::MirrorTarget>(bytes);
  if (!target) return false;
  const std::uint64_t object = ticket_->progress.objects;
  const auto [vdi, index] = client::place_in(plan_.manifest, object);
  if (SD_BUG(mirror_forgets_seed) && step == Step::repairs) target->seeded_until = 0;
  const std::string& like = plan_.sources[vdi].like.text;
  if (step == Step::repairs && index == 0 && !like.empty() && target->seeded_until <= object)
    out_.push_back({Step::seed, client::MirrorSeed{ticket_->ticket, object, like}});
  else
    start_transfer(target);
  return true;
}

void Round::start_transfer(const std::optional<client::MirrorTarget>& target) {
  ticket_->progress.sent_bytes += std::exchange(setup_bytes_, 0);
  transfer_.emplace(options_, history_, plan_, *ticket_, target, job_.view.role == cluster::MirrorRole::demoting);
}

}  // namespace sd::mirror
