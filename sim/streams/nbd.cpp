// Clients send requests, read slowly, disconnect and hang up.
// - A request succeeds only after the cluster has carried it out.
// - No change starts once its client has hung up without NBD_CMD_DISC, or its connection is closed.
// - A clean disconnect flushes what the client has written.
// - A client that asked to wait for free space gets no ENOSPC.
// - Requests that wait for one VDI keep no other VDI from being served.
#include <algorithm>
#include <cstring>
#include <deque>
#include <set>

#include "core/cluster/some_members.hpp"
#include "core/front/nbd_front.hpp"
#include "core/nbd/client.hpp"
#include "sim/streams/context.hpp"

namespace sd::sim::streams {
namespace nbd_run {

using Kind = IoRequest::Kind;
constexpr std::uint32_t largest_request = 256U << 10;
constexpr std::size_t most_clients = 14;

struct Client {
  enum class Stage : std::uint8_t { open, disconnecting, hung_up, closed };
  Client(const nbd::ClientOptions& chosen, BufferPool& pool) : options(chosen), machine(chosen, pool) {}

  const nbd::ClientOptions options;
  nbd::Client machine;
  Stage stage = Stage::open;
  bool has_sent_all = false;                      // the front has seen the end of the stream
  bool is_unflushed = false, has_waited = false;  // for free space
  std::map<std::uint64_t, std::uint64_t> open;    // by handle: the offset, which no other request has; 0 for a flush
};

// Moves at most so many bytes.
static void carry(OutQueue& from, std::size_t most, auto buffer, auto received) {
  while (!from.empty() && most > 0) {
    const std::span<std::byte> to = buffer();
    std::size_t count = 0;
    from.peek(1, [&](std::span<const std::byte> bytes) {
      count = std::min({bytes.size(), to.size(), most});
      std::copy_n(bytes.data(), count, to.data());
    });
    if (count == 0) return;
    from.consume(count);
    most -= count;
    received(count);
  }
}

class Run final : front::Host {
 public:
  explicit Run(Context& context)
      : context_(context), front_(*this, locks_, pool_, {}, context.plan.little_memory ? 4U << 20 : 512U << 20) {
    suggest(cluster::Format{1, 1, true});
    for (const char* name : {"a", "b"}) suggest(cluster::CreateVdi{name, std::uint64_t{1} << 40});
  }

  void run() {
    for (std::uint32_t left = 100 + context_.below(300); left > 0 && step(); --left) act();
    if (clients_.size() < most_clients) connect("b");
    for (int round = 0; round < 60 && (round < 2 || waits()) && step(); ++round) {
      for (StreamId stream = 1; stream <= clients_.size(); ++stream) exchange(stream, SIZE_MAX);
      if (round == 0 && clients_.back().stage == Client::Stage::open) send(clients_.back(), Kind::read, true);
      while (complete(false)) continue;
      tick(seconds(1));
    }
    context_.expect(!waits(), "a client waits although its VDI is served", Outcome::liveness);
  }

