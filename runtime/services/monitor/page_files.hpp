// The files of page/, which embed_page.cmake compiles into the program.
#pragma once
#include <span>
#include <string_view>

namespace sd::monitor {

struct PageFile {
  std::string_view name, content_type, text;
};
std::span<const PageFile> page_files();

}  // namespace sd::monitor
