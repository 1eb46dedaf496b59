// The VDIs that connections of the client port have open, so that their owners can follow these clients, and so that
// a connection whose unflushed writes were lost gets errors.
//
// The protocol has no attach request. A connection has a VDI open from its first read or write until it closes, or has
// left the VDI alone for max_idle_rounds: long-lived clients such as sheepfs touch many VDIs over one connection.
#pragma once
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "core/base/ids.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

class OpenVdis {
 public:
  static constexpr unsigned max_idle_rounds = 300;
  static constexpr std::size_t max_entries = 1u << 16;  // further ones are not tracked

  void on_io(StreamId stream, const cluster::Vdi& vdi) {
    const std::pair key(stream, vdi.known_as);
    if (open_.size() < max_entries || open_.contains(key)) open_[key] = {vdi.vid, 0};
  }

  // IoRequest::writes_since of the connection. It stays until the connection closes or the VDI is deleted.
  std::uint64_t position(StreamId stream, const cluster::Vdi& vdi) const {
    const auto at = positions_.find({stream, vdi.known_as});
    return at == positions_.end() ? 0 : at->second;
  }
  // False if the table is full.
  bool set_position(StreamId stream, const cluster::Vdi& vdi, std::uint64_t position) {
    return positions_.size() < max_entries && positions_.emplace(std::pair(stream, vdi.known_as), position).second;
  }

  void on_closed(StreamId stream) {
    positions_.erase(positions_.lower_bound({stream, 0}), positions_.upper_bound({stream, UINT64_MAX}));
    open_.erase(open_.lower_bound({stream, 0}), open_.upper_bound({stream, UINT64_MAX}));
  }

  // Counts one round of the OwnerPolicy, and returns the VDIs that are still open.
  std::vector<Vid> age(const cluster::State& state) {
    std::vector<Vid> vids;
    std::erase_if(positions_, [&](const auto& each) { return !state.known(each.first.second); });
    for (auto at = open_.begin(); at != open_.end();) {
      const cluster::Vdi* vdi = state.disk(at->second.vid, at->first.second);
      const bool open = vdi && ++at->second.idle_rounds <= max_idle_rounds;
      if (open) vids.push_back(vdi->vid);
      at = open ? std::next(at) : open_.erase(at);
    }
    return vids;
  }

 private:
  struct Use {
    Vid vid = 0;
    unsigned idle_rounds = 0;
  };
  std::map<std::pair<StreamId, std::uint64_t>, Use> open_;                 // by connection and Vdi::known_as
  std::map<std::pair<StreamId, std::uint64_t>, std::uint64_t> positions_;  // likewise
};

}  // namespace sd::client
