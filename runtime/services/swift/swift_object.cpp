#include <algorithm>
#include <array>
#include <cstring>

#include "core/services/http/digest.hpp"
#include "runtime/services/objects/body_reader.hpp"
#include "runtime/services/objects/copy_retry.hpp"
#include "runtime/services/objects/procedures.hpp"
#include "runtime/services/swift/swift.hpp"

namespace sd::http {

namespace {

constexpr std::uint64_t max_object = 5ull << 30;
constexpr std::uint64_t latest = 9999999999;  // seconds since 1970: whoever wants more gets this
constexpr std::string_view own_meta = "x-object-meta-", kept_meta = "x-amz-meta-";
// Headers beside the metadata that are kept with an object.
constexpr std::array<std::string_view, 7> swift_headers = {
    "content-encoding", "content-disposition", "content-language", "cache-control",
    "expires",          "x-robots-tag",        dynamic_mark};

std::string_view type_of(std::string_view name) {
  static constexpr std::array<std::pair<std::string_view, std::string_view>, 18> types = {
      {{".txt", "text/plain"},
       {".html", "text/html"},
       {".htm", "text/html"},
       {".css", "text/css"},
       {".js", "text/javascript"},
       {".json", "application/json"},
       {".xml", "text/xml"},
       {".csv", "text/csv"},
       {".jpg", "image/jpeg"},
       {".jpeg", "image/jpeg"},
       {".png", "image/png"},
       {".gif", "image/gif"},
       {".svg", "image/svg+xml"},
       {".wav", "audio/x-wav"},
       {".mp3", "audio/mpeg"},
       {".zip", "application/zip"},
       {".pdf", "application/pdf"},
       {".tar", "application/x-tar"}}};
  for (const auto& [ending, type] : types)
    if (name.ends_with(ending)) return type;
  return "application/octet-stream";
}

// "/container/object"
std::pair<std::string, std::string> split_path(std::string_view text) {
  std::string path = percent_decode(text);
  if (path.starts_with('/')) path.erase(0, 1);
  const auto slash = path.find('/');
  if (slash == std::string::npos || slash == 0 || slash + 1 == path.size()) return {};
  return {path.substr(0, slash), path.substr(slash + 1)};
}

}  // namespace

MayRead Swift::reader() {
  return [this](const Bucket& bucket, std::string_view key) { return may(bucket, "s3:GetObject", key); };
}

std::optional<Object> Swift::find(const Bucket& bucket, const std::string& key) {
  auto object = call::find_object(*store_, exchange_, bucket.catalog, bucket.id, key, {});
  if (!object || object->delete_marker || (object->expires != 0 && object->expires <= store_->now()))
    return std::nullopt;
  return object;
}

void Swift::serve_object() {
  const std::string& method = request_.method;
  if (method == "GET" || method == "HEAD") return get_object();
  if (object_.size() > s3::max_key && method == "PUT")
    throw Refusal{400, "Object name length of " + std::to_string(object_.size()) + " longer than 1024"};
  if (method == "PUT") return put_object();
  if (method == "POST") return post_object();
  if (method == "DELETE") return delete_object();
  if (method != "COPY") throw Refusal{405, "Method Not Allowed"};
  const auto destination = request_.headers.find("destination");
  if (!destination) throw Refusal{412, "Destination header required"};
  with_copy_retries([&] { copy_object(account_, "/" + container_ + "/" + object_, std::string(*destination)); });
}

// --- What is stored with an object

Headers Swift::headers_to_store(std::string_view key, bool guess_type) const {
  Headers kept;
  const auto type = request_.headers.find("content-type");
  if (type && !type->empty())
    kept.set("content-type", *type);
  else if (guess_type)
    kept.set("content-type", type_of(key));
  std::size_t names = 0, bytes = 0;
  for (const auto& [name, value] : request_.headers) {
    if (std::ranges::find(swift_headers, name) != swift_headers.end() && !value.empty()) kept.set(name, value);
    if (!name.starts_with(own_meta)) continue;
    const std::string own = name.substr(own_meta.size());
    if (own.empty()) throw Refusal{400, "Metadata name cannot be empty"};
    if (own.size() > 128 || value.size() > 256) throw Refusal{400, "Metadata name or value too long"};
    ++names;
    bytes += own.size() + value.size();
    if (!value.empty()) kept.set(std::string(kept_meta) + own, value);
  }
  if (names > 90 || bytes > 4096) throw Refusal{400, "Too many metadata items"};
  return kept;
}

// X-Delete-At in seconds since 1970, or X-Delete-After from now.
std::optional<Moment> Swift::expiry() const {
  const auto at = request_.headers.find("x-delete-at"), after = request_.headers.find("x-delete-after");
  if (after) {
    const auto seconds = parse_number(*after);
    if (!seconds) throw Refusal{400, "Non-integer X-Delete-After"};
    if (*seconds == 0 || *seconds > 1ull << 33) throw Refusal{400, "X-Delete-After in past"};
    return (store_->now() / 1000 + static_cast<Moment>(*seconds)) * 1000;
  }
  if (!at) return std::nullopt;
  const bool digits = !at->empty() && at->find_first_not_of("0123456789") == std::string_view::npos;
  const auto seconds = digits ? std::optional(std::min(parse_number(*at).value_or(latest), latest)) : std::nullopt;
  if (!seconds) throw Refusal{400, "Non-integer X-Delete-At"};
  if (static_cast<Moment>(*seconds) * 1000 <= store_->now()) throw Refusal{400, "X-Delete-At in past"};
  return static_cast<Moment>(*seconds) * 1000;
}

void Swift::store_object(const Bucket& bucket, Object object, const ObjectStore::Incoming* incoming) {
  object.owner = bucket.owner;
  object.acl = *s3::canned_acl("private", bucket.owner, bucket.owner);
  store::WriteConditions conditions;
  if (const auto none = request_.headers.find("if-none-match")) {
    if (*none != "*") throw Refusal{400, "If-None-Match only supports *"};
    conditions.none_match = *none;
  }
  const std::string etag =
      is_static_manifest(object) ? "\"" + std::string(object.headers.get(static_etag)) + "\"" : object.etag;
  const Object stored = store_->put(exchange_, bucket, std::move(object), incoming, conditions);
  answer(
      201,
      {{"etag", etag}, {"last-modified", header_date(stored.modified)}, {"content-type", "text/html; charset=UTF-8"}});
}

// --- PUT

void Swift::put_object() {
  if (const auto source = request_.headers.find("x-copy-from")) {
    if (split_path(*source).first.empty())
      throw Refusal{412, "X-Copy-From header must be of the form <container name>/<object name>"};
    std::string account(request_.headers.find("x-copy-from-account").value_or(account_));
    if (account.starts_with("AUTH_")) account.erase(0, 5);
    return with_copy_retries(
        [&] { copy_object(percent_decode(account), percent_decode(*source), "/" + container_ + "/" + object_); });
  }
  const Bucket& bucket = need_container();
  need_put(bucket, object_);
  const std::string_view coding = request_.headers.get("transfer-encoding");
  if (!coding.empty() && !equal_ignoring_case(coding, "chunked")) throw Refusal{501, "Unsupported Transfer-Encoding"};
  if (!request_.length && !request_.chunked) throw Refusal{411, "Missing Content-Length header."};
  if (request_.length.value_or(0) > max_object) throw Refusal{413, "Your request is too large."};
  Object object;
  object.key = object_;
  object.headers = headers_to_store(object_, true);
  object.expires = expiry().value_or(0);
  if (query_.get("multipart-manifest") == "put") return put_manifest(std::move(object));
  Digest md5(Algorithm::md5);
  const auto incoming = store_->bodies().receive(
      exchange_, bucket,
      [&](std::span<std::byte> to) {
        const std::size_t n = exchange_.read(to);
        md5.update(to.first(n));
        return n;
      },
      request_.length);
  object.size = incoming.body.size;
  object.etag = to_hex(md5.finish());
  if (object.size > max_object) throw Refusal{413, "Your request is too large."};
  if (const auto wanted = request_.headers.find("etag"); wanted && !names_etag(to_lower(*wanted), object.etag))
    throw Refusal{422, "Unprocessable Entity"};
  store_object(bucket, std::move(object), &incoming);
}

// A static large object: its segments are looked at now, and have to stay as they are.
void Swift::put_manifest(Object object) {
  const auto text = exchange_.read_text(swift::max_manifest);
  if (!text) throw Refusal{413, "Manifest is too large"};
  auto segments = swift::parse_manifest(*text);
  if (!segments) throw Refusal{400, segments.error()};
  std::string errors;
  Digest etags(Algorithm::md5);
  for (swift::Segment& s : *segments) {
    if (!s.data.empty()) {
      etags.update(to_hex(digest(Algorithm::md5, s.data)));
      object.size += s.data.size();
      continue;
    }
    const std::string path = "/" + s.container + "/" + s.object;
    const auto container = store_->container(exchange_, account_, s.container);
    const auto found =
        container && may(*container, "s3:GetObject", s.object) ? find(*container, s.object) : std::nullopt;
    if (!found) {
      errors += path + ", 404 Not Found\n";
      continue;
    }
    if (s.container == container_ && s.object == object_) errors += path + ", 409 Conflict\n";
    s.is_manifest = is_static_manifest(*found);
    const std::string etag(s.is_manifest ? found->headers.get(static_etag) : std::string_view(found->etag));
    if (!s.etag.empty() && s.etag != etag) errors += path + ", Etag Mismatch\n";
    if (s.size && *s.size != found->size) errors += path + ", Size Mismatch\n";
    if (found->size == 0) errors += path + ", Too small; each segment must be at least 1 byte.\n";
    s.etag = etag;
    s.size = found->size;
    s.type = found->headers.get("content-type");
    s.modified = iso_date(found->modified);
    s.modified.back() = '0';
    s.modified += "00";
    std::uint64_t size = found->size;
    if (!s.range.empty()) {
      const auto ranges = parse_ranges("bytes=" + s.range, found->size);
      if (!ranges || ranges->size() != 1) {
        errors += path + ", Unsatisfiable Range\n";
        continue;
      }
      size = ranges->front().size();
      s.range = std::to_string(ranges->front().begin) + "-" + std::to_string(ranges->front().end - 1);
      etags.update(etag + ":" + s.range + ";");
    } else {
      etags.update(etag);
    }
    object.size += size;
  }
  if (!errors.empty()) throw Refusal{400, "Errors:\n" + errors};
  const std::string etag = to_hex(etags.finish());
  if (const auto wanted = request_.headers.find("etag"); wanted && !names_etag(*wanted, etag))
    throw Refusal{422, "Unprocessable Entity"};
  ObjectStore::Incoming incoming;
  incoming.body.text = swift::render_manifest(*segments);
  incoming.body.size = incoming.body.text.size();
  if (incoming.body.size > swift::max_stored_manifest) throw Refusal{413, "Manifest is too large"};
  object.etag = to_hex(digest(Algorithm::md5, incoming.body.text));
  object.headers.set(static_mark, "True");
  object.headers.set(static_etag, etag);
  object.headers.set(manifest_size, std::to_string(incoming.body.size));
  store_object(need_container(), std::move(object), &incoming);
}

// --- COPY, and PUT with X-Copy-From

void Swift::copy_object(const std::string& source_account, const std::string& source, const std::string& target) {
  const auto [from_container, from_key] = split_path(percent_encode(source, true));
  const auto [to_container, to_key] =
      request_.method == "COPY" ? split_path(target) : split_path(percent_encode(target, true));
  if (to_container.empty()) throw Refusal{412, "Destination header must be of the form <container name>/<object name>"};
  std::string target_account(request_.method == "COPY" ? request_.headers.find("destination-account").value_or(account_)
                                                       : std::string_view(account_));
  if (target_account.starts_with("AUTH_")) target_account.erase(0, 5);
  target_account = percent_decode(target_account);
  const auto from = store_->container(exchange_, source_account, from_container), to = target_;
  const auto missing = [&](const std::string& account) {
    if (user_.owner && user_.account == account) throw Refusal{404, "Not Found"};
    refuse_access();
  };
  if (!from) missing(source_account);
  need(*from, "s3:GetObject", from_key);
  const auto [found, extents, pin] = store_->open(exchange_, *from, from_key);
  if (!found || found->delete_marker) throw Refusal{404, "Not Found"};
  if (!to) missing(target_account);
  need_put(*to, to_key);
  Object object;
  object.key = to_key;
  object.headers = headers_to_store(to_key, false);
  const bool fresh = equal_ignoring_case(request_.headers.get("x-fresh-metadata"), "true");
  const bool as_manifest = query_.get("multipart-manifest") == "get";
  // A manifest is worth something only where its segments are.
  if (as_manifest && is_static_manifest(*found) && from->owner != to->owner) {
    std::string errors;
    for (const swift::Segment& s : read_manifest(exchange_, *store_, *from, *found))
      if (s.data.empty()) {
        const auto container = store_->container(exchange_, to->owner, s.container);
        const bool readable = container && may(*container, "s3:GetObject", s.object);
        if (!readable || !find(*container, s.object))
          errors += "/" + s.container + "/" + s.object + (readable ? ", 404 Not Found\n" : ", 403 Forbidden\n");
      }
    if (!errors.empty()) throw Refusal{400, "Errors:\n" + errors};
  }
  const bool large = !as_manifest && (is_static_manifest(*found) || found->headers.has(dynamic_mark));
  for (const auto& [name, value] : found->headers) {
    const bool of_manifest =
        name == static_mark || name == static_etag || name == manifest_size || name == dynamic_mark;
    const bool mine = name == "content-type" || (of_manifest && !large);
    if (of_manifest ? mine : (mine || !fresh) && !name.starts_with("x-amz-checksum-"))
      if (!object.headers.has(name)) object.headers.set(name, value);
  }
  object.expires = expiry().value_or(fresh ? 0 : found->expires);
  const std::string range(request_.headers.get("range"));
  const auto part = parse_number(query_.get("part-number"));
  if (!large && range.empty()) {
    const auto incoming = store_->copy_body(exchange_, *from, *found, extents, *to, object);
    return store_object(*to, std::move(object), incoming.get());
  }
  // What is not all of one object is read and stored anew.
  std::optional<Leaves> leaves;
  if (large)
    leaves = is_static_manifest(*found) ? leaves_of_static(exchange_, *store_, *from, *found, reader())
                                        : leaves_of_dynamic(exchange_, *store_, *from, *found, reader());
  else
    leaves =
        Leaves{{{.bucket = from, .key = found->key, .etag = found->etag, .range = {0, found->size}}}, found->size, {}};
  if (!leaves) throw Refusal{409, "Conflict"};
  ByteRange wanted{0, leaves->size};
  if (part && *part > 0 && *part <= leaves->list.size()) {
    for (std::size_t i = 0; i + 1 < *part; ++i) wanted.begin += leaves->list[i].size();
    wanted.end = wanted.begin + leaves->list[*part - 1].size();
  } else if (const auto ranges = parse_ranges(range, leaves->size); ranges && ranges->size() == 1) {
    wanted = ranges->front();
  }
  Digest md5(Algorithm::md5);
  std::string held;
  std::size_t at = 0;
  std::uint64_t next = wanted.begin;
  const auto incoming = store_->bodies().receive(
      exchange_, *to,
      [&](std::span<std::byte> out) -> std::size_t {
        if (at == held.size()) {
          held.clear();
          at = 0;
          const ByteRange piece{next, std::min<std::uint64_t>(wanted.end, next + transfer_size)};
          next = piece.end;
          if (piece.size() > 0 &&
              !read_leaves(exchange_, store_, *leaves, piece, [&](std::span<const std::byte> bytes) {
                held.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
              }))
            throw Refusal{409, "Conflict"};
        }
        const std::size_t n = std::min(out.size(), held.size() - at);
        std::memcpy(out.data(), held.data() + at, n);
        at += n;
        md5.update(out.first(n));
        return n;
      },
      wanted.size());
  object.size = incoming.body.size;
  object.etag = to_hex(md5.finish());
  store_object(*to, std::move(object), &incoming);
}

// --- GET and HEAD

void Swift::get_object() {
  const Bucket& bucket = need_container();
  need(bucket, "s3:GetObject", object_);
  const auto opened = store_->open(exchange_, bucket, object_, {}, {0, request_.method == "HEAD" ? 0 : UINT64_MAX});
  const auto& found = opened.object;
  if (!found || found->delete_marker)
    throw Refusal{404, "<html><h1>Not Found</h1><p>The resource could not be found.</p></html>"};
  const Object& object = *found;
  Headers headers{{"last-modified", header_date(object.modified)},
                  {"accept-ranges", "bytes"},
                  {"x-timestamp", std::to_string(object.modified / 1000) + "." +
                                      std::to_string(object.modified % 1000 + 1000).substr(1) + "00"}};
  if (object.expires != 0) headers.set("x-delete-at", std::to_string(object.expires / 1000));
  for (const auto& [name, value] : object.headers) {
    if (name.starts_with("x-amz-checksum-") || name == static_etag || name == manifest_size) continue;
    headers.set(name.starts_with(kept_meta) ? std::string(own_meta) + name.substr(kept_meta.size()) : name, value);
  }
  if (!headers.has("content-type")) headers.set("content-type", "application/octet-stream");
  if (signed_by_ != SignedBy::nobody && !headers.has("content-disposition")) {
    const std::string name(query_.find("filename").value_or(object_.substr(object_.rfind('/') + 1)));
    headers.set("content-disposition", query_.has("inline") ? "inline"
                                                            : "attachment; filename=\"" + percent_encode(name) +
                                                                  "\"; filename*=UTF-8''" + percent_encode(name));
  }
  const bool as_manifest = query_.get("multipart-manifest") == "get";
  if (is_static_manifest(object) && as_manifest) {
    const auto segments = read_manifest(exchange_, *store_, bucket, object);
    const std::string text =
        query_.get("format") == "raw" ? swift::render_raw_manifest(segments) : swift::render_manifest(segments);
    if (query_.get("format") != "raw") headers.set("content-type", "application/json; charset=utf-8");
    headers.set("etag", query_.get("format") == "raw" ? to_hex(digest(Algorithm::md5, text)) : object.etag);
    return answer(200, std::move(headers), text);
  }
  const bool dynamic = object.headers.has(dynamic_mark) && !as_manifest;
  if (!is_static_manifest(object) && !dynamic)
    return send(object, std::move(headers), object.size, object.etag,
                [&](ByteRange range, const ObjectStore::Sink& sink) {
                  store_->read(exchange_, cut_extents(opened.extents, range), sink);
                  return true;
                });
  const auto leaves = dynamic ? leaves_of_dynamic(exchange_, *store_, bucket, object, reader())
                              : leaves_of_static(exchange_, *store_, bucket, object, reader());
  if (!leaves && dynamic) refuse_access();
  if (!leaves)
    throw Refusal{409,
                  "<html><h1>Conflict</h1><p>There was a conflict when trying to complete your request.</p></html>"};
  if (!dynamic) headers.set("x-manifest-etag", object.etag);
  if (const auto part = query_.find("part-number"); part && !dynamic) {
    const auto number = parse_number(*part);
    if (!number || *number == 0) throw Refusal{400, "Part number must be an integer greater than 0"};
    const auto segments = read_manifest(exchange_, *store_, bucket, object);
    headers.set("x-parts-count", std::to_string(segments.size()));
    headers.set("etag", "\"" + leaves->etag + "\"");
    if (*number > segments.size()) {
      headers.set("content-range", "bytes */" + std::to_string(leaves->size));
      return answer(416, std::move(headers), "The requested part number is not satisfiable");
    }
    ByteRange wanted;
    for (std::size_t i = 0; i < *number; ++i) {
      const swift::Segment& s = segments[i];
      const auto ranges = parse_ranges("bytes=" + s.range, s.size.value_or(0));
      wanted.begin = wanted.end;
      wanted.end += !s.data.empty()              ? s.data.size()
                    : ranges && !ranges->empty() ? ranges->front().size()
                                                 : s.size.value_or(0);
    }
    headers.set("content-range", "bytes " + std::to_string(wanted.begin) + "-" + std::to_string(wanted.end - 1) + "/" +
                                     std::to_string(leaves->size));
    headers.set("x-trans-id", "tx" + request_.id);
    exchange_.begin(206, headers, wanted.size());
    if (request_.method == "GET" &&
        !read_leaves(exchange_, store_, *leaves, wanted, [&](std::span<const std::byte> b) { exchange_.send(b); }))
      throw Disconnected();
    return;
  }
  send(object, std::move(headers), leaves->size, "\"" + leaves->etag + "\"",
       [&](ByteRange range, const ObjectStore::Sink& sink) {
         return read_leaves(exchange_, store_, *leaves, range, sink);
       });
}

void Swift::send(const Object& object, Headers headers, std::uint64_t size, std::string_view etag,
                 const std::function<bool(ByteRange, const ObjectStore::Sink&)>& read) {
  headers.set("etag", etag);
  add_cors(headers);
  headers.set("x-trans-id", "tx" + request_.id);
  headers.set("x-openstack-request-id", "tx" + request_.id);
  const std::string_view plain = etag.starts_with('"') ? etag.substr(1, etag.size() - 2) : etag;
  // Dates of headers are rounded up, so what is compared with them is, too.
  const Moment modified = (object.modified + 999) / 1000 * 1000;
  Verdict verdict = check_conditions(request_.headers, {plain, modified});
  // Here both have to hold.
  if (const auto since = parse_http_date(request_.headers.get("if-unmodified-since")); since && modified > *since)
    verdict = Verdict::failed;
  if (verdict == Verdict::failed) return answer(412, std::move(headers));
  if (verdict == Verdict::not_modified) return answer(304, std::move(headers));
  const bool head = request_.method == "HEAD";
  auto ranges = head ? std::nullopt : parse_ranges(request_.headers.get("range"), size);
  if (ranges && ranges->size() > 1 && object.headers.has(dynamic_mark)) ranges.reset();
  const auto range_text = [&](const ByteRange& r) {
    return "bytes " + std::to_string(r.begin) + "-" + std::to_string(r.end - 1) + "/" + std::to_string(size);
  };
  if (ranges && ranges->empty()) {
    headers.set("content-range", "bytes */" + std::to_string(size));
    return answer(416, std::move(headers), "<html><h1>Requested Range Not Satisfiable</h1></html>");
  }
  // The head leaves with the first bytes, so that a segment that has changed can still be told.
  bool begun = false;
  int status = 200;
  std::uint64_t length = size;
  const ObjectStore::Sink sink = [&](std::span<const std::byte> bytes) {
    if (!std::exchange(begun, true)) exchange_.begin(status, headers, length);
    exchange_.send(bytes);
  };
  const auto give = [&](const ByteRange& range) {
    if (range.size() == 0 || read(range, sink)) return;
    if (begun) throw Disconnected();
    throw Refusal{409, "Conflict"};
  };
  if (ranges && ranges->size() > 1) {
    const std::string boundary = request_.id, type(headers.get("content-type"));
    std::vector<std::string> heads;
    length = 0;
    for (const ByteRange& range : *ranges) {
      heads.push_back("--" + boundary + "\r\nContent-Type: " + type + "\r\nContent-Range: " + range_text(range) +
                      "\r\n\r\n");
      length += heads.back().size() + range.size() + 2;
    }
    const std::string end = "--" + boundary + "--";
    length += end.size();
    headers.set("content-type", "multipart/byteranges;boundary=" + boundary);
    status = 206;
    const auto text = [&](std::string_view t) { sink(std::as_bytes(std::span(t.data(), t.size()))); };
    for (std::size_t i = 0; i < ranges->size(); ++i) {
      text(heads[i]);
      give((*ranges)[i]);
      text("\r\n");
    }
    return text(end);
  }
  ByteRange range{0, size};
  if (ranges) {
    range = ranges->front();
    status = 206;
    length = range.size();
    headers.set("content-range", range_text(range));
  }
  if (!head) give(range);
  if (!begun) exchange_.begin(status, headers, length);
}

// --- POST and DELETE

void Swift::post_object() {
  const Bucket& bucket = need_container();
  need_put(bucket, object_);
  const Headers fresh = headers_to_store(object_, false);
  const auto expires = expiry();
  std::optional<s3::Error> locked;
  const bool there = store_->run(exchange_, [&](catalog::Database& db) {
    auto object = store::find_object(db, bucket.id, object_);
    if (!object || object->delete_marker || (object->expires != 0 && object->expires <= store_->now())) return false;
    // A POST changes the version in place, and can make it expire or stand for other objects.
    locked = s3::check_removal(object->lock, s3::Bypass::no, store_->now());
    if (locked) return true;
    Headers headers = fresh;
    for (const auto& [name, value] : object->headers) {
      const bool stays = name == static_mark || name == static_etag || name == manifest_size ||
                         name.starts_with("x-amz-checksum-") || name == "content-type";
      if (stays && !headers.has(name)) headers.set(name, value);
    }
    object->headers = std::move(headers);
    object->expires = expires.value_or(0);
    object->modified = store_->now();
    store::update_object(db, bucket.id, *object);
    return true;
  });
  if (locked) throw *locked;
  if (!there) throw Refusal{404, "<html><h1>Not Found</h1><p>The resource could not be found.</p></html>"};
  answer(202, {{"content-type", "text/html; charset=UTF-8"}});
}

void Swift::delete_object() {
  const Bucket& bucket = need_container();
  need(bucket, "s3:DeleteObject", object_);
  std::vector<std::pair<std::string, std::string>> segments;
  const auto found = find(bucket, object_);
  const auto at = request_.headers.find("x-if-delete-at");
  if (at && !parse_number(*at)) throw Refusal{400, "Bad X-If-Delete-At header value"};
  if (!found) throw Refusal{404, "<html><h1>Not Found</h1><p>The resource could not be found.</p></html>"};
  if (at && static_cast<Moment>(*parse_number(*at)) != found->expires / 1000)
    throw Refusal{412, "X-If-Delete-At and X-Delete-At do not match"};
  const bool with_segments = query_.get("multipart-manifest") == "delete" && is_static_manifest(*found);
  if (with_segments)
    for (const swift::Segment& s : read_manifest(exchange_, *store_, bucket, *found))
      if (s.data.empty()) segments.emplace_back(s.container, s.object);
  // All or nothing: without its manifest nobody would find the segments that stay.
  for (const auto& [container, key] : segments)
    if (const auto own = store_->container(exchange_, account_, container)) need(*own, "s3:DeleteObject", key);
  segments.emplace_back(container_, object_);
  for (const auto& [container, key] : segments) {
    const auto own = store_->container(exchange_, account_, container);
    if (own) call::delete_newest(*store_, exchange_, own->catalog, *own, key, account_);
  }
  if (!with_segments) return answer(204);
  const std::string count = std::to_string(segments.size());
  answer(200, {{"content-type", "text/plain"}},
         "Number Deleted: " + count + "\nNumber Not Found: 0\nResponse Body: \nResponse Status: 200 OK\nErrors:\n");
}

}  // namespace sd::http
