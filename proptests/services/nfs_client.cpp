#include "proptests/services/nfs_client.hpp"

#include <algorithm>

#include "proptests/services/process.hpp"
#include "runtime/services/nfs/router.hpp"

namespace sd::servicesim {

Arguments& Arguments::words(std::initializer_list<std::uint32_t> values) {
  for (const std::uint32_t value : values) nfs::XdrWriter(bytes).u32(value);
  return *this;
}

Arguments& Arguments::hyper(std::uint64_t value) {
  nfs::XdrWriter(bytes).u64(value);
  return *this;
}

Arguments& Arguments::opaque(std::string_view value) {
  nfs::XdrWriter(bytes).opaque(value);
  return *this;
}

Arguments& Arguments::attributes(std::optional<std::uint32_t> uid, std::optional<std::uint64_t> size) {
  uid ? words({1, 0755, 1, *uid, 0}) : words({0, 0, 0});  // mode, uid, gid
  size ? words({1}).hyper(*size) : words({0});
  return words({0, 0});  // times
}

Results::Attributes Results::attributes() {
  Attributes found;
  fixed(12);
  found.uid = u32();
  u32();
  found.size = u64();
  fixed(56);
  return found;
}

std::optional<Results::Attributes> Results::optional_attributes() {
  return boolean() ? std::optional(attributes()) : std::nullopt;
}

std::optional<Results::Attributes> Results::changes() {
  if (boolean()) fixed(24);
  return optional_attributes();
}

// A connection to one node that carries one call.
class NfsClient::Connection final : public nfs::Peer {
 public:
  Connection(NfsClient& owner, Process& process, std::string secret = {})
      : owner_(owner), process_(process), secret_(std::move(secret)) {}

  std::optional<std::string> answer(Fiber& fiber, const nfs::Message& message, std::optional<CatalogId> catalog) {
    auto& router = owner_.routers_[&process_];
    if (!router) router = std::make_shared<nfs::Router>(process_.host, [] { return false; });
    std::optional<nfs::Reply> reply;
    const bool alive = owner_.world_.run_on(fiber, process_, [&](Fiber& there) {
      if (!relayed() || process_.host.holds(secret_)) reply = router->answer(there, *this, message, catalog);
    });
    if (!alive || !reply) return std::nullopt;
    return reply->head.append(reply->data.text()).append(nfs::padding(reply->data.size()), '\0');
  }

  const Endpoint& client() const override { return client_; }
  bool relayed() const override { return !secret_.empty(); }
  bool is_open() const override { return !process_.crashed(); }
  Time connected_at() const override { return connected_at_; }

  bool connect(Fiber&, CatalogId catalog, const services::Holder& holder) override {
    catalog_ = catalog;
    upstream_ = owner_.world_.connect(process_, holder);
    return upstream_ && upstream_->host.holds(holder.secret);
  }

  std::optional<Slice> forward(Fiber& fiber, const services::Holder& holder, const nfs::Message& message) override {
    owner_.sim_.reach("relayed call");
    const auto reply = Connection(owner_, *upstream_, holder.secret).answer(fiber, message, catalog_);
    return reply ? std::optional(process_.pool().copy_of(*reply)) : std::nullopt;
  }

