#include "sim/faults/liar.hpp"

#include <algorithm>
#include <cstring>
#include <functional>

#include "core/compat/commands.hpp"
#include "core/raft/message.hpp"

namespace sd::sim {

namespace {

constexpr std::size_t most_waiting = 128u << 10;  // bytes that were said and have not left
constexpr std::size_t most_remembered = 32;       // messages

// Visits the fields of a record, as those that write and read them do (core/base/fields.hpp). Each number, flag and
// list is a place for a lie.
class Twister {
 public:
  using Choose = std::function<std::uint64_t(std::uint64_t)>;
  // `place`: which one is changed, counted from 0.
  Twister(std::span<const std::uint64_t> seen, Choose choose, std::size_t place)
      : level(first_level), seen_(seen), choose_(std::move(choose)), place_(place) {}

  const Level level;
  std::size_t places() const { return at_; }
  bool well_formed() const { return well_formed_; }

  void operator()(auto&... values) { (one(values), ...); }
  template <typename E>
  void choice(E& value, E last) {
    if (here()) value = static_cast<E>(choose_(static_cast<std::uint64_t>(last) + 1));
  }
  void list(auto& values, std::size_t max) {
    if (here()) {
      if (values.empty())
        values.emplace_back();
      else if (choose_(2) == 0 || values.size() >= max)
        values.pop_back();
      else
        values.push_back(values[choose_(values.size())]);
    }
    for (auto& value : values) one(value);
  }
  void list(OriginQueue& queue, std::size_t max) {
    std::vector<Origin> origins(queue.begin(), queue.end());
    list(origins, max);
    queue = {};
    for (const Origin& origin : origins) queue.emplace_back() = origin;
  }
  void text(std::string&, std::size_t) {}
  void rest(std::string&) {}
  void last(auto& value, const auto&) { one(value); }
  void demand(bool holds) { well_formed_ = well_formed_ && holds; }

 private:
  bool here() { return at_++ == place_; }
  template <WireInteger T>
  void one(T& value) {
    if (!here()) return;
    switch (choose_(6)) {
      case 0: value = static_cast<T>(value + 1); break;
      case 1: value = static_cast<T>(value - 1); break;
      case 2: value = static_cast<T>(value + choose_(1000)); break;
      case 3: value = static_cast<T>(choose_(2) == 0 ? 0 : ~T{0} >> choose_(8 * sizeof(T))); break;
      default: value = static_cast<T>(seen_[choose_(seen_.size())]);
    }
  }
  void one(bool& value) {
    if (here()) value = !value;
  }
  void one(Oid& oid) { one(oid.value); }
  void one(Origin& origin) { (*this)(origin.gateway, origin.number); }
  void one(Version& version) { (*this)(version.generation, version.sequence); }
  void one(Endpoint& endpoint) { (*this)(endpoint.address[15], endpoint.port); }
  template <typename A, typename B>
  void one(std::pair<A, B>& pair) {
    (*this)(pair.first, pair.second);
  }
  template <typename Record>
    requires requires(Record& r, Twister& f) { Record::fields(r, f); }
  void one(Record& record) {
    Record::fields(record, *this);
  }

