// The name under which a client asks for a VDI: NAME, NAME?exclusive or NAME?exclusive=HOLDER.
#pragma once
#include <expected>
#include <string_view>

namespace sd::front {

// Views into the parsed text.
struct ExportName {
  std::string_view vdi;  // may be NAME@TAG; empty: the default export
  bool exclusive = false;
  std::string_view holder;  // empty: the lock belongs to the connection
};

// The error is a message for the client. An unknown option is an error, since the client may rely on it.
std::expected<ExportName, std::string_view> parse_export_name(std::string_view text);

}  // namespace sd::front
