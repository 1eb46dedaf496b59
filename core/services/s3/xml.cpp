#include "core/services/s3/xml.hpp"

#include <algorithm>
#include <charconv>

#include "core/services/http/limits.hpp"
#include "core/services/http/text.hpp"

namespace sd::s3 {

namespace {

// pugixml ends a text at a NUL, so the key "a&#0;b" would be read as "a". Numbers beyond Unicode may wrap to 0.
bool has_nul_or_invalid_reference(std::string_view text) {
  if (text.contains('\0')) return true;
  for (auto at = text.find("&#"); at != std::string_view::npos; at = text.find("&#", at + 2)) {
    const bool hex = text.substr(at + 2).starts_with('x');
    std::uint32_t code = 0;
    std::from_chars(text.data() + at + (hex ? 3 : 2), text.data() + text.size(), code, hex ? 16 : 10);
    if (code == 0 || code > 0x10ffff) return true;
  }
  return false;
}

// pugixml parses, traverses and frees a tree without recursion.
struct XmlShapeCheck final : pugi::xml_tree_walker {
  bool for_each(pugi::xml_node& node) override {
    if (node.type() == pugi::node_element) return static_cast<std::size_t>(depth()) < http::max_document_depth;
    // Readers take an element's first text node. A text that CDATA or a comment splits would be cut short.
    return !node.previous_sibling() || node.previous_sibling().type() == pugi::node_element;
  }
};

}  // namespace

pugi::xml_node parse_xml(pugi::xml_document& document, std::string_view text, const char* root) {
  if (text.size() > max_xml || has_nul_or_invalid_reference(text)) return {};
  if (!document.load_buffer(text.data(), text.size(), pugi::parse_default | pugi::parse_ws_pcdata_single)) return {};
  XmlShapeCheck check;
  return document.traverse(check) ? document.child(root) : pugi::xml_node();
}

bool has_only(pugi::xml_node node, std::initializer_list<std::string_view> children) {
  const auto listed = [&](std::string_view name) { return std::ranges::find(children, name) != children.end(); };
  const auto is_element = [](pugi::xml_node child) { return child.type() == pugi::node_element; };
  return std::all_of(node.begin(), node.end(), [&](pugi::xml_node child) {
    if (!is_element(child))
      return std::string_view(child.value()).find_first_not_of(" \t\r\n") == std::string_view::npos;
    const std::string name = child.name();
    if (listed(name + '*')) return true;
    return !child.next_sibling(child.name()) && (listed(name + '/') || (listed(name) && !child.find_child(is_element)));
  });
}

XmlWriter::XmlWriter(std::string_view root, bool with_namespace)
    : out_("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n") {
  open(root, with_namespace ? R"(xmlns="http://s3.amazonaws.com/doc/2006-03-01/")" : "");
}

XmlWriter& XmlWriter::open(std::string_view name, std::string_view attributes) {
  out_ += '<';
  out_ += name;
  if (!attributes.empty()) out_ += ' ';
  out_ += attributes;
  out_ += '>';
  opened_.emplace_back(name);
  return *this;
}

XmlWriter& XmlWriter::close() {
  out_ += "</" + opened_.back() + ">";
  opened_.pop_back();
  return *this;
}

XmlWriter& XmlWriter::text(std::string_view name, std::string_view value) {
  open(name);
  out_ += http::xml_escape(value);
  return close();
}

std::string XmlWriter::finish() {
  while (!opened_.empty()) close();
  return std::move(out_);
}

}  // namespace sd::s3
