#include "runtime/node/shard_driver.hpp"

#include <liburing.h>

#include "runtime/node/loop.hpp"

namespace sd::runtime {

namespace {
constexpr std::size_t disk_budget = 256U << 10;       // bytes of disk operations started before replies are sent
constexpr Time turn_limit = milliseconds(1);          // then other streams and timers have their turn
constexpr Time shared_turn_limit = microseconds(30);  // likewise, while a deep queue yields to a quiet guest
constexpr Time socket_poll_interval = microseconds(3);
constexpr Time full_mailbox_retry = milliseconds(1);
constexpr unsigned batches_at_once = 32;  // of one sender
}  // namespace

// A shard that only runs stores talks only to shard 0.
ShardInboxes make_inboxes(const NodeOptions& options) {
  ShardInboxes inboxes;
  const std::size_t all = options.shards + options.store_loops;
  inboxes.emplace_back(all == 1 ? 0 : all);
  while (inboxes.size() < all) inboxes.emplace_back(inboxes.size() < options.shards ? options.shards : 1);
  return inboxes;
}

std::unique_ptr<Watchdog> make_shard_watchdog(const NodeOptions& options) {
  const auto looks = static_cast<unsigned>(options.disk_patience / seconds(1));
  return std::make_unique<Watchdog>(std::chrono::seconds(1), looks, [] {
    end_at_once(
        "sheep: the event loop has been blocked for longer than --disk-timeout, probably by a hung drive; this node "
        "stops so that the others can take over\n",
        exit_gave_up);
  });
}

ShardDriver::ShardDriver(const Parts& parts, ShardIndex index, Time poll)
    : at_(parts),
      index_(index),
      inbox_(parts.inboxes[index]),
      outbox_(parts.shard.outbox()),
      polling_(poll),
      bell_(parts.reactor.io()) {
  if (!at_.reactor.ring()) bell_.assign(::dup(inbox_.bell.fd()));
}

// --- Waiting

void ShardDriver::wait() {
  if (work_left_) {
    at_.reactor.poll();
    return;
  }
  const Time began = steady_now(), until = std::min(began + polling_.window(), deadline_);
  for (Time now = began; now < until; now = steady_now()) {
    // Looking at the guests' queues needs no system call, so it is done more often.
    if (!at_.shard.polls_guests() || now >= poll_sockets_at_) {
      poll_sockets_at_ = now + socket_poll_interval;
      if (at_.reactor.poll()) return polling_.waited(now - began);
    }
    if (at_.shard.guests_have_work() || has_messages() || at_.disks.pending()) return polling_.waited(now - began);
  }
  sleep();
  polling_.waited(steady_now() - began);
}

void ShardDriver::sleep() {
  const bool has_senders = !inbox_.from.empty() || at_.disks.has_threads();
  if (has_senders) {
    watch_bell();
    inbox_.bell.set_asleep(true);
  }
  if (!has_messages() && !at_.disks.pending() && at_.shard.let_guests_sleep())
    at_.reactor.wait(deadline_);
  else
    at_.reactor.poll();
  if (has_senders) inbox_.bell.set_asleep(false);
}

void ShardDriver::watch_bell() {
  if (std::exchange(watches_bell_, true)) return;
  if (bell_.is_open())
    return bell_.async_read_some(asio::buffer(&rings_, sizeof rings_), [this](auto, auto) { watches_bell_ = false; });
  bell_wait_.handler = [this] { watches_bell_ = false; };
  ::io_uring_prep_read(at_.reactor.begin(bell_wait_), inbox_.bell.fd(), &rings_, sizeof rings_, 0);
}

// --- Messages

bool ShardDriver::has_messages() const {
  return std::ranges::any_of(inbox_.from, [](const auto& mailbox) { return !mailbox.empty(); });
}

void ShardDriver::note_store_orders(const std::vector<ShardMessage>& batch) {
  for (const ShardMessage& message : batch)
    if (const auto* order = std::get_if<LoopOrder>(&message.what))
      if (std::holds_alternative<LoopOrder::Open>(order->what) || std::holds_alternative<LoopOrder::Close>(order->what))
        at_.thread.on_store_order(*order);
}

bool ShardDriver::receive_messages() {
  if (!has_messages()) return false;
  for (std::size_t from = 0; from < inbox_.from.size(); ++from)
    for (unsigned count = 0; count < batches_at_once && !inbox_.from[from].empty(); ++count) {
      inbox_.from[from].take(batch_);
      if (from == 0) note_store_orders(batch_);
      at_.shard.on_messages(steady_now(), static_cast<ShardIndex>(from), batch_, at_.effects);
      batch_.clear();
      for (const auto& stream : outbox_.arrived) at_.streams.adopt(stream->stream, stream->socket);
      outbox_.arrived.clear();
    }
  return true;
}

void ShardDriver::send_messages() {
  if (std::ranges::all_of(outbox_.to, [](const auto& batch) { return batch.empty(); })) return;
  for (const auto& stream : outbox_.leaving) stream->socket = at_.streams.release(stream->stream);
  outbox_.leaving.clear();
  unsent_ = false;
  for (std::size_t to = 0; to < inbox_.from.size(); ++to) {
    if (outbox_.to[to].empty()) continue;
    if (index_ == 0) note_store_orders(outbox_.to[to]);
    ShardInbox& inbox = at_.inboxes[to];
    unsent_ |= !inbox.from[index_].send(outbox_.to[to]);
    inbox.bell.ring();
  }
}

// --- Turns

void ShardDriver::take_turn() {
  work_left_ = false;
  const Time began = steady_now();
  receive_messages();
  if (began >= deadline_) at_.shard.tick(steady_now(), at_.effects);
  if (at_.shard.guests_have_work()) at_.shard.poll_guests(steady_now(), at_.effects);
  for (;;) {
    perform();
    if (at_.disks.pending()) {  // the other replicas write while this one does
      at_.guests.send_interrupts();
      at_.streams.send();
      at_.thread.send_datagrams();
    }
    at_.disks.poll(done_, disk_budget);
    if (!done_.empty()) {
      at_.shard.on_disk(steady_now(), done_, at_.effects);
      done_.clear();
    } else if (!receive_messages()) {
      flush();
      if (at_.effects.empty() && !at_.disks.pending()) break;
    }
    if (steady_now() - began > (at_.shard.has_quiet_guests() ? shared_turn_limit : turn_limit)) {
      perform();
      flush();
      work_left_ = !at_.effects.empty() || at_.disks.pending();
      break;
    }
  }
  send_messages();
  deadline_ = std::min({at_.shard.next_deadline(), at_.disks.arm(), unsent_ ? began + full_mailbox_retry : never});
}

void ShardDriver::perform() {
  send_messages();
  if (at_.effects.empty()) return;
  at_.effects.swap(performing_);  // what the shard adds meanwhile is for the next round
  for (DiskOp& op : performing_.disk) at_.disks.start(std::move(op));
  at_.thread.perform(performing_);
  for (const LogLine& line : performing_.log) at_.log.write(line.level, line.text);
  for (const StreamId id : performing_.output) at_.streams.note_output(id);
  for (const StreamId id : performing_.secure) at_.streams.note_secure(id);
  for (const StreamId id : performing_.close) at_.streams.note_close(id);
  for (const StreamId id : performing_.resume) at_.streams.note_resume(id);
  for (const StreamId id : performing_.close) at_.guests.close(id);
  for (const StreamId id : performing_.resume) at_.guests.resume(id);
  performing_.clear();
}

void ShardDriver::flush() {
  at_.guests.send_interrupts();
  at_.streams.flush();
  at_.thread.send_datagrams();
}

}  // namespace sd::runtime
