// A node that says anything to a whole node: well-formed frames of every message, with hostile fields. The node lives,
// or gives up with a reason; it breaks no invariant of its own.
//
// The node is set up as a member of a cluster of two: it founds one, and lets the attacker in, who holds half of the
// data. From then on the input decides what the attacker says. The lists of fields of core/base/fields.hpp say what a
// message consists of; each field takes a value from the input, or one of those that the node knows: ids, versions,
// indices, and what it asked for last.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <map>
#include <string>

#include "core/api/protocol.hpp"
#include "core/base/fields.hpp"
#include "core/compat/commands.hpp"
#include "core/node/node.hpp"
#include "core/peer/detours.hpp"
#include "core/peer/receiver.hpp"
#include "core/raft/message.hpp"
#include "core/store/testing/memory_disk.hpp"

using namespace sd;

namespace {

constexpr NodeId attacker = 77;
constexpr Incarnation attackers_incarnation = 1;
const Endpoint attackers_address = Endpoint::v4(10, 0, 0, 2, 7000);

// Values for fields: bytes of the input, or what means something to the node.
class Filler {
 public:
  explicit Filler(std::span<const std::byte> input) : in_(input) {}
  bool done() const { return in_.remaining() == 0; }
  std::uint8_t byte() { return in_.remaining() > 0 ? in_.u8() : std::uint8_t{0}; }
  std::string bytes(std::size_t most) {
    const auto got = in_.bytes(std::min(most, in_.remaining()));
    return {reinterpret_cast<const char*>(got.data()), got.size()};
  }
  std::uint64_t number() {
    const std::uint8_t how = byte();
    if (how < 64) return how;
    if (how < 160 && !known.empty()) return known[how % known.size()];
    if (how < 192 && !known.empty()) return known[how % known.size()] + byte() - 128;
    if (how < 224) return std::uint64_t{1} << (how % 64);
    if (how < 232) return UINT64_MAX - byte();
    return std::uint64_t{byte()} << 8 * (how % 8) | byte();
  }
  template <typename T>
  void fill(T& record) {
    T::fields(record, *this);
    if constexpr (requires { T::tagged_fields(record, *this); }) T::tagged_fields(record, *this);
  }

  // What a list of fields asks of its visitor.
  void operator()(auto&... values) { (one(values), ...); }
  template <typename E>
  void choice(E& value, E last) {
    value = static_cast<E>(byte() % (static_cast<unsigned>(last) + 1));
  }
  void list(auto& values, std::size_t max) {
    for (std::size_t n = std::min<std::size_t>(max, length()); n > 0; --n) one(values.emplace_back());
  }
  template <typename K, typename V>
  void values(std::map<K, V>& map, std::size_t, K V::* key) {
    for (std::size_t n = byte() % 4; n > 0; --n) {
      V value;
      one(value);
      map.insert_or_assign(value.*key, std::move(value));
    }
  }
  template <typename K, typename V>
  void map(std::map<K, V>& map, std::size_t max) {
    std::vector<std::pair<K, V>> entries;
    list(entries, max);
    map.insert(entries.begin(), entries.end());
  }
  void text(std::string& text, std::size_t max) { text = bytes(std::min<std::size_t>(max, byte())); }
  void rest(std::string& text) { text = bytes(byte()); }
  void last(auto& value, const auto&) { one(value); }
  Filler& at(std::uint32_t) { return *this; }
  void demand(bool) {}  // it is the receiver's to refuse

  std::vector<std::uint64_t> known;
  const Level level = first_level;

 private:
  std::size_t length() {
    const std::uint8_t n = byte();
    return n < 250 ? n % 8 : std::size_t{1} << (n - 244);
  }
  template <WireInteger T>
  void one(T& value) {
    value = static_cast<T>(number());
  }
  void one(bool& value) { value = byte() & 1; }
  void one(std::string& value) { text(value, 16); }
  template <typename T>
  void one(std::optional<T>& value) {
    if (byte() & 1) one(value.emplace());
  }
  void one(Oid& oid) { oid.value = number(); }
  void one(Origin& origin) { (*this)(origin.gateway, origin.number); }
  void one(Version& version) { (*this)(version.generation, version.sequence); }
  void one(Endpoint& endpoint) {
    endpoint = Endpoint::v4(10, 0, 0, static_cast<std::uint8_t>(1 + byte() % 4), byte() < 8 ? byte() : 7000);
  }
  template <typename A, typename B>
  void one(std::pair<A, B>& pair) {
    (*this)(pair.first, pair.second);
  }
  template <typename Record>
    requires requires(Record& r, Filler& f) { Record::fields(r, f); }
  void one(Record& record) {
    Record::fields(record, *this);
  }

