#include "core/store/journal_writer.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {
// A busy store writes its next batch sooner, so confirmations cost it nothing.
constexpr Time confirmation_delay = milliseconds(2);
}  // namespace

void JournalWriter::adopt(const journal::Super& super) {
  super_ = super;
  placed_before_replay_ = super.placed_sequence;
  head_ = tail_ = super.tail_position;
  tail_sequence_ = next_sequence_ = super.tail_sequence;
  last_link_ = super.tail_link;
  completed_ = durable_ = next_sequence_ - 1;
}

void JournalWriter::replayed(std::uint64_t sequence, std::uint64_t link, std::uint64_t end) {
  completed_ = durable_ = last_update_ = sequence;
  next_sequence_ = sequence + 1;
  last_link_ = link;
  head_ = end;
  placed_.adopt(sequence);
}

std::uint64_t JournalWriter::place(std::uint64_t position, std::uint64_t bytes) const {
  const std::uint64_t left = super_.capacity - position % super_.capacity;
  return bytes <= left ? position : position + left;
}

JournalWriter::Room JournalWriter::make_room(std::size_t records, std::size_t blocks, std::uint64_t reserve) {
  const std::uint64_t bytes = std::uint64_t{blocks} * block_size;
  if (!nothing_pending() && (pending_.payload_bytes + bytes > max_payload() ||
                             pending_.records.size() + records > context_.options.max_batch_records)) {
    if (flight_.size() >= context_.options.max_batches_in_flight) return Room::later;
    submit();
  }
  if (nothing_pending()) first_operation_records_ = records;
  const std::uint64_t header =
      journal::header_bytes_for(pending_.records.size() + records, pending_.crcs.size() + blocks);
  const std::uint64_t batch = header + pending_.payload_bytes + bytes;
  return place(head_, batch) + batch + reserve + note_reserve - tail_ <= super_.capacity ? Room::ok : Room::full;
}

std::span<const std::uint32_t> JournalWriter::append(journal::Record& record, std::span<const Slice> slices) {
  record.crc_at = static_cast<std::uint32_t>(pending_.crcs.size());
  for (const auto& slice : slices) {
    for (std::size_t at = 0; at < slice.size(); at += block_size)
      pending_.crcs.push_back(crc32c(slice.bytes().subspan(at, block_size)));
    pending_.payload_bytes += slice.size();
    pending_.payload.push_back(slice);
  }
  record.crc_count = static_cast<std::uint32_t>(pending_.crcs.size()) - record.crc_at;
  pending_.records.push_back(record);
  ++context_.counts.records;
  return std::span(pending_.crcs).subspan(record.crc_at, record.crc_count);
}

void JournalWriter::append_carried(const journal::Record& record, std::span<const std::uint32_t> crcs,
                                   std::span<const Slice> slices) {
  journal::Record copy = record;
  if (copy.direct) copy.mask = 1;
  copy.crc_at = static_cast<std::uint32_t>(pending_.crcs.size());
  copy.crc_count = static_cast<std::uint32_t>(crcs.size());
  pending_.crcs.insert(pending_.crcs.end(), crcs.begin(), crcs.end());
  for (const Slice& slice : slices) {
    pending_.payload_bytes += slice.size();
    pending_.payload.push_back(slice);
  }
  pending_.records.push_back(copy);
  ++context_.counts.records;
}

void JournalWriter::send_carry() {
  ++context_.counts.carried;
  last_carry_ = next_sequence_;
  send();
  flight_.back().is_extra = true;
}

// With a block for checksums of lost ones.
std::uint64_t JournalWriter::largest_update() const {
  const std::uint64_t blocks = max_payload() / block_size + 1;
  return blocks * block_size + journal::header_bytes_for(4, blocks);
}

void JournalWriter::submit() {
  if (nothing_pending() || flight_.size() >= context_.options.max_batches_in_flight) return;
  send();
}

void JournalWriter::send() {
  journal::Header header;
  header.journal_id = super_.journal_id;
  header.sequence = next_sequence_;
  const std::uint64_t bytes =
      journal::header_bytes_for(pending_.records.size(), pending_.crcs.size()) + pending_.payload_bytes;
  SD_ASSERT(fits(bytes), "admission promised room in the journal");
  header.position = place(head_, bytes);
  header.salt = context_.random.next();
  header.previous_link = last_link_;
  header.durable_sequence = confirmed_ = durable_;
  if (!nothing_pending()) last_update_ = next_sequence_;
  header.placed_sequence = placed_.synced_through();
  DiskOp op{DiskOp::Kind::write,
            journal_file(),
            make_tag(Tag::batch, next_sequence_),
            physical(header.position),
            static_cast<std::uint32_t>(bytes),
            {}};
  op.slices.reserve(pending_.payload.size() + 1);
  op.slices.push_back(journal::encode_header(header, pending_, context_.pool, last_link_));
  for (auto& slice : pending_.payload) op.slices.push_back(std::move(slice));
  pending_.clear();
  context_.disk(std::move(op));

  Flight& b = flight_.emplace_back();
  b.sequence = next_sequence_;
  b.data_writes = std::exchange(pending_data_writes_, 0);
  if (!spare_acks_.empty()) {
    b.acks = std::move(spare_acks_.back());
    spare_acks_.pop_back();
  }
  b.acks.swap(pending_acks_);
  head_ = header.position + bytes;
  ++next_sequence_;
  ++context_.counts.batches;
}

