# Installs the systemd units and the configuration files. It runs at install time because the units contain the prefix,
# which `cmake --install --prefix` can still change. Only the prefix /usr installs files outside itself.
cmake_policy(VERSION 3.25...4.4)
include(${CMAKE_CURRENT_LIST_DIR}/install-common.cmake)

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
  set(devices "/dev/null rw")
  set(oom_score 0)
  if(program STREQUAL "sheep")
    set(oom_score -1000)
    set(devices "block-* rw")
    set(capabilities CAP_NET_BIND_SERVICE)  # for port 111, which NFS clients ask before they lock a file
  endif()
  install_template(service.in "${prefix}/lib/systemd/system/${unit}.service")
  set(CMAKE_INSTALL_MANIFEST_FILES ${CMAKE_INSTALL_MANIFEST_FILES} PARENT_SCOPE)
endfunction()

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
