// JSON and XML documents from clients, parsed on a stack as small as that of the fiber which serves a request.
//
// Input: two bytes for a count, then up to five sections separated by '|': A|B|C|D|E. The document is A, B repeated
// `count` times, C, D repeated `count` times, and E. Deep nesting is thus a few mutations away from a short input.
#include <pthread.h>

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "core/services/http/json.hpp"
#include "core/services/http/limits.hpp"
#include "core/services/http/text.hpp"
#include "core/services/s3/acl.hpp"
#include "core/services/s3/cors.hpp"
#include "core/services/s3/documents.hpp"
#include "core/services/s3/form_policy.hpp"
#include "core/services/s3/lifecycle.hpp"
#include "core/services/s3/object_lock.hpp"
#include "core/services/s3/policy.hpp"
#include "core/services/swift/manifest.hpp"

using namespace sd;

namespace {

constexpr std::size_t max_text = 256u << 10;

void require(bool condition) {
  if (!condition) std::abort();
}

void read_xml(std::string_view text) {
  const auto same = [](std::string_view) { return std::string("a"); };
  if (const auto acl = s3::parse_acl(text, "a", {same, same, same}))
    require(s3::acl_of_text(s3::to_text(*acl)) == *acl);
  if (const auto tags = s3::parse_tagging(text)) require(s3::tags_of_text(s3::to_text(*tags)) == *tags);
  if (const auto rules = s3::parse_cors(text)) require(s3::parse_cors(s3::render_cors(*rules)).has_value());
  if (const auto lifecycle = s3::parse_lifecycle(text)) {
    require(s3::parse_lifecycle(s3::render(*lifecycle)).value().rules == lifecycle->rules);
    require(!lifecycle->of_version({.key = "key", .delete_marker = true, .has_older = true}));
    if (const auto expiration = lifecycle->of_version({"key", "a=b", 5}))
      require(lifecycle->first_covered("key") == "key" && http::is_header_value(s3::expiration_header(*expiration)));
  }
  if (const auto lock = s3::parse_lock_configuration(text))
    require(s3::parse_lock_configuration(s3::render(*lock)).value().retention_from(1) == lock->retention_from(1));
  if (const auto retention = s3::parse_retention(text, 0))
    require(s3::parse_retention(s3::render(*retention), 0).value() == *retention);
  (void)s3::parse_legal_hold(text);
  (void)s3::parse_delete(text);
  (void)s3::parse_complete(text);
  (void)s3::parse_versioning(text);
  (void)s3::parse_create_bucket(text);
  (void)s3::parse_public_access_block(text);
  (void)s3::parse_ownership(text);
}

void read_json(std::string_view text) {
  // Copying, comparing and printing recurse. Whatever the parser accepts must be safe for all three.
  if (const auto tree = http::parse_json(text, max_text))
    require(nlohmann::json(*tree) == *tree && !tree->dump().empty());
  const s3::PolicyRequest request{"a", "s3:GetObject", "b/key",
                                  [](std::string_view) { return std::optional<std::string>("1"); }};
  const s3::Policy stored = s3::Policy::load(text, "b");
  const s3::Policy::Effect effect = stored.evaluate(request);
  if (const auto policy = s3::Policy::parse(text, "b"))
    require(policy->evaluate(request) == effect && policy->is_public() == stored.is_public());
  (void)s3::check_form(text, {{"bucket", "b"}, {"key", "k"}}, 0);
  if (const auto segments = swift::parse_manifest(text))
    require(swift::manifest_of_text(swift::render_manifest(*segments)).size() == segments->size());
}

void* read_document(void* text) {
  read_xml(*static_cast<std::string*>(text));
  read_json(*static_cast<std::string*>(text));
  return nullptr;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2) return 0;
  const std::size_t count = data[0] << 8 | data[1];
  const auto sections = http::split({reinterpret_cast<const char*>(data) + 2, size - 2}, '|');
  std::string text;
  for (std::size_t i = 0; i < sections.size(); ++i)
    for (std::size_t n = i == 1 || i == 3 ? count : 1; n > 0 && text.size() < max_text; --n) text += sections[i];
  pthread_attr_t attributes;
  pthread_t thread;
  require(pthread_attr_init(&attributes) == 0 && pthread_attr_setstacksize(&attributes, http::fiber_stack_size) == 0 &&
          pthread_create(&thread, &attributes, read_document, &text) == 0 && pthread_join(thread, nullptr) == 0);
  pthread_attr_destroy(&attributes);
  return 0;
}
