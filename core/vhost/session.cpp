#include "core/vhost/session.hpp"

#include <algorithm>

#include "core/vhost/shared.hpp"

namespace sd::vhost {

namespace {
constexpr std::unexpected no_such_queue("a message names a queue that the device does not have");
}  // namespace

// --- Framing

std::span<std::byte> Session::receive_buffer() {
  return std::span(input_).first(sizeof(Header) + header_.size).subspan(received_);
}

Result<> Session::on_received(std::size_t bytes) {
  received_ += bytes;
  for (auto& file : link_.take_files()) files_.push_back(std::move(file));
  if (files_.size() > max_files) return std::unexpected("a message has too many file descriptors");
  if (received_ == sizeof(Header)) {
    const auto header = copy_once<Header>(input_.data());
    if ((header.flags & (Header::version_mask | Header::reply)) != Header::version || header.size > max_payload)
      return std::unexpected("the client does not speak vhost-user version 1");
    header_ = header;
  }
  return waits() ? resume() : Result<>();
}

Result<> Session::resume() {
  Result<> result = check_shape();
  if (result && needs_drain() && !device_.drain(message() == Message::get_vring_base)) return {};
  if (result) result = handle();
  const bool wants_ack = (header_.flags & Header::need_reply) != 0;
  // The configuration space is read-only. A guest that writes to it must not lose the connection.
  const std::uint64_t failed = !result || message() == Message::set_config;
  if (wants_ack && !replied_) reply(bytes_of(failed));
  header_ = {};
  input_ = {};
  received_ = 0;
  replied_ = false;
  files_.clear();
  if (result && send_failed_) return std::unexpected("the front end does not read its replies");
  return result;
}

template <typename T>
T Session::payload(std::size_t offset) const {
  return copy_once<T>(input_.data() + sizeof(Header) + offset);
}

Result<> Session::check_shape() const {
  const auto expect = [&](std::size_t bytes, std::size_t files = 0) -> Result<> {
    if (header_.size >= bytes && files_.size() == files) return {};
    return std::unexpected("message " + std::to_string(header_.request) +
                           " is too short or has the wrong number of file descriptors");
  };
  constexpr std::size_t number = sizeof(std::uint64_t);
  using enum Message;
  switch (message()) {
    case get_features:
    case get_protocol_features:
    case get_queue_num:
    case get_max_mem_slots:
    case set_owner:
    case reset_owner: return expect(0);
    case set_features:
    case set_protocol_features:
    case set_vring_num:
    case set_vring_base:
    case get_vring_base:
    case set_vring_enable: return expect(number);
    case set_vring_addr: return expect(sizeof(VringAddress));
    case set_vring_kick:
    case set_vring_call:
    case set_vring_err: return expect(number, (payload<std::uint64_t>() & vring_no_file) ? 0 : 1);
    case set_mem_table: return expect(number + sizeof(Region) * payload<std::uint32_t>(), payload<std::uint32_t>());
    case add_mem_reg: return expect(sizeof(SingleRegion), 1);
    case rem_mem_reg: return expect(sizeof(SingleRegion), files_.empty() ? 0 : 1);  // old front ends pass the file
    case set_log_base: return expect(sizeof(FileRange), payload<FileRange>().size == 0 && files_.empty() ? 0 : 1);
    case set_log_fd:
    case set_backend_req_fd: return expect(0, 1);
    case get_config:
    case set_config: return expect(sizeof(ConfigRange) + payload<ConfigRange>().size);
    case get_inflight_fd: return expect(offsetof(InflightArea, padding));
    case set_inflight_fd: return expect(offsetof(InflightArea, padding), 1);
  }
  return std::unexpected("message " + std::to_string(header_.request) + " is not supported");
}

bool Session::needs_drain() {
  if (message() != Message::set_vring_addr)
    return message() == Message::get_vring_base || message() == Message::set_mem_table ||
           message() == Message::rem_mem_reg;
  // A migration repeats the addresses to turn logging on.
  const auto to = payload<VringAddress>();
  const Queue* queue = device_.queue(to.index);
  return queue && queue->ring &&
         (to.descriptors != queue->address.descriptors || to.available != queue->address.available ||
          to.used != queue->address.used);
}

void Session::reply(std::span<const std::byte> body, File* passed) {
  const Header header{header_.request, Header::version | Header::reply, static_cast<std::uint32_t>(body.size())};
  decltype(input_) output;
  std::ranges::copy(body, std::ranges::copy(bytes_of(header), output.begin()).out);
  send_failed_ = !link_.socket().send(std::span(output).first(sizeof header + body.size()), passed);
  replied_ = true;
}

Result<> Session::reply_number(std::uint64_t value) {
  reply(bytes_of(value));
  return {};
}

// --- Messages

Result<> Session::handle() {
  const auto number = payload<std::uint64_t>();
  const Disk& disk = device_.disk();
  switch (message()) {
    case Message::get_features:
      return reply_number(feature::all &
                          ~(disk.read_only ? feature::discard | feature::write_zeroes : feature::read_only));
    case Message::set_owner: owned_ = true; break;
    case Message::get_protocol_features:
      // With memory slots, QEMU 7.2 does not resend its regions after an overlooked reconnect. libblkio requires them,
      // and unlike QEMU sends set_owner first.
      return reply_number(protocol_feature::all & ~(owned_ ? 0 : protocol_feature::mem_slots));
    case Message::get_queue_num: return reply_number(disk.queues);
    case Message::get_max_mem_slots: return reply_number(max_regions);
    case Message::set_features:
      if (number & feature::unsupported)
        return std::unexpected("packed rings and IOMMUs are not supported; remove packed=on and iommu_platform=on");
      device_.set_features(number);
      break;
    case Message::set_protocol_features:
      if (number & ~protocol_feature::all) return std::unexpected("a protocol feature was not offered");
      protocol_features_ = number;
      break;
    case Message::set_backend_req_fd: channel_ = std::move(files_[0]); break;
    case Message::set_mem_table:
    case Message::add_mem_reg:
    case Message::rem_mem_reg: {
      const Result<> result = set_memory();
      device_.update_all(message() != Message::set_mem_table);
      return result;
    }
    case Message::set_log_base: return set_log();
    case Message::set_vring_num:
    case Message::set_vring_addr:
    case Message::set_vring_base:
    case Message::get_vring_base:
    case Message::set_vring_enable: return configure_queue();
    case Message::set_vring_kick:
    case Message::set_vring_call:
    case Message::set_vring_err: return set_queue_file();
    case Message::get_config: return get_config();
    case Message::get_inflight_fd: return create_inflight();
    case Message::set_inflight_fd: return set_inflight();
    case Message::reset_owner:
    case Message::set_log_fd:
    case Message::set_config: break;
  }
  return {};
}

Result<> Session::set_memory() {
  GuestMemory& memory = device_.memory();
  if (message() == Message::rem_mem_reg) return memory.remove(payload<SingleRegion>().region);
  if (message() == Message::set_mem_table) memory.clear();
  for (std::size_t i = 0; i < files_.size(); ++i)
    if (auto added = memory.add(payload<Region>(offsetof(SingleRegion, region) + i * sizeof(Region)), *files_[i]);
        !added)
      return added;
  return {};
}

Result<> Session::set_log() {
  const auto range = payload<FileRange>();
  if (range.size > UINT32_MAX) return std::unexpected("the dirty log is too large");
  auto log = range.size == 0 ? nullptr : files_[0]->map(range);
  if (!log) return std::unexpected(std::move(log.error()));
  device_.memory().set_log(std::move(*log));
  device_.update_all();
  reply(bytes_of(range));  // rust-vmm's front end requires the range; QEMU ignores the payload
  return {};
}

Result<> Session::configure_queue() {
  const auto state = payload<VringState>();
  Queue* queue = device_.queue(state.index);
  if (!queue) return no_such_queue;
  if (message() == Message::set_vring_enable) {
    queue->enabled = state.value != 0;
  } else if (message() == Message::set_vring_addr) {
    queue->address = payload<VringAddress>();
    device_.update(*queue);
  } else if (message() == Message::get_vring_base) {
    device_.stop(*queue);
    announced_.reset();  // QEMU ignores the announcement if it has stopped the device meanwhile
    reply(bytes_of(VringState{state.index, queue->base}));
  } else if (queue->ring) {
    return std::unexpected("the size or position of a started queue cannot change");
  } else if (message() == Message::set_vring_base) {
    queue->base = static_cast<std::uint16_t>(state.value);
  } else if (state.value > max_queue_size) {
    return std::unexpected("a queue has at most 1024 entries");
  } else {
    queue->size = static_cast<std::uint16_t>(state.value);
  }
  return {};
}

Result<> Session::set_queue_file() {
  Queue* queue = device_.queue(payload<std::uint64_t>() & vring_index_mask);
  if (!queue) return no_such_queue;
  std::unique_ptr<File> file = files_.empty() ? nullptr : std::move(files_[0]);
  if (file ? !file->is_event() : message() == Message::set_vring_kick)
    return std::unexpected("the notifications of a queue need an eventfd");
  if (message() == Message::set_vring_err) {
    queue->error = std::move(file);
  } else if (message() == Message::set_vring_call) {
    queue->call = std::move(file);
    if (queue->ring) queue->interrupt();
  } else {
    if (!file->watch(queue->index)) return std::unexpected("the node cannot watch another eventfd");
    queue->kick = std::move(file);
    device_.update(*queue);
  }
  return {};
}

Result<> Session::get_config() {
  auto range = payload<ConfigRange>();
  // Up to version 50, cloud-hypervisor adds the offset that the configuration has in a virtio-mmio device.
  constexpr std::uint32_t mmio_config_offset = 0x100;
  static_assert(sizeof(BlockConfig) <= mmio_config_offset);
  if (range.offset >= mmio_config_offset) range.offset -= mmio_config_offset;
  const BlockConfig config{.sectors = device_.disk().size / limits::sector_size, .queues = device_.disk().queues};
  if (range.offset > sizeof config || range.size > sizeof config - range.offset) {
    reply({});  // the protocol's way to refuse it
    return {};
  }
  const auto body = std::span(input_).subspan(sizeof(Header), sizeof range + range.size);
  std::ranges::copy(bytes_of(config).subspan(range.offset, range.size), body.begin() + sizeof range);
  if (range.offset == 0) known_ = announced_ = device_.disk().size;
  reply(body);
  return {};
}

// QEMU does not read the configuration when it reconnects, so a new session announces the size too.
void Session::announce_size() {
  const std::uint64_t size = device_.disk().size;
  if (!channel_ || !(protocol_features_ & protocol_feature::config)) return;
  if (known_ == size || announced_ == size || !device_.started()) return;
  if (channel_->send(bytes_of(Header{backend_config_change}), nullptr)) announced_ = size;
}

Result<> Session::create_inflight() {
  auto area = payload<InflightArea>();
  const auto size = Inflight::bytes_for(area);
  if (!size) return std::unexpected(size.error());
  auto file = link_.create_memory(*size);
  if (!file) return std::unexpected(std::move(file.error()));
  area.range = {*size, 0};
  reply(bytes_of(area), file->get());
  return {};
}

Result<> Session::set_inflight() {
  starting_ = true;
  auto inflight = Inflight::open(payload<InflightArea>(), *files_[0]);
  if (!inflight) return std::unexpected(std::move(inflight.error()));
  return device_.set_inflight(std::move(*inflight));
}

}  // namespace sd::vhost
