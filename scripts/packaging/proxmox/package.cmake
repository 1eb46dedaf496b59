# The component `proxmox` and its Debian package, `sheepdog-proxmox`. Uses the variables of install.cmake.
install(DIRECTORY apps/proxmox/PVE DESTINATION share/perl5 COMPONENT proxmox)
foreach(unit sheep sheep@)
  install(FILES ${CMAKE_CURRENT_LIST_DIR}/proxmox.conf DESTINATION lib/systemd/system/${unit}.service.d
          COMPONENT proxmox)
endforeach()
install(FILES docs/proxmox.md ${packaging}/copyright ${documents}/changelog.gz
        DESTINATION share/doc/sheepdog-proxmox COMPONENT proxmox)

list(APPEND CPACK_COMPONENTS_ALL proxmox)
set(CPACK_DEBIAN_PROXMOX_PACKAGE_NAME sheepdog-proxmox)
set(CPACK_DEBIAN_PROXMOX_PACKAGE_ARCHITECTURE all)
set(CPACK_DEBIAN_PROXMOX_PACKAGE_SHLIBDEPS OFF)
set(CPACK_DEBIAN_PROXMOX_PACKAGE_DEPENDS "perl, sheepdog-tools (>= ${PROJECT_VERSION})")
set(CPACK_DEBIAN_PROXMOX_PACKAGE_RECOMMENDS sheepdog)
set(CPACK_DEBIAN_PROXMOX_PACKAGE_ENHANCES libpve-storage-perl)  # not a dependency, because Debian lacks it
configure_file(${CMAKE_CURRENT_LIST_DIR}/triggers proxmox/triggers COPYONLY NO_SOURCE_PERMISSIONS)
set(CPACK_DEBIAN_PROXMOX_PACKAGE_CONTROL_EXTRA ${CMAKE_BINARY_DIR}/proxmox/triggers)
set(CPACK_COMPONENT_PROXMOX_DESCRIPTION "distributed block storage for virtual machines (Proxmox VE plugin)
This package adds the storage type sheepdog to Proxmox VE 8 and 9: shared
storage for VMs and containers, with snapshots and linked clones.")