  Reader in_;
};

class World {
 public:
  explicit World(std::span<const std::byte> input) : fill_(input), disk_(pool_, 1), node_(options(), pool_, 1) {
    node_.set_space(1ull << 40, 1ull << 41);
    node_.start(now_, fx_);
  }
  ~World() {
    asked_.clear();
    asked_forwards_.clear();
    receivers_.clear();
    fx_.clear();
  }

  void run() {
    if (!set_up()) std::abort();
    for (int steps = 0; !fill_.done() && steps < 200 && alive(); ++steps) step();
    for (int i = 0; i < 20 && alive(); ++i) pass(milliseconds(100));
  }

 private:
  static NodeOptions options() {
    NodeOptions o;
    o.address = Endpoint::v4(10, 0, 0, 1, 7000);
    o.journal_bytes = 4u << 20;
    o.apply_bytes = 256u << 10;
    o.max_dirty_bytes = 1u << 20;
    o.reserve_bytes = 1u << 20;
    return o;
  }
  bool alive() const { return node_.fatal().empty() && !node_.stopped(); }

  // --- The world

  void settle() {
    for (int i = 0; i < 10'000; ++i) {
      for (DiskOp& op : fx_.disk) disk_.submit(std::move(op));
      fx_.disk.clear();
      for (const auto& dial : std::exchange(fx_.dial, {})) {
        const bool known = dial.to.address == attackers_address.address;
        if (known) receivers_.emplace(dial.stream, std::make_unique<peer::Receiver>(pool_));
        node_.on_dialed(now_, dial.stream, known ? DialResult::connected : DialResult::failed, fx_);
      }
      for (const StreamId stream : std::exchange(fx_.output, {})) hear(stream);
      for (const StreamId stream : std::exchange(fx_.close, {})) {
        receivers_.erase(stream);
        if (stream == stream_) stream_ = 0;
        node_.on_closed(now_, stream, fx_);
      }
      fx_.resume.clear();
      fx_.log.clear();
      if (!alive()) return;
      if (!fx_.disk.empty() || !fx_.dial.empty() || !fx_.output.empty() || !fx_.close.empty()) continue;
      if (disk_.in_flight() == 0) return;
      node_.on_disk(now_, disk_.complete(0), fx_);
    }
  }
  void pass(Time time) {
    for (const Time until = now_ + time; alive() && now_ < until;) {
      now_ = std::min(until, now_ + milliseconds(20));
      if (node_.next_deadline() <= now_) node_.tick(now_, fx_);
      settle();
    }
  }

  // What the node says to the attacker.
  void hear(StreamId stream) {
    const auto at = receivers_.find(stream);
    OutQueue* out = node_.output(stream);
    if (at == receivers_.end() || !out) return;
    std::string said;
    for (; out && !out->empty(); out = node_.output(stream)) {
      std::size_t n = 0;
      out->peek(
          1, [&](std::span<const std::byte> b) { said.append(reinterpret_cast<const char*>(b.data()), n = b.size()); });
      out->consume(n);
    }
    node_.on_drained(now_, stream, fx_);
    peer::Receiver& receiver = *at->second;
    for (std::size_t done = 0; done < said.size();) {
      const auto to = receiver.buffer();
      const std::size_t n = std::min(to.size(), said.size() - done);
      std::memcpy(to.data(), said.data() + done, n);
      receiver.received(n);
      done += n;
      while (auto message = receiver.next()) understand(std::move(*message));
    }
  }
  void understand(peer::Message&& message) {
    if (const auto* hello = std::get_if<peer::Hello>(&message)) group_ = hello->group;
    if (auto* request = std::get_if<peer::ObjectRequest>(&message)) {
      request->payload.clear();
      asked_.push_back(*request);
      if (asked_.size() > 16) asked_.pop_front();
    }
    if (auto* request = std::get_if<peer::GatewayRequest>(&message)) {
      request->payload.clear();
      asked_forwards_.push_back(*request);
      if (asked_forwards_.size() > 16) asked_forwards_.pop_front();
    }
    if (const auto* frame = std::get_if<peer::RaftFrame>(&message))
      if (const auto m = raft::decode(std::as_bytes(std::span(frame->bytes)))) last_ = *m;
  }

