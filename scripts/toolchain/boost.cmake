# Defines Boost::headers and Boost::context: from the headers that boost-headers.sh unpacked and the run-time library,
# or else from the installed development packages. In this order, packaging reuses what the quickstart has compiled.
set(boost_headers ${CMAKE_SOURCE_DIR}/build/boost)
if(EXISTS ${boost_headers}/boost/version.hpp)
  file(STRINGS ${boost_headers}/boost/version.hpp version REGEX "define BOOST_LIB_VERSION")
  string(REGEX REPLACE ".*\"([0-9]+)_([0-9]+)\".*" "\\1.\\2.0" version "${version}")
  find_library(boost_context libboost_context.so.${version} NO_CACHE)
endif()
if(boost_context)
  add_library(Boost::headers INTERFACE IMPORTED)
  include_directories(SYSTEM ${boost_headers})  # some folders use Boost.Container without linking Boost::headers
  add_library(Boost::context SHARED IMPORTED)
  set_target_properties(Boost::context PROPERTIES IMPORTED_LOCATION ${boost_context}
                        INTERFACE_COMPILE_DEFINITIONS "BOOST_CONTEXT_DYN_LINK;BOOST_CONTEXT_NO_LIB")
else()
  find_package(Boost 1.81 CONFIG QUIET COMPONENTS context)
  if(NOT Boost_FOUND)
    message(FATAL_ERROR "Boost 1.81 or later with Boost.Context was not found: run scripts/setup.sh --minimal")
  endif()
endif()
