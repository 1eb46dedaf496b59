# sd_embed_page(OUTPUT): writes a C++ file that defines page_files() (page_files.hpp) with the files of page/.
function(sd_embed_page output)
  set(type.html text/html)
  set(type.css text/css)
  set(type.js text/javascript)
  set(type.svg image/svg+xml)
  set(page ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/page)
  file(GLOB paths CONFIGURE_DEPENDS ${page}/*.html ${page}/*.css ${page}/*.js ${page}/*.svg)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${paths})
  set(entries "")
  foreach(path IN LISTS paths)
    get_filename_component(name ${path} NAME)
    get_filename_component(suffix ${path} LAST_EXT)
    file(READ ${path} text)
    string(APPEND entries "{\"${name}\", \"${type${suffix}}; charset=utf-8\", R\"PAGE(${text})PAGE\"},\n")
  endforeach()
  file(CONFIGURE OUTPUT ${output} @ONLY CONTENT [[
#include "runtime/services/monitor/page_files.hpp"
std::span<const sd::monitor::PageFile> sd::monitor::page_files() {
  static constexpr PageFile files[] = {@entries@};
  return files;
}
]])
endfunction()
