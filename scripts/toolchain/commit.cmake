# A script that writes source_commit.cpp for the checkout in TREE. An unchanged file keeps its time, so nothing is relinked.
set(commit "")
if(EXISTS ${TREE}/.git)
  execute_process(COMMAND git -C ${TREE} describe --always --abbrev=8 --exclude=* --dirty=-modified
                  OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(commit STREQUAL "")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT source_commit.cpp @ONLY CONTENT [[
#include "core/base/source_commit.hpp"
std::string_view sd::source_commit() { return "@commit@"; }
]])
