# Installs the systemd units and the configuration files. It runs at install time because the units contain the prefix,
# which `cmake --install --prefix` can still change. Only the prefix /usr installs files outside itself.
cmake_policy(VERSION 3.25)

# `path` as one word of a unit's command line.
function(unit_word result path)
  string(REPLACE "%" "%%" path "${path}")
  if(path MATCHES " ")
    set(path "\"${path}\"")
  endif()
  set(${result} "${path}" PARENT_SCOPE)
endfunction()

function(install_unit unit program configuration_file runtime description)
  unit_word(executable "${prefix}/bin/${program}")
  unit_word(configuration "${root}/etc/sheepdog/${configuration_file}")
  string(REPLACE "INSTANCE.conf" "%i.conf" configuration "${configuration}")
  string(REPLACE "%" "%%25" manual "${prefix}/share/doc/sheepdog")
  string(REPLACE " " "%%20" manual "${manual}")
  set(protect_home yes)
  if(prefix MATCHES "^/(home|root)(/|$)")
    set(protect_home read-only)  # `yes` would hide the programs
  endif()
  if(program STREQUAL "sheep")
    set(capabilities CAP_NET_BIND_SERVICE)  # for port 111, which NFS clients ask before they lock a file
  endif()
  # Written in place: the build directory may belong to another user.
  set(path "${root}/lib/systemd/system/${unit}.service")
  message(STATUS "Installing: $ENV{DESTDIR}${path}")
  configure_file(${CMAKE_CURRENT_FUNCTION_LIST_DIR}/service.in "$ENV{DESTDIR}${path}" @ONLY NO_SOURCE_PERMISSIONS)
  set(CMAKE_INSTALL_MANIFEST_FILES ${CMAKE_INSTALL_MANIFEST_FILES} "${path}" PARENT_SCOPE)
endfunction()

get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
string(REGEX REPLACE "/$" "" prefix "${prefix}")
set(root "${prefix}")
if(prefix STREQUAL "/usr")
  set(root "")
endif()

install_unit(sheep sheep sheep.conf sheepdog "Sheepdog storage node")
install_unit(sheep@ sheep sheep-INSTANCE.conf sheepdog-%i "Sheepdog storage node %i")
install_unit(shepherd shepherd shepherd.conf shepherd "Sheepdog monitor and witness")

foreach(name sheep.conf shepherd.conf)
  set(path "$ENV{DESTDIR}${root}/etc/sheepdog/${name}")
  if(EXISTS "${path}" OR IS_SYMLINK "${path}")
    message(STATUS "Keeping: ${path}")
  else()
    file(INSTALL ${CMAKE_CURRENT_LIST_DIR}/${name} DESTINATION "${root}/etc/sheepdog")
  endif()
endforeach()
