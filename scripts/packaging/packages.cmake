# What is installed where, and the Debian packages `sheepdog`, `sheepdog-tools` and `sheepdog-sim`.
# scripts/package.sh makes them.
set(documents ${CMAKE_BINARY_DIR}/documents)
set(pages dog.1 sheepfs.1 sheepsim.1 sheep.8 shepherd.8 storedump.8 dog.bash _dog)
list(TRANSFORM pages PREPEND ${documents}/)
set(programs sheep shepherd dog sheepfs storedump sheepsim)
add_custom_command(OUTPUT ${pages} DEPENDS ${programs} scripts/packaging/documents.sh VERBATIM
                   COMMAND ${CMAKE_SOURCE_DIR}/scripts/packaging/documents.sh ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${documents})
add_custom_target(documents DEPENDS ${pages})

install(TARGETS sheep shepherd RUNTIME DESTINATION bin COMPONENT node)
install(FILES ${documents}/sheep.8 ${documents}/shepherd.8 DESTINATION share/man/man8 COMPONENT node)
install(FILES scripts/packaging/sheep.service scripts/packaging/sheep@.service scripts/packaging/shepherd.service
        DESTINATION /lib/systemd/system COMPONENT node)
install(FILES scripts/packaging/sheep.conf scripts/packaging/shepherd.conf DESTINATION /etc/sheepdog COMPONENT node)
install(DIRECTORY docs/ DESTINATION share/doc/sheepdog COMPONENT node)
install(FILES LICENSE DESTINATION share/doc/sheepdog RENAME copyright COMPONENT node)

install(TARGETS dog sheepfs storedump RUNTIME DESTINATION bin COMPONENT tools)
install(FILES ${documents}/dog.1 ${documents}/sheepfs.1 DESTINATION share/man/man1 COMPONENT tools)
install(FILES ${documents}/storedump.8 DESTINATION share/man/man8 COMPONENT tools)
install(FILES ${documents}/dog.bash DESTINATION share/bash-completion/completions RENAME dog COMPONENT tools)
install(FILES LICENSE DESTINATION share/doc/sheepdog-tools RENAME copyright COMPONENT tools)
install(FILES ${documents}/_dog DESTINATION share/zsh/vendor-completions COMPONENT tools)

install(TARGETS sheepsim RUNTIME DESTINATION bin COMPONENT sim)
install(FILES ${documents}/sheepsim.1 DESTINATION share/man/man1 COMPONENT sim)
install(FILES docs/simulation.md DESTINATION share/doc/sheepdog-sim COMPONENT sim)
install(FILES LICENSE DESTINATION share/doc/sheepdog-sim RENAME copyright COMPONENT sim)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "The Sheepdog developers <sheepdog@localhost>")
set(CPACK_PACKAGE_HOMEPAGE_URL "")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL node tools sim)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_NODE_PACKAGE_NAME sheepdog)
set(CPACK_DEBIAN_NODE_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_NODE_PACKAGE_RECOMMENDS "sheepdog-tools, curl")
set(CPACK_COMPONENT_NODE_DESCRIPTION "Distributed block storage for virtual machines: the daemons
A virtual disk is kept on several nodes, each of which serves any disk over NBD.
This package has the node, sheep, and the witness and monitor, shepherd.")
set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME sheepdog-tools)
set(CPACK_DEBIAN_TOOLS_PACKAGE_RECOMMENDS fuse3)
set(CPACK_COMPONENT_TOOLS_DESCRIPTION "Distributed block storage for virtual machines: the tools
dog manages a cluster, sheepfs shows its disks as files, and storedump reads
the data directory of a node that is stopped.")
set(CPACK_DEBIAN_SIM_PACKAGE_NAME sheepdog-sim)
set(CPACK_COMPONENT_SIM_DESCRIPTION "Distributed block storage for virtual machines: the simulator
sheepsim runs the code of this release through simulated crashes, partitions
and broken disks. It has no planted bugs. A cluster does not need it.")
set(scripts ${CMAKE_SOURCE_DIR}/scripts/packaging)
set(CPACK_DEBIAN_NODE_PACKAGE_CONTROL_EXTRA ${scripts}/postinst ${scripts}/prerm ${scripts}/postrm ${scripts}/conffiles)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
