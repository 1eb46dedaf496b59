# Defines Boost::headers and Boost::context: from the installed development packages if there are any, otherwise from
# the headers that scripts/toolchain/boost-headers.sh unpacked and the run-time library.
find_package(Boost 1.81 CONFIG QUIET COMPONENTS context)
if(NOT Boost_FOUND)
  # Older versions of Boost lack this header.
  find_path(boost_headers boost/asio/any_completion_handler.hpp PATHS ${CMAKE_SOURCE_DIR}/build/boost NO_CACHE)
  find_library(BOOST_CONTEXT_LIBRARY libboost_context.so.1.81.0)
  if(NOT BOOST_CONTEXT_LIBRARY OR NOT boost_headers)
    message(FATAL_ERROR "Boost 1.81 or later with Boost.Context was not found: run scripts/setup.sh --minimal")
  endif()
  if(NOT TARGET Boost::headers)  # the search defines it if only libboost1.81-dev is installed
    add_library(Boost::headers INTERFACE IMPORTED)
  endif()
  include_directories(SYSTEM ${boost_headers})  # some folders use Boost.Container without linking Boost::headers
  add_library(Boost::context SHARED IMPORTED)
  set_target_properties(Boost::context PROPERTIES IMPORTED_LOCATION ${BOOST_CONTEXT_LIBRARY}
                        INTERFACE_COMPILE_DEFINITIONS "BOOST_CONTEXT_DYN_LINK;BOOST_CONTEXT_NO_LIB")
endif()
