#include "core/vhost/requests.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::vhost {

using CommandKind = BlockCommand::Kind;

std::uint64_t Requests::Request::piece() const {
  const std::uint64_t left = command.length - done;
  if (left <= piece_bytes || command.kind == CommandKind::unmap) return left;
  return piece_bytes - (command.offset + done) % piece_bytes;
}

std::uint64_t Requests::Request::memory() const { return std::min(command.length, piece_bytes); }

bool Requests::may_start(const Request& request) const {
  if (in_flight() >= policy_.requests) return false;
  if (held_ > 0 && held_ + request.memory() > policy_.memory) return false;
  const BlockCommand& command = request.command;
  if (!command.changes_data() || SD_BUG(vhost_overlapping_writes)) return true;
  return std::ranges::none_of(changes_, [&](const Change& other) {
    return other.begin < command.offset + command.length && command.offset < other.end;
  });
}

std::expected<bool, std::string_view> Requests::start(Queue& queue) {
  if (in_flight() >= max_in_flight) return false;
  if (free_.empty()) {
    free_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const std::uint32_t id = free_.back();
  Request& request = slots_[id];
  if (const auto read = queue.ring->peek(request.chain); !read) return std::unexpected(read.error());
  if (!is_block_request(request.chain)) return std::unexpected("a request has no header or no status byte");
  const auto command = decode_command(request.chain, disk_);
  request.command = command.value_or(BlockCommand{});
  if (!may_start(request)) return false;

  queue.ring->take(request.chain);
  free_.pop_back();
  request.queue = &queue;
  request.done = 0;
  request.age = 0;
  request.mark = unflushed_.mark(!changes_.empty());
  held_ += request.memory();
  if (request.command.changes_data()) changes_.push_back({command->offset, command->offset + command->length, id});
  if (!command)
    finish(id, command.error());
  else if (command->kind == CommandKind::get_id)
    send_serial(id);
  else if (command->kind == CommandKind::flush ? disk_.read_only : command->length == 0)
    finish(id, BlockStatus::ok);
  else
    submit(id);
  return true;
}

void Requests::send_serial(std::uint32_t id) {
  const Buffer& buffer = slots_[id].chain.writable;
  std::array<char, serial_bytes> serial{};
  disk_.serial.copy(serial.data(), serial.size());
  const std::size_t size = std::min(serial.size(), buffer.size - sizeof(BlockStatus));
  memory_.write(buffer, 0, bytes_of(serial).first(size));
  finish(id, BlockStatus::ok, size);
}

void Requests::submit(std::uint32_t id) {
  const Request& request = slots_[id];
  const CommandKind kind = request.command.kind;
  IoRequest io;
  io.kind = kind == CommandKind::read    ? IoRequest::Kind::read
            : kind == CommandKind::write ? IoRequest::Kind::write
            : kind == CommandKind::flush ? IoRequest::Kind::flush
                                         : IoRequest::Kind::zero;
  io.offset = request.command.offset + request.done;
  io.length = request.piece();
  io.continues = request.done > 0;
  io.keep_allocated = kind == CommandKind::zero;
  io.fua = policy_.write_through && request.command.changes_data();
  if (kind == CommandKind::write) {
    Slice& data = io.payload.emplace_back(pool_.allocate(io.length));
    request.chain.readable.read(sizeof(BlockHeader) + request.done, {data.mutable_data(), data.size()});
  }
  if (policy_.reject || link_.memory_lost()) return finish(id, BlockStatus::io_error);
  if (io.is_change()) unflushed_.on_change(io.fua, [this] { return backend_.write_position(); });
  io.writes_since = unflushed_.position();
  io.waits = true;
  backend_.submit(id, std::move(io));
}

bool Requests::flush_before_stop() {
  if (unflushed_.position() == 0 || policy_.reject || std::exchange(own_flush_failed_, false)) return false;
  IoRequest flush;
  flush.kind = IoRequest::Kind::flush;
  flush.writes_since = unflushed_.position();
  own_flush_ = unflushed_.mark(false);
  backend_.submit(own_flush_id, std::move(flush));
  return true;
}

void Requests::on_done(std::uint32_t id, Status status, const Payload& data) {
  if (id == own_flush_id) {
    if (status == Status::ok) unflushed_.on_flushed(*own_flush_);
    own_flush_failed_ = status != Status::ok;
    own_flush_.reset();
    return;
  }
  Request& request = slots_[id];
  if (status == Status::no_space) {
    waiting_.push_back(id);
    return backend_.report("writes wait because the cluster is full; free some space or add a drive");
  }
  const bool reads = request.command.kind == CommandKind::read;
  if (status == Status::ok && reads && total_size(data) != request.piece()) status = Status::io_error;
  if (status != Status::ok) {
    backend_.report("a request failed: " + std::string(to_string(status)));
    return finish(id, BlockStatus::io_error);
  }
  if (reads) {
    std::uint64_t at = request.done;
    for (const Slice& slice : data) {
      memory_.write(request.chain.writable, at, slice.bytes());
      at += slice.size();
    }
  }
  if (request.command.kind == CommandKind::flush) unflushed_.on_flushed(request.mark);
  request.done += request.piece();
  if (request.done < request.command.length) return submit(id);
  finish(id, link_.memory_lost() ? BlockStatus::io_error : BlockStatus::ok, reads ? request.done : 0);
}

void Requests::finish(std::uint32_t id, BlockStatus status, std::uint64_t written) {
  Request& request = slots_[id];
  Queue& queue = *std::exchange(request.queue, nullptr);
  const Buffer& buffer = request.chain.writable;
  memory_.write(buffer, buffer.size - sizeof status, bytes_of(status));
  if (queue.ring->complete(request.chain, static_cast<std::uint32_t>(written + sizeof status))) queue.interrupt();
  held_ -= request.memory();
  if (request.command.changes_data()) {
    *std::ranges::find(changes_, id, &Change::id) = changes_.back();
    changes_.pop_back();
  }
  free_.push_back(id);
}

void Requests::retry() {
  for (const std::uint32_t id : std::exchange(waiting_, {})) submit(id);
}

bool Requests::age(std::uint64_t limit) {
  bool overdue = false;
  for (Request& request : slots_) overdue = (request.queue && ++request.age > limit) || overdue;
  return overdue;
}

void Requests::fail_all() {
  waiting_.clear();
  if (own_flush_) on_done(own_flush_id, Status::unavailable, {});
  for (std::uint32_t id = 0; id < slots_.size(); ++id)
    if (slots_[id].queue) finish(id, BlockStatus::io_error);
}

bool Requests::fail_waiting() {
  if (waiting_.empty()) return false;
  for (const std::uint32_t id : std::exchange(waiting_, {})) finish(id, BlockStatus::io_error);
  return true;
}

void Requests::check_invariants() const {
  std::uint64_t held = 0;
  std::size_t used = 0, changes = 0;
  for (const Request& request : slots_) {
    if (!request.queue) continue;
    SD_ASSERT(request.queue->mapped, "the queue of a request in flight stays mapped");
    held += request.memory();
    changes += request.command.changes_data();
    ++used;
  }
  SD_ASSERT(held == held_ && used == slots_.size() - free_.size() && changes == changes_.size(),
            "vhost-user requests are counted");
}

}  // namespace sd::vhost
