# Shared by the scripts that run at install time. Sets `prefix`, and `root`, below which etc/ is.

# `path` as one word of a unit's command line.
function(unit_word result path)
  string(REPLACE "%" "%%" path "${path}")
  if(path MATCHES " ")
    set(path "\"${path}\"")
  endif()
  set(${result} "${path}" PARENT_SCOPE)
endfunction()

# Written in place: the build directory may belong to another user.
macro(install_template template path)
  message(STATUS "Installing: $ENV{DESTDIR}${path}")
  configure_file(${CMAKE_CURRENT_LIST_DIR}/${template} "$ENV{DESTDIR}${path}" @ONLY NO_SOURCE_PERMISSIONS)
  list(APPEND CMAKE_INSTALL_MANIFEST_FILES "${path}")
endmacro()

get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
string(REGEX REPLACE "/$" "" prefix "${prefix}")
set(root "${prefix}")
if(prefix STREQUAL "/usr")
  set(root "")
endif()
