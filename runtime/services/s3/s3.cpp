#include "runtime/services/s3/s3.hpp"

#include <algorithm>

#include "core/services/s3/cors.hpp"
#include "core/services/s3/xml.hpp"
#include "runtime/services/objects/copy_retry.hpp"

namespace sd::http {

using s3::Error;

constexpr std::size_t max_ignored_body = 64u << 10;  // of an operation that takes none

S3::S3(Exchange& exchange, std::shared_ptr<ObjectStore> store, std::shared_ptr<const Bucket> bucket,
       const S3Options& options)
    : exchange_(exchange),
      store_(std::move(store)),
      options_(options),
      request_(exchange.request),
      query_(Query::parse(exchange.request.query)),
      bucket_(std::move(bucket)) {}

void S3::serve() {
  std::optional<Error> error;
  try {
    dispatch();
  } catch (const Error& e) {
    error = e;
  } catch (const Unavailable& e) {
    error = e.error();
  }
  if (!error) return;
  if (error->code == "AccessDenied" && error->message.empty() && user_.id.empty())
    error->message =
        "Access denied: the request is not signed. Sign it with an access key; an administrator creates one with `dog "
        "http user add NAME`";
  if (exchange_.status() != 0) throw Disconnected();  // half of the answer is out: the client must not believe it
  fail(*error);
}

void S3::answer(int status, Headers headers, std::string_view body) {
  headers.set("x-amz-request-id", request_.id);
  for (const auto& [name, value] : extra_) headers.set(name, value);
  exchange_.respond(status, headers, body);
}

void S3::answer_xml(const std::string& xml, int status, Headers headers) {
  headers.set("content-type", "application/xml");
  answer(status, std::move(headers), xml);
}

void S3::fail(const Error& error) {
  const int status = s3::status_of(error.code);
  if (status == 304) return answer(status);
  // The cause may be a Content-Length that was too short. The rest of the body would then corrupt the client's retry.
  if (error.code == "BadDigest") extra_.set("connection", "close");
  // A client must be able to parse the error whatever the request contained.
  const auto readable = [](std::string_view text) {
    return is_header_value(text) && is_utf8(text) ? std::string(text) : percent_encode(text, true);
  };
  s3::XmlWriter out("Error", false);
  out.text("Code", error.code)
      .text("Message", readable(error.message.empty() ? s3::message_of(error.code) : std::string_view(error.message)));
  if (!bucket_name_.empty()) out.text("BucketName", readable(bucket_name_));
  if (!key_.empty()) out.text("Key", readable(key_));
  answer_xml(out.text("Resource", readable(percent_decode(request_.path)))
                 .text("RequestId", request_.id)
                 .text("HostId", "sheep")
                 .finish(),
             status);
}

// "/bucket/key", or a bucket in the host's name. Returns the bucket in the host's name, the bucket, and the key.
static std::tuple<std::string, std::string, std::string> names_of(const Request& request, const S3Options& options) {
  std::string_view path = request.path;
  if (path.starts_with('/')) path.remove_prefix(1);
  std::string_view host = request.headers.get("host");
  host = host.substr(0, host.find(':'));
  if (!options.domain.empty() && host.size() > options.domain.size() + 1 && host.ends_with("." + options.domain)) {
    const std::string bucket(host.substr(0, host.size() - options.domain.size() - 1));
    return {bucket, bucket, percent_decode(path)};
  }
  const auto slash = std::min(path.find('/'), path.size());
  return {"", percent_decode(path.substr(0, slash)), percent_decode(path.substr(std::min(slash + 1, path.size())))};
}

std::string S3::bucket_of(const Request& request, const S3Options& options) {
  return std::get<1>(names_of(request, options));
}

void S3::find_names() {
  std::tie(host_bucket_, bucket_name_, key_) = names_of(request_, options_);
  if (key_.size() > s3::max_key) throw Error{"KeyTooLongError", {}};
  if (!is_utf8(key_) || !is_utf8(bucket_name_) || key_.find('\0') != std::string::npos) throw Error{"InvalidURI", {}};
}

void S3::authenticate() {
  const Moment now = store_->now();
  const auto with = [&](const Headers& headers) {
    return s3::SignedRequest{request_.method, request_.path, request_.query, headers, host_bucket_};
  };
  auto claim = s3::parse_claim(with(exchange_.request.headers), now);
  if (!claim) throw claim.error();
  claim_ = std::move(*claim);
  if (claim_.kind == s3::Claim::Kind::anonymous) return;
  const auto identity = store_->users().identity(exchange_, claim_.access_key);
  if (!identity) throw Error{"InvalidAccessKeyId", {}};
  // Version 4 signs the whole query. Version 2 signs x-amz- parameters as the headers that they stand for.
  const bool v4 = claim_.kind == s3::Claim::Kind::v4_header || claim_.kind == s3::Claim::Kind::v4_query;
  if (auto error = s3::verify(claim_, with(v4 ? exchange_.request.headers : request_.headers), identity->secret, now))
    throw *error;
  user_ = identity->user;
  secret_ = identity->secret;
}

void S3::dispatch() {
  find_names();
  // Until a signature names a user. Without an ID, ACLs and policies still see an unsigned request.
  if (request_.anonymous) user_.account = anonymous_account;
  if (request_.method == "OPTIONS") return preflight();
  if (const std::string* cors = bucket_ ? bucket_->setting("cors") : nullptr; cors && request_.headers.has("origin")) {
    const auto rules = s3::parse_cors(*cors);
    if (rules) {
      if (const auto headers =
              s3::allow_origin(*rules, request_.headers.get("origin"),
                               request_.headers.find("access-control-request-method").value_or(request_.method), {}))
        extra_ = *headers;
    }
  }
  if (bucket_name_.empty() && !key_.empty()) throw Error{"NoSuchBucket", {}};
  if (auto error = s3::add_query_headers(query_, request_.headers)) throw *error;
  using enum s3::Target;
  const auto route = s3::find_route(bucket_name_.empty() ? service
                                    : key_.empty()       ? bucket
                                                         : object,
                                    request_.method, query_, request_.headers);
  if (route && (*route)->operation == s3::Operation::post_form) return post_form();  // the form has the signature
  authenticate();
  if (!route) throw route.error();
  if (const auto owner = request_.headers.find("x-amz-expected-bucket-owner");
      owner && bucket_ && *owner != bucket_->owner)
    throw Error{"AccessDenied", "The bucket's owner does not match x-amz-expected-bucket-owner"};
  read_document(**route);
  run(**route);
}

// The only place where a body other than object data is read, so none escapes its signed hash and its checksums.
void S3::read_document(const s3::Route& route) {
  if (route.max_document == s3::streamed_body || request_.method == "GET" || request_.method == "HEAD") return;
  // Otherwise these headers describe the object that is being copied or assembled, not the body.
  const bool has_document = route.max_document > 0;
  if (!has_document) request_.headers.remove("content-md5");
  const bool has_checksum = has_document && route.operation != s3::Operation::complete_upload;
  S3Body body(exchange_, request_.headers, claim_, secret_,
              has_checksum ? s3::checksum_wish(request_.headers) : std::nullopt);
  document_ = body.read_document(has_document ? route.max_document : max_ignored_body);
}

void S3::run(const s3::Route& route) {
  using Op = s3::Operation;
  switch (route.operation) {
    case Op::list_buckets: return list_buckets();
    case Op::other_service:  // clients of IAM and of other services understand errors of this form only
      return answer_xml(s3::XmlWriter("ErrorResponse", false)
                            .open("Error")
                            .text("Type", "Sender")
                            .text("Code", "InvalidAction")
                            .text("Message", "This server supports only S3 and Swift requests")
                            .close()
                            .text("RequestId", request_.id)
                            .finish(),
                        400);
    case Op::create_bucket: return create_bucket();
    case Op::delete_bucket: return delete_bucket();
    case Op::head_bucket: return head_bucket();
    case Op::list_objects: return list_objects(query_.get("list-type") == "2");
    case Op::list_versions: return list_versions();
    case Op::list_uploads: return list_uploads();
    case Op::delete_objects: return delete_objects();
    case Op::post_form: return post_form();
    case Op::get_setting: return get_setting(route);
    case Op::put_setting:
    case Op::delete_setting: return change_setting(route);
    case Op::get_empty_setting:
      need_bucket_owner(need_bucket(), route.action);
      return answer_xml(s3::XmlWriter(route.if_unset).finish());
    case Op::get_bucket_acl: return get_bucket_acl();
    case Op::put_bucket_acl: return put_bucket_acl();
    case Op::get_versioning: return get_versioning();
    case Op::put_versioning: return put_versioning();
    case Op::get_policy_status: return get_policy_status();
    case Op::get_location: return get_location();
    case Op::get_request_payment:
      need_bucket_owner(need_bucket(), "s3:GetBucketRequestPayment");
      return answer_xml(s3::XmlWriter("RequestPaymentConfiguration").text("Payer", "BucketOwner").finish());
    case Op::get_object: return get_object();
    case Op::put_object: return put_object();
    case Op::copy_object: return with_copy_retries([this] { copy_object(); });
    case Op::delete_object: return delete_object();
    case Op::get_attributes: return get_attributes();
    case Op::get_object_acl: return get_object_acl();
    case Op::put_object_acl: return put_object_acl();
    case Op::get_tagging: return get_tagging();
    case Op::put_tagging: return put_tagging();
    case Op::get_lock: return get_lock(route);
    case Op::put_lock: return put_lock(route);
    case Op::get_torrent: throw Error{"NoSuchKey", "Torrents are not supported"};
    case Op::start_upload: return start_upload();
    case Op::put_part: return put_part();
    case Op::copy_part: return copy_part();
    case Op::list_parts: return list_parts();
    case Op::complete_upload: return complete_upload();
    case Op::abort_upload: return abort_upload();
  }
}

}  // namespace sd::http
