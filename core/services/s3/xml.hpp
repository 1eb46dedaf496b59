// XML as S3 speaks it: documents that a client sends, read with pugixml, and those it gets, written in one go.
#pragma once
#include <initializer_list>
#include <pugixml.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace sd::s3 {

inline constexpr std::size_t max_xml = 4u << 20;  // bytes

// The root element if the text is well-formed, within max_xml and http::max_document_depth, and the root has this name;
// else an empty node. Entities of a document's own are not expanded.
pugi::xml_node parse_xml(pugi::xml_document& document, std::string_view text, const char* root);

// Whether `node` contains nothing but the listed elements. "Name" occurs at most once and holds only text, "Name/"
// occurs at most once and may hold elements, and "Name*" may also repeat. True for an empty node.
bool has_only(pugi::xml_node node, std::initializer_list<std::string_view> children);

class XmlWriter {
 public:
  // With the namespace of S3, unless told.
  explicit XmlWriter(std::string_view root, bool with_namespace = true);

  XmlWriter& open(std::string_view name, std::string_view attributes = {});
  XmlWriter& close();
  XmlWriter& text(std::string_view name, std::string_view value);
  XmlWriter& number(std::string_view name, std::uint64_t value) { return text(name, std::to_string(value)); }
  XmlWriter& boolean(std::string_view name, bool value) { return text(name, value ? "true" : "false"); }
  XmlWriter& raw(std::string_view xml) {
    out_ += xml;
    return *this;
  }
  std::string finish();  // closes what is open

 private:
  std::string out_;
  std::vector<std::string> opened_;
};

}  // namespace sd::s3
