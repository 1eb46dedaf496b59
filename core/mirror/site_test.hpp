// A cluster for the tests of mirrors: the real state and client port, with the VDIs' blocks in memory.
#pragma once
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "core/admin/service.hpp"
#include "core/base/runs.hpp"
#include "core/compat/frames.hpp"
#include "core/volume/substitute.hpp"

namespace sd::mirror::site_test {

using Blocks = std::map<std::uint64_t, std::string>;  // by offset
using Image = std::pair<std::uint64_t, Blocks>;       // the size, and the blocks that are not zeros

class Site final : public client::Backend {
 public:
  explicit Site(std::uint64_t uuid, std::uint8_t zones, Level level = newest_level) : random_(uuid) {
    for (std::uint8_t id = 1; id <= zones; ++id)
      apply(cluster::Join{{.id = id,
                           .incarnation = 1,
                           .address = Endpoint::v4(10, 0, 0, id, 7000),
                           .zone = id,
                           .vnodes = 8,
                           .newest = level}});
    apply(cluster::Format{uuid});
    service_.open(1);
  }

  // Through the codec, as in the log. Snapshots are sealed at once.
  cluster::Result apply(cluster::CommandBody body) {
    std::string bytes;
    cluster::encode({0, 0, 0, std::move(body)}, bytes);
    const auto command = cluster::decode_command(bytes);
    SD_ASSERT(command.has_value(), "a proposed command can be decoded");
    const cluster::Result result = log.apply(log.applied + 1, *command);
    while (!log.unsealed().empty())
      log.apply(log.applied + 1, {0, 0, 0, cluster::SealVdi{log.find(*log.unsealed().begin())->disk()}});
    SD_ASSERT(mirrors_are_consistent(log), "each command keeps the mirrors consistent");
    return result;
  }

  client::SdResponse serve(std::string_view frame, access::Role role, const std::string& key) {
    service_.on_secured(1, {role, key, 0, {}, {}});
    client::ServiceEffects effects;
    while (!frame.empty()) {
      const auto buffer = service_.receive_buffer(1);
      const std::size_t size = frame.copy(reinterpret_cast<char*>(buffer.data()), buffer.size());
      frame.remove_prefix(size);
      service_.on_received(0, 1, size, *this, effects);
    }
    for (; !work_.empty(); work_.pop_front()) work_.front()(effects);
    std::string reply;
    OutQueue& out = *service_.output(1);
    out.peek(SIZE_MAX, [&](auto bytes) { reply.append(reinterpret_cast<const char*>(bytes.data()), bytes.size()); });
    out.consume(out.size());
    service_.on_drained(1, effects);
    service_.check_invariants();
    return client::decode_response(std::string_view(reply).substr(4)).value_or(client::SdResponse{});
  }

  // The error message, or nothing.
  std::string ask(const client::SdRequest& request, std::string_view data = {}, access::Role role = access::Role::admin,
                  const std::string& key = "peer") {
    const auto reply =
        serve(client::frame(encode_request({.tagged = !has_positional_form(request)}, request, data)), role, key);
    const auto* failure = std::get_if<client::Failure>(&reply.result);
    return failure ? failure->message : "";
  }

  Image image(const std::string& name) {
    const cluster::Vdi* vdi = log.find(name);
    if (!vdi) return {};
    Blocks blocks;
    each_block(vdi, [&](Vid, std::uint64_t at, const std::string& bytes) { blocks.emplace(at, bytes); });
    std::erase_if(blocks, [](const auto& each) { return is_zero(each.second); });
    return {vdi->size, blocks};
  }

  void lose_power() {
    for (auto& [vid, blocks] : written)
      if (log.find(vid)->frozen == 0) blocks = flushed_[vid];
  }

  // In the entry from which the VDI reads it.
  void lose_block(const std::string& name, std::uint64_t offset) {
    for (const cluster::Vdi* vdi = log.find(name); vdi; vdi = log.find(vdi->parent))
      if (written[vdi->vid].contains(offset)) return void(lost_.emplace(vdi->vid, offset));
  }
  bool is_readable(const std::string& name) { return lost_blocks(*log.find(name)).empty(); }

  const cluster::State& state() const override { return log; }
  NodeStatus status() const override { return {}; }
  std::uint8_t default_copies() const override { return 0; }
  Random& random() override { return random_; }
  std::uint64_t propose(cluster::CommandBody body, cluster::Origin) override {
    work_.emplace_back(
        [this, result = apply(std::move(body))](auto& out) { service_.on_proposed(1, result, *this, out); });
    return 1;
  }
  std::uint64_t io(client::IoRequest request) override {
    Status result = Status::ok;
    if (on_io) on_io(request);
    if (meets_lost_block(request)) result = Status::io_error;
    if (!request.data.empty() && full) result = Status::no_space;
    if (request.kind == client::IoRequest::Kind::write && log.find(request.vid)->read_only) result = Status::read_only;
    work_.emplace_back([this, result, data = result == Status::ok ? perform(request) : Payload{}](auto& out) {
      service_.on_io(1, result, data, *this, out);
    });
    return 1;
  }

