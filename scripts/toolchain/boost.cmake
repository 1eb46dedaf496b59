# Defines Boost::headers and Boost::context: from the installed development packages if there are any, otherwise from
# the headers that scripts/toolchain/boost-headers.sh unpacked and the run-time library.
find_package(Boost 1.81 CONFIG QUIET COMPONENTS context)
if(NOT Boost_FOUND)
  # Older versions of Boost lack this header.
  find_path(boost_headers boost/asio/any_completion_handler.hpp HINTS ${CMAKE_SOURCE_DIR}/build/boost NO_CACHE)
  if(boost_headers)
    file(STRINGS ${boost_headers}/boost/version.hpp version REGEX "define BOOST_LIB_VERSION")
    string(REGEX REPLACE ".*\"([0-9]+)_([0-9]+)\".*" "\\1.\\2.0" version "${version}")
    find_library(boost_context libboost_context.so.${version} NO_CACHE)
  endif()
  if(NOT boost_context)
    message(FATAL_ERROR "Boost 1.81 or later with Boost.Context was not found: run scripts/setup.sh --minimal")
  endif()
  if(NOT TARGET Boost::headers)  # the search defines it if only the headers are installed
    add_library(Boost::headers INTERFACE IMPORTED)
  endif()
  include_directories(SYSTEM ${boost_headers})  # some folders use Boost.Container without linking Boost::headers
  add_library(Boost::context SHARED IMPORTED)
  set_target_properties(Boost::context PROPERTIES IMPORTED_LOCATION ${boost_context}
                        INTERFACE_COMPILE_DEFINITIONS "BOOST_CONTEXT_DYN_LINK;BOOST_CONTEXT_NO_LIB")
endif()