 private:
  NfsClient& owner_;
  Process& process_;
  const std::string secret_;
  const Time connected_at_ = process_.now();
  const Endpoint client_ = Endpoint::v4(192, 0, 2, 100, 700);
  Process* upstream_ = nullptr;
  CatalogId catalog_ = 0;
};

services::ServiceKind NfsClient::service() { return nfs::service_kind(); }

std::optional<std::string> NfsClient::transmit(Fiber& fiber, Process& to, const Slice& record) {
  const auto parsed = nfs::parse_call(record.bytes()).call;
  if (!parsed) sim_.fail("a valid call is rejected");
  const nfs::Message message{*parsed, record};
  const nfs::Triage where = nfs::triage(message);
  if (!where.reply.empty()) return where.reply;
  return Connection(*this, to).answer(fiber, message, where.catalog);
}

Slice NfsClient::record_of(std::uint32_t xid, const NfsCall& what) {
  Arguments head;
  head.words({xid, 0, 2});
  what.mounts ? head.words({100005, 3, 1}) : head.words({100003, 3, static_cast<std::uint32_t>(what.procedure)});
  head.words({1, 20, 0, 0, 0, 0, 0, 0, 0});  // AUTH_SYS as root, and no verifier
  return world_.pool.copy_of(head.bytes + what.arguments.bytes);
}

bool NfsClient::send_once(Fiber& fiber, const NfsCall& what) {
  const std::uint32_t xid = ++last_xid_;
  const auto reply = transmit(fiber, *what.node, record_of(xid, what));
  return reply && reply->starts_with(Arguments().words({xid, 1, 0, 0, 0, 0, 0}).bytes);
}

NfsReply NfsClient::call(Fiber& fiber, const NfsCall& what, std::initializer_list<nfs::Error> refusals) {
  const std::uint32_t xid = ++last_xid_;
  const Slice record = record_of(xid, what);
  const std::string accepted = Arguments().words({xid, 1, 0, 0, 0, 0}).bytes;

  NfsReply reply;
  reply.title = fmt::format("#{} {}", xid, what.title);
  reply.when.begin = sim_.now();
  for (Process* first = what.node;; sim_.sleep(fiber, milliseconds(100))) {
    Process& node = first ? *std::exchange(first, nullptr) : world_.any_node(fiber);
    const Time sent = sim_.now();
    const bool twice = !what.node && sim_.one_in(20);
    sim_.trace("{} to {}{}", reply.title, node.name, twice ? ", twice" : "");
    std::optional<std::string> bytes;
    sim_.in_parallel(fiber, twice ? 2 : 1, [&](Fiber& own, std::size_t copy) {
      if (copy > 0) sim_.sleep(own, sim_.below(milliseconds(3)));
      bytes = transmit(own, copy > 0 ? world_.any_node(own) : node, record);
    });
    if (bytes && (!bytes->starts_with(accepted) || bytes->size() < accepted.size() + 4))
      sim_.fail("{} is not accepted", reply.title);
    reply.error = bytes ? nfs::Error{nfs::XdrReader(std::string_view(*bytes).substr(accepted.size())).u32()}
                        : nfs::Error::jukebox;
    const std::string outcome = bytes ? fmt::format("status {}", static_cast<unsigned>(reply.error)) : "no reply";
    sim_.trace("{} -> {}", reply.title, outcome);

    const bool again = reply.error == nfs::Error::jukebox;
    const bool of_fault = again || reply.error == nfs::Error::io || reply.error == nfs::Error::nospc;
    // The retry of a change gets the stored reply of its first attempt.
    const bool may_be_cached = reply.error == nfs::Error::nospc && nfs::is_change(what.procedure);
    const bool handover = !bytes && world_.lock_changed >= sent;  // closes connections
    if (!reply.ok() && !handover && std::ranges::count(refusals, reply.error) == 0 &&
        !(of_fault && world_.explains_error(may_be_cached ? reply.when.begin : sent, what.needs, again)))
      sim_.fail("no fault explains that {} gets {}", reply.title, outcome);
    if (twice || again) {
      sim_.reach("retransmission");
      reply.retransmitted = true;
    }
    if (!bytes || again) continue;
    reply.results = bytes->substr(accepted.size() + 4);
    reply.when.end = sim_.now();
    return reply;
  }
}

NfsReply NfsClient::must(Fiber& fiber, const NfsCall& what, std::initializer_list<nfs::Error> refusals) {
  for (;; sim_.sleep(fiber, milliseconds(300)))
    if (NfsReply reply = call(fiber, what, refusals); reply.ok() || std::ranges::count(refusals, reply.error) > 0)
      return reply;
}

std::string NfsClient::mount(Fiber& fiber, const std::string& name) {
  const NfsCall what{
      .title = "mount " + name, .procedure = {}, .arguments = Arguments().opaque("/" + name), .mounts = true};
  return Results(must(fiber, what)).handle();
}

}  // namespace sd::servicesim