  // --- The attacker

  void say_bytes(const std::string& bytes) {
    if (stream_ == 0) {
      stream_ = node_.on_accept(now_, Service::peer, fx_);
      if (stream_ == 0) return;
      std::string hello;
      peer::encode(peer::Hello{group_, 0, attacker, attackers_incarnation, attackers_address, {}}, hello);
      feed(hello);
    }
    feed(bytes);
    settle();
  }
  void feed(const std::string& bytes) {
    const StreamId stream = stream_;
    for (std::size_t done = 0; done < bytes.size() && alive();) {
      if (std::ranges::find(fx_.close, stream) != fx_.close.end()) return;
      const auto to = node_.receive_buffer(stream);
      if (to.empty()) return;
      const std::size_t n = std::min(to.size(), bytes.size() - done);
      std::memcpy(to.data(), bytes.data() + done, n);
      node_.on_received(now_, stream, n, fx_);
      done += n;
    }
  }
  void say(const peer::Message& message) {
    std::string bytes;
    peer::encode(message, bytes);
    if (const Payload* payload = peer::payload_of(message))
      for (const Slice& slice : *payload) bytes += slice.text();
    say_bytes(bytes);
  }
  void say_raft(const raft::Message& message) {
    peer::RaftFrame frame{own_id(), {}};
    raft::encode(message, frame.bytes);
    say(frame);
  }
  NodeId own_id() const {
    for (const auto& [id, member] : node_.state().members)
      if (id != attacker) return id;
    return 0;
  }

  // An honest node joins, takes the log and keeps its lease.
  void be_honest() {
    if (last_ && last_->type == raft::Message::Type::append) {
      raft::Message reply;
      reply.type = raft::Message::Type::append_reply;
      reply.group = last_->group;
      reply.term = last_->term;
      reply.from = attacker;
      reply.index = last_->index + last_->entries.size();
      acknowledged_ = std::max(acknowledged_, reply.index);
      reply.sent = last_->sent;
      last_.reset();
      say_raft(reply);
    }
    say(peer::LeaseRequest{attackers_incarnation, now_, 0, {}});
    pass(milliseconds(100));
  }
  bool set_up() {
    for (int i = 0; i < 100 && node_.state().members.empty(); ++i) pass(milliseconds(100));
    if (node_.state().members.empty()) return false;
    for (int i = 0; i < 100 && !node_.state().member(attacker); ++i) {
      peer::JoinRequest join;
      join.id = attacker;
      join.incarnation = attackers_incarnation;
      join.address = attackers_address;
      join.zone = 2;
      join.vnodes = 128;
      join.durable = acknowledged_;
      say(std::move(join));
      be_honest();
    }
    if (!node_.state().member(attacker)) return false;
    node_.order(now_, cluster::Format{1, 2, false}, fx_);
    be_honest();
    node_.order(now_, cluster::CreateVdi{"a", 64u << 20, 0}, fx_);
    for (int i = 0; i < 20 && !node_.state().find("a"); ++i) be_honest();
    const cluster::Vdi* vdi = node_.state().find("a");
    if (!vdi) return false;
    vid_ = vdi->vid;
    created_ = vdi->created_index;
    // Something is stored, and the node serves the disk.
    peer::GatewayRequest write;
    write.id = write.origin = 1;
    write.op = peer::GatewayRequest::Op::write;
    write.vid = vid_;
    write.created_index = created_;
    write.length = 4096;
    write.payload.push_back(pool_.zeros(4096));
    say(write);
    for (int i = 0; i < 5; ++i) be_honest();
    return alive();
  }

