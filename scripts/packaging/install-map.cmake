# Installs the systemd unit and the udev rules of `dog vdi map`.
cmake_policy(VERSION 3.25...4.4)
include(${CMAKE_CURRENT_LIST_DIR}/install-common.cmake)

unit_word(executable "${prefix}/bin/dog")
string(REPLACE "%" "%%" configuration "${root}/etc/sheepdog")
install_template(map.service.in "${prefix}/lib/systemd/system/sheepdog-map@.service")
install_template(map.rules "${prefix}/lib/udev/rules.d/60-sheepdog-map.rules")
