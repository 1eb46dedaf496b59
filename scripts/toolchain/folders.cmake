# The functions with which CMakeLists.txt declares folders and tests.

# Most of a file's time goes into the headers and templates that it shares with its neighbours. The presets dev and
# sim-clang compile each file alone. `files` is the size of a unit; 0 means all.
function(sd_unity target files)
  if(SD_UNITY)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE ${files})
    # Files are included by their full paths, which are to stay out of the objects; and GCC takes them for headers.
    target_compile_options(${target} PRIVATE -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=
                           $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  endif()
endfunction()

# sd_optimise(TARGET O0|O1|O2): its level, between SD_LOWEST_LEVEL and SD_HIGHEST_LEVEL. Without the former, the build
# type decides.
function(sd_optimise target level)
  get_target_property(earlier ${target} SD_LEVEL)
  if(NOT level MATCHES "^O[012]$" OR (earlier AND NOT earlier STREQUAL level))
    message(FATAL_ERROR "${target} needs one level from O0 to O2 in all folders that are compiled with it, not '${level}'")
  endif()
  set_target_properties(${target} PROPERTIES SD_LEVEL ${level})
  if(SD_LOWEST_LEVEL)
    if(level STRLESS SD_LOWEST_LEVEL)
      set(level ${SD_LOWEST_LEVEL})
    elseif(level STRGREATER SD_HIGHEST_LEVEL)
      set(level ${SD_HIGHEST_LEVEL})
    endif()
    target_compile_options(${target} PRIVATE -${level})
    if(level STREQUAL "O1")  # a false alarm at this level
      target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    endif()
  endif()
endfunction()

# sd_compile_with(HOST folders...): with SD_UNITY the files of these folders are compiled as a part of HOST's.
function(sd_compile_with host)
  if(SD_UNITY)
    foreach(name ${ARGN})
      set(host_of_${name} ${host} PARENT_SCOPE)
    endforeach()
  endif()
endfunction()

# sd_test_with(HOST folders...): with SD_UNITY the tests of these folders are a part of the program HOST_test.
function(sd_test_with host)
  if(SD_UNITY)
    foreach(name ${ARGN})
      set(test_host_of_${name} ${host} PARENT_SCOPE)
    endforeach()
  endif()
endfunction()

# sd_tests(NAME files...): adds GoogleTest files to the program NAME_test. Each keeps its names in a namespace that is
# called as the file.
function(sd_tests name)
  if(NOT TARGET ${name}_test)
    add_executable(${name}_test)
    target_link_libraries(${name}_test PRIVATE source_directory GTest::gtest GTest::gmock GTest::gtest_main)
    sd_use_common_headers(${name}_test test_headers)
    sd_unity(${name}_test 40)
    gtest_discover_tests(${name}_test TEST_PREFIX ${name}/ DISCOVERY_TIMEOUT 60)
    add_dependencies(tests ${name}_test)
  endif()
  target_sources(${name}_test PRIVATE ${ARGN})
endfunction()

# sd_folder(NAME DIR LEVEL libraries...): DIR/*.cpp without *_test.cpp becomes library NAME; its tests become NAME_test.
# That includes the subfolders which no earlier call has named.
function(sd_folder name dir level)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${dir}/*.cpp)
  list(REMOVE_ITEM sources ${taken_sources})
  set(taken_sources ${taken_sources} ${sources} PARENT_SCOPE)
  set(tests ${sources})
  list(FILTER sources EXCLUDE REGEX "_test\\.cpp$")
  list(FILTER tests INCLUDE REGEX "_test\\.cpp$")
  if(sources)
    set(library ${name})
    if(host_of_${name})
      set(library ${host_of_${name}})
      add_library(${name} INTERFACE)
      target_link_libraries(${name} INTERFACE ${library})
    endif()
    set(library_of_${name} ${library} PARENT_SCOPE)
    if(NOT TARGET ${library})
      add_library(${library} STATIC)
      sd_unity(${library} 0)
      set(sd_libraries ${sd_libraries} ${library} PARENT_SCOPE)
    endif()
    sd_optimise(${library} ${level})
    target_sources(${library} PRIVATE ${sources})
    list(REMOVE_ITEM ARGN ${library})
    target_link_libraries(${library} PUBLIC ${ARGN})
  else()
    add_library(${name} INTERFACE)  # headers only
    target_link_libraries(${name} INTERFACE ${ARGN})
  endif()
  if(tests AND have_tests)
    set(host ${name})
    if(test_host_of_${name})
      set(host ${test_host_of_${name}})
    endif()
    sd_tests(${host} ${tests})
    target_link_libraries(${host}_test PRIVATE ${name} ${ARGN})
    set(tests_of_${name} ${host}_test PARENT_SCOPE)
  endif()
endfunction()