Status JournalWriter::on_batch(std::uint64_t sequence, Status status) {
  if (status != Status::ok) {
    broken_ = true;
    return status;
  }
  for (Flight& b : flight_)
    if ((b.sequence & 0xffffffff) == sequence) b.complete = true;
  acknowledge_batches();
  return Status::ok;
}

void JournalWriter::on_data(std::uint64_t sequence) {
  --(sequence == next_sequence_ ? pending_data_writes_ : flight_[sequence - completed_ - 1].data_writes);
  acknowledge_batches();
}

// In order, also where the disk is not.
void JournalWriter::acknowledge_batches() {
  while (!flight_.empty() && flight_.front().complete && flight_.front().data_writes == 0) {
    Flight& b = flight_.front();
    completed_ = b.sequence;
    for (Ack& ack : b.acks) answer(std::move(ack));
    b.acks.clear();
    spare_acks_.push_back(std::move(b.acks));
    flight_.pop_front();
  }
  if (syncing_ == Syncing::note && completed_ >= note_) sync_journal();
  if (completed_ >= sync_wanted_after_) sync();
}

void JournalWriter::answer(Ack&& ack) {
  context_.finish(ack.ticket, Status::ok, ack.info);
  if (!ack.told) return;
  context_.fx->done.back().recent = std::move(ack.told->recent);
  context_.fx->done.back().pending = std::move(ack.told->pending);
  context_.fx->done.back().note = std::move(ack.told->note);
}

void JournalWriter::wait(std::uint64_t sequence, Ack&& ack) {
  if (sequence <= completed_) {
    answer(std::move(ack));
  } else if (sequence == next_sequence_) {
    pending_acks_.push_back(std::move(ack));
  } else {
    for (Flight& b : flight_)
      if (b.sequence == sequence) b.acks.push_back(std::move(ack));
  }
}

void JournalWriter::acknowledge(std::uint64_t sequence, std::uint64_t ticket, const ObjectInfo& info) {
  wait(sequence, {ticket, info, std::nullopt});
}

void JournalWriter::tell(std::uint64_t sequence, std::uint64_t ticket, const ObjectInfo& info, Told told) {
  wait(sequence, {ticket, info, std::move(told)});
}

bool JournalWriter::needs_confirmation() const {
  return std::min(relied_on_, last_update_) > std::max(confirmed_, tail_sequence_ - 1) && !SD_BUG(flush_unconfirmed);
}

void JournalWriter::rely_on(std::uint64_t sequence) {
  relied_on_ = std::max(relied_on_, sequence);
  if (needs_confirmation()) confirm_at_ = context_.now + confirmation_delay;
}

void JournalWriter::tick() {
  if (context_.now < confirm_at_) return;
  confirm_at_ = never;
  if (!needs_confirmation()) {
    if (durable_ < confirmation_) sync();
    return;
  }
  confirm_at_ = context_.now + context_.options.apply_delay;
  // In a fuller journal the space may be promised to a carry.
  if (!flight_.empty() || !nothing_pending() || more_than_half_full()) return;
  confirmation_ = next_sequence_;
  send();
  flight_.back().is_extra = true;
}

void JournalWriter::finish_flush(const FlushWaiter& waiter) {
  rely_on(waiter.target);
  context_.finish(waiter.ticket, Status::ok);
}

void JournalWriter::flush(std::uint64_t ticket) {
  if (durable_ >= completed_ || SD_BUG(skip_flush)) return finish_flush({ticket, completed_});
  if (completed_ == confirmation_ && durable_ + 1 == completed_) return finish_flush({ticket, durable_});
  if (flush_waiters_.size() >= context_.options.max_queued_ops) {
    context_.finish(ticket, Status::busy);
    return;
  }
  flush_waiters_.push_back({ticket, completed_});
  sync();
}

void JournalWriter::sync() {
  if (syncing_ != Syncing::no || broken_) return;
  if (completed_ >= sync_wanted_after_) sync_wanted_after_ = UINT64_MAX;
  if (durable_ >= completed_) return;
  if (placed_.first_unsynced() > completed_) {
    sync_journal();
    return;
  }
  syncing_ = Syncing::files;
  const auto unwritten = std::ranges::find_if(flight_, [](const Flight& b) { return b.data_writes > 0; });
  placed_.sync((unwritten == flight_.end() ? next_sequence_ : unwritten->sequence) - 1);
}

