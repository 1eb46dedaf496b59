// A cluster for the tests of mirrors: the real state and client port, with the VDIs' blocks in memory.
#pragma once
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <utility>

#include "core/admin/service.hpp"
#include "core/base/runs.hpp"
#include "core/compat/frames.hpp"
#include "core/volume/object_map.hpp"

namespace sd::mirror::site_test {

using Blocks = std::map<std::uint64_t, std::string>;  // by offset
using Image = std::pair<std::uint64_t, Blocks>;       // the size, and the blocks that are not zeros

class Site final : public client::Backend {
 public:
  explicit Site(std::uint64_t uuid, std::uint8_t zones) : random_(uuid) {
    for (std::uint8_t id = 1; id <= zones; ++id)
      apply(cluster::Join{{.id = id,
                           .incarnation = 1,
                           .address = Endpoint::v4(10, 0, 0, id, 7000),
                           .zone = id,
                           .vnodes = 8,
                           .newest = newest_level}});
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
    const auto reply = serve(client::frame(encode_request({}, request, data)), role, key);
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

  const cluster::State& state() const override { return log; }
  NodeStatus status() const override { return {}; }
  std::uint8_t default_copies() const override { return 0; }
  Random& random() override { return random_; }
  std::uint64_t propose(cluster::CommandBody body) override {
    work_.emplace_back(
        [this, result = apply(std::move(body))](auto& out) { service_.on_proposed(1, result, *this, out); });
    return 1;
  }
  std::uint64_t io(client::IoRequest request) override {
    Status result = Status::ok;
    if (!request.data.empty() && full) result = Status::no_space;
    if (!request.data.empty() && log.find(request.vid)->read_only) result = Status::read_only;
    work_.emplace_back([this, result, data = result == Status::ok ? perform(request) : Payload{}](auto& out) {
      service_.on_io(1, result, data, *this, out);
    });
    return 1;
  }

  cluster::State log;
  std::map<Vid, Blocks> written;
  bool full = false;
  std::uint64_t read_bytes = 0;

 private:
  // Nearest entry first.
  void each_block(const cluster::Vdi* vdi, const std::function<void(Vid, std::uint64_t, const std::string&)>& visit) {
    for (std::uint64_t end = vdi->size; vdi; end = std::min(end, vdi->inherited), vdi = log.find(vdi->parent))
      for (const auto& [at, bytes] : written[vdi->vid])
        if (at < end) visit(vdi->vid, at, bytes);
  }

  Payload perform(const client::IoRequest& request) {
    using enum client::IoRequest::Kind;
    cluster::Vdi& vdi = log.vdis.at(request.vid);
    if (request.kind == owners) {
      std::vector<ObjectMap::Object> objects(request.length);
      each_block(&vdi, [&](Vid vid, std::uint64_t at, const std::string&) {
        const std::uint64_t index = (at - request.offset) / limits::object_size;
        if (index < objects.size() && objects[index].owner == 0) objects[index].owner = vid;
      });
      return {pool_.copy_of(ObjectMap::encode_answer(objects))};
    }
    Slice data = request.kind == write ? joined(request.data, pool_) : pool_.zeros(request.length);
    if (request.kind == read) {
      read_bytes += request.length;
      for (const auto& [at, bytes] : image(vdi.full_name()).second)
        if (const std::uint64_t to = at - request.offset; to < request.length)
          bytes.copy(reinterpret_cast<char*>(data.mutable_data()) + to, request.length - to);
      return {data};
    }
    vdi.owner = 1;
    for (std::size_t at = 0; at < data.size(); at += limits::block_size)
      written[vdi.vid][request.offset + at] = data.text().substr(at, limits::block_size);
    if (request.kind == flush) flushed_[vdi.vid] = written[vdi.vid];
    return {};
  }

  BufferPool pool_;
  client::Service service_{pool_};
  Random random_;
  std::deque<std::function<void(client::ServiceEffects&)>> work_;
  std::map<Vid, Blocks> flushed_;
};

}  // namespace sd::mirror::site_test
