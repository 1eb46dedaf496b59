#include <algorithm>
#include <cstring>

#include "core/services/http/form.hpp"
#include "core/services/s3/checksum.hpp"
#include "core/services/s3/form_policy.hpp"
#include "core/services/s3/xml.hpp"
#include "runtime/services/s3/s3.hpp"

namespace sd::http {

using s3::Error;
using s3::Permission;

namespace {

void replace_all(std::string& text, std::string_view what, std::string_view with) {
  for (auto at = text.find(what); at != std::string::npos; at = text.find(what, at + with.size()))
    text.replace(at, what.size(), with);
}

// Of the policy, in either version. Nothing: it is right.
std::optional<Error> verify_policy(const Headers& fields, std::string_view secret) {
  const std::string policy(fields.get("policy"));
  if (const auto v4 = fields.find("x-amz-signature")) {
    const std::string_view credential = fields.get("x-amz-credential");
    const auto slash = credential.find('/');
    const std::string_view scope = slash == std::string_view::npos ? "" : credential.substr(slash + 1);
    if (!equal_secrets(to_hex(hmac_sha256(s3::signing_key(secret, scope), policy)), *v4))
      return Error{"SignatureDoesNotMatch", {}};
    return std::nullopt;
  }
  if (!equal_secrets(to_base64(hmac_sha1(secret, policy)), fields.get("signature")))
    return Error{"SignatureDoesNotMatch", {}};
  return std::nullopt;
}

}  // namespace

void S3::post_form() {
  if (!request_.headers.get("content-type").starts_with("multipart/form-data")) throw Error{"MethodNotAllowed", {}};
  // A form's signature covers its fields only.
  for (const auto& [name, value] : request_.headers)
    if (name.starts_with("x-amz-") && name != "x-amz-date" && name != "x-amz-content-sha256" &&
        name != "x-amz-user-agent")
      throw Error{"AccessDenied", "The header " + name + " is not signed; send it as a field of the form"};
  const Bucket& bucket = need_bucket();
  FormReader form(request_.headers.get("content-type"));
  std::vector<std::byte> buffer(64u << 10);
  std::string_view in;
  const auto next = [&] {
    for (;;) {
      const FormReader::Step step = form.next(in);
      if (step != FormReader::Step::more) return step;
      const std::size_t n = exchange_.read(buffer);
      if (n == 0) return FormReader::Step::error;
      in = {reinterpret_cast<const char*>(buffer.data()), n};
    }
  };
  Headers fields;
  for (;;) {
    const FormReader::Step step = next();
    if (step == FormReader::Step::file) break;
    if (step == FormReader::Step::done) throw Error{"InvalidArgument", "The form has no file"};
    if (step != FormReader::Step::field) throw Error{"MalformedPOSTRequest", {}};
    fields.set(to_lower(form.name()), form.text());
  }
  key_ = fields.get("key");
  if (key_.empty()) throw Error{"InvalidArgument", "The form has no key"};
  replace_all(key_, "${filename}", form.file_name());
  if (key_.size() > s3::max_key) throw Error{"KeyTooLongError", {}};
  if (key_.empty() || !is_utf8(key_) || key_.contains('\0'))
    throw Error{"InvalidArgument", "The form's key is not valid"};
  fields.set("key", key_);
  fields.set("bucket", bucket.name);  // the policy is about the bucket that is meant, whatever the form says

  s3::FormLimits limits;
  if (fields.has("policy")) {
    std::string access_key(fields.get("awsaccesskeyid"));
    if (const std::string_view credential = fields.get("x-amz-credential"); !credential.empty())
      access_key = credential.substr(0, credential.find('/'));
    if (access_key.empty() || (!fields.has("signature") && !fields.has("x-amz-signature")))
      throw Error{"InvalidArgument", "A form with a policy needs an access key and a signature"};
    const auto identity = store_->users().identity(exchange_, access_key);
    if (!identity) throw Error{"InvalidAccessKeyId", {}};
    if (auto error = verify_policy(fields, identity->secret)) throw *error;
    const auto policy = from_base64(fields.get("policy"));
    const auto checked = s3::check_form(policy.value_or(""), fields, store_->now());
    if (!checked) throw checked.error();
    limits = *checked;
    user_ = identity->user;
  }
  std::string tags;
  if (const auto xml = fields.find("tagging")) {
    const auto parsed = s3::parse_tagging(*xml);
    if (!parsed) throw parsed.error();
    tags = s3::to_text(*parsed);
  }
  if (auto error = s3::check_form_fields(fields)) throw *error;
  // Policy conditions name the fields as headers.
  for (const auto& [name, value] : fields)
    if (name == "acl" || name.starts_with("x-amz-")) request_.headers.set(name == "acl" ? "x-amz-acl" : name, value);
  const s3::ObjectLock lock = need_put(bucket, tags);

  Object object;
  object.key = key_;
  object.lock = lock;
  object.tags = tags;
  if (!fields.has("content-type")) fields.set("content-type", form.type());
  object.headers = headers_to_store(fields);
  if (!is_header_value(fields.get("success_action_redirect")))
    throw Error{"InvalidArgument", "success_action_redirect contains a control character"};
  const std::string owner = user_.id.empty() ? bucket.owner : user_.account;
  const auto acl = s3::canned_acl(fields.has("acl") ? fields.get("acl") : "private", owner, bucket.owner);
  if (!acl) throw Error{"InvalidArgument", "The canned ACL is unknown"};
  if (acl->is_public() && access_block(bucket).block_acls) throw Error{"AccessDenied", {}};
  object.acl = *acl;

  Digest md5(Algorithm::md5);
  const auto wish = s3::checksum_wish(fields);
  std::optional<Digest> checksum;
  if (wish) checksum.emplace(wish->algorithm);
  std::string_view piece;
  std::uint64_t size = 0;
  bool ended = false;
  const auto incoming = store_->bodies().receive(
      exchange_, bucket,
      [&](std::span<std::byte> to) -> std::size_t {
        while (piece.empty() && !ended) {
          const FormReader::Step step = next();
          if (step == FormReader::Step::error) throw Error{"MalformedPOSTRequest", {}};
          ended = step == FormReader::Step::done;
          if (step == FormReader::Step::data) piece = form.bytes();
        }
        const std::size_t n = std::min(to.size(), piece.size());
        std::memcpy(to.data(), piece.data(), n);
        piece.remove_prefix(n);
        md5.update(to.first(n));
        if (checksum) checksum->update(to.first(n));
        size += n;
        if (size > limits.most) throw Error{"EntityTooLarge", {}};
        return n;
      },
      std::nullopt);
  if (size < limits.least) throw Error{"EntityTooSmall", {}};
  object.size = size;
  const std::string digest = md5.finish();
  if (const auto wanted = fields.find("content-md5"); wanted && *wanted != to_base64(digest))
    throw Error{"BadDigest", {}};
  object.etag = to_hex(digest);
  if (checksum) {
    const std::string value = to_base64(checksum->finish());
    if (!wish->value.empty() && wish->value != value) throw Error{"BadDigest", {}};
    object.headers.set(s3::header_of(wish->algorithm), value);
    object.headers.set("x-amz-checksum-type", "FULL_OBJECT");
  }
  const std::string etag = "\"" + object.etag + "\"";
  Headers headers = store_object(bucket, std::move(object), &incoming);
  headers.set("location", "/" + bucket.name + "/" + percent_encode(key_, true));
  if (const std::string redirect(fields.get("success_action_redirect")); !redirect.empty()) {
    const char separator = redirect.find('?') == std::string::npos ? '?' : '&';
    headers.set("location", redirect + separator + "bucket=" + percent_encode(bucket.name) +
                                "&key=" + percent_encode(key_) + "&etag=" + percent_encode(etag));
    return answer(303, std::move(headers));
  }
  const std::string_view status = fields.get("success_action_status");
  if (status != "201") return answer(status == "200" ? 200 : 204, std::move(headers));
  s3::XmlWriter out("PostResponse", false);
  out.text("Location", headers.get("location")).text("Bucket", bucket.name).text("Key", key_).text("ETag", etag);
  answer_xml(out.finish(), 201, std::move(headers));
}

}  // namespace sd::http
