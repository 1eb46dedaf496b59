// The replicated state of the old cluster, as far as it says which VDIs exist and which nodes hold their objects.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "apps/legacy/format.hpp"
#include "core/base/codec.hpp"

namespace sd::legacy {

struct Member {
  NodeId id = 0;
  std::uint64_t incarnation = 0;
  std::string address;  // HOST:PORT
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;  // 0: a gateway or a witness
  bool witness = false, up = false;
  bool placed = false;  // on the ring, even while it is down
  bool draining = false;
  friend bool operator==(const Member&, const Member&) = default;
};

// One configuration of the ring.
struct Epoch {
  struct Node {
    NodeId id = 0;
    std::uint32_t zone = 0;
    std::uint16_t vnodes = 0;
    bool up = false;        // it took part in the writes of this epoch
    bool given_up = false;  // declared lost by `dog cluster recover force`
  };
  std::uint32_t number = 0;
  std::uint64_t log_index = 0;  // at which it began
  std::vector<Node> nodes;
};

struct Vdi {
  std::uint32_t vid = 0;  // reused after a deletion
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0;
  std::uint64_t created_index = 0;  // never reused
  bool opened = false;              // false: it has no objects
  bool deleted = false;
};

struct State {
  bool formatted = false;
  std::uint64_t replaced_group = 0;  // the Raft group before `dog cluster recover force`
  std::uint8_t copies = 0;
  std::uint32_t grace_ms = 600'000;
  std::map<NodeId, Member> members;
  std::vector<Epoch> epochs;  // from the last one in which recovery finished
  std::map<std::uint32_t, Vdi> vdis;
  std::set<std::string> names;  // of the VDIs that are not deleted

  // The latest command numbers of each proposer: a retried command takes effect once.
  struct Proposer {
    std::uint64_t incarnation = 0;
    std::deque<std::uint64_t> numbers;
  };
  std::map<NodeId, Proposer> proposers;
};

inline constexpr std::size_t max_vdis = 1u << 20, max_epochs = 1u << 16, max_remembered_commands = 64;

// --- state.cpp
std::optional<State> parse_snapshot(std::string_view bytes);
Member parse_member(Reader& in);
bool is_valid(const Vdi& vdi);

// --- commands.cpp
// Applies the log entry at `index` as the old release did. False if it is malformed; the state is then unusable.
bool apply_command(State& state, std::uint64_t index, std::string_view command);
bool deletes_data(std::string_view command);

}  // namespace sd::legacy
