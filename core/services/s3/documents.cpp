#include "core/services/s3/documents.hpp"

#include <algorithm>

#include "core/services/http/text.hpp"
#include "core/services/s3/checksum.hpp"
#include "core/services/s3/xml.hpp"

namespace sd::s3 {

namespace {

std::string text_of(pugi::xml_node node, const char* name) { return node.child(name).text().get(); }

std::string without_quotes(std::string text) {
  std::erase(text, '"');
  return text;
}

std::size_t characters(std::string_view text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; }));
}

}  // namespace

bool is_bucket_name(std::string_view name) {
  const auto plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
  if (name.size() < 3 || name.size() > 63 || !plain(name.front()) || !plain(name.back())) return false;
  for (std::size_t i = 0; i < name.size(); ++i) {
    if (!plain(name[i]) && name[i] != '.' && name[i] != '-') return false;
    if (name[i] == '.' && !plain(name[i + 1])) return false;
    if (name[i] == '.' && !plain(name[i - 1])) return false;
  }
  const auto parts = http::split(name, '.');
  return parts.size() != 4 ||
         !std::ranges::all_of(parts, [](auto part) { return http::parse_number(part).has_value(); });
}

std::optional<CopySource> parse_copy_source(std::string_view header) {
  constexpr std::string_view version_mark = "?versionId=";
  CopySource source;
  if (const auto mark = header.rfind(version_mark); mark != std::string_view::npos) {
    source.version = header.substr(mark + version_mark.size());
    header = header.substr(0, mark);
  }
  std::string path = http::percent_decode(header);
  if (path.starts_with('/')) path.erase(0, 1);
  const auto slash = path.find('/');
  if (slash == std::string::npos || slash + 1 == path.size()) return std::nullopt;
  source.bucket = path.substr(0, slash);
  source.key = path.substr(slash + 1);
  return source;
}

std::optional<Error> check_tags(const Tags& tags, std::size_t most) {
  if (tags.size() > most) return Error{"InvalidTag", "Too many tags"};
  for (std::size_t i = 0; i < tags.size(); ++i) {
    if (tags[i].first.empty() || characters(tags[i].first) > 128) return Error{"InvalidTag", {}};
    if (characters(tags[i].second) > 256) return Error{"InvalidTag", {}};
    for (std::size_t j = 0; j < i; ++j)
      if (tags[i].first == tags[j].first) return Error{"InvalidTag", "A tag key appears twice"};
  }
  return std::nullopt;
}

static std::expected<Tags, Error> tags_below(const pugi::xml_node& list, std::size_t most) {
  Tags tags;
  for (const auto& tag : list.children("Tag")) {
    if (tags.size() > most) break;
    tags.emplace_back(text_of(tag, "Key"), text_of(tag, "Value"));
  }
  if (auto error = check_tags(tags, most)) return std::unexpected(*error);
  return tags;
}

std::expected<Tags, Error> parse_tagging(std::string_view xml, std::size_t most) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "Tagging");
  if (!root || !root.child("TagSet")) return failure("MalformedXML");
  return tags_below(root.child("TagSet"), most);
}

std::string render_tagging(const Tags& tags) {
  XmlWriter out("Tagging");
  out.open("TagSet");
  for (const auto& [key, value] : tags) out.open("Tag").text("Key", key).text("Value", value).close();
  return out.finish();
}

Tags tags_of_text(std::string_view text) { return http::Query::parse(text).parts; }

std::string to_text(const Tags& tags) {
  std::string text;
  for (const auto& [key, value] : tags)
    text += (text.empty() ? "" : "&") + http::percent_encode(key) + "=" + http::percent_encode(value);
  return text;
}

