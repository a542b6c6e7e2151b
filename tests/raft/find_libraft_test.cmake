# Configures a project that only finds libraft, against stand-in headers and libraries.
# Variables: modules, generator, scratch, and the build's own include, library and series.

file(REMOVE_RECURSE "${scratch}")
file(WRITE "${scratch}/CMakeLists.txt" [[
cmake_minimum_required(VERSION 3.22)
project(probe NONE)
find_package(raft ${wanted} REQUIRED)
message(STATUS "series ${raft_SERIES}.")
]])
file(WRITE "${scratch}/libstep.so" "raft_init\nraft_step\n")
file(WRITE "${scratch}/libcallbacks.so" "raft_init\nraft_start\n")
file(WRITE "${scratch}/unnumbered/raft.h" "struct raft;\n")
foreach(version IN ITEMS 0.18.1 0.22.0 0.22.1 0.22.2 0.23.1)
  string(REGEX REPLACE "0\\.(.+)\\.(.+)"
         "#define RAFT_VERSION_MAJOR 0\n#define RAFT_VERSION_MINOR \\1\n#define RAFT_VERSION_RELEASE \\2\n"
         macros "${version}")
  file(WRITE "${scratch}/${version}/raft.h" "${macros}")
endforeach()
# pkg-config always claims a supported version.
file(WRITE "${scratch}/raft.pc" "Name: raft\nDescription: stand-in\nVersion: 0.15.0\nLibs: -lraft\n")
set(ENV{PKG_CONFIG_PATH} "${scratch}")

function(expect outcome text include_dir library_file)
  foreach(without_pkg_config IN ITEMS OFF ON)
    file(REMOVE_RECURSE "${scratch}/build")
    execute_process(
      COMMAND ${CMAKE_COMMAND} -S "${scratch}" -B "${scratch}/build" -G "${generator}"
              "-DCMAKE_MODULE_PATH=${modules}" "-DCMAKE_DISABLE_FIND_PACKAGE_PkgConfig=${without_pkg_config}"
              "-Draft_INCLUDE_DIR=${include_dir}" "-Draft_LIBRARY=${library_file}" "-Dwanted=${ARGN}"
      RESULT_VARIABLE status
      OUTPUT_VARIABLE output
      ERROR_VARIABLE output)
    string(REGEX REPLACE "[ \n]+" " " output "${output}")
    set(got refused)
    if(status EQUAL 0)
      set(got accepted)
    endif()
    if(NOT got STREQUAL outcome OR NOT output MATCHES "${text}")
      message(SEND_ERROR "${include_dir} with ${library_file} should be ${outcome} with '${text}': ${output}")
    endif()
  endforeach()
endfunction()

expect(accepted "series ${series}\\." "${include}" "${library}")
foreach(version IN ITEMS 0.18.1 0.22.0 0.22.2 0.23.1)
  expect(refused "0.15.0 or 0.22.1.* is of ${version}.*-DVARVE_LIBRAFT=fetch" "${scratch}/${version}"
         "${scratch}/libstep.so")
endforeach()
expect(refused "differs from that of the release.*-DVARVE_LIBRAFT=fetch" "${scratch}/0.22.1" "${scratch}/libstep.so")
expect(refused "is of an unknown version" "${scratch}/unnumbered" "${scratch}/libcallbacks.so")
expect(refused "it is not installed" "${scratch}/absent" "${scratch}/libstep.so")
expect(refused "libcallbacks.so is not" "${scratch}/0.22.1" "${scratch}/libcallbacks.so")
if(series STREQUAL "0.15")
  expect(refused "the version that it was built with" "${include}" "${library}" 0.22 EXACT)
  expect(refused "libstep.so is not" "${include}" "${scratch}/libstep.so")
else()
  expect(refused "the version that it was built with" "${include}" "${library}" 0.15 EXACT)
endif()
