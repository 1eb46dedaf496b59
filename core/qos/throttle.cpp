#include "core/qos/throttle.hpp"

#include <algorithm>

namespace sd::qos {

namespace {
constexpr Time permit_retry = milliseconds(90);  // under the interval of ticks
constexpr Time owner_silence = milliseconds(500);
constexpr Time counted_delay = milliseconds(1);  // a shorter wait is the round trip to the owner
}  // namespace

void Throttle::submit(Time now, Submission&& request, Effects& out) {
  Queue& queue = queues_[request.io.created_index];
  queue.requests.push_back({std::move(request), now});
  if (queue.batch == 0) ask(now, queue, out);
}

bool Throttle::abandon(std::uint64_t known_as, std::uint64_t ticket, Effects& out) {
  const auto found = queues_.find(known_as);
  if (found == queues_.end()) return false;
  Queue& queue = found->second;
  const auto at = std::ranges::find(queue.requests, ticket, [](const Waiting& each) { return each.request.ticket; });
  if (at == queue.requests.end()) return false;
  if (static_cast<std::size_t>(at - queue.requests.begin()) < queue.batch) queue.batch = 0;
  queue.requests.erase(at);
  out.dropped.push_back(ticket);
  return true;
}

void Throttle::on_reply(Time now, const peer::PermitReply& reply, Effects& out) {
  const auto found = queues_.find(reply.known_as);
  if (found == queues_.end() || found->second.asked.id != reply.id) return;
  Queue& queue = found->second;
  queue.throttled_until = now + owner_silence;
  if (!reply.granted) return;
  release(now, queue, queue.batch, out);
  ask(now, queue, out);
}

void Throttle::tick(Time now, Effects& out) {
  for (auto& [known_as, queue] : queues_) {
    release_locked_out(queue, out);
    ask(now, queue, out);
  }
  std::erase_if(queues_, [](const auto& entry) { return entry.second.requests.empty(); });
}

// The gateway must refuse these writes now. After the lock has ended, they would overwrite its holder's data.
void Throttle::release_locked_out(Queue& queue, Effects& out) const {
  for (auto at = queue.requests.begin(); at != queue.requests.end();) {
    const IoRequest& io = at->request.io;
    const cluster::Vdi* vdi = state_.disk(io.vid, io.created_index);
    if (!vdi || !vdi->lock.held()) return;
    if (io.lock != 0 || io.kind == IoRequest::Kind::read) {
      ++at;
      continue;
    }
    out.permitted.push_back(std::move(at->request));
    at = queue.requests.erase(at);
    queue.batch = 0;
  }
}

void Throttle::ask(Time now, Queue& queue, Effects& out) {
  if (queue.requests.empty()) return;
  const IoRequest& first = queue.requests.front().request.io;
  const cluster::Vdi* vdi = state_.disk(first.vid, first.created_index);
  const cluster::IoLimits limits = vdi ? cluster::io_limits_of(state_, *vdi) : cluster::IoLimits{};
  if (!vdi || limits == cluster::IoLimits{}) return release(now, queue, queue.requests.size(), out);
  if (queue.batch == 0 || limits != queue.limits) make_batch(queue, limits);
  if (now < queue.retry_at && queue.asked_node == vdi->owner) return;
  queue.asked_node = vdi->owner;
  queue.retry_at = now + permit_retry;
  if (const cluster::Member* owner = state_.member(vdi->owner); owner && owner->up)
    out.messages.emplace_back(vdi->owner, queue.asked);
  else
    out.unowned.push_back(vdi->vid);
}

void Throttle::make_batch(Queue& queue, const cluster::IoLimits& limits) {
  cluster::IoWork work;
  queue.batch = 0;
  for (const Waiting& each : queue.requests) {
    const IoRequest& io = each.request.io;
    const cluster::IoWork more{work.requests + (io.continues ? 0 : 1), work.bytes + bytes_moved(io)};
    if (queue.batch > 0 && (more.bytes > UINT32_MAX || cluster::time_for(limits, more) > batch_time)) break;
    work = more;
    ++queue.batch;
  }
  queue.limits = limits;
  queue.asked = {queue.requests.front().request.io.created_index, ++last_id_, static_cast<std::uint32_t>(work.requests),
                 static_cast<std::uint32_t>(work.bytes)};
  queue.retry_at = 0;
}

void Throttle::release(Time now, Queue& queue, std::size_t count, Effects& out) {
  if (count > 0 && now >= queue.requests.front().since + batch_time) out.at_limit.push_back(queue.asked.known_as);
  for (; count > 0; --count) {
    Waiting& next = queue.requests.front();
    if (now >= next.since + counted_delay) ++delayed_;
    out.permitted.push_back(std::move(next.request));
    queue.requests.pop_front();
  }
  queue.batch = 0;
}

bool Throttle::is_throttled(Time now, std::uint64_t known_as) const {
  const auto found = queues_.find(known_as);
  return found != queues_.end() && !found->second.requests.empty() && now < found->second.throttled_until;
}

std::size_t Throttle::waiting() const {
  std::size_t count = 0;
  for (const auto& [known_as, queue] : queues_) count += queue.requests.size();
  return count;
}

std::string_view Throttle::check_state() const {
  for (const auto& [known_as, queue] : queues_)
    if (queue.batch > queue.requests.size()) return "a permit is asked only for requests that wait";
  return {};
}

}  // namespace sd::qos