  void learn() {
    auto& known = fill_.known;
    const cluster::State& state = node_.state();
    known = {own_id(),
             attacker,
             group_,
             state.applied,
             state.epoch(),
             vid_,
             created_,
             limits::object_size,
             limits::chunk_size,
             4096,
             state.generation(vid_) << 16,
             Oid::data(vid_, 0).value,
             Oid::data(vid_, 1).value,
             Oid::index_object(vid_, 0).value,
             now_};
    if (const auto* member = state.member(own_id())) known.push_back(member->incarnation);
    for (const auto& request : asked_) {
      known.push_back(request.id);
      known.push_back(request.version.generation);
      known.push_back(request.version.sequence);
      known.push_back(request.oid.value);
    }
    if (last_) {
      known.push_back(last_->term);
      known.push_back(last_->index);
      known.push_back(last_->commit);
    }
  }

  template <typename T>
  void say_some() {
    T message;
    fill_.fill(message);
    if constexpr (requires { message.payload; }) {
      static constexpr std::array<std::size_t, 6> sizes = {0, 1, 512, 4096, 65536, 8192};
      const std::size_t size = sizes[fill_.byte() % sizes.size()];
      if (size > 0) message.payload.push_back(pool_.zeros(size));
    }
    say(message);
  }
  // To what the node asked for.
  void answer() {
    if (asked_.empty()) return;
    const peer::ObjectRequest& request = asked_[fill_.byte() % asked_.size()];
    peer::ObjectReply reply;
    fill_.fill(reply);
    reply.id = request.id;
    reply.asker = request.asker;
    reply.vid = request.vid;
    const std::uint8_t how = fill_.byte();
    if (how & 1) reply.status = Status::ok;
    if (how & 2) reply.generation = request.generation;
    if (how & 4) reply.version = request.version;
    if (how & 8) reply.offset = request.offset;
    const std::size_t size = (how & 16) ? request.length : fill_.byte() * 64;
    if (size > 0) reply.payload.push_back(pool_.zeros(size));
    say(reply);
  }
  void say_about_retries_or_links() {
    switch (fill_.byte() % 7) {
      case 0: return say_some<peer::TrimsQuery>();
      case 1: return say_some<peer::TrimsReply>();
      case 2: return say_some<peer::HorizonQuery>();
      case 3: return say_some<peer::HorizonPassed>();
      case 4: return say_some<peer::Ping>();
      case 5: return say_some<peer::Relayed>();
      default: break;
    }
    const NodeId to = fill_.number();
    peer::Relayed relayed = peer::wrap(to, peer::Ping{fill_.byte() < 128}, newest_level);
    relayed.from = fill_.number();
    say(relayed);
  }
  void say_about_rebuilds_or_shards() {
    switch (fill_.byte() % 5) {
      case 4: return say_some<peer::LogReplaced>();
      case 0: return say_some<peer::LogLost>();
      case 1: return say_some<peer::LogWrittenOff>();
      case 2: return say_some<peer::NotAMember>();
      default: return say_some<peer::FromShard>();
    }
  }
  void answer_forward() {
    if (asked_forwards_.empty()) return;
    const peer::GatewayRequest& request = asked_forwards_[fill_.byte() % asked_forwards_.size()];
    peer::GatewayReply reply;
    fill_.fill(reply);
    reply.id = request.id;
    const std::uint8_t how = fill_.byte();
    if (how & 1) reply.status = Status::ok;
    const std::size_t size = (how & 2) ? request.length : fill_.byte() * 64;
    if (size > 0) reply.payload.push_back(pool_.zeros(size));
    say(reply);
  }
  // To the node as an owner: on the disk that is there.
  void ask_disk() {
    peer::GatewayRequest request;
    fill_.fill(request);
    request.vid = vid_;
    request.created_index = created_;
    if (fill_.byte() & 1) request.offset %= 64u << 20;
    const std::size_t size = (fill_.byte() & 1) && request.length <= 65536 ? request.length : fill_.byte() * 64;
    if (request.op == peer::GatewayRequest::Op::write && size > 0) request.payload.push_back(pool_.zeros(size));
    say(request);
  }
  void say_some_raft() {
    raft::Message m;
    m.type = static_cast<raft::Message::Type>(fill_.byte() % 9);
    const std::uint8_t how = fill_.byte();
    m.group = (how & 1) ? fill_.number() : group_;
    m.from = (how & 2) ? fill_.number() : attacker;
    m.reject = how & 4;
    for (auto* field :
         {&m.term, &m.index, &m.log_term, &m.commit, &m.hint, &m.sent, &m.snapshot_offset, &m.snapshot_size})
      *field = fill_.number();
    if (how & 8) m.config.voters = {std::min<NodeId>(attacker, own_id()), std::max<NodeId>(attacker, own_id())};
    for (std::size_t n = fill_.byte() % 4; n > 0; --n) {
      raft::Entry e;
      e.term = fill_.number();
      e.kind = static_cast<raft::Entry::Kind>(fill_.byte() % 3);
      e.data = fill_.byte() & 1                      ? command()
               : e.kind == raft::Entry::Kind::config ? raft::to_bytes(m.config)
                                                     : fill_.bytes(fill_.byte());
      m.entries.push_back(std::move(e));
    }
    if (how & 16) {
      if (how & 32)
        node_.state().encode(m.snapshot);
      else
        m.snapshot = fill_.bytes(fill_.byte());
      if (how & 64) m.snapshot_size = m.snapshot.size();
      if (how & 128) m.snapshot_offset = 0;
    }
    say_raft(m);
  }
  std::string command() {
    cluster::Command c;
    c.proposer = fill_.number();
    c.proposer_incarnation = fill_.number();
    c.number = fill_.number();
    c.body.emplace(fill_.byte() % cluster::CommandBody::count);
    c.body.visit([&](auto& body) { fill_.fill(body); });
    return compat::encode_command(c, c.number % 2 == 0 ? newest_level : first_level).value_or("");
  }
  void ask_as_client() {
    const StreamId stream = node_.on_accept(now_, Service::client, fx_);
    if (stream == 0) return;
    const std::string body = fill_.bytes(fill_.byte());
    std::string frame;
    BigEndianWriter(frame).u32(static_cast<std::uint32_t>(body.size()));
    frame += body;
    const StreamId peers = std::exchange(stream_, stream);
    feed(frame);
    settle();
    stream_ = peers;
    node_.on_closed(now_, stream, fx_);
    settle();
  }

