#include "core/vdi_jobs/vdi_jobs.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd {

namespace {
constexpr Time job_retry_interval = milliseconds(250);

// A clone or a rolled-back VDI has no owner before its first request, but its conversion needs one.
std::vector<Vid> unowned_conversions(const cluster::State& state) {
  std::vector<Vid> found;
  for (const Vid vid : state.converting())
    if (state.find(vid)->owner == 0) found.push_back(vid);
  return found;
}
}  // namespace

Conversion& VdiJobs::conversion(Time now, const cluster::Vdi& disk) {
  auto& slot = conversions_[{disk.vid, state_.find(disk.successor)->created_index}];
  if (!slot) slot = std::make_unique<Conversion>(now, disk, pool_, state_, placement_);
  return *slot;
}

void VdiJobs::submit_to_conversion(Time now, const cluster::Vdi& vdi, std::uint64_t ticket, IoRequest&& request,
                                   GatewayEffects& out) {
  const bool repeated = may_be_applied(request, state_.generation(vdi.vid));
  Conversion& through = conversion(now, vdi);
  through.submit(now, ticket, std::move(request), repeated, conversion_fx_);
  carry(now, through, out);
}

// What a conversion wants done.
void VdiJobs::carry(Time now, Conversion& conversion, GatewayEffects& out) {
  std::vector<ConversionEffects::Submission> submissions;
  std::swap(submissions, conversion_fx_.submissions);
  for (IoDone& done : conversion_fx_.done) out.volume.done.push_back(std::move(done));
  conversion_fx_.done.clear();
  for (auto& proposal : conversion_fx_.proposals) out.proposals.push_back(std::move(proposal));
  conversion_fx_.proposals.clear();
  for (auto& notice : conversion_fx_.notices) out.volume.notices.push_back(std::move(notice));
  conversion_fx_.notices.clear();
  for (auto& submission : submissions) {
    const Vid vid = submission.request.vid;
    Errand errand{conversion.disk(), submission.part, Errand::For::conversion, conversion.created_index()};
    if (submission.is_copy)
      errand.copy = Oid::data(vid, static_cast<std::uint32_t>(submission.request.offset / limits::object_size));
    const std::uint64_t ticket = errands_.insert(std::move(errand)) | errand_bit;
    const auto* vdi = state_.find(vid);
    if (vdi && !vdi->deleting && owns(*vdi))
      host_.volume(now, vid, out).submit(now, ticket, std::move(submission.request), out.volume);
    else
      out.volume.done.push_back({ticket, Status::stale, {}});
  }
}

// Starts the conversions of disks that this node owns, and ends those of others.
void VdiJobs::convert(Time now, GatewayEffects& out) {
  for (auto& [entry, conversion] : conversions_) {
    const auto* vdi = state_.disk(conversion->disk(), conversion->known_as());
    if (vdi && owns(*vdi))
      conversion->on_state(now, conversion_fx_);
    else
      conversion->give_up(conversion_fx_);
    carry(now, *conversion, out);
  }
  host_.collect(now, out);
  std::erase_if(conversions_, [&](const auto& entry) { return entry.second->over(); });
  if (!serving_) return;
  for (const Vid vid : state_.converting())
    if (const auto* vdi = state_.find(vid); owns(*vdi)) conversion(now, *vdi);
}

void VdiJobs::flush_for(Time now, Errand errand, GatewayEffects& out) {
  IoRequest flush;
  flush.kind = IoRequest::Kind::flush;
  flush.vid = errand.disk;
  Volume& target = host_.volume(now, errand.disk, out);
  target.submit(now, errands_.insert(std::move(errand)) | errand_bit, std::move(flush), out.volume);
}