  std::span<const std::uint64_t> seen_;
  Choose choose_;
  std::size_t place_, at_ = 0;
  bool well_formed_ = true;
};

}  // namespace

OutQueue& Liar::twist(StreamId stream, OutQueue& truth, Time now) {
  Line& line = lines_.try_emplace(stream, pool_).first->second;
  while (!truth.empty() && line.said.size() < most_waiting) {
    std::size_t taken = 0;
    truth.peek(1, [&](std::span<const std::byte> bytes) {
      const std::span<std::byte> buffer = line.heard.buffer();
      taken = std::min(bytes.size(), buffer.size());
      std::memcpy(buffer.data(), bytes.data(), taken);
    });
    truth.consume(taken);
    line.heard.received(taken);
    while (auto message = line.heard.next()) pass_on(line, std::move(*message), now);
  }
  return line.said;
}

void Liar::say(Line& line, const peer::Message& message) {
  std::string bytes;
  peer::encode(message, bytes, node_.state().level);
  line.said.append_copy(bytes);
  if (const Payload* payload = peer::payload_of(message))
    for (const Slice& slice : *payload) line.said.append(slice);
}

void Liar::pass_on(Line& line, peer::Message&& message, Time now) {
  note(message);
  // The control plane sends few messages, so a random choice among all would seldom test it.
  if (evil_.lies() && std::holds_alternative<peer::RaftFrame>(message)) say(line, peer::Propose{false_command()});
  const bool introduction = std::holds_alternative<peer::Hello>(message);
  if (!evil_.lies() || (introduction && !evil_.about_log()) || choose(evil_.true_ones() + 1) != 0)
    return say(line, message);
  switch (choose(8)) {
    case 0: return;  // nothing
    case 1:
      if (!said_.empty()) say(line, said_[choose(said_.size())]);
      break;
    case 2:
    case 3: say(line, invent(now)); break;
    case 4:
      say(line, message);  // twice
      break;
    default:
      if (auto* frame = std::get_if<peer::RaftFrame>(&message)) {
        say(line, message);
        if (evil_.about_log() && choose(4) != 0)
          lie_about_log(*frame);
        else
          speak_for_another(*frame);
      } else if (evil_.about_log() || !std::holds_alternative<peer::LeaseGrant>(message)) {
        peer::Message changed = message;
        if (change(changed)) message = std::move(changed);
      }
  }
  say(line, message);
}

void Liar::note(const peer::Message& message) {
  const auto remember = [&](std::uint64_t number) { numbers_[next_number_++ % numbers_.size()] = number; };
  if (const auto* frame = std::get_if<peer::RaftFrame>(&message)) {
    if (const auto decoded = raft::decode(std::as_bytes(std::span(frame->bytes)))) remember(decoded->index);
  } else if (const auto* request = std::get_if<peer::ObjectRequest>(&message)) {
    for (const std::uint64_t number :
         {request->id, request->generation, request->oid.value, request->version.generation, request->version.sequence})
      remember(number);
  } else if (const auto* reply = std::get_if<peer::ObjectReply>(&message)) {
    for (const std::uint64_t number : {reply->id, reply->version.generation, reply->version.sequence}) remember(number);
  } else if (const auto* forwarded = std::get_if<peer::GatewayRequest>(&message)) {
    for (const std::uint64_t number : {forwarded->id, forwarded->owner_index, forwarded->offset}) remember(number);
  } else if (const auto* answered = std::get_if<peer::GatewayReply>(&message)) {
    remember(answered->id);
  }
  if (!peer::is_about_objects(message)) return;
  if (said_.size() == most_remembered) said_.pop_front();
  said_.push_back(message);
}

// False: what came out is no message.
bool Liar::change(peer::Message& message) {
  const Payload* payload = peer::payload_of(message);
  if (payload && !payload->empty() && choose(4) == 0) {
    change_payload(message);
    return true;
  }
  const auto visit = [&](std::size_t place) {
    Twister twister(numbers_, [this](std::uint64_t bound) { return choose(bound); }, place);
    std::visit([&](auto& m) { std::remove_reference_t<decltype(m)>::fields(m, twister); }, message);
    return twister;
  };
  for (std::uint64_t lies = 1 + choose(2); lies > 0; --lies)
    if (const std::size_t places = visit(SIZE_MAX).places(); places > 0) visit(choose(places));
  return visit(SIZE_MAX).well_formed();
}

void Liar::change_payload(peer::Message& message) {
  std::visit(
      [&]<typename M>(M& m) {
        if constexpr (requires { m.payload; }) {
          const Slice old = joined(m.payload, pool_);
          Slice bytes = pool_.allocate(old.size());
          std::memcpy(bytes.mutable_data(), old.data(), old.size());
          const std::size_t from = choose(bytes.size()), most = bytes.size() - from;
          const auto filler = static_cast<int>(choose(256));
          std::memset(bytes.mutable_data() + from, filler, 1 + choose(most));
          if (choose(8) == 0) bytes.shrink(1 + choose(bytes.size()));
          m.payload.clear();
          m.payload.push_back(std::move(bytes));
        }
      },
      message);
}

// With the key of one node: whoever looks at the connection knows better.
void Liar::speak_for_another(peer::RaftFrame& frame) {
  auto message = raft::decode(std::as_bytes(std::span(frame.bytes)));
  const cluster::Member* other = any_member();
  if (!message || !other || other->id == evil_.id()) return;
  using Type = raft::Message::Type;
  message->from = other->id;
  message->index += choose(3);
  message->term += choose(8) == 0;
  if (choose(2) == 0) message->reject = !message->reject;
  if (choose(2) == 0) {
    static constexpr Type types[] = {Type::vote_reply, Type::append_reply, Type::vote, Type::append, Type::take_over};
    message->type = types[choose(std::size(types))];
    message->commit = message->index + choose(3);
  }
  frame.bytes.clear();
  raft::encode(*message, frame.bytes);
}

void Liar::lie_about_log(peer::RaftFrame& frame) {
  auto message = raft::decode(std::as_bytes(std::span(frame.bytes)));
  if (!message) return;
  using Type = raft::Message::Type;
  std::uint64_t* const numbers[] = {&message->term, &message->index, &message->log_term,       &message->commit,
                                    &message->hint, &message->sent,  &message->acknowledged,   &message->snapshot_size,
                                    &message->term, &message->index, &message->snapshot_offset};
  for (std::uint64_t lies = 1 + choose(3); lies > 0; --lies) {
    std::uint64_t& number = *numbers[choose(std::size(numbers))];
    const std::uint64_t kind = choose(8);
    number = kind == 0 ? numbers_[choose(numbers_.size())] : kind < 4 ? number - choose(3) : number + choose(3);
  }
  if (choose(4) == 0) message->reject = !message->reject;
  if (choose(4) == 0) message->type = static_cast<Type>(choose(static_cast<std::uint64_t>(Type::take_over) + 1));
  if (!message->entries.empty() && choose(2) == 0) {
    raft::Entry& entry = message->entries[choose(message->entries.size())];
    if (choose(2) == 0)
      entry.term = message->term - choose(2);
    else
      entry = {.term = entry.term, .index = entry.index, .kind = raft::Entry::Kind::command, .data = false_command()};
  }
  frame.bytes.clear();
  raft::encode(*message, frame.bytes);
}

const cluster::Member* Liar::any_member() {
  const auto& members = node_.state().members;
  if (members.empty()) return nullptr;
  return &std::next(members.begin(), static_cast<std::ptrdiff_t>(choose(members.size())))->second;
}

// What no honest node says.
peer::Message Liar::invent(Time now) {
  const cluster::State& state = node_.state();
  const cluster::Member* victim = any_member();
  if (!victim) return peer::LeaseGrant{};
  const std::uint64_t starts = starts_of(victim->incarnation) + choose(3);
  const Incarnation other = incarnation_of(starts, choose(UINT32_MAX));
  switch (choose(5)) {
    case 0: {  // "I am that one, and have just started"
      peer::JoinRequest join;
      join.id = victim->id;
      join.incarnation = other;
      join.address = victim->address;
      join.zone = victim->zone;
      join.vnodes = victim->vnodes;
      join.relayed = choose(2) == 0;
      join.durable = state.applied + choose(100);
      join.earlier = {victim->incarnation};
      join.has_keys = true;
      return join;
    }
    case 1: return peer::KnownIncarnation{victim->id, other};
    case 2:  // a leader's are believed
      if (!node_.status(now).leader) return peer::LeaseGrant{victim->incarnation, now, state.applied + choose(100)};
      [[fallthrough]];
    default: return peer::Propose{false_command()};
  }
}

// Encoded; one that no member may ask for, though a leader might propose it.
std::string Liar::false_command() {
  const cluster::State& state = node_.state();
  const cluster::Member* anybody = any_member();
  const cluster::Member victim = anybody ? *anybody : cluster::Member{};
  cluster::Command command;
  const cluster::Member* proposer = choose(4) != 0 ? &victim : state.member(evil_.id());
  if (proposer) {
    command.proposer = proposer->id;
    command.proposer_incarnation = proposer->incarnation;
  }
  command.number = choose(2) == 0 ? 0 : choose(1000);
  switch (choose(7)) {
    case 0: command.body = cluster::Remove{victim.id, victim.incarnation, choose(2) == 0}; break;
    case 1: command.body = cluster::Expel{victim.id, victim.incarnation}; break;
    case 2: command.body = cluster::Forget{victim.id, victim.incarnation}; break;
    case 3: command.body = cluster::MarkClean{state.epoch()}; break;
    case 4: {
      cluster::Member joined = victim;
      ++joined.incarnation;
      command.body = cluster::Join{joined, victim.incarnation};
      break;
    }
    case 5:
      if (!state.vdis.empty()) command.body = cluster::PurgeVdi{state.vdis.begin()->second.disk()};
      break;
    default:
      if (!state.vdis.empty()) {
        const cluster::Vdi& vdi = state.vdis.begin()->second;
        command.body = cluster::TakeOwnership{vdi.vid, victim.id, victim.incarnation, vdi.owner_index};
      }
  }
  return compat::encode_command(command, state.level).value_or("");
}

}  // namespace sd::sim