  cluster::State log;
  std::map<Vid, Blocks> written;
  bool full = false;
  bool writes_need_pieces = false;  // as with erasure coding, a write fails beside a lost block
  std::uint64_t read_bytes = 0;
  std::function<void(const client::IoRequest&)> on_io;

 private:
  std::map<std::uint64_t, Vid> lost_blocks(const cluster::Vdi& vdi) {
    std::map<std::uint64_t, Vid> holders;
    each_block(&vdi, [&](Vid vid, std::uint64_t at, const std::string&) { holders.emplace(at, vid); });
    std::erase_if(holders, [&](const auto& each) { return !lost_.contains({each.second, each.first}); });
    return holders;
  }

  // A node notes the damage that a read meets.
  bool meets_lost_block(const client::IoRequest& request) {
    const bool reads = request.kind == client::IoRequest::Kind::read;
    if (!reads && (request.kind != client::IoRequest::Kind::write || !writes_need_pieces)) return false;
    const std::uint64_t unit = reads ? limits::block_size : limits::piece_size;
    for (const auto& [at, vid] : lost_blocks(*log.find(request.vid))) {
      if (at / unit < request.offset / unit || at / unit > (request.offset + request.length - 1) / unit) continue;
      if (reads) apply(cluster::NoteDamage{Oid::data(vid, static_cast<std::uint32_t>(at / limits::object_size)).value});
      return true;
    }
    return false;
  }

  Payload describe(const client::IoRequest& request) {
    using enum client::IoRequest::Kind;
    constexpr std::uint64_t page = std::uint64_t{ObjectMap::page_entries} * limits::object_size;
    constexpr std::uint64_t index = page * limits::blocks_per_object;
    sd::Blocks bits;
    std::vector<Layer> found(request.kind == layers ? request.length : 0);
    each_block(log.find(request.vid), [&](Vid vid, std::uint64_t at, const std::string&) {
      const std::uint64_t object = (at - request.offset) / limits::object_size;
      const std::uint64_t block = at % limits::object_size / limits::block_size;
      if (request.kind == blocks && object == 0) bits.set(block);
      if (vid != request.vid) return;
      if (request.kind != blocks && at / index == request.offset / index) bits.set(at % index / page);
      if (object >= found.size()) return;
      found[object].own = true;
      found[object].held.set(block);
    });
    if (request.kind == owners) return bits.any() ? Payload{pool_.zeros(ObjectMap::answer_size)} : Payload{};
    if (request.kind != layers) return volume_detail::OwnBlocks::encode(bits, pool_);
    Payload reply;
    for (const Layer& layer : found) reply.push_back(layer.encode(pool_).front());
    return reply;
  }

  Payload take_lost(const cluster::Vdi& vdi, std::uint64_t offset, const Substitute& substitute) {
    for (const auto& [at, vid] : lost_blocks(vdi))
      if (at - offset < limits::piece_size && (substitute.blocks >> (at - offset) / limits::block_size & 1) != 0)
        written[vdi.vid][at] = substitute.piece.text().substr(at - offset, limits::block_size);
    return {};
  }

  // Nearest entry first.
  void each_block(const cluster::Vdi* vdi, const std::function<void(Vid, std::uint64_t, const std::string&)>& visit) {
    for (std::uint64_t end = vdi->size; vdi; end = std::min(end, vdi->inherited), vdi = log.find(vdi->parent))
      for (const auto& [at, bytes] : written[vdi->vid])
        if (at < end) visit(vdi->vid, at, bytes);
  }

  Payload perform(const client::IoRequest& request) {
    using enum client::IoRequest::Kind;
    cluster::Vdi& vdi = log.vdis.at(request.vid);
    if (request.kind == refill) return take_lost(vdi, request.offset, *Substitute::decode(joined(request.data, pool_)));
    if (request.kind == owners || request.kind >= blocks) return describe(request);
    Slice data = request.kind == write ? joined(request.data, pool_) : pool_.zeros(request.length);
    if (request.kind == read) {
      read_bytes += request.length;
      for (const auto& [at, bytes] : image(vdi.full_name()).second)
        if (const std::uint64_t to = at - request.offset; to < request.length)
          bytes.copy(reinterpret_cast<char*>(data.mutable_data()) + to, request.length - to);
      return {data};
    }
    vdi.owner = 1;
    for (std::size_t at = 0; at < data.size(); at += limits::block_size) {
      written[vdi.vid][request.offset + at] = data.text().substr(at, limits::block_size);
      lost_.erase({vdi.vid, request.offset + at});
    }
    if (request.kind == flush) flushed_[vdi.vid] = written[vdi.vid];
    return {};
  }

  BufferPool pool_;
  client::Service service_{pool_};
  Random random_;
  std::deque<std::function<void(client::ServiceEffects&)>> work_;
  std::map<Vid, Blocks> flushed_;
  std::set<std::pair<Vid, std::uint64_t>> lost_;
};

}  // namespace sd::mirror::site_test