 private:
  // --- The cluster
  const cluster::State& state() const override { return state_; }
  bool knows_disks(Time) override { return true; }
  bool may_stall(const cluster::Vdi& vdi) override { return context_.plan.stalls && vdi.name == "a"; }
  void abandon(const front::Requester&, StreamId) override {}
  cluster::DiskLock holder(StreamId stream) const override { return {1, 1, stream, 0}; }
  void suggest(cluster::CommandBody body) override { state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)}); }
  std::uint64_t submit(const front::Ticket& ticket, IoRequest&& io) override {
    Client& client = clients_[ticket.stream - 1];
    context_.trace("starts a request of", ticket.stream);
    context_.expect(!io.is_change() || client.stage < Client::Stage::hung_up,
                    "a change starts for a client that is gone");
    if (io.kind == Kind::flush) client.is_unflushed = false;
    if (!may_stall(*state_.find(io.vid))) in_flight_.emplace_back(ticket, std::move(io));
    return ++context_.report.operations;
  }

  bool complete(bool may_fail) {
    if (in_flight_.empty()) return false;
    std::swap(in_flight_.back(), in_flight_[context_.below(in_flight_.size())]);
    const auto [ticket, io] = std::move(in_flight_.back());
    in_flight_.pop_back();
    IoDone done;
    if (may_fail && context_.one_in(4)) done.status = context_.one_in(4) ? Status::io_error : Status::no_space;
    Client& client = clients_[ticket.stream - 1];
    client.has_waited = client.has_waited || (done.status == Status::no_space && client.options.wait_for_space);
    if (done.status == Status::ok) {
      carried_out_.insert(io.offset);
      client.is_unflushed = client.is_unflushed || (io.is_change() && !io.fua);
      if (io.kind == Kind::read) done.payload.push_back(pool_.zeros(io.length));
    }
    context_.trace("ends a request of", ticket.stream);
    front_.on_io(context_.now, ticket, std::move(done), fx_);
    return true;
  }

  // --- Clients
  void act() {
    const std::uint32_t what = context_.below(64);
    if (clients_.empty() || (what < 3 && clients_.size() + 1 < most_clients))
      return connect(context_.one_in(context_.plan.stalls ? 8 : 2) ? "b" : "a");
    const StreamId stream = 1 + context_.below(clients_.size());
    Client& client = clients_[stream - 1];
    const bool is_open = client.stage == Client::Stage::open && client.machine.can_submit();
    if (what < 24 && is_open) {
      const Kind kind = std::array{Kind::write, Kind::write, Kind::read, Kind::zero, Kind::flush}[context_.below(5)];
      const bool hogs = context_.plan.stalls && context_.plan.little_memory;
      for (std::uint32_t left = hogs ? 3 : 1; left > 0; --left) send(client, hogs ? Kind::read : kind, hogs);
    } else if (what < 44) {
      exchange(stream, context_.one_in(4) ? context_.below(8192) : SIZE_MAX);
    } else if (what < 58) {
      complete(context_.plan.errors);
    } else if (what < 60) {
      tick(milliseconds(context_.below(600)));
    } else if (what == 60 && is_open) {
      context_.trace("disconnects", stream);
      client.machine.disconnect();
      client.stage = Client::Stage::disconnecting;
    } else if (what == 61 && client.stage <= Client::Stage::disconnecting && !client.has_sent_all) {
      hang_up(stream);
    }
  }

  void connect(const char* vdi) {
    clients_.emplace_back(nbd::ClientOptions{.export_name = vdi, .wait_for_space = context_.one_in(2)}, pool_);
    front_.open(clients_.size(), fx_);
    for (int round = 0; round < 8; ++round) exchange(clients_.size(), SIZE_MAX);
  }

  void send(Client& client, Kind kind, bool is_large) {
    const std::uint32_t length = is_large ? largest_request : limits::block_size << context_.below(3);
    const std::uint64_t offset = kind == Kind::flush ? 0 : last_offset_ += largest_request;
    const std::uint16_t flags = context_.one_in(4) ? nbd::command_flag::fua : 0;
    const std::uint64_t handle = kind == Kind::write  ? client.machine.write(offset, pool_.zeros(length), flags)
                                 : kind == Kind::read ? client.machine.read(offset, length)
                                 : kind == Kind::zero ? client.machine.submit(nbd::Command::trim, offset, length, flags)
                                                      : client.machine.flush();
    client.open[handle] = offset;
  }

  static OutQueue& unsent(Client& client) { return const_cast<OutQueue&>(client.machine.output()); }

  void exchange(StreamId stream, std::size_t most) {
    Client& client = clients_[stream - 1];
    if (client.stage == Client::Stage::closed) return;
    carry(
        unsent(client), most, [&] { return front_.receive_buffer(stream); },
        [&](std::size_t count) { front_.on_received(context_.now, stream, count, fx_); });
    nbd::ClientEffects effects;
    carry(
        *front_.output(stream), most, [&] { return client.machine.receive_buffer(); },
        [&](std::size_t count) { client.machine.on_received(count, effects); });
    if (front_.output(stream)->empty()) front_.on_drained(context_.now, stream, fx_);
    context_.expect(!effects.failed, "a client does not understand a reply");
    for (const nbd::Completion& completion : effects.completions) {
      const std::uint64_t offset = client.open.extract(completion.handle).mapped();
      context_.expect(completion.status != Status::ok || carried_out_.contains(offset),
                      "a request succeeds that was not carried out");
      context_.expect(completion.status != Status::no_space || !client.options.wait_for_space,
                      "a client that waits for free space gets ENOSPC");
    }
  }

  void hang_up(StreamId stream) {
    Client& client = clients_[stream - 1];
    context_.trace("hangs up", stream);
    std::vector<std::byte> rest;
    unsent(client).peek(SIZE_MAX,
                        [&](std::span<const std::byte> bytes) { rest.insert(rest.end(), bytes.begin(), bytes.end()); });
    unsent(client).consume(rest.size());
    client.has_sent_all = true;
    if (client.stage == Client::Stage::open) client.stage = Client::Stage::hung_up;
    front_.on_hung_up(context_.now, stream, std::move(rest), fx_);
  }

  void tick(Time time) {
    context_.now += time;
    front_.tick(context_.now, fx_);
  }

  bool step() {
    while (!fx_.close.empty())
      for (const StreamId stream : std::exchange(fx_.close, {})) {
        Client& client = clients_[stream - 1];
        context_.trace("closes", stream);
        context_.expect(client.stage != Client::Stage::disconnecting || !client.is_unflushed || client.has_waited,
                        "writes stay unflushed after a clean disconnect", Outcome::durability);
        context_.expect(client.stage != Client::Stage::open || client.has_waited || context_.plan.little_memory,
                        "a connection is closed without a cause");
        client.stage = Client::Stage::closed;
        front_.on_closed(context_.now, stream, fx_);
      }
    fx_ = {};
    front_.check_invariants();
    return context_.step(context_.report.operations << 8 | in_flight_.size());
  }

  bool waits() const {
    return std::ranges::any_of(clients_, [&](const Client& client) {
      const bool is_served = !context_.plan.stalls || client.options.export_name == "b";
      return is_served &&
             (client.stage == Client::Stage::open ? !client.open.empty() : client.stage < Client::Stage::closed);
    });
  }

  Context& context_;
  BufferPool pool_;
  cluster::State state_ = cluster::testing::some_members(1);
  std::vector<std::pair<front::Ticket, IoRequest>> in_flight_;
  std::deque<Client> clients_;  // the first has stream 1
  front::Locks locks_{*this};
  front::NbdFront front_;
  StreamEffects fx_;
  std::set<std::uint64_t> carried_out_;  // offsets
  std::uint64_t last_offset_ = 0;
};

}  // namespace nbd_run

void run_nbd(Context& context) { nbd_run::Run(context).run(); }

}  // namespace sd::sim::streams