void JournalWriter::add_placed(FileId file, std::uint64_t bytes) {
  file.disk = context_.options.disk;
  placed_.add(file, next_sequence_, bytes);
  if (placed_.waiting_bytes() >= context_.options.max_placed_bytes) sync_soon();
}

void JournalWriter::on_sync_placed(Status status) {
  if (!placed_.on_sync(status)) return;
  if (broken_) {
    syncing_ = Syncing::no;
    return;
  }
  syncing_ = Syncing::note;
  note_ = next_sequence_;
  send();
  flight_.back().is_extra = true;
}

// What names data that is not synced yet is not durable by this.
void JournalWriter::sync_journal() {
  syncing_ = Syncing::journal;
  sync_covers_ = std::min(completed_, placed_.first_unsynced() - 1);
  ++context_.counts.journal_syncs;
  context_.disk(DiskOp::Kind::sync, journal_file(), make_tag(Tag::sync, 0));
}

void JournalWriter::on_sync(Status status) {
  syncing_ = Syncing::no;
  if (status != Status::ok) {
    context_.fail("cannot sync the journal");
    return;
  }
  durable_ = std::max(durable_, sync_covers_);
  std::size_t kept = 0;
  for (const FlushWaiter& waiter : flush_waiters_) {
    if (waiter.target <= durable_)
      finish_flush(waiter);
    else
      flush_waiters_[kept++] = waiter;
  }
  flush_waiters_.resize(kept);
  if (kept > 0 || completed_ >= sync_wanted_after_) sync();
}

DiskOp JournalWriter::next_super(const JournalPoint& tail, std::uint64_t meta_files) {
  super_.meta_files = meta_files;
  rely_on(last_carry_);
  ++super_.sequence;
  super_.tail_position = tail.position;
  super_.tail_sequence = tail.through + 1;
  super_.tail_link = tail.link;
  super_.placed_sequence =
      std::max(placed_.synced_through(), SD_BUG(replay_forgets_checks) ? 0 : placed_before_replay_);
  Slice block = context_.pool.allocate(journal::super_bytes);
  journal::encode_super(super_, std::span<std::byte, journal::super_bytes>(block.mutable_data(), journal::super_bytes));
  return {DiskOp::Kind::write,  journal_file(),    0, super_.sequence % 2 * journal::super_bytes,
          journal::super_bytes, {std::move(block)}};
}

void JournalWriter::move_tail(const JournalPoint& tail, bool checkpointed) {
  tail_is_checkpointed_ = checkpointed;
  tail_ = tail.position;
  tail_sequence_ = tail.through + 1;
}

void JournalWriter::drop_flight(Status update, Status other) {
  for (const Flight& b : flight_)
    for (const Ack& ack : b.acks) context_.finish(ack.ticket, ack.told ? other : update);
  flight_.clear();
}

void JournalWriter::drop_waiting(Status update, Status other) {
  for (const Ack& ack : pending_acks_) context_.finish(ack.ticket, ack.told ? other : update);
  for (const FlushWaiter& waiter : flush_waiters_) context_.finish(waiter.ticket, other);
  pending_.clear();
  pending_acks_.clear();
  flush_waiters_.clear();
}

std::string_view JournalWriter::check_state() const {
  const StoreOptions& options = context_.options;
  if (durable_ > completed_ || completed_ >= next_sequence_) return "what is durable is in the journal, in order";
  if (tail_ > head_ || used() > super_.capacity) return "the journal holds no more than it has room for";
  if (tail_sequence_ > next_sequence_) return "the journal's tail is not behind its end";
  const auto extra = std::ranges::count_if(flight_, &Flight::is_extra);
  if (extra > 3 || flight_.size() > options.max_batches_in_flight + static_cast<std::size_t>(extra))
    return "only so many batches are in flight";
  std::uint64_t expected = completed_;
  for (const Flight& b : flight_)
    if (b.sequence != ++expected) return "batches in flight are a run that follows what is in the journal";
  if (expected + 1 != next_sequence_) return "the pending batch follows those in flight";
  if (pending_.records.size() > std::max<std::size_t>(options.max_batch_records, first_operation_records_))
    return "a batch holds only so many records";
  if (pending_.records.empty() && !pending_acks_.empty()) return "nobody waits for a batch of nothing";
  if (syncing_ == Syncing::journal && sync_covers_ > completed_) return "a sync covers what is in the journal only";
  if (durable_ >= placed_.first_unsynced()) return "a batch is durable when the data that it names are";
  for (const FlushWaiter& waiter : flush_waiters_)
    if (waiter.target <= durable_ || waiter.target > completed_) return "who waits for a flush waits for its sync";
  return {};
}

}  // namespace sd::store_detail