std::expected<DeleteList, Error> parse_delete(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "Delete");
  if (!root) return failure("MalformedXML");
  DeleteList list;
  list.quiet = text_of(root, "Quiet") == "true";
  for (const auto& node : root.children("Object")) {
    if (!node.child("Key") || list.entries.size() == max_deletes) return failure("MalformedXML");
    DeleteList::Entry entry{text_of(node, "Key"), text_of(node, "VersionId"), {}};
    if (node.child("ETag")) entry.conditions.etag = without_quotes(text_of(node, "ETag"));
    if (node.child("Size")) entry.conditions.size = http::parse_number(text_of(node, "Size")).value_or(UINT64_MAX);
    if (const std::string modified = text_of(node, "LastModifiedTime"); !modified.empty()) {
      auto moment = http::parse_iso_date(modified);
      if (!moment) moment = http::parse_http_date(modified);
      if (!moment) return failure("MalformedXML");
      entry.conditions.modified = moment;
    }
    list.entries.push_back(std::move(entry));
  }
  if (list.entries.empty()) return failure("MalformedXML");
  return list;
}

std::expected<std::vector<PartClaim>, Error> parse_complete(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "CompleteMultipartUpload");
  if (!root) return failure("MalformedXML");
  std::vector<PartClaim> parts;
  for (const auto& node : root.children("Part")) {
    const auto number = http::parse_number(text_of(node, "PartNumber"));
    if (!number || *number == 0 || *number > max_parts) return failure("InvalidPart");
    if (!parts.empty() && *number < parts.back().number) return failure("InvalidPartOrder");
    // Of a part that was sent twice the last one counts.
    if (!parts.empty() && *number == parts.back().number) parts.pop_back();
    PartClaim part{static_cast<std::uint32_t>(*number), without_quotes(text_of(node, "ETag")), {}};
    for (const auto& child : node.children())
      if (const std::string_view name = child.name(); name.starts_with("Checksum") && !child.text().empty())
        part.checksums.emplace_back(name.substr(8), child.text().get());
    parts.push_back(std::move(part));
  }
  if (parts.empty()) return failure("MalformedXML", "An upload must have at least one part");
  return parts;
}

std::expected<bool, Error> parse_versioning(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "VersioningConfiguration");
  if (text_of(root, "MfaDelete") == "Enabled") return failure("NotImplemented", "MFA delete is not supported");
  const std::string status = text_of(root, "Status");
  if (status != "Enabled" && status != "Suspended") return failure("MalformedXML");
  return status == "Enabled";
}

std::expected<BucketConfiguration, Error> parse_create_bucket(std::string_view xml) {
  if (http::trim(xml).empty()) return BucketConfiguration();
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "CreateBucketConfiguration");
  if (!root) return failure("MalformedXML");
  if (root.child("Location") || root.child("Bucket"))
    return failure("NotImplemented", "Directory buckets are not supported");
  auto tags = tags_below(root.child("Tags"), max_bucket_tags);
  if (!tags) return std::unexpected(tags.error());
  return BucketConfiguration{text_of(root, "LocationConstraint"), std::move(*tags)};
}

std::expected<PublicAccessBlock, Error> parse_public_access_block(std::string_view xml) {
  pugi::xml_document document;
  const auto root = parse_xml(document, xml, "PublicAccessBlockConfiguration");
  if (!root) return failure("MalformedXML");
  const auto is_set = [&](const char* name) { return http::equal_ignoring_case(text_of(root, name), "true"); };
  return PublicAccessBlock{is_set("BlockPublicAcls"), is_set("IgnorePublicAcls"), is_set("BlockPublicPolicy"),
                           is_set("RestrictPublicBuckets")};
}

std::string render(const PublicAccessBlock& block) {
  return XmlWriter("PublicAccessBlockConfiguration")
      .boolean("BlockPublicAcls", block.block_acls)
      .boolean("IgnorePublicAcls", block.ignore_acls)
      .boolean("BlockPublicPolicy", block.block_policy)
      .boolean("RestrictPublicBuckets", block.restrict_buckets)
      .finish();
}

bool is_ownership(std::string_view text) {
  return text == "BucketOwnerEnforced" || text == "BucketOwnerPreferred" || text == "ObjectWriter";
}

std::expected<std::string, Error> parse_ownership(std::string_view xml) {
  pugi::xml_document document;
  const std::string rule = text_of(parse_xml(document, xml, "OwnershipControls").child("Rule"), "ObjectOwnership");
  if (!is_ownership(rule)) return failure("MalformedXML");
  return rule;
}

}  // namespace sd::s3
