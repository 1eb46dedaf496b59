# sheepdog-csi and its Debian package. It is built if gRPC is installed.
# One call: pkg_check_modules() makes a dozen, and each takes seconds for gRPC's dependencies.
execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --libs grpc++ protobuf mount OUTPUT_VARIABLE CSI_LIBRARIES ERROR_QUIET)
separate_arguments(CSI_LIBRARIES UNIX_COMMAND "${CSI_LIBRARIES}")
find_program(PROTOC protoc)
if(NOT CSI_LIBRARIES OR NOT PROTOC OR CMAKE_CROSSCOMPILING)
  message(STATUS "gRPC, protoc or libmount is not installed: sheepdog-csi is not built")
  return()
endif()

# Generated while configuring, so that the linter finds the header without a build.
set(generated ${CMAKE_BINARY_DIR}/csi)
set(proto ${CMAKE_CURRENT_LIST_DIR}/protocol/csi.proto)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${proto})
file(MAKE_DIRECTORY ${generated}/new)
execute_process(COMMAND ${PROTOC} -I${CMAKE_CURRENT_LIST_DIR}/protocol --cpp_out=${generated}/new
                        --python_out=${generated}/new ${proto} COMMAND_ERROR_IS_FATAL ANY)
foreach(name csi.pb.h csi.pb.cc csi_pb2.py)
  file(COPY_FILE ${generated}/new/${name} ${generated}/${name} ONLY_IF_DIFFERENT)
endforeach()

file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/*.cpp)
add_executable(sheepdog-csi ${sources} ${generated}/csi.pb.cc)
add_dependencies(programs sheepdog-csi)
sd_unity(sheepdog-csi 0)
set_source_files_properties(${generated}/csi.pb.cc PROPERTIES COMPILE_OPTIONS -w)
sd_optimise(sheepdog-csi O0)
# Debian's Abseil includes <ciso646>, which has a #warning from GCC 15 on.
target_compile_options(sheepdog-csi PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-cpp>)
target_include_directories(sheepdog-csi SYSTEM PRIVATE ${generated})
target_link_options(sheepdog-csi PRIVATE LINKER:--as-needed)
target_link_libraries(sheepdog-csi PRIVATE child_process dog_arguments core_ec core_http runtime_map ${CSI_LIBRARIES} PkgConfig::BLKID)

install(TARGETS sheepdog-csi RUNTIME DESTINATION bin COMPONENT csi)
install(DIRECTORY ${CMAKE_CURRENT_LIST_DIR}/chart DESTINATION share/sheepdog-csi COMPONENT csi)
install(PROGRAMS ${CMAKE_CURRENT_LIST_DIR}/sheep-pod.sh DESTINATION share/sheepdog-csi COMPONENT csi)
install(FILES docs/kubernetes.md ${packaging}/copyright ${documents}/changelog.gz DESTINATION share/doc/sheepdog-csi
        COMPONENT csi)

list(APPEND CPACK_COMPONENTS_ALL csi)
set(CPACK_DEBIAN_CSI_PACKAGE_NAME sheepdog-csi)
set(CPACK_DEBIAN_CSI_PACKAGE_DEPENDS "e2fsprogs (>= 1.47), xfsprogs, kmod")
set(CPACK_COMPONENT_CSI_DESCRIPTION "distributed block storage for virtual machines (Kubernetes driver)
This package contains the CSI driver that provides Sheepdog's virtual disks
(VDIs) to Kubernetes as volumes, and its Helm chart.")
