#include "core/services/swift/manifest.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "core/services/http/json.hpp"
#include "core/services/http/text.hpp"

namespace sd::swift {

namespace {

using nlohmann::json;

std::string text_of(const json& object, const char* name) {
  return object.contains(name) && object[name].is_string() ? object[name].get<std::string>() : std::string();
}

std::string dump(const json& value) { return value.dump(-1, ' ', false, json::error_handler_t::replace); }

bool split_path(std::string_view path, Segment& segment) {
  if (path.starts_with('/')) path.remove_prefix(1);
  const auto slash = path.find('/');
  if (slash == std::string_view::npos || slash == 0 || slash + 1 == path.size()) return false;
  segment.container = path.substr(0, slash);
  segment.object = path.substr(slash + 1);
  return true;
}

}  // namespace

std::expected<std::vector<Segment>, std::string> parse_manifest(std::string_view text) {
  const auto parsed = http::parse_json(text, max_manifest);
  if (!parsed || !parsed->is_array()) return std::unexpected("Manifest must be valid JSON.\n");
  const json& list = *parsed;
  if (list.size() > max_segments) return std::unexpected("Number of object-backed segments must be <= 1000\n");
  std::vector<Segment> segments;
  std::string errors;
  for (std::size_t i = 0; i < list.size(); ++i) {
    const json& from = list[i];
    const auto refuse = [&](const std::string& why) { errors += "Index " + std::to_string(i) + ": " + why + "\n"; };
    if (!from.is_object()) {
      refuse("not a JSON object");
      continue;
    }
    Segment segment;
    if (from.contains("data")) {
      const auto bytes = http::from_base64(text_of(from, "data"));
      if (from.size() > 1)
        refuse("extraneous keys");
      else if (!bytes)
        refuse("data must be valid base64");
      else if (bytes->empty())
        refuse("too small; each segment must be at least 1 byte.");
      else
        segment.data = *bytes;
      segments.push_back(std::move(segment));
      continue;
    }
    for (const auto& [name, value] : from.items())
      if (name != "path" && name != "etag" && name != "size_bytes" && name != "range")
        refuse("extraneous keys \"" + name + "\"");
    if (!split_path(text_of(from, "path"), segment))
      refuse(from.contains("path") ? "path does not refer to an object. Path must be of the form /container/object."
                                   : "expected keys to include one of \"path\" or \"data\"");
    segment.etag = text_of(from, "etag");
    std::erase(segment.etag, '"');
    segment.range = text_of(from, "range");
    if (from.contains("size_bytes") && !from["size_bytes"].is_null()) {
      const json& size = from["size_bytes"];
      if (size.is_number_unsigned())
        segment.size = size.get<std::uint64_t>();
      else if (size.is_string())
        segment.size = http::parse_number(size.get<std::string>());
      if (!segment.size)
        refuse("invalid size_bytes");
      else if (*segment.size == 0)
        refuse("too small; each segment must be at least 1 byte.");
    }
    segments.push_back(std::move(segment));
  }
  if (!errors.empty()) return std::unexpected(errors);
  if (segments.empty()) return std::unexpected("Manifest must contain at least one segment.\n");
  if (!segments.back().data.empty() && std::ranges::all_of(segments, [](const Segment& s) { return !s.data.empty(); }))
    return std::unexpected("Inline data segments require at least one object-backed segment.\n");
  return segments;
}

std::string render_manifest(const std::vector<Segment>& segments) {
  json list = json::array();
  for (const Segment& s : segments) {
    if (!s.data.empty()) {
      list.push_back({{"data", http::to_base64(s.data)}});
      continue;
    }
    json one{{"name", "/" + s.container + "/" + s.object},
             {"hash", s.etag},
             {"bytes", s.size.value_or(0)},
             {"content_type", s.type},
             {"last_modified", s.modified}};
    if (!s.range.empty()) one["range"] = s.range;
    if (s.is_manifest) one["sub_slo"] = true;
    list.push_back(std::move(one));
  }
  return dump(list);
}

std::vector<Segment> manifest_of_text(std::string_view text) {
  std::vector<Segment> segments;
  const auto list = http::parse_json(text, max_stored_manifest);
  if (!list || !list->is_array()) return segments;
  for (const json& from : *list) {
    Segment s;
    if (from.contains("data")) {
      s.data = http::from_base64(text_of(from, "data")).value_or("");
    } else {
      split_path(text_of(from, "name"), s);
      s.etag = text_of(from, "hash");
      s.size = from.value("bytes", std::uint64_t{0});
      s.type = text_of(from, "content_type");
      s.modified = text_of(from, "last_modified");
      s.range = text_of(from, "range");
      s.is_manifest = from.value("sub_slo", false);
    }
    segments.push_back(std::move(s));
  }
  return segments;
}

std::string render_raw_manifest(const std::vector<Segment>& segments) {
  json list = json::array();
  for (const Segment& s : segments) {
    if (!s.data.empty()) {
      list.push_back({{"data", http::to_base64(s.data)}});
      continue;
    }
    json one{{"path", "/" + s.container + "/" + s.object}, {"etag", s.etag}, {"size_bytes", s.size.value_or(0)}};
    if (!s.range.empty()) one["range"] = s.range;
    list.push_back(std::move(one));
  }
  return dump(list);
}

}  // namespace sd::swift
