// The operations of S3Workload on objects.
#include <algorithm>

#include "proptests/services/content.hpp"
#include "proptests/services/s3_workload.hpp"

namespace sd::servicesim {

namespace {

constexpr std::uint32_t smallest_body = 100, largest_inline = 64u << 10, smallest_part = 5u << 20;

// The MD5 digits, without the quotes of a header or of XML.
std::string etag_digits(std::string_view etag) {
  return std::string(etag.substr(std::min(etag.size(), etag.find_first_of("0123456789abcdef")), 32));
}

}  // namespace

// The last word is long enough to hold the ID.
std::uint32_t S3Workload::new_body(std::uint64_t least, std::uint64_t most) {
  auto size = static_cast<std::uint32_t>(least + sim_.below(most - least)) | 4;
  while (!bodies_.insert(size).second) size += 8;
  return size;
}

std::uint32_t S3Workload::new_body() {
  if (sim_.one_in(400)) return new_body(1u << 20, 2u << 20);
  if (sim_.one_in(2)) return new_body(largest_inline, largest_inline + 9000);
  return new_body(smallest_body, sim_.one_in(10) ? largest_inline : 5000);
}

HttpCall S3Workload::call_for(const char* method, const Key& key, const Style& style) const {
  HttpCall call{.method = method, .path = key.path(), .query = key.query(), .node = style.node};
  if (style.slow) call.pause = milliseconds(100);
  if (style.swift) {
    call.path.insert(0, swift_root_);
    call.access_key.clear();
    call.headers.add("x-auth-token", swift_token_);
  }
  return call;
}

void S3Workload::match_etag(std::string_view etag, std::uint32_t body) {
  const std::uint32_t known = etags_.emplace(etag_digits(etag), body).first->second;
  if (known != body) sim_.fail("body {} has the ETag of body {}: {}", body, known, etag);
}

void S3Workload::end_write(const Key& key, std::size_t write, std::uint32_t body, const HttpReply& reply) {
  if (reply.unknown()) return sim_.reach("unknown outcome");
  if (!reply.ok()) {
    if (!key.bucket->transient && !reply.over_quota())
      sim_.fail("a write of {} is refused: {} {}", key.path(), reply.status, reply.body);
    return history(key).cancel(write);
  }
  history(key).confirm(write, reply.when.end);
  const auto version = reply.headers.find("x-amz-version-id");
  if (!key.bucket->versioned || !version) return;
  versions_.push_back({{key.bucket, key.name, std::string(*version)}, reply.when});
  History& own = history(versions_.back().key);
  own.confirm(own.begin_write(reply.when.begin, body), reply.when.end);
}

void S3Workload::put(Fiber& fiber, const Key& key, std::uint32_t body, const Style& style) {
  HttpCall call = call_for("PUT", key, style);
  call.body = content(body, 0, body);
  const std::size_t write = history(key).begin_write(sim_.now(), body);
  const HttpReply reply = client_.send(fiber, std::move(call));
  expect(reply, {.catalog = key.bucket->catalog, .space = true});
  end_write(key, write, body, reply);
  if (!reply.ok()) return;
  match_etag(reply.headers.get("etag"), body);
  sim_.reach(style.swift             ? "Swift put"
             : body > Volume::object ? "put of several slots"
             : body > largest_inline ? "large put"
                                     : "inline put");
}

// The history gets no write, so the body must never be seen.
void S3Workload::abandon_put(Fiber& fiber, const Key& key) {
  const std::uint32_t body = sim_.one_in(10) ? new_body(1u << 20, 2u << 20) : new_body();
  if (client_.send(fiber, {.method = "PUT", .path = key.path(), .body = content(body, 0, body), .hangs_up = true}).ok())
    sim_.fail("an incomplete put of {} succeeds", key.path());
  sim_.reach("abandoned put");
}

void S3Workload::get(Fiber& fiber, const Key& key, const Style& style) {
  HttpCall call = call_for("GET", key, style);
  std::uint64_t first = 0, count = UINT32_MAX;
  if (style.ranged) {
    const auto likely = history(key).values_since(sim_.now());
    first = sim_.below(likely.empty() ? smallest_body : *likely.begin());
    count = 1 + sim_.below(2 * first + 1);
    call.headers.add("range", fmt::format("bytes={}-{}", first, first + count - 1));
  }
  const HttpReply reply = client_.send(fiber, std::move(call));
  for (const auto& update : copies_) update();
  const auto possible = history(key).values_since(reply.when.begin);
  if (reply.status == 416 && !possible.empty() && *possible.begin() <= first) return;
  expect(reply, {.catalog = key.bucket->catalog, .contents = &possible});
  if (reply.status == 404) return observe(history(key), reply, 0);
  if (reply.status / 100 != 2 || (!reply.complete && reply.body.empty())) return;
  const std::string range(reply.headers.get("content-range"));
  const auto body = style.ranged ? static_cast<std::uint32_t>(std::stoul(range.substr(range.find('/') + 1)))
                                 : content_id(reply.body, 0);
  if (!bodies_.contains(body) || reply.body != content(body, first, reply.body.size()) ||
      (reply.complete && reply.body.size() != std::min(count, body - first)))
    sim_.fail("a get of {} returns {} bytes that are not those of one body", key.path(), reply.body.size());
  match_etag(reply.headers.get("etag"), body);
  observe(history(key), reply, body);
  sim_.reach(style.swift ? "Swift get" : style.slow ? "slow get" : style.ranged ? "ranged get" : "get");
}

void S3Workload::remove(Fiber& fiber, const Key& key, const Style& style) {
  const bool adds_marker = key.bucket->versioned && key.version.empty();
  const std::size_t write = history(key).begin_write(sim_.now(), 0);
  const HttpReply reply = client_.send(fiber, call_for("DELETE", key, style));
  expect(reply, {.catalog = key.bucket->catalog, .space = adds_marker});
  if (reply.ok()) {
    history(key).confirm(write, reply.when.end);
    sim_.reach(sim_.now() < world_.full_until ? "delete when full"
               : key.version.empty()          ? "delete"
                                              : "delete of a version");
  } else if (!reply.unknown()) {
    history(key).cancel(write);
    observe(history(key), reply, 0);
  }
}

// A read of the source and a write of the target. Only the ETag in the reply says which body was copied.
void S3Workload::copy(Fiber& fiber, const Key& from, const Key& to) {
  std::map<std::uint32_t, std::size_t> writes;
  const Time begin = sim_.now();
  const auto add_candidates = [&] {
    auto bodies = history(from).values_since(begin);
    for (const std::uint32_t body : bodies)
      if (!writes.contains(body)) writes[body] = history(to).begin_write(begin, body);
    return bodies;
  };
  add_candidates();
  const auto in_flight = copies_.insert(copies_.end(), add_candidates);
  const HttpReply reply = client_.send(fiber, {"PUT", to.path(), "", {{"x-amz-copy-source", from.path()}}});
  copies_.erase(in_flight);
  const auto possible = add_candidates();
  expect(reply, {.space = true, .contents = &possible});
  const auto known = etags_.find(etag_digits(xml_first(reply.body, "ETag")));
  if (reply.unknown() || (reply.ok() && known == etags_.end())) return;
  for (const auto& [body, write] : writes) history(to).cancel(write);
  if (!reply.ok()) {
    if (!to.bucket->transient && !reply.over_quota()) observe(history(from), reply, 0);
    return;
  }
  observe(history(from), reply, known->second);
  end_write(to, history(to).begin_write(begin, known->second), known->second, reply);
  const bool across = from.bucket->catalog && to.bucket->catalog && from.bucket->catalog != to.bucket->catalog;
  sim_.reach(across ? "copy between catalogs" : "copy");
}

void S3Workload::upload_parts(Fiber& fiber, const Key& key) {
  const auto send = [&](const char* method, const std::string& query, std::string data) {
    HttpReply reply = client_.send(fiber, {method, key.path(), query, {}, std::move(data)});
    const Needs needs{.catalog = key.bucket->catalog, .space = std::string_view(method) != "DELETE"};
    key.bucket->transient ? expect(reply, needs) : expect(reply, needs, {});
    return reply;
  };
  const HttpReply created = send("POST", "uploads", "");
  if (!created.ok()) return;
  const std::string upload = "uploadId=" + xml_first(created.body, "UploadId");
  const std::uint32_t body = sim_.one_in(80) ? new_body(smallest_part, smallest_part + 2 * largest_inline) : new_body();
  if (sim_.one_in(4)) {
    const std::uint32_t replaced = new_body();
    if (!send("PUT", "partNumber=1&" + upload, content(replaced, 0, replaced)).ok()) return;
  }
  std::string parts;
  for (std::uint32_t at = 0, number = 1; at < body; at += smallest_part, ++number) {
    const HttpReply part = send("PUT", fmt::format("partNumber={}&{}", number, upload),
                                content(body, at, std::min(smallest_part, body - at)));
    if (!part.ok()) return;
    parts += fmt::format("<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>", number, part.headers.get("etag"));
  }
  if (sim_.one_in(4)) {
    if (sim_.one_in(2) && send("DELETE", upload, "").ok()) sim_.reach("aborted upload");
    return;
  }
  const std::size_t write = history(key).begin_write(sim_.now(), body);
  const HttpReply reply = send("POST", upload, "<CompleteMultipartUpload>" + parts + "</CompleteMultipartUpload>");
  end_write(key, write, body, reply);
  if (!reply.ok()) return;
  match_etag(xml_first(reply.body, "ETag"), body);
  sim_.reach(body > smallest_part ? "upload of several parts" : "upload of one part");
}

// Only a version that is certainly not the latest is deleted, so that the key keeps its value.
void S3Workload::use_version(Fiber& fiber) {
  if (versions_.empty()) return;
  const Version version = sim_.pick(versions_);
  const bool superseded = std::ranges::any_of(versions_, [&](const Version& other) {
    return other.key.path() == version.key.path() && other.written.begin > version.written.end;
  });
  superseded&& sim_.one_in(2) ? remove(fiber, version.key, {}) : get(fiber, version.key, {});
}

}  // namespace sd::servicesim
