// Reads and writes <LifecycleConfiguration>.
#include <set>

#include "core/services/http/text.hpp"
#include "core/services/s3/lifecycle.hpp"
#include "core/services/s3/xml.hpp"

namespace sd::s3 {

namespace {

constexpr std::uint64_t max_rule_days = 1'000'000;  // keeps every expiry date before the year 10000
constexpr std::size_t max_rule_id = 255;

// Reads one <Rule>, and keeps the first error.
class RuleReader {
 public:
  std::expected<LifecycleRule, Error> read(pugi::xml_node node) && {
    if (node.child("Transition") || node.child("NoncurrentVersionTransition"))
      return failure("InvalidStorageClass", "Lifecycle transitions are not supported: there is only one storage class");
    allow(node, {"ID", "Status", "Prefix", "Filter/", "Expiration/", "NoncurrentVersionExpiration/",
                 "AbortIncompleteMultipartUpload/"});
    rule_.id = node.child_value("ID");
    require(rule_.id.size() <= max_rule_id, "InvalidArgument", "A rule ID may have at most 255 bytes");
    const std::string_view status = node.child_value("Status");
    rule_.enabled = status == "Enabled";
    require(rule_.enabled || status == "Disabled", "MalformedXML", "A rule's Status must be Enabled or Disabled");
    read_filter(node);
    if (const auto action = node.child("Expiration")) read_expiration(action);
    if (const auto action = node.child("NoncurrentVersionExpiration")) read_noncurrent(action);
    if (const auto action = node.child("AbortIncompleteMultipartUpload")) read_abort(action);
    require(rule_.days || rule_.date || rule_.expired_markers.has_value() || rule_.noncurrent_days || rule_.upload_days,
            "InvalidRequest", "A rule needs at least one action");
    if (error_) return std::unexpected(*error_);
    return std::move(rule_);
  }

 private:
  void require(bool holds, std::string_view code, std::string_view message) {
    if (!holds && !error_) error_ = Error{code, std::string(message)};
  }

  void allow(pugi::xml_node node, std::initializer_list<std::string_view> children) {
    require(has_only(node, children), "MalformedXML", std::string(node.name()) + " has unknown or repeated content");
  }

  void read_number(pugi::xml_node node, std::optional<std::uint64_t>& to, std::uint64_t least, std::uint64_t most) {
    if (!node) return;
    const std::string name = node.name();
    require(!to, "MalformedXML", name + " appears twice");
    to = http::parse_number(http::trim(node.child_value()));
    require(to && *to >= least && *to <= most, "InvalidArgument",
            name + " must be an integer from " + std::to_string(least) + " to " + std::to_string(most));
  }

  // S3 wants several predicates inside <And>. Ceph also accepts them outside, with the same meaning.
  void read_filter(pugi::xml_node rule) {
    const auto filter = rule.child("Filter"), all = filter.child("And");
    rule_.legacy_prefix = !filter;
    require(filter || rule.child("Prefix"), "MalformedXML", "A rule needs a Filter; an empty one selects all objects");
    allow(filter, {"Prefix", "Tag*", "ObjectSizeGreaterThan", "ObjectSizeLessThan", "And/"});
    allow(all, {"Prefix", "Tag*", "ObjectSizeGreaterThan", "ObjectSizeLessThan"});
    for (const auto node : {rule, filter, all}) read_predicates(node);
    if (const auto error = check_tags(rule_.tags)) require(false, error->code, error->message);
    require(rule_.prefix.size() <= max_key, "InvalidArgument", "A rule's prefix may have at most 1024 bytes");
    require(!rule_.larger_than || !rule_.smaller_than || *rule_.larger_than < *rule_.smaller_than, "InvalidArgument",
            "ObjectSizeGreaterThan must be less than ObjectSizeLessThan");
  }

  void read_predicates(pugi::xml_node node) {
    const std::string_view prefix = node.child_value("Prefix");
    if (prefix.starts_with(rule_.prefix)) rule_.prefix = prefix;
    require(rule_.prefix.starts_with(prefix), "InvalidArgument", "A rule has prefixes that exclude each other");
    for (const auto& tag : node.children("Tag")) {
      allow(tag, {"Key", "Value"});
      rule_.tags.emplace_back(tag.child_value("Key"), tag.child_value("Value"));
    }
    read_number(node.child("ObjectSizeGreaterThan"), rule_.larger_than, 0, INT64_MAX);
    read_number(node.child("ObjectSizeLessThan"), rule_.smaller_than, 1, INT64_MAX);
  }

