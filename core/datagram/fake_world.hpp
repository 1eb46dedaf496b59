// Two or more nodes with sessions over a path that loses, doubles, delays, reorders and damages packets. Each stream
// says who it is and then counts on, so that whoever receives it can judge every byte. The first thing that is wrong
// ends the run, and is in `wrong`.
#pragma once
#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "core/base/random.hpp"
#include "core/datagram/fake_seal.hpp"
#include "core/datagram/sessions.hpp"

namespace sd::datagram {

struct Path {
  // Of a thousand packets: lost, sent twice, damaged, delayed by much more than others.
  unsigned lost = 0, doubled = 0, damaged = 0, late = 0;
  Time delay = microseconds(50), jitter = microseconds(20);
  std::size_t carries = max_size;  // larger packets are lost
};

class FakeWorld {
 public:
  explicit FakeWorld(std::uint64_t seed) : random(seed) {}

  static std::byte byte_at(std::uint64_t name, std::uint64_t offset) {
    return static_cast<std::byte>((name + offset / 8 * 0x9e3779b97f4a7c15ull) >> (offset % 8 * 8));
  }

  class Machine final : public Sessions::Host {
   public:
    Machine(FakeWorld& world, std::uint8_t number, const Options& options)
        : address(Endpoint::v4(10, 0, 0, number, 7002)), world_(world), options_(options) {
      start();
    }

    struct Outgoing {
      explicit Outgoing(BufferPool& pool) : queue(pool) {}
      OutQueue queue;
      std::uint64_t name = 0, written = 0;
      bool up = false;
    };
    struct Incoming {
      std::uint64_t name = 0, read = 0;
      std::vector<std::byte> buffer;
      bool blocked = false;
    };