  void step() {
    learn();
    switch (fill_.byte() % 22) {
      case 0: return say_some<peer::Hello>();
      case 1: return say_some<peer::RaftFrame>();
      case 2: return say_some<peer::JoinRequest>();
      case 3: return say_some<peer::LeaseRequest>();
      case 4: return say_some<peer::LeaseGrant>();
      case 5: return say(peer::Propose{command()});
      case 6:
      case 7: return say_some<peer::ObjectRequest>();
      case 8: return say_some<peer::ObjectReply>();
      case 9: return say_some<peer::GatewayRequest>();
      case 10: return say_some<peer::GatewayReply>();
      case 11: return say_some<peer::KnownIncarnation>();
      case 12:
      case 13: return answer();
      case 14: return answer_forward();
      case 15: return ask_disk();
      case 16:
      case 17: return say_some_raft();
      case 18: return fill_.byte() & 1 ? be_honest() : ask_as_client();
      case 19: return pass(milliseconds(fill_.byte() * 8));
      case 20: return say_about_retries_or_links();
      case 21: return say_about_rebuilds_or_shards();
    }
  }

  Filler fill_;
  BufferPool pool_;
  testing::MemoryDisk disk_;
  Effects fx_;
  Time now_ = seconds(1000);
  Node node_;
  StreamId stream_ = 0;  // on which the attacker speaks
  std::map<StreamId, std::unique_ptr<peer::Receiver>> receivers_;
  std::deque<peer::ObjectRequest> asked_;
  std::deque<peer::GatewayRequest> asked_forwards_;
  std::uint64_t acknowledged_ = 0;  // of the log
  std::optional<raft::Message> last_;
  std::uint64_t group_ = 0;
  Vid vid_ = 0;
  std::uint64_t created_ = 0;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  World(std::as_bytes(std::span(data, size))).run();
  return 0;
}
