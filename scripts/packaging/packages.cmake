# The Debian packages `sheepdog`, `sheepdog-tools` and `sheepdog-sim`: one for each component of install.cmake.
# proxmox/package.cmake adds `sheepdog-proxmox`, and apps/csi/csi.cmake `sheepdog-csi`. scripts/package.sh builds them.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "The Sheepdog project <maintainers@sheepdog.example>")
set(CPACK_PACKAGE_HOMEPAGE_URL "")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL node tools sim)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "")  # each description begins with its own summary
set(CPACK_DEBIAN_NODE_PACKAGE_NAME sheepdog)
set(CPACK_DEBIAN_NODE_PACKAGE_DEPENDS "adduser, procps")  # ExecReload runs /bin/kill
# DPDK loads its memory pools and drivers as plug-ins, which shlibdeps cannot see. dpdk recommends the common drivers.
if(DPDK_FOUND)
  file(REAL_PATH ${DPDK_LIBDIR}/librte_eal.so eal)
  string(REGEX REPLACE ".*\\.so\\.([0-9]+).*" ", librte-mempool-ring\\1, librte-net-af-packet\\1" dpdk_plugins ${eal})
endif()
set(CPACK_DEBIAN_NODE_PACKAGE_RECOMMENDS "sheepdog-tools, ca-certificates, curl${dpdk_plugins}")
set(CPACK_DEBIAN_NODE_PACKAGE_SUGGESTS "qemu-utils, rpcbind, dpdk, librte-meta-net")
set(CPACK_COMPONENT_NODE_DESCRIPTION "distributed block storage for virtual machines (daemons)
Sheepdog replicates or erasure-codes virtual disks (VDIs) across the nodes of
a cluster. Every node serves every VDI over NBD. This package contains the
storage daemon, sheep, and the monitor and witness, shepherd.")
set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME sheepdog-tools)
set(CPACK_DEBIAN_TOOLS_PACKAGE_RECOMMENDS "ca-certificates, fuse3")
set(CPACK_COMPONENT_TOOLS_DESCRIPTION "distributed block storage for virtual machines (tools)
This package contains dog, which manages a Sheepdog cluster; sheepfs, which
presents its virtual disks (VDIs) as files; and storedump, which inspects the
data directory of a stopped node.")
set(CPACK_DEBIAN_SIM_PACKAGE_NAME sheepdog-sim)
set(CPACK_COMPONENT_SIM_DESCRIPTION "distributed block storage for virtual machines (simulator)
sheepsim tests the code of this Sheepdog release under simulated crashes,
network partitions and drive failures. A cluster does not need it.")
set(scripts ${CMAKE_SOURCE_DIR}/scripts/packaging)
set(CPACK_DEBIAN_NODE_PACKAGE_CONTROL_EXTRA ${scripts}/postinst ${scripts}/prerm ${scripts}/postrm ${scripts}/conffiles)
set(CPACK_DEBIAN_NODE_PACKAGE_CONTROL_STRICT_PERMISSION ON)  # not for all: it makes a file of triggers executable
include(${scripts}/proxmox/package.cmake)
include(${CMAKE_SOURCE_DIR}/apps/csi/csi.cmake)
include(CPack)