    // The process begins anew: it knows nothing of what was.
    void start() {
      out.clear();
      in.clear();
      sessions = std::make_unique<Sessions>(*this, world_.pool, options_, world_.random.next());
    }
    StreamId dial(const Endpoint& to) {
      const StreamId stream = ++last_;
      // Names are unique, and their lowest byte is not that of any other part of a stream.
      out.try_emplace(stream, world_.pool).first->second.name = ++world_.names;
      sessions->dial(world_.now, stream, to, world_.sealed ? world_.share_key(*this, to) : 0);
      return stream;
    }
    void write(StreamId stream, std::size_t size) {
      Outgoing& o = out.at(stream);
      while (size > 0) {
        const std::size_t n = std::min<std::size_t>(size, 1 + world_.random.below(20'000));
        Slice slice = world_.pool.allocate(n);
        for (std::size_t i = 0; i < n; ++i) slice.mutable_data()[i] = byte_at(o.name, o.written + i);
        world_.random.below(4) == 0 ? o.queue.append_copy(slice.bytes()) : o.queue.append(slice);
        o.written += n;
        size -= n;
      }
      if (o.up) sessions->has_output(stream);
    }

    bool takes_plain() const override { return !world_.sealed; }
    StreamId accept(const Endpoint&, StreamId) override {
      in[++last_];
      return last_;
    }
    void dialed(StreamId stream, DialResult result, StreamId) override {
      results[stream] = result;
      if (result == DialResult::connected)
        out.at(stream).up = true;
      else
        out.erase(stream);
    }
    std::span<std::byte> receive_buffer(StreamId stream) override {
      Incoming& i = in.at(stream);
      if (i.blocked) return {};
      i.buffer.resize(1 + world_.random.below(30'000));
      return i.buffer;
    }
    void received(StreamId stream, std::size_t bytes) override {
      Incoming& i = in.at(stream);
      std::size_t at = 0;
      // Its first eight bytes are its name.
      for (; at < bytes && i.read < 8; ++at, ++i.read)
        i.name |= std::to_integer<std::uint64_t>(i.buffer[at]) << i.read * 8;
      if (i.read == 8 && at > 0) {
        world_.expect(i.name > 0 && i.name <= world_.names, "a stream has the name of one that there is");
        world_.expect(world_.seen.insert(i.name).second, "a stream is received once");
      }
      for (; at < bytes; ++at, ++i.read)
        if (i.buffer[at] != byte_at(i.name, i.read))
          return world_.expect(false, "byte " + std::to_string(i.read) + " of stream " + std::to_string(i.name));
      world_.arrived[i.name] = i.read;
      if (world_.blocks && world_.random.below(50) == 0) i.blocked = true;
    }
    OutQueue* output(StreamId stream) override { return &out.at(stream).queue; }
    void closed(StreamId stream) override {
      ++ended;
      world_.expect(out.erase(stream) + in.erase(stream) == 1, "a stream ends once");
    }
    void send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) override {
      std::string whole(head);
      for (const Slice& slice : slices) whole += slice.text();
      world_.carry(address, to, std::move(whole));
    }

    const Endpoint address;
    std::unique_ptr<Sessions> sessions;
    std::map<StreamId, Outgoing> out;
    std::map<StreamId, Incoming> in;
    std::map<StreamId, DialResult> results;
    unsigned ended = 0;

   private:
    FakeWorld& world_;
    const Options options_;
    StreamId last_ = 0;
  };

  Machine& add(const Options& options = {}) {
    machines.push_back(std::make_unique<Machine>(*this, static_cast<std::uint8_t>(machines.size() + 1), options));
    return *machines.back();
  }

  // A key of a connection that both have; returns its name.
  StreamId share_key(Machine& opener, const Endpoint& other) {
    const FakeSeal::Words secret{random.next(), random.next()};
    opener.sessions->add_key(++keys, std::make_unique<FakeSeal>(secret, true));
    for (const auto& m : machines)
      if (m->address == other) m->sessions->add_key(keys, std::make_unique<FakeSeal>(secret, false));
    return keys;
  }

  void carry(const Endpoint& from, const Endpoint& to, std::string bytes) {
    ++carried;
    const auto happens = [&](unsigned of_a_thousand) { return random.below(1000) < of_a_thousand; };
    if (bytes.size() > path.carries || happens(path.lost)) return;
    if (happens(path.damaged)) {
      const std::size_t at = random.below(bytes.size());
      if (random.below(4) == 0)
        bytes.resize(at);
      else
        bytes[at] = static_cast<char>(bytes[at] ^ 1 << random.below(8));
    }
    for (unsigned copies = happens(path.doubled) ? 2 : 1; copies > 0; --copies) {
      const Time late = happens(path.late) ? random.below(milliseconds(100)) : 0;
      on_way.emplace(now + path.delay + random.below(path.jitter + 1) + late, Datagram{from, to, bytes});
    }
  }

  // One batch at each machine that something came to, or whose time has come.
  void step() {
    Time next = on_way.empty() ? now + milliseconds(100) : on_way.begin()->first;
    for (const auto& m : machines) next = std::min(next, m->sessions->next_deadline());
    now = std::max(now, next);
    for (; !on_way.empty() && on_way.begin()->first <= now; on_way.erase(on_way.begin()))
      for (const auto& m : machines)
        if (m->address == on_way.begin()->second.to)
          m->sessions->on_datagram(now, on_way.begin()->second.from,
                                   std::as_bytes(std::span(on_way.begin()->second.bytes)));
    for (const auto& m : machines) {
      m->sessions->tick(now);
      for (auto& [stream, incoming] : m->in)
        if (incoming.blocked && random.below(4) == 0) {
          incoming.blocked = false;
          resumed.emplace_back(m.get(), stream);
        }
      for (const auto& [machine, stream] : resumed) machine->sessions->resume(stream);
      resumed.clear();
      m->sessions->flush(now);
      const std::string_view why = m->sessions->check_state();
      expect(why.empty(), why);
    }
  }
  void run_until(Time end) {
    while (now < end && wrong.empty()) step();
  }
  bool run_until(auto&& done, Time patience) {
    for (const Time end = now + patience; !done() && now < end && wrong.empty();) step();
    return done();
  }
  void expect(bool holds, std::string_view what) {
    if (!holds && wrong.empty()) wrong = what;
  }

  struct Datagram {
    Endpoint from, to;
    std::string bytes;
  };

  Random random;
  BufferPool pool;
  Path path;
  bool blocks = false;  // receivers stop to take bytes now and then
  bool sealed = false;  // every session has a key, and nothing else is taken
  StreamId keys = 0;
  std::string wrong;
  Time now = seconds(1000);
  std::uint64_t names = 0, carried = 0;
  std::set<std::uint64_t> seen;
  std::map<std::uint64_t, std::uint64_t> arrived;  // bytes, by the stream's name
  std::multimap<Time, Datagram> on_way;
  std::vector<std::pair<Machine*, StreamId>> resumed;
  std::vector<std::unique_ptr<Machine>> machines;
};

}  // namespace sd::datagram
