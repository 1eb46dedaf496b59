#include "proptests/services/s3_client.hpp"

#include <fmt/ranges.h>

#include <algorithm>
#include <cstring>

#include "core/services/s3/signature.hpp"
#include "proptests/services/process.hpp"
#include "runtime/services/gateway/gateway.hpp"

namespace sd::servicesim {

namespace {

void sign_request(http::Request& request, const std::string& access_key, Time now) {
  s3::Claim claim{.kind = s3::Claim::Kind::v4_header, .payload_hash = "UNSIGNED-PAYLOAD"};
  claim.date = http::basic_date(static_cast<http::Moment>(wall_time_at(now) / milliseconds(1)));
  claim.scope = claim.date.substr(0, 8) + "/us-east-1/s3/aws4_request";
  static const std::string key = s3::signing_key(s3_secret, claim.scope);  // all runs are on the same day
  request.headers.add("x-amz-date", claim.date);
  request.headers.add("x-amz-content-sha256", claim.payload_hash);
  for (const auto& [name, value] : request.headers) claim.signed_headers.push_back(name);
  std::ranges::sort(claim.signed_headers);
  const std::string text = s3::canonical_request(claim, {request.method, request.path, request.query, request.headers});
  request.headers.add("authorization", fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                                                   access_key, claim.scope, fmt::join(claim.signed_headers, ";"),
                                                   s3::signature_v4(key, claim, text)));
}

}  // namespace

// A request as one node sees it.
class S3Client::Connection final : public http::Exchange {
 public:
  struct Transfer {
    S3Client& client;
    const HttpCall& call;
    HttpReply& reply;
    std::vector<Process*> path{};  // the nodes that it has passed
  };

  // False if the node did not take the request.
  static bool deliver(Fiber& fiber, Transfer& transfer, Process& to, http::Request head) {
    head.connected_at = to.now();
    bool taken = false;
    transfer.client.world_.run_on(fiber, to, [&](Fiber& there) {
      taken = head.relay_secret.empty() || to.host.holds(head.relay_secret);
      if (taken) Connection(there, transfer, head).serve(to);
    });
    return taken;
  }

  void await(std::move_only_function<void(Resume)> start) override { fiber_.await(std::move(start)); }

  bool forward(const services::Holder& holder) override {
    Process* to = world_.connect(*transfer_.path.back(), holder);
    if (!to) return false;
    world_.sim.reach("relayed request");
    http::Request relayed = request;
    relayed.relay_secret = holder.secret;
    return deliver(fiber_, transfer_, *to, relayed);
  }

  std::size_t read(std::span<std::byte> to) override {
    const std::string& body = transfer_.call.body;
    const std::size_t count = std::min(to.size(), body.size() - received_);
    if (count == 0) return 0;
    wait_for_client();
    if (transfer_.call.hangs_up && received_ + count == body.size()) throw http::Disconnected();
    std::memcpy(to.data(), body.data() + received_, count);
    received_ += count;
    return count;
  }

  void begin(int status, const http::Headers& headers, std::optional<std::uint64_t> length,
             std::string_view first) override {
    SD_ASSERT(status_ == 0, "a request has one reply");
    status_ = status;
    wait_for_client();
    transfer_.reply.status = status;
    transfer_.reply.headers = headers;
    if (request.method == "HEAD") return;
    length_ = length;
    transfer_.reply.body = first;
    sent_ = first.size();
  }

  void send(std::span<const std::byte> bytes) override {
    wait_for_client();
    transfer_.reply.body.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    sent_ += bytes.size();
  }

 private:
  Connection(Fiber& fiber, Transfer& transfer, const http::Request& head)
      : Exchange(head), fiber_(fiber), transfer_(transfer), world_(transfer.client.world_) {}

  void serve(Process& process) {
    transfer_.path.push_back(&process);
    auto& gateway = transfer_.client.gateways_[&process];
    if (!gateway) gateway = std::make_shared<http::Gateway>(process.host, http::S3Options{});
    try {
      gateway->handle(*this);
      if (status_ != 0) transfer_.reply.complete = sent_ == length_.value_or(sent_);
    } catch (const http::Disconnected&) {
      transfer_.reply.complete = length_ == sent_;  // the client cannot tell, if it has every byte
    }
  }

  void wait_for_client() {
    if (transfer_.call.pause > 0) world_.sim.sleep(fiber_, world_.sim.below(transfer_.call.pause));
    if (std::ranges::any_of(transfer_.path, &Process::crashed)) throw http::Disconnected();
  }

  Fiber& fiber_;
  Transfer& transfer_;
  World& world_;
  std::size_t received_ = 0;
  std::optional<std::uint64_t> length_;
};

services::ServiceKind S3Client::service() { return http::s3_kind({}); }

HttpReply S3Client::send(Fiber& fiber, HttpCall call) {
  Scheduler& sim = world_.sim;
  Process& node = call.node ? *call.node : world_.any_node(fiber);
  http::Request request;
  request.method = call.method;
  request.path = call.path;
  request.query = call.query;
  request.headers = std::move(call.headers);
  request.headers.add("host", "localhost");
  request.peer = "192.0.2.100";
  request.id = std::to_string(++requests_);
  if (call.method == "PUT" || call.method == "POST") {
    request.length = call.body.size();
    request.headers.add("content-length", std::to_string(call.body.size()));
  }
  if (!call.access_key.empty()) sign_request(request, call.access_key, sim.now());
  const std::string title = fmt::format("#{} {} {}?{}", request.id, call.method, call.path, call.query);
  sim.trace("{} to {}, {} bytes {}{}", title, node.name, call.body.size(), request.headers.get("range"),
            request.headers.get("x-amz-copy-source"));
  HttpReply reply;
  reply.request = title;
  reply.when.begin = sim.now();
  Connection::Transfer transfer{*this, call, reply};
  Connection::deliver(fiber, transfer, node, request);
  reply.when.end = sim.now();
  sim.trace("{} -> {}{}, {} bytes {}", title, reply.status, reply.complete ? "" : " (cut off)", reply.body.size(),
            reply.status >= 400 ? xml_first(reply.body, "Message") : "");
  return reply;
}

std::vector<std::string> xml_all(std::string_view document, std::string_view name) {
  const std::string open = fmt::format("<{}>", name), close = fmt::format("</{}>", name);
  std::vector<std::string> found;
  for (std::size_t at = document.find(open); at != document.npos; at = document.find(open, at)) {
    at += open.size();
    found.emplace_back(document.substr(at, document.find(close, at) - at));
  }
  return found;
}

std::string xml_first(std::string_view document, std::string_view name) {
  const auto all = xml_all(document, name);
  return all.empty() ? "" : all.front();
}

}  // namespace sd::servicesim