  void read_expiration(pugi::xml_node node) {
    allow(node, {"Days", "Date", "ExpiredObjectDeleteMarker"});
    read_number(node.child("Days"), rule_.days, 1, max_rule_days);
    if (const auto date = node.child("Date")) {
      rule_.date = http::parse_iso_date(date.child_value());
      require(rule_.date && *rule_.date >= 0 && *rule_.date < year_10000 && *rule_.date % ms_per_day == 0,
              "InvalidArgument", "Date must be an ISO 8601 date at midnight UTC");
    }
    if (const auto markers = node.child("ExpiredObjectDeleteMarker")) {
      const std::string_view value = markers.child_value();
      require(value == "true" || value == "false", "MalformedXML", "ExpiredObjectDeleteMarker must be true or false");
      rule_.expired_markers = value == "true";
    }
    const bool timed = rule_.days || rule_.date, removes_markers = rule_.expired_markers.value_or(false);
    require(timed ? !(rule_.days && rule_.date) && !removes_markers : rule_.expired_markers.has_value(), "MalformedXML",
            "Expiration needs exactly one of Days, Date and ExpiredObjectDeleteMarker");
    if (removes_markers) require_prefix_only("ExpiredObjectDeleteMarker");
  }

  void read_noncurrent(pugi::xml_node node) {
    allow(node, {"NoncurrentDays", "NewerNoncurrentVersions"});
    read_number(node.child("NoncurrentDays"), rule_.noncurrent_days, 1, max_rule_days);
    read_number(node.child("NewerNoncurrentVersions"), rule_.kept_versions, 0, max_kept_versions);
    require(rule_.noncurrent_days.has_value(), "MalformedXML", "NoncurrentVersionExpiration needs NoncurrentDays");
  }

  void read_abort(pugi::xml_node node) {
    allow(node, {"DaysAfterInitiation"});
    read_number(node.child("DaysAfterInitiation"), rule_.upload_days, 1, max_rule_days);
    require(rule_.upload_days.has_value(), "MalformedXML", "AbortIncompleteMultipartUpload needs DaysAfterInitiation");
    require_prefix_only(node.name());
  }

  void require_prefix_only(const std::string& action) {
    require(rule_.tags.empty() && !rule_.larger_than && !rule_.smaller_than, "InvalidRequest",
            action + " cannot be combined with a filter on tags or sizes");
  }

  LifecycleRule rule_;
  std::optional<Error> error_;
};

void write_filter(XmlWriter& out, const LifecycleRule& rule) {
  const std::size_t others = rule.tags.size() + (rule.larger_than ? 1 : 0) + (rule.smaller_than ? 1 : 0);
  const bool several = others + (rule.prefix.empty() ? 0 : 1) > 1;
  if (!rule.legacy_prefix) out.open("Filter");
  if (several) out.open("And");
  if (!rule.prefix.empty() || others == 0) out.text("Prefix", rule.prefix);
  for (const auto& [key, value] : rule.tags) out.open("Tag").text("Key", key).text("Value", value).close();
  if (rule.larger_than) out.number("ObjectSizeGreaterThan", *rule.larger_than);
  if (rule.smaller_than) out.number("ObjectSizeLessThan", *rule.smaller_than);
  if (several) out.close();
  if (!rule.legacy_prefix) out.close();
}

void write_actions(XmlWriter& out, const LifecycleRule& rule) {
  if (rule.days || rule.date || rule.expired_markers.has_value()) {
    out.open("Expiration");
    if (rule.days) out.number("Days", *rule.days);
    if (rule.date) out.text("Date", http::iso_date(*rule.date));
    if (rule.expired_markers.has_value()) out.boolean("ExpiredObjectDeleteMarker", *rule.expired_markers);
    out.close();
  }
  if (rule.noncurrent_days) {
    out.open("NoncurrentVersionExpiration").number("NoncurrentDays", *rule.noncurrent_days);
    if (rule.kept_versions) out.number("NewerNoncurrentVersions", *rule.kept_versions);
    out.close();
  }
  if (rule.upload_days)
    out.open("AbortIncompleteMultipartUpload").number("DaysAfterInitiation", *rule.upload_days).close();
}

}  // namespace

std::expected<Lifecycle, Error> parse_lifecycle(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "LifecycleConfiguration");
  if (!root.child("Rule") || !has_only(root, {"Rule*"})) return failure("MalformedXML");
  Lifecycle lifecycle;
  std::set<std::string> ids;
  for (const auto& node : root.children("Rule")) {
    if (lifecycle.rules.size() == max_lifecycle_rules)
      return failure("InvalidArgument", "A bucket may have at most 1000 lifecycle rules");
    auto rule = RuleReader().read(node);
    if (!rule) return std::unexpected(rule.error());
    if (!rule->id.empty() && !ids.insert(rule->id).second)
      return failure("InvalidArgument", "Two rules have the same ID");
    lifecycle.rules.push_back(std::move(*rule));
  }
  std::size_t number = 0;
  for (LifecycleRule& rule : lifecycle.rules)
    while (rule.id.empty())
      if (const std::string id = "rule-" + std::to_string(++number); !ids.contains(id)) rule.id = id;
  return lifecycle;
}

std::string render(const Lifecycle& lifecycle) {
  XmlWriter out("LifecycleConfiguration");
  for (const LifecycleRule& rule : lifecycle.rules) {
    out.open("Rule").text("ID", rule.id);
    write_filter(out, rule);
    out.text("Status", rule.enabled ? "Enabled" : "Disabled");
    write_actions(out, rule);
    out.close();
  }
  return out.finish();
}

}  // namespace sd::s3
