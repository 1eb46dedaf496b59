// Large objects made of others, as Swift has them: what a client sends to make a static one, and what is stored.
// https://docs.openstack.org/swift/latest/overview_large_objects.html
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sd::swift {

inline constexpr std::size_t max_segments = 1000;
inline constexpr std::size_t max_manifest = 8u << 20;  // bytes, as a client sends it
// Bytes of a stored manifest together with all manifests nested in it, each counted as often as it is used.
inline constexpr std::size_t max_stored_manifest = 64u << 20;

struct Segment {
  std::string container{}, object{};
  std::string etag{};                   // of the segment; empty: any
  std::optional<std::uint64_t> size{};  // of the segment; nothing: any
  std::string range{};                  // "5-10", "5-" or "-5"; empty: all of it
  std::string data{};                   // in place of an object: bytes that lie in the manifest
  // What is known once the segment was looked at.
  std::string type{};
  std::string modified{};    // as listings have it
  bool is_manifest = false;  // it is a static large object itself
};

// What a client sends. The error is a sentence.
std::expected<std::vector<Segment>, std::string> parse_manifest(std::string_view json);
// As it is stored, and shown to who asks for the manifest; and back.
std::string render_manifest(const std::vector<Segment>& segments);
std::vector<Segment> manifest_of_text(std::string_view json);
// As it was sent: what one would send to make the same again.
std::string render_raw_manifest(const std::vector<Segment>& segments);

}  // namespace sd::swift