void VdiJobs::on_done(Time now, IoDone&& done, GatewayEffects& out) {
  const auto errand = errands_.take(done.ticket & ~errand_bit);
  if (!errand) return;
  if (errand->purpose == Errand::For::cut) {
    const cluster::Vdi* vdi = state_.find(errand->disk);
    if (cuts_.on_flushed(now, errand->disk, done.status == Status::ok) && vdi && !vdi->sealed)
      out.volume.notices.push_back("snapshot '" + vdi->full_name() +
                                   "' has unavailable objects, whose unflushed writes it may lack");
  } else if (errand->purpose == Errand::For::handover) {
    if (const auto moving = handovers_.find(errand->disk); moving != handovers_.end())
      moving->second.on_flushed(errand->part, done.status == Status::ok);
  } else if (errand->purpose == Errand::For::reclaim) {
    host_.queue_for_reclaim(errand->disk, {errand->part, done.status, {}});
  } else if (const auto at = conversions_.find({errand->disk, errand->created_index}); at != conversions_.end()) {
    if (done.status == Status::ok && takes_reserve(*errand)) done.status = Status::no_space;
    at->second->on_done(now, errand->part, std::move(done), conversion_fx_);
    carry(now, *at->second, out);
  }
}

void VdiJobs::forget_ended(Time now, GatewayEffects& out) { end_handovers(now, out); }

Time VdiJobs::next_deadline(Time next_poll) const {
  const bool polls =
      !state_.hidden().empty() || !state_.converting().empty() || !state_.barriers.empty() || !state_.losses.empty();
  Time next = polls ? next_poll : never;
  if (serving_)
    for (const auto& [entry, conversion] : conversions_) next = std::min(next, conversion->next_deadline());
  for (const auto& [vid, handover] : handovers_) next = std::min(next, handover.next_deadline());
  return serving_ ? std::min(next, cuts_.next_deadline()) : next;
}

void VdiJobs::tick(Time now, GatewayEffects& out) {
  if (!serving_) return;
  for (auto& [entry, conversion] : conversions_) {
    if (const cluster::Vdi* vdi = state_.find(entry.first);
        vdi && conversion->rests() && loss_holds_conversion(state_, *vdi))
      conversion->rest_until(now + job_retry_interval);
    if (conversion->rests() && host_.has_unconverted(*conversion) && !SD_BUG(move_under_writes))
      conversion->rest_until(now + job_retry_interval);
    if (const auto moved_all = conversion->lingers_since();
        moved_all && !host_.all_have_passed(now, {entry.first, *moved_all}, out))
      conversion->linger_until(now + job_retry_interval);
    conversion->tick(now, conversion_fx_);
    carry(now, *conversion, out);
  }
}

void VdiJobs::poll(Time now, GatewayEffects& out) {
  pass_barriers(true, out);
  reclaim(now, out);
  audit_losses(now, out);
  if (shards_.here() != 0) return;
  adopt_unfinished(now, out);
  for (const Vid vid : unowned_conversions(state_))
    if (serving_ && is_adopter(vid)) host_.ask_for_ownership(now, *state_.find(vid), out);
}

// Each call looks at some more of the entries that have a loss record.
void VdiJobs::audit_losses(Time now, GatewayEffects& out) {
  constexpr std::size_t most_looks = 256;
  constexpr std::ptrdiff_t most_audits = 16;
  if (!serving_ || state_.losses.empty()) return;
  auto running = std::ranges::count_if(awake_, &Volume::audits);
  auto at = state_.losses.lower_bound(next_audited_);
  for (std::size_t looks = 0; at != state_.losses.end() && looks < most_looks && running < most_audits; ++at, ++looks) {
    const cluster::Vdi* vdi = state_.find(at->first);
    if (!vdi || vdi->deleting || handovers_.contains(vdi->vid)) continue;
    if (!owns(*vdi)) {
      if (shards_.here() == 0) adopt(now, vdi->predecessor != 0 ? *state_.find(vdi->predecessor) : *vdi, out);
    } else if (Volume& volume = host_.volume(now, vdi->vid, out); !volume.audits()) {
      volume.audit(now, out.volume);
      running += volume.audits() ? 1 : 0;
    }
  }
  next_audited_ = at == state_.losses.end() ? 0 : at->first;
}

bool VdiJobs::needs_volume(Vid vid) const {
  const cluster::Vdi* vdi = state_.find(vid);
  return handovers_.contains(vid) || state_.losses.contains(vid) || reclaiming_.contains(vid) || vdi->successor != 0 ||
         vdi->predecessor != 0 || (vdi->frozen != 0 && (!vdi->sealed || vdi->unflushed));
}

std::string_view VdiJobs::check_state() const {
  for (const auto& [entry, conversion] : conversions_)
    if (std::string_view broken = conversion->check_state(); !broken.empty()) return broken;
  return {};
}

}  // namespace sd
